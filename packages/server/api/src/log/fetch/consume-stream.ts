/**
 * LogService/Consume: streams a topic's decoded records at the pace of the client. More data is fetched only as the
 * client's transport accepts it.
 *
 * An unavailable partition (no leader, or a corrupt log) does not block the others. The client is notified of the
 * partition and the reason, and the records follow once it is readable. With stop_at_end the call waits for such a
 * partition and eventually fails, so a successful end means that everything has been read.
 *
 * The call fails with the errors of checkConsume, and with any permanent partition error: OFFSET_OUT_OF_RANGE,
 * UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID, CORRUPT_MESSAGE (a batch fails its CRC check in transit), and
 * NOT_LEADER_OR_FOLLOWER on a broker. If no partition is readable and waiting on this node cannot help, it fails with
 * the cause.
 *
 * Invariants:
 *   CST1  data fetched but not sent is bounded by the node's limits.consumeBytes, plus one message per leader
 *   CST2  a partition's records are sent once each, in offset order, none before its start or at or above its end
 *   CST3  a position is reported after the records before it, and no later than the records after it
 */
import { InvariantError, TurnBuffer, growingPauseMs, present } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import {
  BarnabasError,
  consumedRecords,
  errorFromProto,
  errorToProto,
  lastLeaderEpoch,
  toBarnabasError,
  v1,
} from '@barnabas/protocol';
import type { ConsumedChunk, Decompress } from '@barnabas/protocol';
import { DecompressedBytes, timeToTry } from '@barnabas/rpc';
import type { CallContext, ResponseStream } from '@barnabas/rpc';
import { concatRecords, decodeAll } from '../../fan-out/shared-records.js';
import type { SharedWork } from '../../fan-out/shared-work.js';
import { UnreportedPositions } from './consume-positions.js';
import { checkConsume, findExtents } from './consume-start.js';
import type { Extent } from './consume-start.js';
import { FilteredReads } from './filtered-reads.js';
import type { LogReads, PartitionRead, PartitionReads } from './port.js';
import { decompressUnlessClosed } from '@barnabas/protocol/large-batches';

/** Transient errors, which a new leader or a later retry may resolve. */
const PASSING = new Set([
  'LEADER_NOT_AVAILABLE',
  'KAFKA_STORAGE_ERROR',
  'OFFSET_NOT_AVAILABLE',
  'NETWORK_EXCEPTION',
  'REQUEST_TIMED_OUT',
  'BROKER_NOT_AVAILABLE',
]);
const PAUSE = { minMs: 100, maxMs: 10_000 };
/** A failure that the next attempt resolves is not reported to the client. */
const FAILURES_BEFORE_REPORT = 2;
const NOBODY_NAMED: v1.ConsumedPartition[] = [];
/** How long positions wait to be sent with records, since a simple client expects records in its first message. */
const POSITIONS_DELAY_MS = 1_000;
const LARGE_CHUNK_BYTES = 64 * 1024;

/** One partition of the call. */
interface Reading {
  readonly partition: number;
  /** Undefined until the lookup has succeeded. */
  extent: Extent | undefined;
  /** The offset after the last fetched batch. */
  position: number;
  /** The position that the client has, or will get with the next message. */
  clientPosition: number;
  /** The leader epoch of the record before the position; -1 if none was read. */
  lastEpoch: number;
  read: PartitionRead | undefined;
  /** The client's rack. Cleared once a leader has redirected the read to a replica on another node. */
  rack: string;
  isDone: boolean;
  /** Why the partition is unreadable. Cleared when data arrives again. */
  failure: BarnabasError | undefined;
  failures: number;
  retryAtMs: number;
  /** Whether the partition was last reported to the client as unavailable. */
  isNamed: boolean;
}

interface Fetched {
  readonly reading: Reading;
  readonly from: number;
  readonly batches: Buffer;
  readonly nextOffset: number;
  readonly release: (() => void) | undefined;
  readonly work: SharedWork | undefined;
}

export class ConsumeStream {
  readonly #request: v1.ConsumeRequest;
  readonly #stream: ResponseStream<v1.ConsumeResponse>;
  readonly #log: LogReads;
  readonly #reads: PartitionReads;
  readonly #readings = new Map<number, Reading>();
  readonly #fetched: Fetched[] = [];
  /** The rest of the message that is being sent. */
  #chunks: Iterator<ConsumedChunk> | undefined;
  /** Identifies the calls that decode batches to the same records. */
  readonly #workKey: string;
  /** Whether the latest records are shared with other calls. */
  #isSharing = false;
  /** The records for the next message, from any partitions. */
  readonly #outgoing: TurnBuffer<v1.ConsumedRecord[]>;
  /** Positions that may be reported only after those records (CST3). */
  readonly #laterPositions = new Map<Reading, number>();
  readonly #decompressed: DecompressedBytes;
  #topicId = '';
  #left: number;
  #isBlocked = false;
  #isFlowing = false;
  /** Waiting for the next turn of the event loop. */
  #isYielding = false;
  readonly #decompress: Decompress;
  #isOver = false;
  #stopWatching: () => void = () => {};
  #retryTimer: Timer | undefined;
  /** With stop_at_end, runs while only unreadable partitions remain. */
  #lastWait: Timer | undefined;
  readonly #waitMs: number;
  readonly #calledAtMs: number;
  /** The start position of partitions that are not in `#resumed`. */
  readonly #from: v1.StartPosition['position'];
  /** The positions of the request, and offset 0 for partitions that were added during the call. */
  readonly #resumed: Map<number, number>;
  #positions: UnreportedPositions | undefined;
  #positionsTimer: Timer | undefined;

  constructor(
    request: v1.ConsumeRequest,
    stream: ResponseStream<v1.ConsumeResponse>,
    log: LogReads,
    context: Pick<CallContext, 'timeoutMs' | 'memory'> & Partial<Pick<CallContext, 'caller'>>,
    onClose: () => void,
  ) {
    this.#request = request;
    this.#stream = stream;
    this.#log = log;
    this.#workKey = `consume ${request.maxRecordBytes ?? 0}`;
    this.#left = request.maxRecords === 0 ? Infinity : request.maxRecords;
    this.#waitMs = timeToTry(context);
    this.#calledAtMs = log.clock.now();
    this.#from = (request.positions?.defaultStart ?? request.start)?.position;
    this.#resumed = new Map(request.positions?.partitions.map(({ partition, offset }) => [partition, offset]));
    this.#outgoing = new TurnBuffer(log.timers, (chunks) => this.#guarded(() => this.#sendRecords(chunks)));
    this.#reads = new FilteredReads(
      log,
      (message, release, work) => this.#receive(message, release, work),
      context.caller,
      context.memory,
    );
    this.#decompress = decompressUnlessClosed(log.timers, () => this.#isOver);
    this.#decompressed = new DecompressedBytes(context.memory);
    stream.handle({
      onMessage() {},
      onDrain: () =>
        this.#guarded(() => {
          this.#isBlocked = false;
          this.#reportOutages();
          this.#flow();
          this.#reportPositionsIn(POSITIONS_DELAY_MS);
        }),
      onClose: () => {
        this.#close();
        onClose();
      },
    });
    queueMicrotask(() => this.#guarded(() => this.#start()));
  }

  stop(error: BarnabasError): void {
    this.#finish(error);
  }

  // --- partitions ---

  #start(): void {
    const { topic } = this.#request;
    const known = this.#log.topic(topic);
    this.#topicId = known.topicId;
    const partitions = checkConsume(this.#request, known);
    const unplaced = partitions.filter((partition) => !this.#resumed.has(partition));
    this.#positions = new UnreportedPositions(known.topicId, unplaced, { position: this.#startAfterOutage() });
    const readings = partitions.map((partition) => this.#add(partition));
    this.#stopWatching = this.#log.onChange(() => this.#guarded(() => this.#metadataChanged()));
    this.#reads.grant(this.#log.limits.consumeBytes);
    const outages = new Set(readings.filter(({ partition }) => this.#log.outage(topic, partition) !== undefined));
    this.#find(
      readings.filter((reading) => !outages.has(reading)),
      this.#from,
    );
    this.#find([...outages], this.#startAfterOutage());
    this.#reportOutages();
    this.#reportPositionsIn(POSITIONS_DELAY_MS);
    this.#endIfRead();
  }

  #add(partition: number): Reading {
    const reading: Reading = {
      partition,
      extent: undefined,
      position: -1,
      clientPosition: -1,
      lastEpoch: -1,
      read: undefined,
      rack: this.#request.rack ?? '',
      isDone: false,
      failure: undefined,
      failures: 0,
      retryAtMs: Infinity,
      isNamed: false,
    };
    this.#readings.set(partition, reading);
    return reading;
  }

  /** A broker does not read new partitions, because one that another broker leads would fail the call. */
  #addNewPartitions(partitionCount: number): void {
    const { partitions, stopAtEnd } = this.#request;
    if (partitions.length > 0 || stopAtEnd || !this.#log.isRouted) return;
    const added: Reading[] = [];
    for (let partition = this.#readings.size; partition < partitionCount; partition++) {
      this.#resumed.set(partition, 0);
      added.push(this.#add(partition));
    }
    this.#find(added, this.#from);
  }

  get #isFromLatest(): boolean {
    return this.#from === undefined || this.#from.$case === 'latest';
  }

  /** Records written between a leader's recovery and the end offset lookup are newer than the call, so include them. */
  #startAfterOutage(): v1.StartPosition['position'] {
    return this.#isFromLatest ? { $case: 'timestampMs', timestampMs: this.#calledAtMs } : this.#from;
  }

  #find(readings: readonly Reading[], start: v1.StartPosition['position']): void {
    if (readings.length === 0) return;
    const { topic, stopAtEnd, isolationLevel, rack = '' } = this.#request;
    const partitions = readings.map(({ partition }) => partition);
    const lookup = { topic, topicId: this.#topicId, partitions, start, stopAtEnd, isolationLevel, rack };
    findExtents(this.#log, { ...lookup, resumed: this.#resumed, timeoutMs: this.#waitMs }, (partition, found) =>
      this.#guarded(() => this.#found(present(this.#readings.get(partition), 'the requested partition'), found)),
    ).catch((error: unknown) => this.#fail(error));
  }

  #found(reading: Reading, found: Extent | BarnabasError): void {
    if (this.#isOver) return;
    if (found instanceof BarnabasError) {
      this.#lose(reading, found);
      return;
    }
    reading.extent = found;
    reading.position = found.from;
    this.#moveClient(reading, found.from);
    // A retry of the request would find a later end, so a client that reads from the end needs its position now.
    if (this.#isFromLatest && !this.#resumed.has(reading.partition)) this.#reportPositionsIn(0);
    // If the start is beyond the end, let the leader report the error.
    if (found.from === found.until) this.#endReading(reading);
    else this.#read(reading);
  }

  #read(reading: Reading): void {
    const { topic, isolationLevel, filter } = this.#request;
    const { partition, position, lastEpoch, rack } = reading;
    reading.retryAtMs = Infinity;
    try {
      reading.read = this.#reads.read({
        subscriptionId: partition,
        topic,
        topicId: this.#topicId,
        partition,
        offset: position,
        leaderEpoch: undefined,
        lastFetchedEpoch: lastEpoch,
        rack,
        acceptsFollower: true,
        isolationLevel,
        maxBytes: this.#log.limits.consumeMessageBytes,
        minBytes: 0,
        maxWaitMs: 0,
        ...(filter && { filter }),
      });
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.#lose(reading, error);
    }
  }

  /** Handles the end of a partition's read: either fails the call or schedules a retry. */
  #lose(reading: Reading, error: BarnabasError): void {
    const isPassing =
      PASSING.has(error.errorName) || (this.#log.isRouted && error.errorName === 'NOT_LEADER_OR_FOLLOWER');
    reading.read = undefined;
    reading.failure = error;
    reading.failures += 1;
    if (!isPassing || [...this.#readings.values()].every((each) => this.#isHopeless(each))) {
      this.#finish(error);
      return;
    }
    const pauseMs = growingPauseMs(PAUSE, reading.failures);
    reading.retryAtMs = this.#log.clock.monotonic() + pauseMs;
    this.#armRetry();
    this.#reportOutages();
    this.#endIfRead();
  }

  /** Whether waiting on this node cannot help: the log is corrupt, or the next leader may be another broker. */
  #isHopeless({ failure }: Reading): boolean {
    if (failure?.errorName === 'KAFKA_STORAGE_ERROR') return true;
    return failure?.errorName === 'LEADER_NOT_AVAILABLE' && !this.#log.isRouted;
  }

  #armRetry(): void {
    this.#retryTimer?.cancel();
    this.#retryTimer = undefined;
    const atMs = Math.min(...[...this.#readings.values()].map(({ retryAtMs }) => retryAtMs));
    if (atMs === Infinity || this.#isOver) return;
    this.#retryTimer = this.#log.timers.after(Math.max(0, atMs - this.#log.clock.monotonic()), () =>
      this.#guarded(() => this.#retry(this.#log.clock.monotonic())),
    );
  }

  /** Retries the partitions whose backoff has expired, or all waiting partitions if no time is given. */
  #retry(nowMs = Infinity): void {
    const due = [...this.#readings.values()].filter(({ retryAtMs }) => retryAtMs < Infinity && retryAtMs <= nowMs);
    const ready: Reading[] = [];
    for (const reading of due) {
      // A metadata update signals the end of the outage.
      const isOut = this.#log.outage(this.#request.topic, reading.partition) !== undefined;
      reading.retryAtMs = isOut ? this.#log.clock.monotonic() + PAUSE.maxMs : Infinity;
      if (!isOut) ready.push(reading);
    }
    this.#find(
      ready.filter(({ extent }) => extent === undefined),
      this.#startAfterOutage(),
    );
    for (const reading of ready) if (reading.extent !== undefined && !this.#isOver) this.#read(reading);
    this.#armRetry();
  }

  #metadataChanged(): void {
    const { topic } = this.#request;
    const { topicId, partitionCount } = this.#log.topic(topic);
    if (topicId !== this.#topicId) {
      throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${topic} has been deleted`, { topic });
    }
    this.#addNewPartitions(partitionCount);
    this.#retry();
    this.#reportOutages();
    this.#endIfRead();
  }

  /** Notifies the client of partitions that have become unavailable, and of those that have recovered. */
  #reportOutages(): void {
    if (this.#isOver || this.#isBlocked) return;
    const partitions: v1.ConsumedPartition[] = [];
    for (const reading of this.#readings.values()) {
      const outage = this.#outageOf(reading);
      if ((outage !== undefined) === reading.isNamed) continue;
      reading.isNamed = outage !== undefined;
      partitions.push({ partition: reading.partition, error: outage && errorToProto(outage) });
    }
    if (partitions.length === 0) return;
    this.#outgoing.flush();
    this.#send([], partitions);
  }

  #outageOf({ partition, isDone, failure, failures }: Reading): BarnabasError | undefined {
    if (isDone) return undefined;
    const outage = this.#log.outage(this.#request.topic, partition);
    const isTold = failures >= FAILURES_BEFORE_REPORT || failure?.errorName === 'KAFKA_STORAGE_ERROR';
    return outage ?? (isTold ? failure : undefined);
  }

  // --- positions ---

  #moveClient(reading: Reading, offset: number): void {
    reading.clientPosition = offset;
    this.#positions?.set(reading.partition, offset);
    this.#reportPositionsIn(POSITIONS_DELAY_MS);
  }

  /** Sends the positions after the delay, unless another message carries them first. */
  #reportPositionsIn(delayMs: number): void {
    if (this.#isOver || this.#positions?.isEmpty !== false) return;
    if (this.#positionsTimer !== undefined && delayMs > 0) return;
    this.#positionsTimer?.cancel();
    this.#positionsTimer = this.#log.timers.after(delayMs, () => {
      this.#positionsTimer = undefined;
      if (!this.#isBlocked) this.#guarded(() => this.#reportPositions());
    });
  }

  #reportPositions(): void {
    if (this.#positions?.isEmpty === false) this.#send([], NOBODY_NAMED);
  }

  #send(records: v1.ConsumedRecord[], partitions: v1.ConsumedPartition[]): void {
    const message = { records, partitions, positions: this.#positions?.take() };
    this.#isBlocked = !this.#stream.write(
      this.#request.filter === undefined ? message : { ...message, filtered: true },
    );
  }

  // --- records ---

  /** Credit alone throttles the reads, so this sink never reports that it is full. */
  #receive(message: v1.FetchResponse, release?: () => void, work?: SharedWork): boolean {
    const reading = this.#readings.get(message.subscriptionId);
    if (this.#isOver || reading === undefined) return true;
    this.#guarded(() => {
      if (message.ended) this.#ended(reading, message);
      else this.#take(reading, message, release, work);
    });
    return true;
  }

  #ended(reading: Reading, { error, preferredReadReplica }: v1.FetchResponse): void {
    reading.read = undefined;
    if (reading.isDone) return;
    if (error !== undefined) {
      this.#lose(reading, errorFromProto(error));
    } else if (preferredReadReplica !== undefined) {
      // The called node serves the records, not the preferred replica, so read again without a rack.
      reading.rack = '';
      this.#read(reading);
    }
  }

  #take(reading: Reading, message: v1.FetchResponse, release: (() => void) | undefined, work?: SharedWork): void {
    const { batches, nextOffset, highWatermark, lastStableOffset } = message;
    const isCommitted = this.#request.isolationLevel === v1.IsolationLevel.READ_COMMITTED;
    const end = isCommitted ? lastStableOffset : highWatermark;
    this.#fetched.push({ reading, from: reading.position, batches, nextOffset, release, work });
    reading.position = nextOffset;
    if (batches.length > 0) reading.lastEpoch = work?.lastEpoch ?? lastLeaderEpoch(batches);
    // A corrupt log is detected only when there is data to read.
    if (reading.failure !== undefined && (batches.length > 0 || nextOffset >= end)) {
      reading.failure = undefined;
      reading.failures = 0;
      this.#reportOutages();
      this.#endIfRead();
    }
    this.#flow();
  }

  /** Sends fetched records until none remain or the client's transport is full. */
  #flow(hasDecompressed = false): void {
    // Releasing data can deliver more data reentrantly.
    if (this.#isFlowing) return;
    this.#isFlowing = true;
    try {
      // Opening the batch charges it to the stream, so that must not wait for the client.
      if (hasDecompressed && !this.#isOver) this.#step();
      while (!this.#isBlocked && !this.#isYielding && !this.#isOver && this.#step());
    } finally {
      this.#isFlowing = false;
    }
  }

  /** Sends one chunk, or starts the next message. Returns false if there is nothing to do. */
  #step(): boolean {
    const current = this.#fetched[0];
    if (current === undefined) return false;
    this.#chunks ??= this.#chunksOf(current);
    const next = this.#chunks.next();
    if (next.done === true) this.#endMessage(current);
    else if (next.value.ready !== undefined) this.#resumeAfter(next.value.ready);
    else this.#write(current.reading, next.value);
    return true;
  }

  #resumeAfter(decompression: Promise<void>): void {
    this.#isYielding = true;
    void decompression.then(() => {
      this.#isYielding = false;
      this.#guarded(() => this.#flow(true));
    });
  }

  #chunksOf({ reading, from, batches, nextOffset, work }: Fetched): Iterator<ConsumedChunk> {
    // Once a partition has been read to its end, any further data was written after the call began.
    const until = reading.isDone ? from : (reading.extent?.until ?? from);
    const wanted = { topic: this.#request.topic, partition: reading.partition, from, until };
    const maxRecordBytes = this.#request.maxRecordBytes || undefined;
    const shared =
      until < nextOffset ? undefined : work?.get(this.#workKey, () => decodeAll(wanted, batches, maxRecordBytes));
    this.#isSharing = shared !== undefined;
    if (shared !== undefined) {
      // A stream that becomes blocked keeps the records after the round. Small ones are within its copy's reservation.
      if (shared.heldBytes > batches.length) this.#decompressed.set(shared.heldBytes);
      return shared.chunks.values();
    }
    // A local log has verified the CRCs of what it read. Data from the network must be verified again.
    return consumedRecords(wanted, batches, {
      checkCrcs: this.#log.isRouted,
      maxRecordBytes,
      onDecompressed: this.#decompressed.set,
      decompress: this.#decompress,
    });
  }

  #write(reading: Reading, { records, bytes }: ConsumedChunk): void {
    const wanted = records.length > this.#left ? records.slice(0, this.#left) : records;
    this.#left -= wanted.length;
    this.#log.consumed(this.#request.topic, wanted.length);
    reading.clientPosition = (wanted.at(-1)?.offset ?? -1) + 1;
    this.#outgoing.add(wanted, bytes);
    if (this.#left === 0) this.#finish(undefined);
    else if (bytes >= LARGE_CHUNK_BYTES) this.#yieldIfDue();
  }

  /** A reader in this process takes messages in microtasks, so its backpressure never ends the turn. */
  #yieldIfDue(): void {
    const pause = this.#log.timers.slicer.pause();
    this.#isYielding = pause !== undefined;
    void pause?.then(() => {
      this.#isYielding = false;
      this.#guarded(() => this.#flow());
    });
  }

  #sendRecords(chunks: readonly [v1.ConsumedRecord[], ...v1.ConsumedRecord[][]]): void {
    const shared = this.#isSharing && this.#positions?.isEmpty ? this.#log.sharedMessages?.of(chunks) : undefined;
    if (shared === undefined) this.#send(concatRecords(chunks), NOBODY_NAMED);
    else this.#isBlocked = !this.#stream.write(shared);
    if (this.#laterPositions.size === 0) return;
    for (const [reading, offset] of this.#laterPositions) this.#reach(reading, offset);
    this.#laterPositions.clear();
  }

  /** There is nothing to send below the offset: it follows transaction markers, skipped records or a gap. */
  #reach(reading: Reading, offset: number): void {
    if (offset <= reading.clientPosition) return;
    if (this.#outgoing.isEmpty) this.#moveClient(reading, offset);
    else this.#laterPositions.set(reading, offset);
  }

  #endMessage({ reading, batches, nextOffset, release }: Fetched): void {
    this.#fetched.shift();
    this.#chunks = undefined;
    this.#decompressed.set(0);
    this.#reach(reading, Math.min(nextOffset, reading.extent?.until ?? Infinity));
    if (!reading.isDone && nextOffset >= (reading.extent?.until ?? Infinity)) this.#endReading(reading);
    release?.();
    if (!this.#isOver && batches.length > 0) this.#reads.grant(batches.length);
  }

  #endReading(reading: Reading): void {
    reading.isDone = true;
    reading.retryAtMs = Infinity;
    reading.read?.close();
    reading.read = undefined;
    this.#endIfRead();
  }

  /**
   * With stop_at_end, ends the call once everything is read. Starts the final wait if only unreadable partitions
   * remain.
   */
  #endIfRead(): void {
    if (!this.#request.stopAtEnd || this.#isOver) return;
    const open = [...this.#readings.values()].filter(({ isDone }) => !isDone);
    if (open.length === 0) {
      this.#finish(undefined);
      return;
    }
    const failures = open.map((reading) => this.#outageOf(reading) ?? reading.failure);
    if (failures.includes(undefined)) {
      this.#lastWait?.cancel();
      this.#lastWait = undefined;
      return;
    }
    this.#lastWait ??= this.#log.timers.after(this.#waitMs, () => {
      this.#lastWait = undefined;
      // Send the fetched data first, however slowly the client reads.
      if (this.#fetched.length > 0) this.#endIfRead();
      else this.#finish(failures[0]);
    });
  }

  // --- termination ---

  #finish(error: BarnabasError | undefined): void {
    this.#outgoing.flush();
    if (this.#isOver) return;
    if (error !== undefined) this.#log.failed(this.#request.topic, error);
    // A call without records sends no message, unless repeating the request would start at a different position.
    else if (this.#positions?.hasReported === true || this.#isFromLatest) this.#reportPositions();
    this.#close();
    this.#stream.end(error);
  }

  #fail(error: unknown): void {
    if (error instanceof InvariantError) this.#log.onFault(error);
    this.#finish(toBarnabasError(error));
  }

  #close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stopWatching();
    this.#retryTimer?.cancel();
    this.#lastWait?.cancel();
    this.#positionsTimer?.cancel();
    this.#reads.close();
    this.#fetched.length = 0;
    this.#outgoing.clear();
  }

  #guarded(action: () => void): void {
    if (this.#isOver) return;
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }
}
