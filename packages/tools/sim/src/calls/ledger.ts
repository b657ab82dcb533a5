/**
 * The history of every call, from its caller through the logs to the target. The violations:
 *
 *   lost               an acknowledged call is not stored, or a stored one is neither processed nor a dead letter
 *   dead-letter        a dead letter has no final status, has not expired, and has not failed often enough
 *   outage             the same, for a call that met a target that was down
 *   key-order          a call is delivered before an earlier one with its key is finished
 *   response           a caller gets a response that the target did not give to its call
 *   deadline           in a calm run, a caller times out although its reply was written well before its deadline
 *   stored-once        a call is stored again, although its earlier record has not expired
 *   original-response  two attempts with one idempotency key get different responses
 *   delivery-id        the deliveries of a call have different ids, or those of two calls have the same
 *   expired            a request is delivered after its caller's deadline, although no operator has redriven it
 */
import { QUEUE_HEADERS } from '@barnabas/client';
import { present } from '@barnabas/common';
import type { Facts } from '@barnabas/common';
import type { TargetRequest, TargetResponse } from '@barnabas/edge-calls/parts';
import { decodeRecords, readBatchHeader, replyTopicOf, REQUEST_HEADERS } from '@barnabas/protocol';
import type { Call as Stream } from '../cluster/network/call.js';
import type { PartitionTruth } from '../cluster/truth/partition-truth.js';
import type { ShadowBatch } from '../cluster/truth/replica-log.js';
import type { Simulation } from '../kernel/simulation.js';
import { Violation } from '../kernel/violation.js';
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
  /** The share streams that their coordinators had closed when it began. */
  readonly closedStreams: readonly Stream[];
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
  /** The outages of the target that its deliveries have met. */
  readonly outages: Set<number>;
  /** The deliveries that a running target has failed. */
  failures: number;
  stored?: { readonly expiresAtMs: number; readonly correlationId: string | undefined };
  deliveredAt?: number;
  acceptedAt?: number;
  rejectedAt?: number;
  isDead?: boolean;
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
  readonly #streams: Stream[] = [];

  constructor(
    private readonly sim: Simulation,
    private readonly isCalm: boolean,
  ) {}

  /** The end of a stream costs each of its records an attempt. */
  streamOpened(stream: Stream): void {
    this.#streams.push(stream);
  }

  began(call: Call): void {
    const closedStreams = this.#streams.filter(({ server }) => server?.isClosed === true);
    const history = { beganAt: this.#event, closedStreams, deadlineMs: 0 };
    this.#calls.set(call.id, { ...call, ...history, responses: new Set(), records: [] });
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
    const correlationId = this.#call(id).records.at(-1)?.stored?.correlationId;
    const repliedMs = this.#repliedMs.get(correlationId ?? '') ?? Infinity;
    if (this.isCalm && Math.max(repliedMs, beganMs) + REPLY_MS < this.#nowMs)
      this.#fail('deadline', 'a caller did not get the reply that was written for it', { id, repliedMs });
  }

  mayRedrive(id: string): void {
    this.#call(id).mayBeRedriven = true;
  }

  delivered({ headers, body }: TargetRequest, gateway: string): Delivery {
    const call = this.#call(idOf(body));
    const { id } = call;
    const record = recordOf(call, headers['barnabas-partition'], headers['barnabas-offset']);
    this.sim.trace.note(`  ${gateway} delivers ${id}, attempt ${String(headers['barnabas-attempt'])}`);
    if (record.deliveredAt !== undefined) this.sim.counters.count('calls delivered again');
    record.deliveredAt ??= this.#event;
    const deliveryId = String(headers['webhook-id']);
    if ((call.deliveryId ??= deliveryId) !== deliveryId || (this.#callsByDeliveryId.get(deliveryId) ?? id) !== id)
      this.#fail('delivery-id', 'a delivery id does not identify its call', { id, deliveryId });
    this.#callsByDeliveryId.set(deliveryId, id);
    const lateMs = this.#nowMs - Math.ceil(call.deadlineMs);
    if (call.method === 'quote' && call.mayBeRedriven !== true && lateMs > 0)
      this.#fail('expired', 'an expired request was delivered', { id, lateMs });
    return { call, record };
  }

  processed({ call, record }: Delivery, { outcome, body, message }: TargetResponse): void {
    if (outcome === 'ok') record.acceptedAt ??= this.#event;
    else if (outcome === 'final') record.rejectedAt ??= this.#event;
    else record.failures += 1;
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
        const record = recordOf(call, header('__dlq.errors.partition'), header('__dlq.errors.offset'));
        this.#abandoned({ call, record }, header('__dlq.errors.message'));
        continue;
      }
      if (call.records.some(({ stored }) => stored !== undefined && stored.expiresAtMs > this.#nowMs))
        this.#fail('stored-once', 'a call was stored again', { id: call.id });
      const expiresAtMs = Number(header(QUEUE_HEADERS.expiresAt) ?? Infinity);
      recordOf(call, partition, baseOffset + index).stored = { expiresAtMs, correlationId };
    }
  }

  /** The calls that are not finished. None may remain once the queue is empty. */
  unfinished(): string[] {
    const isFinished = ({ acceptedAt, rejectedAt, isDead, stored }: RecordHistory): boolean =>
      acceptedAt !== undefined ||
      isDead === true ||
      (rejectedAt !== undefined && this.#repliedMs.has(stored?.correlationId ?? ''));
    return [...this.#calls.values()]
      .filter(({ records, acknowledgedAt }) => (records.length === 0 ? acknowledgedAt : !records.every(isFinished)))
      .map(({ id }) => id);
  }

  /** A dead letter can be written after its successor is delivered, so this runs at the end. */
  verifyOrder(): void {
    const all = [...this.#calls.values()].flatMap((call) => call.records.map((record) => ({ call, record })));
    for (const earlier of all) {
      const { partition, offset, acceptedAt = Infinity, rejectedAt = Infinity, isDead } = earlier.record;
      // The acknowledgement of a request may be that of an earlier record.
      const acknowledgedAt = earlier.call.method === 'place' ? (earlier.call.acknowledgedAt ?? Infinity) : Infinity;
      const overtaker = all.find(
        ({ call, record }) =>
          call.key === earlier.call.key &&
          (record.partition === partition ? record.offset > offset : call.beganAt > acknowledgedAt) &&
          (record.deliveredAt ?? Infinity) < Math.min(acceptedAt, rejectedAt),
      );
      if (overtaker !== undefined && isDead !== true)
        throw new Violation('key-order', 'a call overtook another', { id: overtaker.call.id, of: earlier.call.id });
    }
  }

  #abandoned({ call, record }: Delivery, reason: string | undefined): void {
    const { failures, outages, rejectedAt, stored } = record;
    record.isDead = true;
    const ended = this.#streams.filter(({ client, server }) => client.isClosed || server?.isClosed === true);
    // An outage can cost one attempt: that of a delivery which fails just before the target responds to a probe.
    const attempts = failures + outages.size + ended.length - call.closedStreams.length;
    if (rejectedAt !== undefined) this.sim.counters.count('dead letters with a final status');
    else if (call.method === 'quote' && (stored?.expiresAtMs ?? Infinity) <= this.#nowMs)
      this.sim.counters.count('dead letters that expired');
    else if (attempts >= DELIVERY_LIMIT) this.sim.counters.count('dead letters at the delivery limit');
    else {
      const facts = { id: call.id, reason, failures, outages: outages.size };
      this.#fail(outages.size > 0 ? 'outage' : 'dead-letter', 'a call was abandoned without a cause', facts);
    }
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

function recordOf({ records }: CallHistory, givenPartition: unknown, givenOffset: unknown): RecordHistory {
  const [partition, offset] = [Number(givenPartition), Number(givenOffset)];
  let record = records.find((one) => one.partition === partition && one.offset === offset);
  if (record === undefined) records.push((record = { partition, offset, outages: new Set(), failures: 0 }));
  return record;
}
