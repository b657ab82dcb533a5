/** Consume on a log whose partitions can become unavailable. */
import { VirtualTime } from '@barnabas/common';
import { BarnabasError, BatchBuilder, ERRORS, errorToProto, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import type { ResponseStream, StreamListener } from '@barnabas/rpc';
import { ConsumeStream } from './consume-stream.js';
import { endedMessage } from './fetch-stream.js';
import type { LogReads, ReadSink } from './port.js';

interface Reader {
  readonly sink: ReadSink;
  readonly request: v1.FetchSubscribe;
}

/** Partitions of one topic, with one record per batch. An unavailable partition does not respond, or ends its readers. */
class FakeLog implements LogReads {
  readonly time = new VirtualTime();
  readonly clock = this.time;
  readonly timers = this.time;
  readonly limits = { maxSubscriptions: 10, consumeBytes: 1_000, consumeMessageBytes: 1_000 };
  readonly failures: string[] = [];
  readonly #batches: Buffer[][];
  readonly #outages = new Map<number, BarnabasError>();
  readonly #readers = new Set<Reader>();
  readonly #listeners = new Set<() => void>();
  /** Lookups that wait for a leader. */
  #waiting: (() => void)[] = [];

  constructor(
    partitions: number,
    readonly isRouted: boolean,
  ) {
    this.#batches = Array.from({ length: partitions }, () => []);
  }

  write(partition: number, value: string): void {
    const builder = new BatchBuilder({ compression: 'none', maxBytes: 1_000, maxBatchBytes: 1_000 });
    const baseOffset = this.#end(partition);
    builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: this.time.now() });
    const batch = builder.build();
    batch.writeBigInt64BE(BigInt(baseOffset));
    this.#batches[partition]?.push(batch);
    for (const reader of this.#readers) if (reader.request.partition === partition) this.#push(reader, baseOffset);
  }

  /** With a routed log, a node waits for the next leader. Otherwise its readers get an error. */
  makeUnavailable(partition: number, name: ErrorName = 'LEADER_NOT_AVAILABLE'): void {
    const error = new BarnabasError(name, `${name} of ${partition}`);
    this.#outages.set(partition, error);
    for (const reader of [...this.#readers]) {
      if (reader.request.partition !== partition || (this.isRouted && name === 'LEADER_NOT_AVAILABLE')) continue;
      this.#readers.delete(reader);
      reader.sink(endedMessage(partition, { error: errorToProto(error) }));
    }
    this.#notifyChanged();
  }

  /** Occupies an offset without a record. */
  writeMarker(partition: number): void {
    const baseOffset = this.#end(partition);
    this.#batches[partition]?.push(Buffer.alloc(0));
    for (const reader of this.#readers) if (reader.request.partition === partition) this.#push(reader, baseOffset);
  }

  addPartition(): void {
    this.#batches.push([]);
    this.#notifyChanged();
  }

  makeAvailable(partition: number): void {
    this.#outages.delete(partition);
    for (const request of this.#waiting.splice(0)) request();
    this.#notifyChanged();
  }

  open(sink: ReadSink) {
    let credit = 0;
    const ownReaders = new Set<Reader>();
    return {
      get credit() {
        return credit;
      },
      grant: (bytes: number) => {
        credit += bytes;
      },
      drained() {},
      close: () => {
        for (const reader of ownReaders) this.#readers.delete(reader);
      },
      read: (request: v1.FetchSubscribe) => {
        const outage = this.#outages.get(request.partition);
        if (outage !== undefined && !this.isRouted) throw outage;
        const reader = { sink, request };
        ownReaders.add(reader);
        this.#readers.add(reader);
        for (let index = request.offset; index < this.#end(request.partition); index++) this.#push(reader, index);
        return { close: () => this.#readers.delete(reader) };
      },
    };
  }

  async findOffsets(
    { entries }: { readonly entries: readonly v1.ListOffsetsEntry[] },
    onResult: ResultCallback,
  ): Promise<void> {
    entries.forEach((entry, index) => this.#respond(entry, (result) => onResult(index, result)));
  }

  topic() {
    return { topicId: 'id', partitionCount: this.#batches.length };
  }

  outage(_topic: string, partition: number): BarnabasError | undefined {
    const error = this.#outages.get(partition);
    return error?.errorName === 'LEADER_NOT_AVAILABLE' ? error : undefined;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  failed(_topic: string, { errorName }: BarnabasError): void {
    this.failures.push(errorName);
  }

  consumed(): void {}

  onFault(fault: Error): void {
    throw fault;
  }

  #respond({ partition, spec }: v1.ListOffsetsEntry, onResult: (result: v1.ListOffsetsResult) => void): void {
    const outage = this.#outages.get(partition);
    if (outage !== undefined && this.isRouted) {
      this.#waiting.push(() => this.#respond(v1.ListOffsetsEntry.create({ partition, spec }), onResult));
      return;
    }
    const from = spec?.$case === 'timestampMs' ? spec.timestampMs : undefined;
    const later = this.#batches[partition]?.findIndex((batch) => Number(batch.readBigInt64BE(27)) >= (from ?? 0));
    const offset = spec?.$case === 'earliest' ? 0 : from === undefined ? this.#end(partition) : (later ?? -1);
    onResult(v1.ListOffsetsResult.create({ partition, offset, error: outage && errorToProto(outage) }));
  }

  #push({ sink, request }: Reader, offset: number): void {
    const { partition, subscriptionId } = request;
    if (this.#outages.has(partition)) return;
    const batches = this.#batches[partition]?.[offset] ?? Buffer.alloc(0);
    const highWatermark = this.#end(partition);
    sink(v1.FetchResponse.create({ subscriptionId, batches, nextOffset: offset + 1, highWatermark }));
  }

  #end(partition: number): number {
    return this.#batches[partition]?.length ?? 0;
  }

  #notifyChanged(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

type ResultCallback = (index: number, result: v1.ListOffsetsResult) => void;

/** A client with an open call, and the messages that it has received. */
class Client {
  readonly received: string[] = [];
  /** Maintained as log_service.proto specifies for clients. */
  readonly offsets = new Map<number, number>();
  messages = 0;
  closed: string | undefined;
  #reported: v1.ConsumePositions | undefined;
  #listener: StreamListener<never> | undefined;

  constructor(log: LogReads, request: Partial<v1.ConsumeRequest>) {
    const stream: ResponseStream<v1.ConsumeResponse> = {
      handle: (listener) => {
        this.#listener = listener;
      },
      write: ({ records, partitions, positions }) => {
        this.messages += 1;
        this.#reported = positions ?? this.#reported;
        for (const { partition, offset } of positions?.partitions ?? []) this.offsets.set(partition, offset);
        for (const { partition, offset } of records) this.offsets.set(partition, offset + 1);
        this.received.push(
          ...records.map(({ partition, value }) => `${partition}:${Buffer.from(value ?? []).toString()}`),
        );
        for (const { partition, error } of partitions) this.received.push(`${partition} ${nameOf(error)}`);
        return true;
      },
      end: (error) => {
        this.closed = error?.errorName ?? 'OK';
        this.#listener?.onClose(error);
      },
      cancel() {},
      pause() {},
      resume() {},
      bufferedBytes: 0,
    };
    new ConsumeStream(
      v1.ConsumeRequest.create({ topic: 't', ...request }),
      stream,
      log,
      { timeoutMs: undefined, memory: UNMETERED },
      () => {},
    );
  }

  /** Breaks the stream, and returns the positions to resume with. */
  disconnect(): v1.ConsumePositions {
    this.#listener?.onClose(undefined);
    const partitions = [...this.offsets].map(([partition, offset]) => ({ partition, offset }));
    return v1.ConsumePositions.create({ ...this.#reported, partitions });
  }
}

const nameOf = (error: v1.Error | undefined): string =>
  error === undefined ? 'is back' : (Object.entries(ERRORS).find(([, { code }]) => code === error.code)?.[0] ?? '?');

const flushEvents = () => new Promise((resolve) => setImmediate(resolve));
const earliest: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };

describe.each([
  ['on a node that routes to leaders', true],
  ['on a broker', false],
])('Consume %s', (_, isRouted) => {
  let log: FakeLog;

  beforeEach(() => {
    log = new FakeLog(3, isRouted);
    for (const partition of [0, 1, 2]) log.write(partition, 'old');
  });

  test('Consume reports a leaderless partition, reads the others, and delivers that partition’s records later', async () => {
    log.makeUnavailable(2);
    const client = new Client(log, { start: earliest });
    await flushEvents();
    expect(client.received.sort()).toEqual(['0:old', '1:old', '2 LEADER_NOT_AVAILABLE']);
    log.makeAvailable(2);
    await flushEvents();
    expect(client.received.slice(3)).toEqual(expect.arrayContaining(['2 is back', '2:old']));
    expect(client.closed).toBeUndefined();
  });

  test('Consume resumes a partition at the same position after the partition was leaderless', async () => {
    const client = new Client(log, { start: earliest });
    await flushEvents();
    log.makeUnavailable(1);
    log.write(0, 'beside');
    log.makeAvailable(1);
    log.write(1, 'new');
    await flushEvents();
    expect(client.received.slice(3)).toEqual(['1 LEADER_NOT_AVAILABLE', '0:beside', '1 is back', '1:new']);
  });

  test('a reader that starts at the log end misses no records that are written just as the leader comes back', async () => {
    log.makeUnavailable(2);
    log.time.advance(5);
    const client = new Client(log, {});
    await flushEvents();
    log.time.advance(5);
    log.write(2, 'first');
    log.makeAvailable(2);
    await flushEvents();
    expect(client.received.sort()).toEqual(['2 LEADER_NOT_AVAILABLE', '2 is back', '2:first']);
  });

  test('Consume fails, instead of reporting the end of the topic, while a partition stays unreadable', async () => {
    log.makeUnavailable(2);
    const client = new Client(log, { start: earliest, stopAtEnd: true });
    await flushEvents();
    expect(client.received.sort()).toEqual(['0:old', '1:old', '2 LEADER_NOT_AVAILABLE']);
    log.time.advance(29_000);
    await flushEvents();
    expect(client.closed).toBeUndefined();
    log.time.advance(2_000);
    await flushEvents();
    expect(client.closed).toBe('LEADER_NOT_AVAILABLE');
    expect(log.failures).toEqual(['LEADER_NOT_AVAILABLE']);
  });

  test('Consume reaches the end of the topic if an unreadable partition recovers in time', async () => {
    log.makeUnavailable(2);
    const client = new Client(log, { start: earliest, stopAtEnd: true });
    await flushEvents();
    log.time.advance(29_000);
    log.makeAvailable(2);
    await flushEvents();
    expect(client.closed).toBe('OK');
    expect(client.received).toContain('2:old');
  });

  test('a failed log stops only its partition, and fails a call that reads no other partition', async () => {
    const [all, client] = [new Client(log, {}), new Client(log, { partitions: [1] })];
    await flushEvents();
    log.makeUnavailable(1, 'KAFKA_STORAGE_ERROR');
    log.write(0, 'beside');
    await flushEvents();
    expect(all.received).toEqual(['1 KAFKA_STORAGE_ERROR', '0:beside']);
    expect([all.closed, client.closed]).toEqual([undefined, 'KAFKA_STORAGE_ERROR']);
  });
});

test('a broker fails the call if no partition is readable, whereas a gateway waits', async () => {
  const outcomes = [];
  for (const isRouted of [true, false]) {
    const log = new FakeLog(1, isRouted);
    log.makeUnavailable(0);
    const client = new Client(log, {});
    await flushEvents();
    outcomes.push(client.closed);
  }
  expect(outcomes).toEqual([undefined, 'LEADER_NOT_AVAILABLE']);
});

describe('resuming', () => {
  let log: FakeLog;
  const connect = async (request: Partial<v1.ConsumeRequest>): Promise<Client> => {
    const client = new Client(log, request);
    await flushEvents();
    log.time.advance(1);
    return client;
  };

  beforeEach(() => {
    log = new FakeLog(2, true);
    for (const partition of [0, 0, 1]) log.write(partition, 'old');
    log.time.advance(5);
  });

  test('a reader that starts at the log end gets its positions immediately, and misses nothing between two Consume calls', async () => {
    const first = await connect({});
    expect(Object.fromEntries(first.offsets)).toEqual({ 0: 2, 1: 1 });
    log.write(0, 'seen');
    await flushEvents();
    const positions = first.disconnect();
    for (const partition of [0, 1]) log.write(partition, 'gap');
    expect((await connect({ positions })).received).toEqual(['0:gap', '1:gap']);
  });

  test('Consume combines records of several partitions in one message, and a resume does not skip unsent ones', async () => {
    const first = await connect({});
    const before = first.messages;
    for (const partition of [0, 1]) log.write(partition, 'together');
    await flushEvents();
    expect([first.received, first.messages - before]).toEqual([['0:together', '1:together'], 1]);
    log.write(0, 'unsent');
    expect((await connect({ positions: first.disconnect() })).received).toEqual(['0:unsent']);
  });

  test('a resumed Consume call reads a partition that had no leader and no position from the time of the first call', async () => {
    log.makeUnavailable(1);
    const positions = (await connect({})).disconnect();
    log.makeAvailable(1);
    log.write(1, 'gap');
    log.time.advance(5);
    const resumed = (await connect({ positions: { ...positions, partitions: [] }, partitions: [1] })).received;
    expect([resumed, (await connect({ positions })).received]).toEqual([['1:gap'], ['1:gap']]);
  });

  test('Consume reads newly added partitions from their start, both during a call and after a resume', async () => {
    const first = await connect({});
    log.addPartition();
    log.write(2, 'during');
    await flushEvents();
    expect(first.received).toEqual(['2:during']);
    const positions = first.disconnect();
    log.addPartition();
    log.write(3, 'after');
    expect((await connect({ positions })).received).toEqual(['3:after']);
  });

  test('Consume advances the position past offsets without records', async () => {
    const client = await connect({});
    log.writeMarker(1);
    log.time.advance(1_000);
    expect(client.offsets.get(1)).toBe(2);
  });

  test('max_records and stop_at_end return positions from which the rest can be read', async () => {
    const first = await connect({ start: earliest, maxRecords: 1 });
    // The positions came with the record.
    expect([first.received, first.messages, first.closed]).toEqual([['0:old'], 1, 'OK']);
    const rest = await connect({ positions: first.disconnect(), stopAtEnd: true });
    expect([rest.received.sort(), rest.closed]).toEqual([['0:old', '1:old'], 'OK']);
    const none = await connect({ positions: rest.disconnect(), stopAtEnd: true });
    expect([none.messages, none.closed]).toEqual([0, 'OK']);
    expect(Object.fromEntries((await connect({ stopAtEnd: true })).offsets)).toEqual({ 0: 2, 1: 1 });
  });

  const positionsOf = (...pairs: [number, number][]) => pairs.map(([partition, offset]) => ({ partition, offset }));

  test.each<[string, Partial<v1.ConsumePositions>, number[]]>([
    ['INCONSISTENT_TOPIC_ID', { topicId: 'deleted' }, []],
    ['INVALID_REQUEST', { partitions: positionsOf([0, 1], [0, 2]) }, []],
    ['INVALID_REQUEST', { partitions: positionsOf([0, 1]) }, [1]],
    ['OFFSET_OUT_OF_RANGE', { partitions: positionsOf([0, -1]) }, []],
    ['UNKNOWN_TOPIC_OR_PARTITION', { partitions: positionsOf([2, 0]) }, []],
  ])('Consume fails with %s for the resume positions %j', async (name, positions, partitions) => {
    expect((await connect({ partitions, positions: v1.ConsumePositions.create(positions) })).closed).toBe(name);
  });
});
