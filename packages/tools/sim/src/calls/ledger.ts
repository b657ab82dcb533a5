/**
 * The history of every call, from its caller through the logs to the target. The violations:
 *
 *   lost               an acknowledged call is not stored, or a stored one is neither processed nor a dead letter.
 *                      A confirmed redrive makes it unfinished again. Only retention may delete a waiting call
 *   dead-letter        a dead letter has no final status, has not expired, and has not failed often enough
 *   outage             the same, for a call that met a target that was down
 *   key-order          a call is delivered before an earlier one with its key is finished
 *   response           a caller gets a response that the target did not give to its call
 *   deadline           in a calm run, a caller times out although its reply was written well before its deadline
 *   stored-once        a call is stored again, although its earlier record has not expired or been deleted
 *   original-response  two attempts with one idempotency key get different responses
 *   delivery-id        the deliveries of a call have different ids, or those of two calls have the same
 *   expired            a request is delivered after its caller's deadline, although no operator has redriven it
 */
import type { ShareShard } from '@barnabas/broker/parts';
import { QUEUE_HEADERS } from '@barnabas/client';
import { present } from '@barnabas/common';
import type { Facts } from '@barnabas/common';
import type { TargetRequest, TargetResponse } from '@barnabas/edge-calls/parts';
import { decodeRecords, readBatchHeader, replyTopicOf, REQUEST_HEADERS } from '@barnabas/protocol';
import type { PartitionTruth } from '../cluster/truth/partition-truth.js';
import type { ShadowBatch } from '../cluster/truth/replica-log.js';
import type { Simulation } from '../kernel/simulation.js';
import { Violation } from '../kernel/violation.js';
import { SUBSTITUTE_OFFSETS } from '../queues/committed-state.js';
import type { QueueRetention } from '../queues/retention.js';
import { DELIVERY_LIMIT } from './plan.js';
import { CALLS, DEAD_LETTERS, idOf } from './service.js';
import type { Order, ORDERS, Response } from './service.js';

export interface Call extends Order {
  readonly method: keyof typeof ORDERS.methods;
  /** The target gives an invalid call a final status, and a failing one a retriable status. */
  readonly kind: 'valid' | 'invalid' | 'failing' | 'crashing';
}

interface CallHistory extends Call {
  readonly beganAt: number;
  /** The texts of the target's responses. */
  readonly responses: Set<string>;
  readonly records: RecordHistory[];
  /** The latest deadline of its attempts, by the time at which they reached a gateway. */
  deadlineMs: number;
  acknowledgedAt?: number;
  response?: string;
  deliveryId?: string;
  mayBeRedriven?: boolean;
}

/** Times that end in `At` are event numbers. */
interface RecordHistory {
  readonly partition: number;
  readonly offset: number;
  /** The outages of the target that its deliveries have met, each with the last such event. */
  readonly outages: Map<number, number>;
  /** The events at which a running target failed a delivery. */
  readonly failures: number[];
  /** The events at which a gateway's stream ended, or its lock expired, while that gateway held this record. */
  readonly interruptions: number[];
  /** The events at which a dead letter was committed. */
  readonly deadLetters: number[];
  stored?: { readonly atMs: number; readonly expiresAtMs: number; readonly correlationId: string | undefined };
  /** The record that the queue appended again as this one, so that the call outlives retention. */
  original?: RecordHistory;
  rewrittenAt?: number;
  deliveryId?: string;
  deliveredAt?: number;
  acceptedAt?: number;
  rejectedAt?: number;
  lastRejectedAt?: number;
  /** When its last confirmed redrive was requested. */
  redrivenAt?: number;
}

export interface Delivery {
  readonly call: CallHistory;
  readonly record: RecordHistory;
}

/** The time in which a reply reaches its caller if nothing fails. */
const REPLY_MS = 1500;

export class Ledger {
  readonly #calls = new Map<string, CallHistory>();
  readonly #callsByDeliveryId = new Map<string, string>();
  /** By correlation id. */
  readonly #repliedMs = new Map<string, number>();
  /** By PARTITION/OFFSET. */
  readonly #records = new Map<string, RecordHistory>();

  constructor(
    private readonly sim: Simulation,
    private readonly retention: QueueRetention,
    private readonly isCalm: boolean,
  ) {}

  /** A gateway that disappears costs an attempt of the records that it holds, and of no others. */
  watch(shard: ShareShard): void {
    const { leave, expire } = shard;
    const interrupt = (partition: number, offset: number): void =>
      void this.#recordAt(partition, offset).interruptions.push(this.#event);
    shard.leave = (groupId, memberId, ...rest) => {
      for (const { partition, offset } of shard.group(groupId)?.members.get(memberId)?.held ?? [])
        interrupt(partition.sharePartition.partition, offset);
      return leave.call(shard, groupId, memberId, ...rest);
    };
    // In a calm run, every gateway renews its locks in time.
    if (this.isCalm) return;
    shard.expire = (now) => {
      for (const partition of shard.group(CALLS)?.partitions() ?? [])
        for (const { offset } of partition.endedLocks(now.monotonicMs))
          interrupt(partition.sharePartition.partition, offset);
      return expire.call(shard, now);
    };
  }

  began(call: Call): void {
    this.#calls.set(call.id, { ...call, beganAt: this.#event, deadlineMs: 0, responses: new Set(), records: [] });
  }

  entered(id: string, timeoutMs = Infinity): void {
    const call = this.#call(id);
    call.deadlineMs = Math.max(call.deadlineMs, this.#nowMs + timeoutMs);
  }

  /** The caller has received OK or a final status. */
  responded(id: string, { text }: Response): void {
    const call = this.#call(id);
    call.acknowledgedAt ??= this.#event;
    if (call.method === 'place') return;
    // The coordinator's failure reply starts with the status.
    const response = text.replace(/^NOT_FOUND: /, '');
    if (!call.responses.has(response)) this.#fail('response', 'a caller got a foreign response', { id, response });
    else if ((call.response ??= response) !== response)
      this.#fail('original-response', 'a retry got another response', { first: call.response, response });
  }

  timedOut(id: string, beganMs: number): void {
    const correlationId = this.#call(id).records.findLast(({ original }) => original === undefined)?.stored
      ?.correlationId;
    const repliedMs = this.#repliedMs.get(correlationId ?? '') ?? Infinity;
    if (this.isCalm && Math.max(repliedMs, beganMs) + REPLY_MS < this.#nowMs)
      this.#fail('deadline', 'a caller did not get the reply that was written for it', { id, repliedMs });
  }

  /** Call it before the request is sent, and its result once the redrive is confirmed. */
  beginRedrive(id: string, partition: number, offset: number): () => void {
    const [call, beganAt] = [this.#call(id), this.#event];
    call.mayBeRedriven = true;
    return () => (this.#recordOf(call, partition, offset).redrivenAt = beganAt);
  }

  delivered({ headers, body }: TargetRequest, gateway: string): Delivery {
    const call = this.#call(idOf(body));
    const { id } = call;
    const record = this.#recordOf(call, headers['barnabas-partition'], headers['barnabas-offset']);
    this.sim.trace.note(`  ${gateway} delivers ${id}, attempt ${String(headers['barnabas-attempt'])}`);
    if (record.deliveredAt !== undefined) this.sim.counters.count('calls delivered again');
    record.deliveredAt ??= this.#event;
    const deliveryId = String(headers['webhook-id']);
    // Without an idempotency key, the id is derived from the offset.
    const isNewId = record.original !== undefined && call.idempotencyKey === undefined;
    const expectedId = isNewId ? (record.deliveryId ??= deliveryId) : (call.deliveryId ??= deliveryId);
    if (expectedId !== deliveryId || (this.#callsByDeliveryId.get(deliveryId) ?? id) !== id)
      this.#fail('delivery-id', 'a delivery id does not identify its call', { id, deliveryId });
    this.#callsByDeliveryId.set(deliveryId, id);
    const lateMs = this.#nowMs - Math.ceil(call.deadlineMs);
    if (call.method === 'quote' && call.mayBeRedriven !== true && lateMs > 0)
      this.#fail('expired', 'an expired request was delivered', { id, lateMs });
    return { call, record };
  }

  processed({ call, record }: Delivery, { outcome, body, message }: TargetResponse): void {
    if (outcome === 'ok') record.acceptedAt ??= this.#event;
    else if (outcome === 'final') {
      record.rejectedAt ??= this.#event;
      record.lastRejectedAt = this.#event;
    } else record.failures.push(this.#event);
    call.responses.add(body?.toString() ?? message);
  }

  committed({ topic, partition }: PartitionTruth, { bytes, baseOffset }: ShadowBatch): void {
    if (!topic.startsWith(CALLS) || readBatchHeader(bytes).isControl) return;
    for (const [index, { value, headers }] of decodeRecords(bytes).entries()) {
      const header = (name: string): string | undefined => headers.find(({ key }) => key === name)?.value?.toString();
      const correlationId = header(REQUEST_HEADERS.correlationId);
      if (topic === replyTopicOf(CALLS)) {
        if (correlationId !== undefined && !this.#repliedMs.has(correlationId))
          this.#repliedMs.set(correlationId, this.#nowMs);
        continue;
      }
      const call = this.#call(idOf(present(value ?? undefined, 'a request')));
      if (topic === DEAD_LETTERS) {
        const record = this.#recordOf(call, header('__dlq.errors.partition'), header('__dlq.errors.offset'));
        this.#abandoned({ call, record }, header('__dlq.errors.message'));
        continue;
      }
      const isRewrite = header(QUEUE_HEADERS.groupId) !== undefined;
      const earlier = call.records.filter(({ stored }) => stored !== undefined);
      const record = this.#recordOf(call, partition, baseOffset + index);
      const expiresAtMs = Number(header(QUEUE_HEADERS.expiresAt) ?? Infinity);
      record.stored = { atMs: this.#nowMs, expiresAtMs, correlationId };
      const isLive = (one: RecordHistory): boolean =>
        firstExpiryOf(one) > this.#nowMs && !this.retention.isDeleted(one.partition, one.offset);
      if (isRewrite) this.#rewritten(call, record, earlier);
      else if (earlier.some(isLive)) this.#fail('stored-once', 'a call was stored again', { id: call.id });
    }
  }

  /** The calls that are not finished. None may remain once the queue is empty. */
  unfinished(): string[] {
    const isFinished = (record: RecordHistory): boolean => this.#isFinished(record);
    return [...this.#calls.values()]
      .filter(({ records, acknowledgedAt }) => (records.length === 0 ? acknowledgedAt : !records.every(isFinished)))
      .map(({ id }) => id);
  }

  /** A dead letter can be written after its successor is delivered, so this runs at the end. */
  verifyOrder(): void {
    const all = [...this.#calls.values()].flatMap((call) => call.records.map((record) => ({ call, record })));
    for (const earlier of all) {
      const {
        partition,
        offset,
        acceptedAt = Infinity,
        rejectedAt = Infinity,
        deadLetters,
        rewrittenAt,
        original,
      } = earlier.record;
      // A rewritten call gives up its place in the order of its key.
      if (deadLetters.length > 0 || rewrittenAt !== undefined || original !== undefined) continue;
      if (this.retention.hasOvertaken(CALLS, partition, offset)) continue;
      // The acknowledgement of a request may be that of an earlier record.
      const acknowledgedAt = earlier.call.method === 'place' ? (earlier.call.acknowledgedAt ?? Infinity) : Infinity;
      const overtaker = all.find(
        ({ call, record }) =>
          call.key === earlier.call.key &&
          (record.partition === partition ? record.offset > offset : call.beganAt > acknowledgedAt) &&
          (record.deliveredAt ?? Infinity) < Math.min(acceptedAt, rejectedAt),
      );
      if (overtaker !== undefined)
        throw new Violation('key-order', 'a call overtook another', { id: overtaker.call.id, of: earlier.call.id });
    }
  }

  #isFinished(record: RecordHistory): boolean {
    const { partition, offset, acceptedAt, lastRejectedAt = -1, redrivenAt, deadLetters, stored } = record;
    if (acceptedAt !== undefined) return true;
    if (redrivenAt === undefined) {
      if (deadLetters.length > 0 || record.rewrittenAt !== undefined) return true;
      if (this.retention.hasOvertaken(CALLS, partition, offset)) return true;
      return lastRejectedAt >= 0 && this.#repliedMs.has(stored?.correlationId ?? '');
    }
    if ((record.rewrittenAt ?? -1) > redrivenAt || lastRejectedAt > redrivenAt) return true;
    if (this.retention.hasOvertakenRedrive(CALLS, partition, offset)) return true;
    // A dead letter can be written twice, so a later one counts only if it has a cause of its own.
    return deadLetters.some((at) => at > redrivenAt) && attemptsOf(record, redrivenAt) >= DELIVERY_LIMIT;
  }

  /** The copy replaces the latest record of the same attempt that retention is about to delete. */
  #rewritten({ id }: CallHistory, copy: RecordHistory, earlier: readonly RecordHistory[]): void {
    const { atMs = 0, correlationId } = copy.stored ?? {};
    const original = earlier.findLast(
      ({ stored }) =>
        stored?.correlationId === correlationId && atMs - (stored?.atMs ?? 0) >= this.retention.earliestRewriteMs,
    );
    if (original === undefined)
      return this.#fail('stored-once', 'a call was rewritten long before its deletion', { id });
    this.sim.counters.count('calls rewritten');
    original.rewrittenAt = this.#event;
    copy.original = original;
  }

  #abandoned({ call, record }: Delivery, reason: string | undefined): void {
    const { failures, outages, rejectedAt, stored } = record;
    record.deadLetters.push(this.#event);
    if (rejectedAt !== undefined) this.sim.counters.count('dead letters with a final status');
    else if (call.method === 'quote' && (stored?.expiresAtMs ?? Infinity) <= this.#nowMs)
      this.sim.counters.count('dead letters that expired');
    else if (attemptsOf(record) >= DELIVERY_LIMIT) this.sim.counters.count('dead letters at the delivery limit');
    else {
      const facts = { id: call.id, reason, failures: failures.length, outages: outages.size };
      this.#fail(outages.size > 0 ? 'outage' : 'dead-letter', 'a call was abandoned without a cause', facts);
    }
  }

  #recordAt(partition: number, givenOffset: number): RecordHistory {
    const offset = givenOffset % SUBSTITUTE_OFFSETS;
    const key = `${partition}/${offset}`;
    const record = this.#records.get(key) ?? {
      partition,
      offset,
      outages: new Map(),
      failures: [],
      interruptions: [],
      deadLetters: [],
    };
    this.#records.set(key, record);
    return record;
  }

  #recordOf({ records }: CallHistory, partition: unknown, offset: unknown): RecordHistory {
    const record = this.#recordAt(Number(partition), Number(offset));
    if (!records.includes(record)) records.push(record);
    return record;
  }

  get #event(): number {
    return this.sim.scheduler.events;
  }

  get #nowMs(): number {
    return this.sim.scheduler.clock().now();
  }

  #call(id: string): CallHistory {
    return present(this.#calls.get(id), `call ${id}`);
  }

  #fail(check: string, what: string, facts: Facts): void {
    this.sim.fail(new Violation(check, what, facts));
  }
}

/** An outage can cost one attempt: that of a delivery which fails just before the target responds to a probe. */
function attemptsOf({ failures, outages, interruptions, original }: RecordHistory, sinceAt = -1): number {
  const own = [...failures, ...outages.values(), ...interruptions].filter((at) => at > sinceAt).length;
  return own + (original === undefined ? 0 : attemptsOf(original, sinceAt));
}

/** A redrive removes the expiry from a rewritten request, but its caller's attempt has ended all the same. */
function firstExpiryOf({ stored, original }: RecordHistory): number {
  return original === undefined ? (stored?.expiresAtMs ?? 0) : firstExpiryOf(original);
}
