/**
 * What a Kafka client fetches over one connection. Kafka's clients ask again and again, Barnabas pushes: so each partition
 * has a stream of its own that reads ahead by a window (partition-reader.ts), and a request takes what is there.
 */
import type { Clock, Timers } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { gathered, numbered } from './apis.js';
import { FetchSessions } from './fetch-sessions.js';
import type { AskedPartition } from './fetch-sessions.js';
import { LeaderHints } from './leader-hints.js';
import type { Given } from './messages/codec.js';
import type { KEYS } from './messages/table.js';
import type { Requests, Responses } from './messages/types.js';
import { PartitionReader } from './partition-reader.js';
import { unknownId } from './seen-cluster.js';
import type { SeenCluster } from './seen-cluster.js';

type Request = Requests[typeof KEYS.fetch];
type Response = Given<Responses[typeof KEYS.fetch]>;

export interface FetchingPorts {
  /** To services that pass on to any leader. */
  readonly channel: Channel;
  /** To the broker of this process, where it has a port for Kafka's clients. */
  readonly ownChannel?: Channel | undefined;
  readonly cluster: SeenCluster;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly open: OpenReaders;
}

/** How many partitions are read, and how many sessions have begun, over all connections of a node. */
export interface OpenReaders {
  count: number;
  sessions: number;
}

/** Read ahead of all clients of a node: each partition has its share, from 64 KiB to 2 MiB. */
const TOTAL_BYTES = 256 * 1024 * 1024;
const LEAST_WINDOW_BYTES = 64 * 1024;
const LARGEST_WINDOW_BYTES = 2 * 1024 * 1024;
/** A partition that was not asked for so long is another's now, or paused. */
const IDLE_MS = 30_000;
/** A request waits so long for partitions that it is the first to ask for, even if others have records. */
const OPENING_MS = 200;
const MAX_PARTITIONS = 4_000;
const MAX_SESSION_ID = 2 ** 31 - 1;
const READ_COMMITTED = 1;
const NO_REPLICA = -1;

/** A partition of a request, and who reads it: its topic may not be known. */
interface Wanted {
  readonly asked: AskedPartition;
  readonly topic: string;
  readonly reader: PartitionReader | BarnabasError;
}

export class Fetching {
  readonly #readers = new Map<string, PartitionReader>();
  readonly #sessions: FetchSessions;
  /** A request that waits for more. */
  #news: (() => void) | undefined;

  constructor(private readonly ports: FetchingPorts) {
    const { open } = ports;
    this.#sessions = new FetchSessions(() => (open.sessions = (open.sessions % MAX_SESSION_ID) + 1));
  }

  async fetch(request: Request): Promise<Response> {
    const { clock, cluster } = this.ports;
    const turn = this.#sessions.turn(request);
    if ('errorCode' in turn) return turn;
    const wanted = turn.partitions.map((asked) => this.#wantedOf(asked, request));
    const now = clock.monotonic();
    const readers = wanted.flatMap(({ reader }) => (reader instanceof PartitionReader ? reader : []));
    const opened = readers.filter(({ askedAtMs }) => askedAtMs === undefined);
    for (const reader of readers) reader.askedAtMs = now;
    for (const reader of this.#readers.values()) if (now - (reader.askedAtMs ?? now) > IDLE_MS) this.#forget(reader);
    await this.#until(() => !opened.some(({ isOpening }) => isOpening), OPENING_MS);
    // Who names no partition, as to end a session, waits for none; nor does who has an error to hear.
    if (readers.length > 0 && readers.length === wanted.length) {
      await this.#until(() => areReady(readers, request.minBytes), now + request.maxWaitMs - clock.monotonic());
    }
    const hints = new LeaderHints(cluster);
    let left = request.maxBytes;
    const told = wanted.flatMap((one) => {
      const answer = this.#take(one, left, left === request.maxBytes, hints);
      left -= answer.size;
      const hasNews = answer.size > 0 || answer.hasEnded;
      return turn.isTold(one.asked, answer, hasNews) ? { ...one.asked, answer } : [];
    });
    const responses = gathered(told.map((one) => ({ ...one, topic: one.topicId || one.topic, name: one.topic }))).map(
      ({ partitions }) => {
        const [{ name, topicId } = { name: '', topicId: '' }] = partitions;
        return { topic: name, topicId, partitions: partitions.map(({ answer }) => answer) };
      },
    );
    return { sessionId: turn.sessionId, responses, nodeEndpoints: hints.nodeEndpoints };
  }

  close(): void {
    for (const reader of this.#readers.values()) reader.close();
    this.#readers.clear();
    this.#news?.();
  }

  #wantedOf(asked: AskedPartition, { isolationLevel, rackId }: Request): Wanted {
    const { cluster } = this.ports;
    const topic = asked.topicId === '' ? asked.topic : cluster.metadata.topicName(asked.topicId);
    if (topic === undefined) return { asked, topic: '', reader: unknownId(asked.topicId) };
    try {
      return { asked, topic, reader: this.#readerOf(topic, asked, isolationLevel === READ_COMMITTED, rackId) };
    } catch (error) {
      return { asked, topic, reader: toBarnabasError(error) };
    }
  }

  /** What the client gets of a partition: so many bytes at most, but for the first batch of the answer (KIP-74). */
  #take({ asked, topic, reader }: Wanted, maxBytes: number, isFirst: boolean, hints: LeaderHints) {
    const { partition: partitionIndex } = asked;
    if (!(reader instanceof PartitionReader)) {
      const nothing = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1, records: [], size: 0 };
      return { partitionIndex, ...nothing, errorCode: numbered(reader).code, hasEnded: true };
    }
    const { pieces: records, size } = reader.take(Math.min(maxBytes, asked.maxBytes), isFirst);
    const { highWatermark, lastStableOffset, logStartOffset } = reader;
    const state = { partitionIndex, highWatermark, lastStableOffset, logStartOffset, records, size };
    if (size > 0 || reader.bytes > 0 || !reader.hasEnded) return { ...state, errorCode: 0, hasEnded: false };
    // Told once: the next request begins again.
    this.#forget(reader);
    const { error, diverging, preferredReplica } = reader;
    if (preferredReplica !== undefined) {
      return { ...state, errorCode: 0, preferredReadReplica: preferredReplica, hasEnded: true };
    }
    if (diverging !== undefined && asked.lastFetchedEpoch >= 0) {
      const divergingEpoch = { epoch: diverging.leaderEpoch, endOffset: diverging.endOffset };
      return { ...state, errorCode: 0, divergingEpoch, hasEnded: true };
    }
    const errorCode = error === undefined ? 0 : numbered(error).code;
    return {
      ...state,
      errorCode,
      preferredReadReplica: NO_REPLICA,
      ...hints.of(errorCode, topic, partitionIndex),
      hasEnded: true,
    };
  }

  #readerOf(topic: string, asked: AskedPartition, isCommitted: boolean, rack: string): PartitionReader {
    const { cluster, channel, ownChannel, open } = this.ports;
    const { partition } = asked;
    const id = `${topic}/${partition}`;
    const known = this.#readers.get(id);
    if (known?.goesOn(asked, isCommitted) === true) return known;
    known?.close();
    if (known === undefined && this.#readers.size >= MAX_PARTITIONS) {
      throw new BarnabasError('INVALID_REQUEST', `one connection may fetch ${MAX_PARTITIONS} partitions`);
    }
    const share = Math.floor(TOTAL_BYTES / (open.count + 1));
    const windowBytes = Math.max(LEAST_WINDOW_BYTES, Math.min(LARGEST_WINDOW_BYTES, share));
    const isDirect = ownChannel !== undefined && cluster.isDirect(topic, partition);
    // A client can only be sent to a nearer replica that it reaches.
    const isNearest = isDirect && rack !== '' && cluster.metadata.brokers?.isComplete() === true;
    const reader = new PartitionReader(
      id,
      { ...asked, topic, isCommitted, windowBytes, checksEpoch: isDirect, rack: isNearest ? rack : '' },
      { channel: isDirect ? ownChannel : channel, open, onNews: () => this.#news?.() },
    );
    this.#readers.set(id, reader);
    return reader;
  }

  #forget(reader: PartitionReader): void {
    reader.close();
    if (this.#readers.get(reader.id) === reader) this.#readers.delete(reader.id);
  }

  #until(isReady: () => boolean, ms: number): Promise<void> | undefined {
    if (isReady()) return undefined;
    return new Promise((resolve) => {
      const done = () => {
        timer.cancel();
        this.#news = undefined;
        resolve();
      };
      const timer = this.ports.timers.after(Math.max(0, ms), done);
      this.#news = () => {
        if (isReady()) done();
      };
    });
  }
}

/** There is enough, or a partition has ended. */
function areReady(readers: readonly PartitionReader[], minBytes: number): boolean {
  let waiting = 0;
  for (const reader of readers) {
    if (reader.hasEnded) return true;
    waiting += reader.bytes;
  }
  return waiting >= Math.max(1, minBytes);
}
