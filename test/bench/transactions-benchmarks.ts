/**
 * Measures the cost of exactly-once: an idempotent producer against a non-idempotent one, and transactions of 100
 * records against the same records without a transaction. In the second comparison many producers run concurrently.
 * Each waits for its 100 records to be written before sending more, because a producer has one transaction at a time.
 * Records are either sent and committed, as in the manual, or each is awaited before the commit, which then requires
 * the coordinator.
 */
import type { Producer, ProducerRecord } from '@barnabas/client';
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { Subject } from './barnabas.js';
import { median, noise, timed } from './measure.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

const ROUNDS = 5;
const RECORDS = 400_000;
const VALUES = Array.from({ length: 256 }, (_, seed) => noise(100, seed + 1));
const PRODUCERS = 64;
const TRANSACTION = 100;
const TOPIC = 'transactions';
const IDEMPOTENT_GOAL = 0.9;
const TRANSACTIONS_GOAL = 0.6;

type Measure = () => Promise<number>;

export async function benchTransactions({ rows, directory, scale }: Bench): Promise<void> {
  console.error('Idempotence and transactions, all roles in one process');
  const subject = await Subject.start(directory);
  try {
    const { client } = subject;
    await client.admin().createTopics([{ name: TOPIC, partitions: 4, replicationFactor: 1 }]);
    const records = Math.ceil(RECORDS * scale);
    const [plain, idempotent] = [false, true].map((enableIdempotence) => {
      const producer = client.producer({ enableIdempotence, lingerMs: 5 });
      return () => stream(producer, records);
    }) as [Measure, Measure];
    const streams = await compare(plain, idempotent);
    rows.add({
      name: 'idempotent producer',
      value: streams.second,
      unit: 'records/s',
      ...against('the same without idempotence', streams, IDEMPOTENT_GOAL),
    });

    const many = (options: (at: number) => Parameters<typeof client.producer>[0]) =>
      Array.from({ length: PRODUCERS }, (_, index) => client.producer({ lingerMs: 0, ...options(index) }));
    const [without, within] = [many(() => ({})), many((at) => ({ transactionalId: `bench-${at}` }))];
    const plain100 = () => sendInHundreds(without, records, (producer) => Promise.all(sendHundred(producer)));
    const sent = await compare(plain100, () =>
      sendInHundreds(within, records, (producer) => producer.transaction(async (open) => void sendHundred(open))),
    );
    rows.add({
      name: `transactions of ${TRANSACTION} records, ${PRODUCERS} producers`,
      value: sent.second,
      unit: 'records/s',
      ...against('the same without transactions', sent, TRANSACTIONS_GOAL),
    });
    const awaited = await compare(plain100, () =>
      sendInHundreds(within, records, (producer) => producer.transaction((open) => Promise.all(sendHundred(open)))),
    );
    rows.add({
      name: 'the same, each record awaited before the commit',
      value: awaited.second,
      unit: 'records/s',
      ...against('the same without transactions', awaited, TRANSACTIONS_GOAL),
    });
  } finally {
    await subject.stop();
  }
}

interface Comparison {
  /** Records per second. */
  readonly second: number;
  /** The median of the per-round ratios of the second variant to the first. */
  readonly ratio: number;
}

/** Alternates between the variants, after a warm-up round. */
async function compare(first: Measure, second: Measure): Promise<Comparison> {
  const rounds: { readonly one: number; readonly other: number }[] = [];
  for (let round = 0; round <= ROUNDS; round++) rounds.push({ one: await first(), other: await second() });
  const counted = rounds.slice(1);
  return {
    second: median(counted.map(({ other }) => other)),
    ratio: median(counted.map(({ one, other }) => other / one)),
  };
}

const against = (what: string, { ratio }: Comparison, goal: number) => ({
  note: `${ratio.toFixed(2)} × ${what}`,
  goal: atLeast(ratio, goal, `${goal} × ${what}`),
});

/** Records per second for one producer with the maximum number of requests in flight. */
async function stream(producer: Producer, records: number): Promise<number> {
  let failure: BarnabasError | undefined;
  const seconds = await timed(async () => {
    for (let index = 0; index < records; index++) {
      producer.send({ topic: TOPIC, value: VALUES[index & 255] ?? null }).catch((error: unknown) => {
        failure ??= toBarnabasError(error);
      });
      if (!producer.writable) await producer.drained();
    }
    await producer.flush();
  });
  if (failure !== undefined) throw failure;
  return records / seconds;
}

async function sendInHundreds(
  producers: readonly Producer[],
  records: number,
  write: (producer: Producer) => Promise<unknown>,
): Promise<number> {
  const perProducer = Math.ceil(records / TRANSACTION / producers.length);
  const seconds = await timed(async () => {
    await Promise.all(
      producers.map(async (producer) => {
        for (let index = 0; index < perProducer; index++) await write(producer);
      }),
    );
  });
  return (perProducer * producers.length * TRANSACTION) / seconds;
}

function sendHundred(to: { send(record: ProducerRecord): Promise<unknown> }): Promise<unknown>[] {
  return Array.from({ length: TRANSACTION }, (_, index) => to.send({ topic: TOPIC, value: VALUES[index] ?? null }));
}
