/**
 * Keyed 1 KiB records over the gRPC API from Go, with a consumer reading along. Each round measures a server without a
 * log (logless-server.ts) and then Barnabas, and each row gives the median and the range of their ratios. Needs Go.
 */
import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { promisify } from 'node:util';
import { repository } from '../support/node-process.js';
import { Subject } from './barnabas.js';
import { median } from './measure.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

const run = promisify(execFile);

const LOADS = [
  { partitions: 1, callers: 64, records: 1, goal: 0.6 },
  { partitions: 12, callers: 64, records: 1, goal: 0.5 },
  { partitions: 100, callers: 64, records: 1, goal: 0.45 },
  { partitions: 1, callers: 8, records: 100, goal: 0.6 },
  { partitions: 100, callers: 8, records: 100, goal: 0.3 },
] as const;

/** Records per second, and milliseconds from producer to consumer. */
interface Measured {
  readonly written: number;
  readonly read: number;
  readonly p99: number;
}

export async function benchKeyed({ rows, directory, scale }: Bench): Promise<void> {
  const program = path.join(directory, 'keyed');
  await run('go', ['build', '-o', program, './keyed'], { cwd: path.join(repository, 'test/bench/kafka/go') });
  const logless = fork(path.join(__dirname, 'logless-server.js'));
  const [port] = (await once(logless, 'message')) as [number];
  const subject = await Subject.start(directory, { name: 'keyed-node' });
  try {
    for (const { partitions, callers, records, goal } of LOADS) {
      const measure = async (address: string, topic: string): Promise<Measured> => {
        const flags = Object.entries({ address, topic, callers, records, 'warm-up': '2s', duration: '4s' });
        const { stdout } = await run(
          program,
          flags.map(([name, value]) => `-${name}=${value}`),
        );
        return JSON.parse(stdout) as Measured;
      };
      const rounds: { readonly ceiling: Measured; readonly own: Measured }[] = [];
      while (rounds.length < (scale < 1 ? 1 : 3)) {
        const topic = await subject.newTopic(true, partitions);
        // Creates the logs before the measurement.
        const ends = Array.from({ length: partitions }, (_, partition) => ({
          topic,
          partition,
          spec: 'latest' as const,
        }));
        await subject.client.admin().listOffsets(ends);
        const ceiling = await measure(`127.0.0.1:${port}`, topic);
        rounds.push({ ceiling, own: await measure(subject.server.bootstrap, topic) });
        await subject.dropTopic(topic);
      }
      const ratios = rounds.map(({ ceiling, own }) => own.written / ceiling.written);
      const medianOf = (side: 'ceiling' | 'own', figure: keyof Measured): number =>
        median(rounds.map((round) => round[side][figure]));
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      rows.add({
        name: `${partitions} partitions, ${callers} callers, ${records} per call`,
        value: medianOf('own', 'written'),
        unit: 'records/s',
        note: `${median(ratios).toFixed(2)} × without a log (${range}); read ${medianOf('own', 'read').toFixed(0)}/s; p99 ${medianOf('own', 'p99').toFixed(0)} ms, without a log ${medianOf('ceiling', 'p99').toFixed(0)} ms`,
        goal: atLeast(median(ratios), goal, `${goal} ×`),
      });
    }
  } finally {
    logless.disconnect();
    await subject.stop();
  }
}
