/**
 * Sends the batches of many senders to the leaders of their partitions: packs what is ready for one
 * node into one request, keeps at most `maxInFlight` requests on their way to each, brings answers
 * back to their senders, and lets senders wait out their pauses.
 *
 * What a failure means for a batch is the sender's and its feed's business. Runs in passes: whatever
 * happens asks for a pass, and one pass at the end of the turn serves all that asked.
 *
 * A leader that has been succeeded and does not answer (it is cut off, or its process stands still) is
 * not waited for: what it was sent is sent to its successor, which recognises what it has already.
 */
import { atEndOfTurn } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { backoffMs } from '../../cluster/backoff.js';
import { partitionName } from '../../records.js';
import { leaderName } from '../../cluster/cluster-router.js';
import type { ClusterRouter, LeaderEndpoint } from '../../cluster/cluster-router.js';
import { isUnreachable } from '../../cluster/node-pool.js';
import { waitsOf } from '../../cluster/waits.js';
import { LeaderProduceStream } from './leader-produce-stream.js';
import { mayHaveBeenAppended } from './outbound.js';
import type { AppendResult, OutboundBatch } from './outbound.js';
import type { PartitionSender, RequestRoom } from './partition-sender.js';

export interface ProduceDispatcherOptions {
  readonly acks: v1.Acks;
  /** Requests on their way to one node at once. */
  readonly maxInFlight: number;
  /**
   * A request that has waited for so long is not counted among those on their way: a partition whose replicas do
   * not follow must not hold up others of its leader. Without it all are counted.
   */
  readonly slowAfterMs?: number;
  /** Waits for the other I/O events of a turn, so that concurrent calls share batches and requests. */
  readonly gathersTurn?: boolean;
  /** Bytes of batches in one request; a larger batch goes alone. */
  readonly maxRequestSize: number;
  readonly requestTimeoutMs: number;
  /** Of the transactions that the batches belong to. */
  readonly transactionalId?: string | undefined;
  /** See registers_partitions of ProduceRequest. */
  readonly registersPartitions?: () => boolean;
}

/**
 * Partitions in one request. When a broker is lost a thousand have something to send at once: the leader
 * works on a small request, and answers it, while it receives the next.
 */
const MAX_PARTS = 128;

/** A leader that has been succeeded refuses what it holds within a round trip; one that does not is given up after this. */
const SUCCEEDED_LEADER_GRACE_MS = 100;

/** What a leader gets longer than it was told, so that its own REQUEST_TIMED_OUT arrives. */
const ANSWER_GRACE_MS = 1_000;

/** A disk that stays full is told of again after this long. */
const TELL_AGAIN_MS = 30_000;

export class ProduceDispatcher {
  #toldOfDiskMs = Number.NEGATIVE_INFINITY;
  readonly #router: ClusterRouter;
  readonly #options: ProduceDispatcherOptions;
  /** Senders with something to send or on its way, the one served longest ago first. */
  readonly #senders = new Set<PartitionSender>();
  readonly #streams = new Map<string, LeaderProduceStream>();
  /** Of nodes that take less than max.request.size at once. */
  readonly #requestBytes = new Map<string, number>();
  /** Requests on their way. */
  readonly #unanswered = new Set<Draft>();
  readonly #stopListening: () => void;
  #isPassDue = false;
  #succeededTimer: Timer | undefined;
  #isClosed = false;
  #wakeTimer: Timer | undefined;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #expiryTimer: Timer | undefined;
  #expiryAtMs = Number.POSITIVE_INFINITY;

  constructor(router: ClusterRouter, options: ProduceDispatcherOptions) {
    this.#router = router;
    this.#options = options;
    this.#stopListening = router.onChange(() => {
      this.#lookForSuccessors();
      this.#requestPass();
    });
  }

  /** The sender has something to send, which is to be settled by `deadlineMs`. */
  ready(sender: PartitionSender, deadlineMs: number): void {
    if (this.#isClosed) return;
    this.#senders.add(sender);
    if (deadlineMs < this.#expiryAtMs) this.#armExpiry(deadlineMs);
    this.#requestPass();
  }

  /** Breaks everything off and settles what is under way with `error`. */
  close(error: BarnabasError): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#wakeTimer?.cancel();
    this.#expiryTimer?.cancel();
    this.#succeededTimer?.cancel();
    for (const sender of this.#senders) sender.abort(error);
    this.#senders.clear();
    for (const stream of this.#streams.values()) {
      if (stream.inFlight === 0) stream.end();
      else stream.cancel();
    }
    this.#streams.clear();
  }

  #requestPass(): void {
    if (this.#isPassDue || this.#isClosed || this.#senders.size === 0) return;
    this.#isPassDue = true;
    if (this.#options.gathersTurn === true) atEndOfTurn(this.#router.environment.timers, this.#runPass);
    else queueMicrotask(this.#runPass);
  }

  readonly #runPass = (): void => {
    this.#isPassDue = false;
    this.#pass();
  };

  #pass(): void {
    if (this.#isClosed) return;
    const drafts = new Map<string, Draft>();
    const served: PartitionSender[] = [];
    for (const sender of this.#senders) {
      if (sender.isIdle) this.#senders.delete(sender);
      else if (sender.hasWork && this.#serve(sender, drafts)) served.push(sender);
    }
    for (const sender of served) {
      this.#senders.delete(sender);
      this.#senders.add(sender);
    }
    for (const draft of drafts.values()) this.#send(draft);
    // A sender, or all of them, may have more than one request's worth, and the node room for another request.
    const isLeftOver = served.some((sender) => sender.hasWork) || [...drafts.values()].some(({ isFull }) => isFull);
    if (isLeftOver) this.#requestPass();
  }

  /** Puts what the sender may send into the request for its leader. Returns whether it did. */
  #serve(sender: PartitionSender, drafts: Map<string, Draft>): boolean {
    const endpoint = this.#router.leader(sender.topic, sender.partition);
    const nowMs = this.#now();
    if (endpoint === undefined) {
      const { retryBackoffMaxMs } = this.#router.options;
      const refusal = this.#router.view.refusal?.(sender.topic);
      // Asked again all the time while there is no leader: an older answer may be out of date.
      if (refusal !== undefined && refusal.atMs >= nowMs - retryBackoffMaxMs) giveUp(sender, refusal.error);
      else {
        this.#tellOfWaiting(sender, undefined);
        this.#wakeAt(nowMs + retryBackoffMaxMs);
      }
      return false;
    }
    if (sender.isPausing(nowMs, leaderName(endpoint))) {
      this.#wakeAt(sender.notBeforeMs);
      return false;
    }
    let draft = drafts.get(endpoint.address);
    if (draft === undefined) {
      const stream = this.#stream(endpoint);
      if (!stream.isWritable || this.#isBusy(stream)) return false;
      const maxBytes = this.#requestBytes.get(endpoint.address) ?? this.#options.maxRequestSize;
      draft = new Draft(endpoint, stream, Math.min(maxBytes, stream.maxRequestBytes));
      drafts.set(endpoint.address, draft);
    }
    const before = draft.parts.length;
    draft.leader = endpoint;
    sender.fill(draft);
    return draft.parts.length > before;
  }

  #isBusy(stream: LeaderProduceStream): boolean {
    const { maxInFlight, slowAfterMs } = this.#options;
    if (stream.inFlight < maxInFlight) return false;
    if (slowAfterMs === undefined) return true;
    const nowMs = this.#now();
    if (stream.inFlightSince(nowMs - slowAfterMs) < maxInFlight) return false;
    this.#wakeAt(nowMs + slowAfterMs);
    return true;
  }

  #send(draft: Draft): void {
    const { acks, requestTimeoutMs, transactionalId, registersPartitions } = this.#options;
    if (draft.parts.length === 0) return;
    const entries = draft.parts.map(toEntry);
    const request: v1.ProduceRequest = {
      acks,
      timeoutMs: requestTimeoutMs,
      entries,
      transactionalId,
      registersPartitions: registersPartitions?.(),
      requestId: undefined,
    };
    this.#unanswered.add(draft);
    draft.stream.send(request, (answer, isLast) => this.#onAnswer(draft, answer, isLast));
  }

  #onAnswer(draft: Draft, answer: v1.ProduceResponse | BarnabasError, isLast: boolean): void {
    if (isLast) this.#unanswered.delete(draft);
    if (this.#isClosed) return;
    if (answer instanceof BarnabasError && answer.errorName === 'RECORD_LIST_TOO_LARGE' && draft.batches > 1) {
      this.#sendLess(draft);
    } else if (answer instanceof BarnabasError) {
      for (const part of draft.parts) this.#settle(part, answer);
    } else {
      this.#router.reportAnswer(draft.endpoint);
      for (const result of answer.results) {
        const part = draft.parts[result.entry];
        if (part !== undefined) this.#settle(part, outcomeOf(result));
      }
      // What even the last part says nothing about.
      if (isLast) for (const part of draft.parts) if (!part.isSettled) this.#settle(part, outcomeOf(undefined));
    }
    this.#requestPass();
  }

  /** The node's socket.request.max.bytes is below what was sent at once, of which each batch may be small enough. */
  #sendLess({ endpoint, parts, bytes }: Draft): void {
    this.#requestBytes.set(endpoint.address, Math.ceil(bytes / 2));
    for (const part of parts) {
      if (part.isSettled) continue;
      part.isSettled = true;
      part.sender.unpack(part.batches);
    }
  }

  /** What has been given up meanwhile is on its way elsewhere: an answer that still comes says nothing about that. */
  #settle(part: Part, outcome: AppendResult | BarnabasError): void {
    if (part.isSettled) return;
    part.isSettled = true;
    const { sender, batches, leader } = part;
    if (outcome instanceof BarnabasError) {
      this.#router.reportRefusal(leader, sender, outcome);
      this.#refuse(sender, batches, leader, outcome);
      return;
    }
    const waits = waitsOf(this.#router);
    if (!waits.isQuiet) waits.over(waitName(sender));
    let { baseOffset } = outcome;
    for (const batch of batches) {
      sender.settle(batch, { ...outcome, baseOffset }, leaderName(leader), 0);
      if (baseOffset >= 0) baseOffset += batch.recordCount;
    }
  }

  #refuse(
    sender: PartitionSender,
    batches: readonly OutboundBatch[],
    leader: LeaderEndpoint,
    error: BarnabasError,
  ): void {
    const isOfOne = !error.retriable || error.action === 'retry-briefly';
    if (batches.length > 1 && isOfOne && !mayHaveBeenAppended(error)) {
      sender.unpack(batches);
      return;
    }
    const { options, environment } = this.#router;
    if (error.errorName === 'KAFKA_STORAGE_ERROR') this.#tellOfDisk(error);
    else if (error.retriable) this.#tellOfWaiting(sender, error);
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    const pauseUntilMs = this.#now() + backoffMs(policy, sender.failures + 1, environment.random);
    for (const batch of batches) sender.settle(batch, error, leaderName(leader), pauseUntilMs);
  }

  #tellOfWaiting(sender: PartitionSender, error: BarnabasError | undefined): void {
    waitsOf(this.#router).failed(waitName(sender), () => ({
      message: `records for ${partitionName(sender.topic, sender.partition)} wait to be written`,
      error: error?.message ?? 'no leader can be reached',
      action:
        'start the brokers that are missing ("barnabas topics describe --unavailable"); they are sent again until delivery.timeout.ms is over',
    }));
  }

  /** Batches are sent again for as long as they live: meanwhile a person can do something about it. */
  #tellOfDisk(error: BarnabasError): void {
    if (this.#now() < this.#toldOfDiskMs + TELL_AGAIN_MS) return;
    this.#toldOfDiskMs = this.#now();
    const action = 'make room on that disk, or repair it; the records are sent again until delivery.timeout.ms is over';
    this.#router.environment.logger.warn('a broker cannot store records', { error, action });
  }

  #lookForSuccessors(): void {
    if (this.#succeededTimer !== undefined) return;
    if (![...this.#unanswered].some(({ parts }) => parts.some((part) => this.#isSucceeded(part)))) return;
    this.#succeededTimer = this.#router.environment.timers.after(SUCCEEDED_LEADER_GRACE_MS, () => {
      this.#succeededTimer = undefined;
      for (const { parts } of this.#unanswered) {
        for (const part of parts) if (this.#isSucceeded(part)) this.#settle(part, succeeded(part));
      }
      this.#requestPass();
    });
  }

  /**
   * Whether another leader has taken over from the one that the entry waits for. Only batches with a
   * sequence are sent to it unasked: the old leader may have appended them, and they may be in the new
   * one's log. A node that passes requests on follows leaders itself.
   */
  #isSucceeded({ sender, leader, batches, isSettled }: Part): boolean {
    if (isSettled || !leader.isDirect || !batches.every(({ isIdempotent }) => isIdempotent)) return false;
    const now = this.#router.view.topic(sender.topic)?.partitions[sender.partition];
    return (
      now !== undefined && now.leader >= 0 && now.leader !== leader.brokerId && now.leaderEpoch > leader.leaderEpoch
    );
  }

  #stream(endpoint: LeaderEndpoint): LeaderProduceStream {
    const { address } = endpoint;
    const known = this.#streams.get(address);
    if (known !== undefined) return known;
    const stream: LeaderProduceStream = new LeaderProduceStream({
      channel: this.#router.channel(address),
      environment: this.#router.environment,
      answerTimeoutMs: this.#options.requestTimeoutMs + ANSWER_GRACE_MS,
      onReady: () => this.#requestPass(),
      onClosed: (error) => {
        if (this.#streams.get(address) === stream) this.#streams.delete(address);
        this.#ended(endpoint, error);
      },
    });
    this.#streams.set(address, stream);
    return stream;
  }

  #ended(endpoint: LeaderEndpoint, error: BarnabasError): void {
    if (isUnreachable(error)) this.#router.reportUnreachable(endpoint);
    this.#requestPass();
  }

  /** A pass no later than then. */
  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeTimer?.cancel();
    this.#wakeAtMs = atMs;
    this.#wakeTimer = this.#router.environment.timers.after(atMs - this.#now(), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.#requestPass();
    });
  }

  /** Deadlines are far away and rarely met: one look at all senders when the nearest falls due. */
  #armExpiry(atMs: number): void {
    this.#expiryTimer?.cancel();
    this.#expiryAtMs = atMs;
    if (atMs === Number.POSITIVE_INFINITY) return;
    this.#expiryTimer = this.#router.environment.timers.after(atMs - this.#now(), () => {
      const nowMs = this.#now();
      let next = Number.POSITIVE_INFINITY;
      for (const sender of this.#senders) next = Math.min(next, sender.expire(nowMs));
      this.#armExpiry(next);
      this.#requestPass();
    });
  }

  #now(): number {
    return this.#router.environment.clock.monotonic();
  }
}

function waitName({ topic, partition }: PartitionSender): string {
  return `records ${partitionName(topic, partition)}`;
}

/** Fails what the sender would send now, as if its leader had refused it. */
function giveUp(sender: PartitionSender, error: BarnabasError): void {
  const batches: OutboundBatch[] = [];
  sender.fill({ fits: () => true, add: (_sender, batch) => batches.push(batch) });
  for (const batch of batches) sender.settle(batch, error, '', 0);
}

/** An entry of a request. */
interface Part {
  readonly sender: PartitionSender;
  /** One, or several that have no producer id. */
  readonly batches: OutboundBatch[];
  readonly leader: LeaderEndpoint;
  /** Its batches have come back to their sender. */
  isSettled: boolean;
}

/** A request for one node while it is put together. */
class Draft implements RequestRoom {
  readonly parts: Part[] = [];
  /** The endpoint of the sender being served. */
  leader: LeaderEndpoint;
  /** A sender has found no room for its next batch. */
  isFull = false;
  batches = 0;
  #bytes = 0;

  constructor(
    readonly endpoint: LeaderEndpoint,
    readonly stream: LeaderProduceStream,
    readonly maxBytes: number,
  ) {
    this.leader = endpoint;
  }

  get bytes(): number {
    return this.#bytes;
  }

  fits(sizeInBytes: number): boolean {
    const { length } = this.parts;
    const fits = length === 0 || (length < MAX_PARTS && this.#bytes + sizeInBytes <= this.maxBytes);
    this.isFull ||= !fits;
    return fits;
  }

  add(sender: PartitionSender, batch: OutboundBatch): void {
    this.#bytes += batch.bytes.length;
    this.batches++;
    const last = this.parts.at(-1);
    const first = last?.sender === sender ? last.batches[0] : undefined;
    if (last !== undefined && first !== undefined && isPlain(batch) && isPlain(first)) last.batches.push(batch);
    else this.parts.push({ sender, batches: [batch], leader: this.leader, isSettled: false });
  }
}

/** One entry may hold several of these. */
function isPlain({ isIdempotent, condition }: OutboundBatch): boolean {
  return !isIdempotent && condition === undefined;
}

function succeeded({ sender, leader }: Part): BarnabasError {
  const { topic, partition } = sender;
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `broker ${leader.brokerId} leads ${partitionName(topic, partition)} no more and has not answered`,
    { topic, partition, leader: leader.brokerId, leaderEpoch: leader.leaderEpoch },
  );
}

/**
 * The epoch keeps a leader of the past from judging what it cannot know. A batch may go to broker A in
 * epoch 1 and be lost from sight there; B, which led before A and has not heard of it, would call its
 * sequence out of order, and be believed.
 */
function toEntry({ sender, batches, leader }: Part): v1.ProduceEntry {
  const [only] = batches;
  const isOne = only !== undefined && batches.length === 1;
  const batch = isOne ? only.bytes : Buffer.concat(batches.map(({ bytes }) => bytes));
  const { topic, partition } = sender;
  const plain = { $case: 'batch', batch } as const;
  const condition = only?.condition;
  const payload: v1.ProduceEntry['payload'] =
    condition === undefined ? plain : { $case: 'conditional', conditional: { ...condition, payload: plain } };
  const traceparent = batches.find((one) => one.traceparent !== undefined)?.traceparent;
  return { topic, partition, payload, currentLeaderEpoch: leader.leaderEpoch, traceparent };
}

function outcomeOf(result: v1.ProduceResult | undefined): AppendResult | BarnabasError {
  if (result === undefined) {
    return new BarnabasError('UNKNOWN_SERVER_ERROR', 'a leader left an entry out of its produce answer');
  }
  return result.error === undefined ? result : errorFromProto(result.error);
}
