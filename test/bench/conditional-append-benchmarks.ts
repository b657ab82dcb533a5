/**
 * Measures the cost of conditional appends with 1, 16 and 256 in flight, each to its own key, against the same records
 * without a condition. If PostgreSQL is available, also measures the equivalent there: a row is inserted only if its
 * key is at the expected version.
 */
import type { Producer } from '@barnabas/client';
import { VersionedTable } from './versioned-table.js';
import { Subject } from './barnabas.js';
import { timed } from './measure.js';
import type { Bench } from './result-table.js';

const IN_FLIGHT = [1, 16, 256] as const;
const RECORDS = 20_000;
const VALUE = Buffer.alloc(100, 'x');

export async function benchConditions({ rows, directory, scale }: Bench): Promise<void> {
  console.error('Appends on a condition, all roles in one process');
  const table = await VersionedTable.start();
  const subject = await Subject.start(directory);
  try {
    const configs = { 'key.index.enable': 'true' };
    await subject.client.admin().createTopics([{ name: 'conditions', partitions: 1, replicationFactor: 1, configs }]);
    const producer = subject.client.producer({ lingerMs: 0 });
    await run(producer, 16, 2_000 * scale, true);
    for (const inFlight of IN_FLIGHT) {
      // Sequential appends are bound by syncs, so fewer of them give the same result.
      const records = (inFlight === 1 ? RECORDS / 10 : RECORDS) * scale;
      const plain = await run(producer, inFlight, records, false);
      const conditional = await run(producer, inFlight, records, true);
      rows.add({
        name: `append on a condition, ${inFlight} in flight`,
        value: conditional,
        unit: 'records/s',
        note: `${(conditional / plain).toFixed(2)} × the same without`,
      });
      const inserted = await table?.run(inFlight, records, VALUE);
      if (inserted === undefined) continue;
      rows.add({
        name: `insert … where version = in PostgreSQL, ${inFlight} in flight`,
        value: inserted,
        unit: 'rows/s',
        note: `appends on a condition: ${(conditional / inserted).toFixed(2)} × that`,
      });
    }
  } finally {
    await table?.stop();
    await subject.stop();
  }
}

/** Records per second. */
async function run(producer: Producer, inFlight: number, records: number, isConditional: boolean): Promise<number> {
  const perSender = Math.ceil(records / inFlight);
  const runId = `${isConditional ? 'on' : 'off'}-${inFlight}-${performance.now()}`;
  const write = async (writer: number): Promise<void> => {
    const record = { topic: 'conditions', key: `${runId}-${writer}`, value: VALUE };
    let last = -1;
    for (let count = 0; count < perSender; count++) {
      last = (await producer.send(record, isConditional ? { expectedLastOffset: last } : undefined)).offset;
    }
  };
  const seconds = await timed(async () => {
    await Promise.all(Array.from({ length: inFlight }, (_, writer) => write(writer)));
  });
  return (perSender * inFlight) / seconds;
}
