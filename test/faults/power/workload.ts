/**
 * A mixed load that records every acknowledgement: small records in many partitions, large ones, bursts of large
 * ones, a compacted topic with tombstones, transactions, offset commits and new topics. Also reads all of it back.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Random } from '@barnabas/common';
import type { History, KeyState, Place, Served, TransactionState, Written } from './checker.js';

const [MANY, LARGE, COMPACTED, TRANSACTIONS] = ['many', 'large', 'compacted', 'transactions'];
const PARTITIONS = new Map([
  [MANY, 20],
  [LARGE, 2],
  [COMPACTED, 2],
  [TRANSACTIONS, 2],
]);
const COMPACTION = {
  'cleanup.policy': 'compact',
  'segment.ms': '500',
  'delete.retention.ms': '500',
  'min.cleanable.dirty.ratio': '0.01',
};
const [GROUP, TRANSACTIONAL_ID] = ['power', 'power'];
const COMMITTED = { topic: MANY, partition: 0 };
/** The value of the record that the reader appends to each partition. */
const LAST = 'last';
const NEW_TOPICS = 5;

/** Odd records are padded with zeros, which look like unwritten sectors. */
function valueOf(id: number, bytes: number): Buffer {
  const value = Buffer.alloc(Math.max(bytes, 24), id % 2 === 1 ? 0 : `${id}.`);
  value.write(`${id} ${value.length} `);
  return value;
}

export class Workload {
  readonly #client: BarnabasClient;
  readonly #topics: string[] = [];
  readonly #records: Written[] = [];
  readonly #keys = new Map<string, KeyState>();
  readonly #transactions: TransactionState[] = [];
  #committedOffset = -1;
  #nextId = 0;
  #isRunning = true;
  #loops: Promise<unknown> = Promise.resolve();
  /** The first error of any request before stop(). */
  failure: unknown;

  constructor(
    bootstrap: string,
    private readonly random: Random,
  ) {
    this.#client = new BarnabasClient({ bootstrap });
  }

  /** Everything that has been acknowledged so far. */
  get history(): History {
    return {
      topics: [...this.#topics],
      records: [...this.#records],
      keys: new Map(this.#keys),
      transactions: [...this.#transactions],
      committedOffset: this.#committedOffset,
    };
  }

  /** Resolves once each kind of request has been acknowledged. */
  async start(): Promise<void> {
    const { random } = this;
    const admin = this.#client.admin();
    await admin.createTopics(
      [...PARTITIONS].map(([name, partitions]) => ({
        name,
        partitions,
        configs: name === COMPACTED ? COMPACTION : {},
      })),
    );
    this.#topics.push(...PARTITIONS.keys());
    const producer = this.#client.producer({ lingerMs: 0 });
    const transactional = this.#client.producer({ transactionalId: TRANSACTIONAL_ID });
    const member = this.#client.consumer({ groupId: GROUP, enableAutoCommit: false });
    const send = async (topic: string, bytes: number): Promise<void> => {
      const [id, partition] = [this.#nextId++, random.below(PARTITIONS.get(topic) ?? 1)];
      const { offset } = await producer.send({ topic, partition, value: valueOf(id, bytes) });
      this.#records.push({ topic, partition, offset, id });
    };
    const update = async (): Promise<void> => {
      const [id, key, isDeleted] = [this.#nextId++, `key-${random.below(20)}`, random.below(4) === 0];
      const before = this.#keys.get(key);
      if (before !== undefined && isDeleted) this.#keys.set(key, { ...before, mayBeDeleted: true });
      await producer.send({ topic: COMPACTED, key, value: isDeleted ? null : valueOf(id, random.below(2) * 3000) });
      this.#keys.set(key, { id, isDeleted, mayBeDeleted: false });
    };
    const transact = async (): Promise<void> => {
      const transaction = await transactional.transaction();
      const ids = [this.#nextId++, this.#nextId++];
      const index = this.#transactions.push({ ids, outcome: 'open' }) - 1;
      await Promise.all(
        ids.map((id, partition) => transaction.send({ topic: TRANSACTIONS, partition, value: valueOf(id, 100) })),
      );
      const commits = random.below(3) > 0;
      this.#transactions[index] = { ids, outcome: commits ? 'committing' : 'aborted' };
      await (commits ? transaction.commit() : transaction.abort());
      if (commits) this.#transactions[index] = { ids, outcome: 'committed' };
    };
    const commit = async (): Promise<void> => {
      await member.commit([{ ...COMMITTED, offset: this.#committedOffset + 1 }]);
      this.#committedOffset++;
    };
    const createTopic = async (): Promise<void> => {
      if (this.#topics.length >= PARTITIONS.size + NEW_TOPICS) return;
      const name = `new-${this.#topics.length}`;
      await admin.createTopics([{ name, partitions: 1 }]);
      this.#topics.push(name);
      await send(name, 100);
    };
    const steps: readonly (readonly [maxPauseMs: number, step: () => Promise<unknown>])[] = [
      [40, () => Promise.all(Array.from({ length: 1 + random.below(8) }, () => send(MANY, random.below(1500))))],
      [200, () => send(LARGE, random.below(4) === 0 ? 300_000 : 8_000 + random.below(30_000))],
      // Large batches for many partitions at once go through the journal.
      [500, () => Promise.all(Array.from({ length: 32 }, () => send(MANY, 9_000 + random.below(14_000))))],
      [40, update],
      [100, transact],
      [200, commit],
      [3000, createTopic],
    ];
    await Promise.all(steps.map(([, step]) => step()));
    this.#loops = Promise.all(steps.map(([maxPauseMs, step]) => this.#repeat(maxPauseMs, step)));
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#loops;
    await this.#client.close();
  }

  async #repeat(maxPauseMs: number, step: () => Promise<unknown>): Promise<void> {
    try {
      while (this.#isRunning) {
        await step();
        await sleep(this.random.below(maxPauseMs));
      }
    } catch (error) {
      this.failure ??= error;
    }
  }
}

/** Appends a record to every partition, which shows that it is online, and reads each up to that record. */
export async function readBack(client: BarnabasClient, { committedOffset, transactions }: History): Promise<Served> {
  const topics = (await client.admin().listTopics()).map(({ name }) => name);
  const own = topics.filter((topic) => PARTITIONS.has(topic) || topic.startsWith('new-'));
  const partitions = own.flatMap((topic) =>
    Array.from({ length: PARTITIONS.get(topic) ?? 1 }, (_, partition) => ({ topic, partition })),
  );
  // A new producer ends the transaction that the power cut interrupted.
  if (transactions.length > 0)
    await (await client.producer({ transactionalId: TRANSACTIONAL_ID }).transaction()).abort();
  const producer = client.producer();
  await Promise.all(partitions.map((place) => producer.send({ ...place, key: LAST, value: LAST })));
  const { records, keys } = await readToLast(client, partitions);
  // A reader that takes longer than delete.retention.ms can get a value and miss its tombstone, as in Kafka. The value
  // was removed before the tombstone, so a second read does not find it, unless the key has really come back.
  const again = await readToLast(
    client,
    partitions.filter(({ topic }) => topic === COMPACTED),
  );
  for (const key of keys.keys()) if (!again.keys.has(key)) keys.set(key, null);
  const [committed] = committedOffset < 0 ? [] : await client.consumer({ groupId: GROUP }).committed([COMMITTED]);
  return { topics, records, keys, committedOffset: committed?.offset ?? -1 };
}

async function readToLast(
  client: BarnabasClient,
  partitions: readonly Omit<Place, 'offset'>[],
): Promise<{ readonly records: Served['records']; readonly keys: Map<string, number | null> }> {
  const records: Served['records'][number][] = [];
  const keys = new Map<string, number | null>();
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  let remainingPartitions = partitions.length;
  if (remainingPartitions > 0) {
    await consumer.assign(partitions.map((place) => ({ ...place, position: 'earliest' as const })));
    for await (const { topic, partition, offset, key, value } of consumer) {
      const bytes = Buffer.from(value ?? []);
      const [id = NaN, length = 0] = bytes.toString('latin1', 0, 24).split(' ', 2).map(Number);
      if (String(key) === LAST) remainingPartitions--;
      else if (topic === COMPACTED) keys.set(String(key), value === null ? null : id);
      else
        records.push({
          topic,
          partition,
          offset,
          id,
          isIntact: length === bytes.length && bytes.equals(valueOf(id, length)),
        });
      if (remainingPartitions === 0) break;
    }
  }
  return { records, keys };
}
