import { ReadAdmission } from './read-admission.js';
import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { BatchBuilder, forEachBatch, NO_PRODUCER, v1 } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import fc from 'fast-check';
import {
  RecordedStream,
  batchEntry,
  batchOf,
  credit,
  produceRequest,
  subscribe,
  unsubscribe,
} from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';
import { ReplicaReads } from './replica-reads.js';
import type { ReplicaReadParts } from './replica-reads.js';

const MiB = 1024 * 1024;

/** Enough credit for all remaining records. */
const ALL = 2 ** 31;

interface Reader {
  readonly id: number;
  readonly partition: number;
  readonly from: number;
  unsubscribed: boolean;
}

const step = fc.oneof(
  fc.record({
    kind: fc.constant('produce' as const),
    partition: fc.nat(1),
    records: fc.integer({ min: 1, max: 5 }),
    // A large batch gets its own message.
    bytes: fc.constantFrom(100, 100, 70_000),
  }),
  fc.record({ kind: fc.constant('credit' as const), bytes: fc.oneof(fc.nat(2_000), fc.nat(300_000)) }),
  fc.record({
    kind: fc.constant('subscribe' as const),
    partition: fc.nat(1),
    from: fc.nat(100),
    maxBytes: fc.constantFrom(1, 300, 1_000, 0),
    minBytes: fc.constantFrom(0, 0, 500),
  }),
  fc.record({ kind: fc.constant('unsubscribe' as const), which: fc.nat() }),
  fc.record({ kind: fc.constant('settle' as const) }),
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/** Runs random operations on one stream. Checks credit as messages arrive, and each reader's batches at the end. */
class RandomizedStream {
  readonly #fetched: RecordedStream<v1.FetchResponse, v1.FetchRequest>;
  readonly #readers: Reader[] = [];
  readonly #ends = [0, 0];
  /** Unused credit. One message may exceed it. */
  #credit = 0;
  #seen = 0;

  constructor(
    private readonly broker: TestBroker,
    private readonly topic: string,
  ) {
    this.#fetched = new RecordedStream(broker.log.fetch());
  }

  async run(next: Step): Promise<void> {
    switch (next.kind) {
      case 'produce': {
        const batch = batchOf(Array.from({ length: next.records }, () => 'x'.repeat(next.bytes)));
        await this.broker.log.produce(produceRequest([batchEntry(this.topic, batch, next.partition)]));
        this.#ends[next.partition] = this.#endOf(next.partition) + next.records;
        break;
      }
      case 'credit':
        this.#grant(next.bytes);
        break;
      case 'subscribe':
        this.#subscribe(next);
        break;
      case 'unsubscribe': {
        const reader = this.#readers[next.which % Math.max(1, this.#readers.length)];
        if (reader === undefined) break;
        reader.unsubscribed = true;
        this.#fetched.stream.write(unsubscribe(reader.id));
        break;
      }
      case 'settle':
        for (let round = 0; round < 5; round++) await new Promise((resolve) => setImmediate(resolve));
        break;
    }
    this.#checkCredit();
  }

  async finish(): Promise<void> {
    this.#grant(ALL);
    const isDone = (messages: readonly v1.FetchResponse[]) =>
      this.#readers.every((reader) => {
        const received = messages.filter(({ subscriptionId }) => subscriptionId === reader.id);
        return received.some(({ ended, nextOffset }) => ended || nextOffset >= this.#endOf(reader.partition));
      });
    await this.#fetched.until(isDone);
    for (const reader of this.#readers) this.#check(reader);
    this.#fetched.stream.cancel();
  }

  #subscribe({ partition, from, maxBytes, minBytes }: Extract<Step, { kind: 'subscribe' }>): void {
    const end = this.#endOf(partition);
    const reader = { id: this.#readers.length, partition, from: end === 0 ? 0 : from % end, unsubscribed: false };
    this.#readers.push(reader);
    const { id: subscriptionId, from: offset } = reader;
    const request = { subscriptionId, topic: this.topic, partition, offset, maxBytes, minBytes, maxWaitMs: 5 };
    this.#fetched.stream.write(subscribe(request));
  }

  #grant(bytes: number): void {
    this.#credit += bytes;
    this.#fetched.stream.write(credit(bytes));
  }

  /** F3: every message was covered by credit when it was sent, apart from one message's overdraft. */
  #checkCredit(): void {
    for (; this.#seen < this.#fetched.messages.length; this.#seen++) {
      const bytes = this.#fetched.messages[this.#seen]?.batches.length ?? 0;
      if (bytes > 0) expect(this.#credit).toBeGreaterThan(0);
      this.#credit -= bytes;
    }
  }

  /** F2: whole batches without gaps or duplicates, starting with the one that contains the first offset. */
  #check(reader: Reader): void {
    const received = this.#fetched.messages.filter(({ subscriptionId }) => subscriptionId === reader.id);
    const firstEnded = received.findIndex(({ ended }) => ended);
    if (firstEnded !== -1) expect(firstEnded).toBe(received.length - 1);
    expect(firstEnded === -1 || reader.unsubscribed).toBe(true);
    let next: number | undefined;
    for (const { batches, nextOffset, highWatermark, ended } of received) {
      if (ended) continue;
      forEachBatch(batches, (header) => {
        if (next === undefined) expect(header.lastOffset).toBeGreaterThanOrEqual(reader.from);
        else expect(header.baseOffset).toBe(next);
        next = header.lastOffset + 1;
      });
      // F1, as far as a client can observe it.
      expect(nextOffset).toBeLessThanOrEqual(highWatermark);
      expect(nextOffset).toBe(next ?? reader.from);
    }
    if (!reader.unsubscribed) expect(received.at(-1)?.nextOffset).toBe(this.#endOf(reader.partition));
  }

  #endOf(partition: number): number {
    return this.#ends[partition] ?? 0;
  }
}

it('delivers every batch to every subscription once, in order and within credit, under random operations', async () => {
  const broker = await TestBroker.start();
  let topics = 0;
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
      const topic = `topic-${topics++}`;
      await broker.topic(topic, 2);
      const stream = new RandomizedStream(broker, topic);
      for (const next of steps) await stream.run(next);
      await stream.finish();
    }),
    { numRuns: 100 },
  );
  await broker.stop();
});

test('a fetch that is closed after its first message sends no further messages', async () => {
  const batches = [0, 1, 2].map((baseOffset) => {
    const builder = new BatchBuilder({ maxBytes: MiB, maxBatchBytes: MiB });
    builder.tryAppend({ key: null, value: Buffer.alloc(100 * 1024), headers: [], timestamp: 1 });
    return builder.build({ ...NO_PRODUCER, baseOffset });
  });
  const state = { leaderEpoch: 0, logStartOffset: 0, logEndOffset: 3, highWatermark: 3, lastStableOffset: 3 };
  const partition = { topic: 't', partition: 0, isLeader: true, appends: { committedBytes: 0 }, ...state };
  const log = { read: () => Promise.resolve({ batches, nextOffset: 3 }) };
  const parts = {
    lookup: { partition: () => partition },
    driver: { listen: () => () => undefined, openForReading: () => Promise.resolve(log) },
    admission: new ReadAdmission(MemoryBudget.unlimited(new VirtualTime())),
    metrics: { fetched: () => undefined },
    maxMessageBytes: MiB,
  } as unknown as ReplicaReadParts;
  const next: number[] = [];
  const reads = new ReplicaReads(
    parts,
    ({ batches: sent, nextOffset }) => {
      if (sent.length > 0) next.push(nextOffset);
      if (next.length === 1) read.close();
      return true;
    },
    UNMETERED,
  );
  const read = reads.read(v1.FetchSubscribe.create({ topic: 't' }));
  reads.grant(MiB);
  for (let round = 0; round < 5; round++) await new Promise((resolve) => setImmediate(resolve));
  expect(next).toEqual([1]);
});

describe('a stream that a node shares between its clients', () => {
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  const batch = batchOf(['a']);

  /** Reads of the topic "slow" wait until they are finished by hand. */
  function open(isFromNode: boolean) {
    const timers = new VirtualTime();
    const state = { leaderEpoch: 0, logStartOffset: 0, logEndOffset: 1, highWatermark: 1, lastStableOffset: 1 };
    const result = { batches: [batch], nextOffset: 1 };
    const pending: (() => void)[] = [];
    const slow = () => new Promise((resolve) => pending.push(() => resolve(result)));
    const counted: (string | number)[][] = [];
    const parts = {
      lookup: {
        partition: ({ topic }: v1.FetchSubscribe) => ({
          topic,
          isLeader: true,
          appends: { committedBytes: 0 },
          ...state,
        }),
      },
      driver: {
        listen: () => () => undefined,
        openForReading: async ({ topic }: { topic: string }) => ({
          read: topic === 'slow' ? slow : async () => result,
        }),
      },
      admission: new ReadAdmission(MemoryBudget.unlimited(new VirtualTime())),
      metrics: { fetched: (...values: (string | number)[]) => counted.push(values) },
      maxMessageBytes: MiB,
      timers,
    } as unknown as ReplicaReadParts;
    const reads = new ReplicaReads(parts, () => true, UNMETERED, isFromNode);
    const read = (topic: string) => reads.read(v1.FetchSubscribe.create({ topic }));
    return { timers, pending, counted, reads, read };
  }

  test.each([
    ['credit', 1, MiB],
    ['read slots', 4, ALL],
  ])('continues while a slow disk holds all its %s', async (_name, slowReads, bytes) => {
    const { timers, pending, counted, reads, read } = open(true);
    for (let count = 0; count < slowReads; count++) read('slow');
    read('healthy');
    reads.grant(bytes);
    await settled();
    timers.advance(1_000);
    await settled();
    expect(counted).toEqual([['healthy', 1, batch.length]]);
    for (const finish of pending.splice(0)) finish();
    await settled();
    expect(counted).toHaveLength(1 + slowReads);

    for (let count = 0; count < 100; count++) read('slow');
    await settled();
    expect(pending).toHaveLength(slowReads);
    timers.advance(60_000);
    expect(pending).toHaveLength(16 + slowReads);
  });

  test.each([
    [true, 3],
    [false, 1],
  ])('counts traffic for each reader only if the caller is a node (%s)', async (isFromNode, readers) => {
    const { counted, reads, read } = open(isFromNode);
    read('healthy').setReaders?.(3);
    reads.grant(MiB);
    await settled();
    expect(counted).toEqual([['healthy', readers, readers * batch.length]]);
  });
});
