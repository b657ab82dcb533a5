/**
 * Observes clients' writes to the topics that hold the state of the schema registry, SQL and Connect. Such a write has
 * the effect of an administrative call. Keys and values are not reported, because they may contain secrets.
 */
import { SHARED_TOPICS } from '@barnabas/metadata';
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { CallContext, Caller, MessageStream } from '@barnabas/rpc';
import { GuardedStream } from '../acls/guarded-stream.js';
import type { StreamGuard } from '../acls/guarded-stream.js';
import { resultOfError, resultOfResponse } from './outcomes.js';
import type { Result } from './outcomes.js';

export type Handler = (message: unknown, context: CallContext) => unknown;

export interface DirectWrite extends Result {
  readonly topic: string;
  readonly details: {
    /** The first offset of each append. */
    readonly offsets?: readonly { readonly partition: number; readonly offset: number }[];
    readonly transactionalId?: string;
    readonly deadLettersOf?: string;
  };
}

/** The call is a node's own, or a node has forwarded it. */
export const isFromNode = ({ isNode, gateway }: Caller): boolean => isNode === true || gateway !== undefined;

/** Whether Connect workers write to this state topic all the time. */
export const isProgressTopic = (topic: string): boolean => /(offsets?|status(es)?)$/.test(topic);

const CONNECT_SUFFIXES = [
  ['configs', 'config'],
  ['offsets', 'offset'],
  ['status', 'statuses'],
] as const;
const CONNECT_SUFFIX = new RegExp(`[._-](?:${CONNECT_SUFFIXES.flat().join('|')})$`);

/** Names such as `prod-connect-cluster-configs`, and sets of three such as `etl-configs`, `etl-offsets` and `etl-status`. */
function hasConnectName(topic: string, exists: (topic: string) => boolean): boolean {
  const separator = topic.search(CONNECT_SUFFIX);
  if (separator < 0) return false;
  const prefix = topic.slice(0, separator + 1);
  return (
    /(^|[._-])connect[._-]/.test(prefix) ||
    CONNECT_SUFFIXES.every((forms) => forms.some((form) => exists(prefix + form)))
  );
}

interface Pending {
  readonly topics: ReadonlySet<string>;
  readonly transactionalId: string | undefined;
  readonly results: v1.ProduceResult[];
}

const UNKNOWN: Result = { outcome: 'unknown' };
const MAX_PENDING = 1_000;

export class DirectWrites {
  readonly #named: readonly string[];

  /** `report` must not throw. */
  constructor(
    connectTopics: readonly string[],
    private readonly exists: (topic: string) => boolean,
    private readonly report: (caller: Caller, write: DirectWrite) => void,
  ) {
    this.#named = [...SHARED_TOPICS, ...connectTopics];
  }

  /** Returns the handler itself if the method writes no records. */
  guard(method: string, handler: Handler): Handler {
    const stream =
      (observer: (caller: Caller) => StreamGuard): Handler =>
      (inner, context) =>
        isFromNode(context.caller)
          ? handler(inner, context)
          : handler(new GuardedStream(inner as MessageStream<unknown, unknown>, observer(context.caller)), context);
    switch (method) {
      case 'Produce':
        return (request, context) => {
          const pending = isFromNode(context.caller) ? undefined : this.#pendingOf(request as v1.ProduceRequest);
          if (pending === undefined) return handler(request, context);
          return this.#produce(context.caller, pending, () => handler(request, context));
        };
      case 'Transact':
        return async (request, context) => {
          if (isFromNode(context.caller)) return handler(request, context);
          const observer = this.#transaction(context.caller);
          void observer.received(request);
          try {
            return observer.sent(await handler(request, context));
          } finally {
            observer.closed?.();
          }
        };
      case 'ProduceStream':
        return stream((caller) => this.#produceStream(caller));
      case 'TransactStream':
        return stream((caller) => this.#transaction(caller));
      case 'ShareConsume':
        return stream((caller) => this.#deadLetters(caller));
      default:
        return handler;
    }
  }

  holdsState(topic: string): boolean {
    return this.#named.includes(topic) || hasConnectName(topic, this.exists);
  }

  #pendingOf({ entries, transactionalId }: v1.ProduceRequest): Pending | undefined {
    let topics: Set<string> | undefined;
    for (const { topic } of entries) if (this.holdsState(topic)) (topics ??= new Set()).add(topic);
    return topics && { topics, transactionalId, results: [] };
  }

  async #produce(caller: Caller, pending: Pending, call: () => unknown): Promise<v1.ProduceResponse> {
    try {
      const response = (await call()) as v1.ProduceResponse;
      this.#finish(caller, { ...pending, results: response.results }, UNKNOWN);
      return response;
    } catch (error) {
      this.#finish(caller, pending, resultOfError(error));
      throw error;
    }
  }

  /** `otherwise` applies to the topics that have no results. */
  #finish(caller: Caller, { topics, transactionalId, results: all }: Pending, otherwise: Result): void {
    for (const topic of topics) {
      const results = all.filter((result) => result.topic === topic);
      const offsets = results.flatMap(({ error, partition, baseOffset: offset }) =>
        error === undefined && offset >= 0 ? [{ partition, offset }] : [],
      );
      const result = results.length === 0 ? otherwise : resultOfResponse({ results });
      // A transaction may still abort, and its end may reach another node.
      const isOpen = result.outcome !== 'failure' && (Boolean(transactionalId) || offsets.length === 0);
      const details = { offsets, ...(transactionalId ? { transactionalId } : {}) };
      this.report(caller, { topic, ...result, ...(isOpen && UNKNOWN), details });
    }
  }

  #produceStream(caller: Caller): StreamGuard {
    const inFlight = new Map<number, Pending>();
    /** While ids only increase, a response cannot belong to another request with the same id. */
    let highestId = -1;
    const abandon = (id: number): void => {
      const pending = inFlight.get(id);
      if (pending !== undefined) this.#finish(caller, { ...pending, results: [] }, UNKNOWN);
      inFlight.delete(id);
    };
    return {
      received: (message): undefined => {
        const { correlationId, request } = message as v1.ProduceStreamRequest;
        const isReused = correlationId <= highestId;
        if (isReused) abandon(correlationId);
        else highestId = correlationId;
        const pending = request && this.#pendingOf(request);
        if (pending === undefined) return;
        inFlight.set(correlationId, pending);
        if (isReused || request?.acks === v1.Acks.NONE || inFlight.size > MAX_PENDING) abandon(correlationId);
      },
      sent: (message) => {
        if (inFlight.size === 0) return message;
        const { correlationId, response, error, more, heartbeat } = message as v1.ProduceStreamResponse;
        const pending = inFlight.get(correlationId);
        if (pending === undefined || heartbeat === true) return message;
        for (const result of response?.results ?? []) pending.results.push(result);
        if (more) return message;
        inFlight.delete(correlationId);
        this.#finish(caller, pending, error === undefined ? UNKNOWN : resultOfError(errorFromProto(error)));
        return message;
      },
      closed: () => {
        for (const id of inFlight.keys()) abandon(id);
      },
    };
  }

  /** A transaction that does not commit here has an unknown effect: it may be prepared, or read uncommitted. */
  #transaction(caller: Caller): StreamGuard {
    const topics = new Set<string>();
    let transactionalId = '';
    const finish = (result: Result): void => {
      for (const topic of topics) this.report(caller, { topic, ...result, details: { transactionalId } });
      topics.clear();
    };
    return {
      received: (message): undefined => {
        const request = message as v1.TransactRequest;
        transactionalId ||= request.transactionalId;
        for (const { topic } of request.records) if (this.holdsState(topic)) topics.add(topic);
      },
      sent: (message) => {
        const { committed, duplicate } = message as v1.TransactResponse;
        if (committed) finish({ outcome: duplicate === true ? 'unchanged' : 'success' });
        return message;
      },
      closed: () => finish(UNKNOWN),
    };
  }

  /** The coordinator writes dead letters later, on behalf of the member that chose their topic. */
  #deadLetters(caller: Caller): StreamGuard {
    return {
      received: (message): undefined => {
        const { request } = message as v1.ShareConsumeRequest;
        if (request?.$case !== 'start') return;
        const topic = request.start.settings?.deadLetterTopic ?? '';
        if (this.holdsState(topic))
          this.report(caller, { topic, ...UNKNOWN, details: { deadLettersOf: request.start.groupId } });
      },
      sent: (message) => message,
    };
  }
}
