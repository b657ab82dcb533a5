/**
 * The error type that all of Barnabas throws, sends and receives, and its wire encoding. error-table.ts defines the
 * meaning of each error name.
 *
 * Invariant violations use InvariantError from @barnabas/common instead. Those never reach a client, and no handler
 * converts them to a response.
 */
import { messageOf, withoutStackTraces } from '@barnabas/common';
import type { Facts } from '@barnabas/common';
import { ERRORS } from './error-table.js';
import type { ClientAction, ErrorName, GrpcStatusName } from './error-table.js';

const NAMES_BY_CODE: ReadonlyMap<number, ErrorName> = new Map(
  (Object.keys(ERRORS) as ErrorName[]).map((name) => [ERRORS[name].code, name]),
);

const MAX_TRACES_PER_SECOND = 500;
const traces = { second: 0, count: 0 };

/** A request can cause an error for each of its entries, and capturing the stack is most of an error's cost. */
function mayCaptureStack(): boolean {
  const second = Math.floor(Date.now() / 1000);
  if (second !== traces.second) Object.assign(traces, { second, count: 0 });
  return ++traces.count <= MAX_TRACES_PER_SECOND;
}

/** An error with a name from the error table. `message` describes the problem and the remedy. */
export class BarnabasError extends Error {
  /** The name of the error class. */
  override readonly name = 'BarnabasError';
  /** The name in the error table. Check this rather than the message. */
  readonly errorName: ErrorName;
  /** Kafka's numeric error code. */
  readonly code: number;
  /** Whether retrying the same request may succeed. */
  readonly retriable: boolean;
  /** How a client should react, according to the error table. */
  readonly action: ClientAction;
  /** The gRPC status to use when this error fails an entire call. */
  readonly status: GrpcStatusName;
  /** Structured details of the error, for logs and tests. */
  readonly facts: Facts | undefined;

  /** Creates an error. `facts` holds details for programs and structured logs. */
  constructor(errorName: ErrorName, message: string, facts?: Facts, options?: { readonly cause?: unknown }) {
    const { stackTraceLimit } = Error;
    const skipsStack = stackTraceLimit > 0 && !mayCaptureStack();
    // `Reflect.set` does not throw in an application that has frozen the built-in objects.
    if (skipsStack) Reflect.set(Error, 'stackTraceLimit', 0);
    super(message, options);
    if (skipsStack) Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    const entry = ERRORS[errorName];
    this.errorName = errorName;
    this.code = entry.code;
    this.retriable = entry.retriable;
    this.action = entry.action;
    this.status = entry.status;
    this.facts = facts;
  }
}

/**
 * Creates an error for a client response, without a stack trace. Capturing the stack is most of an error's cost, and a
 * server that loses leadership of thousands of partitions creates that many errors in one event loop iteration.
 */
export function refusal(errorName: ErrorName, message: string, facts?: Facts): BarnabasError {
  return withoutStackTraces(() => new BarnabasError(errorName, message, facts));
}

/** Creates the error for a request that names a nonexistent partition of a topic. */
export function noSuchPartition(
  { topic, partition }: { topic: string; partition: number },
  count: number,
): BarnabasError {
  return new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Topic ${topic} has no partition ${partition} (its partition count is ${count})`,
    { topic, partition, count },
  );
}

/** Returns the name of a Kafka error code, or undefined for 0 (no error) and unknown codes. */
export function errorNameOf(code: number): ErrorName | undefined {
  return NAMES_BY_CODE.get(code);
}

/** Whether a string, such as a gRPC trailer value, is a known error name. */
export function isErrorName(name: string): name is ErrorName {
  return Object.hasOwn(ERRORS, name);
}

/** Whether a leader rejected a batch because its log lacks the producer's preceding batches. */
export function isSequenceGap({ errorName }: BarnabasError): boolean {
  return errorName === 'OUT_OF_ORDER_SEQUENCE_NUMBER' || errorName === 'UNKNOWN_PRODUCER_ID';
}

/** The wire form of an error, barnabas.v1.Error. */
export interface ErrorMessage {
  /** The numeric code in the error table. */
  code: number;
  /** The problem and its remedy. */
  message: string;
  /** The partition's current leader, if the node reports it. */
  currentLeader: CurrentLeader | undefined;
  /** The details of an APPEND_CONFLICT. */
  conflict?: AppendConflict | undefined;
  /** The `registryCode` fact of a SchemaService error. */
  registryCode?: number | undefined;
  /** From the error table, for clients that have no copy of it. */
  retriable?: boolean | undefined;
  /** With NOT_CONTROLLER: whether the server cannot reach a majority of the controllers. */
  noQuorum?: boolean | undefined;
}

/** Older servers send only the code and the message. */
type ReceivedError = Readonly<Pick<ErrorMessage, 'code' | 'message'> & Partial<ErrorMessage>>;

/** A partition's current leader, as reported in the error for a rejected request (KIP-951). */
export interface CurrentLeader {
  /** Broker id of the leader. */
  leaderId: number;
  /** The partition's leader epoch, which increases with each leader change. */
  leaderEpoch: number;
}

/** The state that caused a conditional append to fail with APPEND_CONFLICT. */
export interface AppendConflict {
  /** The log end offset, or the offset of the key's last record (-1 if the key has none). */
  actualOffset: number;
  /** The zero-based index of the key condition that failed, or undefined if the end offset condition failed. */
  keyIndex?: number | undefined;
}

/** Decodes a received error. An unknown code becomes UNKNOWN_SERVER_ERROR, with the code in `facts`. */
export function errorFromProto(error: ReceivedError): BarnabasError {
  const name = errorNameOf(error.code);
  if (name !== undefined) return new BarnabasError(name, error.message || ERRORS[name].meaning, factsOf(error));
  return new BarnabasError('UNKNOWN_SERVER_ERROR', error.message || `The server returned error code ${error.code}`, {
    code: error.code,
  });
}

function factsOf({ currentLeader, conflict, registryCode, noQuorum }: ReceivedError): Facts | undefined {
  if (noQuorum === true) return { noQuorum };
  if (registryCode !== undefined) return { registryCode };
  if (conflict !== undefined) return { actualOffset: conflict.actualOffset, keyIndex: conflict.keyIndex };
  return currentLeader && { leader: currentLeader.leaderId, leaderEpoch: currentLeader.leaderEpoch };
}

/** Converts an error to its wire form. */
export function errorToProto(error: BarnabasError): ErrorMessage {
  const { code, message, facts, retriable } = error;
  const own = facts?.['registryCode'];
  const registryCode = typeof own === 'number' ? { registryCode: own } : {};
  return {
    code,
    message,
    currentLeader: currentLeaderOf(error),
    conflict: conflictOf(error),
    ...registryCode,
    ...(facts?.['noQuorum'] === true && { noQuorum: true }),
    retriable,
  };
}

/** Returns the conflict details of an APPEND_CONFLICT error, or undefined for any other error. */
export function conflictOf({ errorName, facts }: BarnabasError): AppendConflict | undefined {
  if (errorName !== 'APPEND_CONFLICT') return undefined;
  const { actualOffset, keyIndex } = facts ?? {};
  if (typeof actualOffset !== 'number') return undefined;
  return { actualOffset, keyIndex: typeof keyIndex === 'number' ? keyIndex : undefined };
}

/**
 * Errors that may identify a leader. REQUEST_TIMED_OUT does if the broker lost leadership while waiting for other
 * replicas. NOT_COORDINATOR identifies the leader of the group's __consumer_offsets partition.
 */
const ERRORS_WITH_LEADER_HINT: ReadonlySet<ErrorName> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'REQUEST_TIMED_OUT',
  'NOT_COORDINATOR',
]);

/**
 * Returns the leader to retry with, from the error's `leader` and `leaderEpoch` facts, if the rejecting node knew it.
 */
export function currentLeaderOf({ errorName, facts }: BarnabasError): CurrentLeader | undefined {
  if (!ERRORS_WITH_LEADER_HINT.has(errorName)) return undefined;
  const { leader, leaderEpoch } = facts ?? {};
  if (typeof leader !== 'number' || typeof leaderEpoch !== 'number' || leader < 0) return undefined;
  return { leaderId: leader, leaderEpoch };
}

/**
 * Converts a caught value to a BarnabasError. Unrecognized values become UNKNOWN_SERVER_ERROR, with the original as the
 * cause. Handlers must rethrow an InvariantError before calling this.
 */
export function toBarnabasError(error: unknown): BarnabasError {
  if (error instanceof BarnabasError) return error;
  const text = messageOf(error);
  return new BarnabasError('UNKNOWN_SERVER_ERROR', text, undefined, { cause: error });
}
