/**
 * `npm run bench:queues`: compares queues with RabbitMQ's quorum queues on this machine in alternating rounds,
 * measuring messages per second and end-to-end latency. Both persist each message before confirming it, and also
 * persist each acknowledgement.
 *
 *   npm run bench:queues -- [--consumers 1,10,100] [--bytes 100] [--seconds 10] [--rounds 3] [--rate 500]
 *
 * Requires Debian's rabbitmq-server, and takes about seven minutes on an idle machine. Exits with status 0 if all
 * measurements succeeded, or 1 otherwise.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { median } from '../measure.js';
import { Barnabas } from './barnabas.js';
import { MIN_MESSAGE_BYTES, measure } from './load.js';
import type { Figures } from './load.js';
import { RabbitMq, rabbitUnavailableReason } from './rabbitmq.js';
import type { Subject } from './system-under-test.js';
import { endWith } from '../../support/suite-helpers.js';

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      consumers: { type: 'string', default: '1,10,100' },
      bytes: { type: 'string', default: '100' },
      seconds: { type: 'string', default: '10' },
      rounds: { type: 'string', default: '3' },
      rate: { type: 'string', default: '500' },
    },
  });
  const problem = rabbitUnavailableReason();
  if (problem !== undefined) {
    console.error(`${problem}. Nothing was measured.`);
    return 1;
  }
  const load = {
    messageBytes: Math.max(MIN_MESSAGE_BYTES, Number(values.bytes)),
    seconds: Number(values.seconds),
    steadyRate: Number(values.rate),
  };
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-bench-queues-'));
  const subjects: Subject[] = [];
  try {
    subjects.push(await Barnabas.start(directory));
    subjects.push(await RabbitMq.start(directory));
    console.log(`messages of ${load.messageBytes} bytes; latency at ${load.steadyRate} a second\n`);
    console.log('| consumers | | messages/s | p50 ms | p99 ms |\n|---|---|---|---|---|');
    for (const consumers of values.consumers.split(',').map(Number)) {
      await compare(subjects, Number(values.rounds), { ...load, consumers });
    }
  } finally {
    for (const subject of subjects) await subject.stop();
  }
  fs.rmSync(directory, { recursive: true, force: true });
  return 0;
}

/** The median over several rounds, alternating between the subjects. */
async function compare(
  subjects: readonly Subject[],
  rounds: number,
  load: Parameters<typeof measure>[1],
): Promise<void> {
  const figures = new Map<Subject, Figures[]>(subjects.map((subject) => [subject, []]));
  for (let round = 1; round <= rounds; round++) {
    for (const [subject, found] of figures) {
      const queue = await subject.use(`bench-${load.consumers}-${round}`);
      found.push(await measure(queue, load));
      await queue.close();
    }
  }
  const rates: number[] = [];
  for (const [{ name }, found] of figures) {
    const middle = (of: (one: Figures) => number): number => median(found.map(of));
    const perSecond = middle((one) => one.perSecond);
    rates.push(perSecond);
    const [p50, p99] = [middle((one) => one.p50Ms), middle((one) => one.p99Ms)].map((ms) => ms.toFixed(1));
    console.log(`| ${load.consumers} | ${name} | ${Math.round(perSecond)} | ${p50} | ${p99} |`);
  }
  const [ours = NaN, theirs = NaN] = rates;
  console.log(`| ${load.consumers} | ratio | ${(ours / theirs).toFixed(2)} | | |`);
}

endWith(main);
