/**
 * `npm run suite -- bench:counts`: how a node's cost grows with each count that users control, and the disk space of a
 * record. Each count gets a new node, which is measured at a usual size and at ten times that. All times are the node's
 * CPU time, so a busy machine distorts them little. Memory is the growth between the two sizes, per item. Linux only.
 *
 *   --only A,B   only these counts (see counts.ts), or "disk"
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { chosen, endWith } from '../../support/suite-helpers.js';
import { noise } from '../measure.js';
import { BUSY, COUNTS, createTopic, produce } from './counts.js';
import type { Count } from './counts.js';
import { MeasuredNode, forRange } from './measured-node.js';

const CALLERS = 8;
const OPERATIONS = 200;
const IDLE_SECONDS = 5;

function operate(node: MeasuredNode, count: Count, n: number): Promise<unknown> {
  return count.operate?.(node, n) ?? produce(node);
}

/** Adds the usual number of items, starting with this call of `add`, and measures the node. */
async function measure(node: MeasuredNode, count: Count, from: number, to: number) {
  const addMs = await node.cpuMsOf(() =>
    forRange(from, to, CALLERS, (n) => count.add(node, n)).then(() => node.settle()),
  );
  const operateMs = await node.cpuMsOf(() => forRange(0, OPERATIONS, 1, (n) => operate(node, count, n)));
  const memory = await node.memory();
  await node.settle();
  const idleMs = await node.cpuMsOf(() => sleep(IDLE_SECONDS * 1000));
  return { add: addMs / count.usual, operate: operateMs / OPERATIONS, idle: idleMs / IDLE_SECONDS, ...memory };
}

/** CPU seconds from a start after a crash until the operation has succeeded and the node is idle. */
async function restart(directory: string, count: Count): Promise<string> {
  if (count.isTransient === true) return '-';
  const node = await MeasuredNode.start(directory, count.settings);
  try {
    await operate(node, count, 0);
    await node.settle();
    return (node.cpuMs / 1000).toFixed(1);
  } finally {
    await node.kill();
  }
}

async function survey(name: string, count: Count, directory: string): Promise<void> {
  const calls = count.usual / (count.step ?? 1);
  const node = await MeasuredNode.start(directory, count.settings);
  const cells = [name, `${count.usual} / ${10 * count.usual}`];
  try {
    await createTopic(node, BUSY);
    await count.prepare?.(node);
    const usual = await measure(node, count, 0, calls);
    node.copyTo(`${directory}-usual`);
    await forRange(calls, 9 * calls, CALLERS, (n) => count.add(node, n));
    await node.settle();
    const tenfold = await measure(node, count, 9 * calls, 10 * calls);
    node.copyTo(`${directory}-tenfold`);
    for (const key of ['add', 'operate', 'idle'] as const)
      cells.push(`${usual[key].toFixed(2)} / ${tenfold[key].toFixed(2)}`);
    for (const key of ['live', 'resident'] as const)
      cells.push(((tenfold[key] - usual[key]) / (9 * count.usual) / 1024).toFixed(1));
  } finally {
    await node.kill();
  }
  cells.push(`${await restart(`${directory}-usual`, count)} / ${await restart(`${directory}-tenfold`, count)}`);
  console.log(`| ${cells.join(' | ')} |`);
}

/** The files of a partition after a clean stop, which empties the journal. The values are incompressible. */
async function diskSpace(directory: string): Promise<void> {
  const loads = [
    { topic: 'single', batches: 10_000, records: 1 },
    { topic: 'batched', batches: 1000, records: 100 },
  ];
  const node = await MeasuredNode.start(directory);
  try {
    for (const { topic, batches, records } of loads) {
      await createTopic(node, topic);
      const valuesOf = (n: number): Buffer[] =>
        Array.from({ length: records }, (_, index) => noise(100, n * records + index));
      await forRange(0, batches, CALLERS, (n) => produce(node, { topic, values: valuesOf(n) }));
    }
    await node.server.stop();
  } finally {
    await node.kill();
  }
  const files = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' });
  for (const { topic, batches, records } of loads) {
    const own = files.filter((file) => file.includes(`${topic}-0.`));
    const bytes = own.reduce((sum, file) => sum + fs.statSync(path.join(directory, file)).size, 0);
    console.log(
      `A 100-byte record in a batch of ${records} takes ${Math.round(bytes / batches / records)} bytes on disk.`,
    );
  }
}

endWith(async () => {
  const all = [...Object.keys(COUNTS), 'disk'];
  const { values } = parseArgs({ options: { only: { type: 'string', default: all.join() } } });
  const names = chosen(values.only, all, 'count');
  const root = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-counts-'));
  console.log(
    '| Count | Sizes | Add one, ms | Operation, ms | Idle, ms/s | Live KiB each | Resident KiB each | Restart, s |',
  );
  console.log(`${'|---'.repeat(8)}|`);
  try {
    for (const name of names) {
      const [count, directory] = [COUNTS[name], path.join(root, name)];
      await (count === undefined ? diskSpace(directory) : survey(name, count, directory));
    }
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
  return 0;
});
