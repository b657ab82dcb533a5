/**
 * Dispatches the batches of many senders to their partitions' leaders. It packs the ready batches for a node into one
 * request, keeps at most `maxInFlight` requests in flight per node, routes responses back to the senders, and honors
 * their backoffs.
 *
 * The sender and its feed decide how to handle a failed batch. Work is done in passes: every event requests a pass, and
 * a single pass at the end of the event loop turn serves all those requests.
 *
 * It does not wait for a replaced leader that is unresponsive (isolated or stalled). That leader's batches are resent
 * to the new one, which detects duplicates.
 */
import { atEndOfTurn, PendingList } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { backoffMs, wireTimeoutMs } from '../cluster/backoff.js';
import { partitionName } from '../records/records.js';
import { leaderName } from '../cluster/cluster-router.js';
import type { ClusterRouter, LeaderEndpoint } from '../cluster/cluster-router.js';
import { isUnreachable } from '../cluster/node-pool.js';
import { waitsOf } from '../cluster/wait-warnings.js';
import { LeaderProduceStream } from './leader-produce-stream.js';
import { mayHaveBeenAppended } from './outbound.js';
import type { AppendResult, OutboundBatch } from './outbound.js';
import type { PartitionSender, RequestRoom } from './partition-sender.js';

export interface ProduceDispatcherOptions {
  readonly acks: v1.Acks;
  /** Maximum number of in-flight requests per node. */
  readonly maxInFlight: number;
  /**
   * A request pending for this long no longer counts toward `maxInFlight`, so that a partition with lagging replicas
   * does not block the leader's other partitions. If unset, all requests count.
   */
  readonly slowAfterMs?: number;
  /** Waits for the other I/O events of a turn, so that concurrent calls share batches and requests. */
  readonly gathersTurn?: boolean;
  /** Maximum batch bytes per request. A larger batch is sent alone. */
  readonly maxRequestSize: number;
  readonly requestTimeoutMs: number;
  /** The transactional id of the batches, if any. */
  readonly transactionalId?: string | undefined;
  /** See registers_partitions of ProduceRequest. */
  readonly registersPartitions?: () => boolean;
}

/**
 * Maximum number of partitions per request. After a broker failure, a thousand may have data at once. Small requests
 * let the leader process and respond to one while it receives the next.
 */
const MAX_PARTS = 128;

/**
 * A replaced leader normally rejects its pending requests within a round trip. Otherwise they are abandoned after this
 * long.
 */
const REPLACED_LEADER_GRACE_MS = 100;

/** Extra time beyond the request's timeout, so that the leader's own REQUEST_TIMED_OUT can arrive. */
const RESPONSE_GRACE_MS = 1_000;

/** Limits on the wait for more records after a response. Its own delivery to the callers takes about three turns. */
const GATHER_TURNS = 7;
const MAX_GATHER_MS = 10;
/** With this many batches, a call costs milliseconds, so the turns in which other calls join it hardly delay it. */
const MANY_BATCHES = 32;

/** Interval between warnings about a full disk. */
const DISK_WARNING_INTERVAL_MS = 30_000;

/** Packs the ready batches of many partitions into requests to their leaders. */
export class ProduceDispatcher {
  #diskWarnedAtMs = Number.NEGATIVE_INFINITY;
  readonly #router: ClusterRouter;
  readonly #options: ProduceDispatcherOptions;
  /** Senders with queued or in-flight batches, least recently served first. */
  readonly #senders = new Set<PartitionSender>();
  readonly #streams = new Map<string, LeaderProduceStream>();
  /** Request size limits of nodes that accept less than max.request.size. */
  readonly #requestBytes = new Map<string, number>();
  /** Requests in flight. */
  readonly #awaitingResponse = new PendingList<Draft>();
  readonly #stopListening: () => void;
  #isPassDue = false;
  /** A response is being passed to its senders. */
  #isSettling = false;
  /** The next pass waits for this many more turns, but not beyond this time. */
  #turnsToGather = 0;
  #gatherUntilMs = 0;
  /** The batches that have become ready since the last pass, and still accept records. */
  #openBatches = 0;
  #replacedLeaderTimer: Timer | undefined;
  #isClosed = false;
  #wakeTimer: Timer | undefined;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #expiryTimer: Timer | undefined;
  #expiryAtMs = Number.POSITIVE_INFINITY;

  /** Creates a dispatcher that follows the router's leader changes. */
  constructor(router: ClusterRouter, options: ProduceDispatcherOptions) {
    this.#router = router;
    this.#options = options;
    this.#stopListening = router.onChange(() => {
      this.#checkReplacedLeaders();
      this.#requestPass();
    });
  }

  /**
   * Signals that the sender has something to send, which must be settled by `deadlineMs`. `isOpen` means that it is a
   * batch that still accepts records.
   */
  ready(sender: PartitionSender, deadlineMs: number, isOpen = false): void {
    if (this.#isClosed) return;
    this.#senders.add(sender);
    if ((isOpen && ++this.#openBatches === MANY_BATCHES) || this.#isSettling) this.#gather();
    if (deadlineMs < this.#expiryAtMs) this.#armExpiry(deadlineMs);
    this.#requestPass();
  }

  /** Closes all streams, and fails the pending batches with `error`. */
  close(error: BarnabasError): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#wakeTimer?.cancel();
    this.#expiryTimer?.cancel();
    this.#replacedLeaderTimer?.cancel();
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

  /**
   * A response has released a batch that was waiting for it. The callers that get this response usually send their next
   * records within a few turns, and would then wait for that batch in turn. So let them join it. The turns of an idle
   * event loop take only microseconds. Likewise, a call with records for many partitions would leave with a small batch
   * for each, and make the calls that are just arriving wait.
   */
  #gather(): void {
    if (this.#turnsToGather > 0 || this.#options.gathersTurn !== true) return;
    if (this.#router.environment.timers.afterIo === undefined) return;
    this.#turnsToGather = GATHER_TURNS;
    this.#gatherUntilMs = this.#now() + MAX_GATHER_MS;
  }

  readonly #runPass = (): void => {
    if (this.#turnsToGather > 1 && this.#now() < this.#gatherUntilMs) {
      this.#turnsToGather -= 1;
      atEndOfTurn(this.#router.environment.timers, this.#runPass);
      return;
    }
    this.#turnsToGather = 0;
    this.#openBatches = 0;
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
    // The senders may have more than one request's worth of data, and the node may have capacity for another request.
    const isLeftOver = served.some((sender) => sender.hasWork) || [...drafts.values()].some(({ isFull }) => isFull);
    if (isLeftOver) this.#requestPass();
  }

  /** Adds the sender's ready batches to the request for its leader. Returns whether it added any. */
  #serve(sender: PartitionSender, drafts: Map<string, Draft>): boolean {
    const endpoint = this.#router.leader(sender.topic, sender.partition);
    const nowMs = this.#now();
    if (endpoint === undefined) {
      const { retryBackoffMaxMs } = this.#router.options;
      const rejection = this.#router.view.refusal?.(sender.topic);
      // Metadata is refreshed continually while there is no leader, so an older error may be stale.
      if (rejection !== undefined && rejection.atMs >= nowMs - retryBackoffMaxMs) giveUp(sender, rejection.error);
      else {
        this.#reportWaiting(sender, undefined);
        this.#wakeAt(nowMs + retryBackoffMaxMs);
      }
      return false;
    }
    if (nowMs < sender.notBeforeMs && sender.isPausing(nowMs, leaderName(endpoint))) {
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
      timeoutMs: wireTimeoutMs(requestTimeoutMs),
      entries,
      transactionalId,
      registersPartitions: registersPartitions?.(),
      requestId: undefined,
    };
    const pending = this.#awaitingResponse.add(draft);
    draft.stream.send(request, (response, isLast) => {
      if (isLast) this.#awaitingResponse.delete(pending);
      this.#onResponse(draft, response, isLast);
    });
  }

  #onResponse(draft: Draft, response: v1.ProduceResponse | BarnabasError, isLast: boolean): void {
    if (this.#isClosed) return;
    if (response instanceof BarnabasError && response.errorName === 'RECORD_LIST_TOO_LARGE' && draft.batches > 1) {
      this.#shrinkRequests(draft);
    } else if (response instanceof BarnabasError) {
      for (const part of draft.parts) this.#settle(part, response);
    } else {
      this.#router.reportAnswer(draft.endpoint);
      this.#isSettling = true;
      for (const result of response.results) {
        const part = draft.parts[result.entry];
        if (part !== undefined) this.#settle(part, outcomeOf(result));
      }
      this.#isSettling = false;
      // Fail the entries that no part of the response covered.
      if (isLast) for (const part of draft.parts) if (!part.isSettled) this.#settle(part, outcomeOf(undefined));
    }
    this.#requestPass();
  }

  /**
   * The request exceeded the node's socket.request.max.bytes, but each batch may fit. Retries with smaller requests.
   */
  #shrinkRequests({ endpoint, parts, bytes }: Draft): void {
    this.#requestBytes.set(endpoint.address, Math.ceil(bytes / 2));
    for (const part of parts) {
      if (part.isSettled) continue;
      part.isSettled = true;
      part.sender.unpack(part.batches);
    }
  }

  /** Ignores a late response for an abandoned entry, whose batches are already in flight elsewhere. */
  #settle(part: Part, outcome: AppendResult | BarnabasError): void {
    if (part.isSettled) return;
    part.isSettled = true;
    const { sender, batches, leader } = part;
    if (outcome instanceof BarnabasError) {
      this.#router.reportRefusal(leader, sender, outcome);
      this.#reject(sender, batches, leader, outcome);
      return;
    }
    this.#router.reportAnswer(leader, 'partition');
    const waits = waitsOf(this.#router);
    if (!waits.isQuiet) waits.over(waitName(sender));
    const { logAppendTimeMs, logStartOffset } = outcome;
    let { baseOffset } = outcome;
    for (const batch of batches) {
      // A sender needs the leader's name only for a failure.
      sender.settle(batch, { baseOffset, logAppendTimeMs, logStartOffset }, '', 0);
      if (baseOffset >= 0) baseOffset += batch.recordCount;
    }
  }

  #reject(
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
    if (error.errorName === 'KAFKA_STORAGE_ERROR') this.#warnOfDisk(error);
    else if (error.retriable) this.#reportWaiting(sender, error);
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    const pauseUntilMs = this.#now() + backoffMs(policy, sender.failures + 1, environment.random);
    for (const batch of batches) sender.settle(batch, error, leaderName(leader), pauseUntilMs);
  }

  #reportWaiting(sender: PartitionSender, error: BarnabasError | undefined): void {
    waitsOf(this.#router).failed(waitName(sender), () => ({
      message: `Records for ${partitionName(sender.topic, sender.partition)} are waiting to be written`,
      error: error?.message ?? 'the leader is unreachable',
      action:
        'start the missing brokers (see "barnabas topics describe --unavailable"); the records are retried until delivery.timeout.ms expires',
    }));
  }

  /** Batches are retried until they expire, so a warning gives an operator time to act. */
  #warnOfDisk(error: BarnabasError): void {
    if (this.#now() < this.#diskWarnedAtMs + DISK_WARNING_INTERVAL_MS) return;
    this.#diskWarnedAtMs = this.#now();
    const action =
      "free space on the broker's disk, or repair it; the records are retried until delivery.timeout.ms expires";
    this.#router.environment.logger.warn('Broker failed to store records', { error, action });
  }

  #checkReplacedLeaders(): void {
    if (this.#replacedLeaderTimer !== undefined) return;
    if (!this.#awaitingResponse.entries().some(({ item }) => item?.parts.some((part) => this.#isLeaderReplaced(part))))
      return;
    this.#replacedLeaderTimer = this.#router.environment.timers.after(REPLACED_LEADER_GRACE_MS, () => {
      this.#replacedLeaderTimer = undefined;
      for (const { item } of this.#awaitingResponse.entries()) {
        for (const part of item?.parts ?? []) if (this.#isLeaderReplaced(part)) this.#settle(part, succeeded(part));
      }
      this.#requestPass();
    });
  }

  /**
   * Whether the leader that the entry waits for has been replaced. Only batches with a sequence are resent without a
   * response: the old leader may have appended them, so they may be in the new leader's log. A forwarding node follows
   * leader changes itself.
   */
  #isLeaderReplaced({ sender, leader, batches, isSettled }: Part): boolean {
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
      answerTimeoutMs: this.#options.requestTimeoutMs + RESPONSE_GRACE_MS,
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

  /** Schedules a pass no later than `atMs`. */
  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeTimer?.cancel();
    this.#wakeAtMs = atMs;
    this.#wakeTimer = this.#router.environment.timers.after(atMs - this.#now(), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.#requestPass();
    });
  }

  /** Deadlines are distant and rarely reached, so one timer checks all senders when the nearest is due. */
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

/** Fails the sender's ready batches as if the leader had rejected them. */
function giveUp(sender: PartitionSender, error: BarnabasError): void {
  const batches: OutboundBatch[] = [];
  sender.fill({ fits: () => true, add: (_sender, batch) => batches.push(batch) });
  for (const batch of batches) sender.settle(batch, error, '', 0);
}

/** An entry of a request. */
interface Part {
  readonly sender: PartitionSender;
  /** One batch, or several without a producer id. */
  readonly batches: OutboundBatch[];
  readonly leader: LeaderEndpoint;
  /** The batches have been returned to their sender. */
  isSettled: boolean;
}

/** A request being assembled for one node. */
class Draft implements RequestRoom {
  readonly parts: Part[] = [];
  /** The endpoint of the sender being served. */
  leader: LeaderEndpoint;
  /** A sender's next batch did not fit. */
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
    if (
      last !== undefined &&
      first !== undefined &&
      isPlain(batch) &&
      isPlain(first) &&
      batch.topicId === first.topicId
    )
      last.batches.push(batch);
    else this.parts.push({ sender, batches: [batch], leader: this.leader, isSettled: false });
  }
}

/** Whether the batch may share an entry with others. */
function isPlain({ isIdempotent, condition }: OutboundBatch): boolean {
  return !isIdempotent && condition === undefined;
}

function succeeded({ sender, leader }: Part): BarnabasError {
  const { topic, partition } = sender;
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `Broker ${leader.brokerId} lost leadership of ${partitionName(topic, partition)} before it responded`,
    { topic, partition, leader: leader.brokerId, leaderEpoch: leader.leaderEpoch },
  );
}

/**
 * The leader epoch keeps a stale leader from validating sequences that it cannot know. For example, a batch goes to
 * broker A in epoch 1 and gets no response. B, which led before A and has not learned of the change, would report its
 * sequence as out of order, and the producer would believe it.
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
  const partitionCount = batches.find((one) => one.partitionCount !== undefined)?.partitionCount;
  const { isOldestUnacknowledged, topicId } = only ?? {};
  const currentLeaderEpoch = leader.leaderEpoch;
  return {
    topic,
    partition,
    payload,
    currentLeaderEpoch,
    traceparent,
    partitionCount,
    isOldestUnacknowledged,
    topicId,
  };
}

function outcomeOf(result: v1.ProduceResult | undefined): AppendResult | BarnabasError {
  if (result === undefined) {
    return new BarnabasError('UNKNOWN_SERVER_ERROR', "The leader's produce response is missing an entry");
  }
  return result.error === undefined ? result : errorFromProto(result.error);
}
