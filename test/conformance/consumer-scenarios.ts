/**
 * Scenarios for one lane about what a consumer receives and commits: batches, manual commits, filters, large records.
 */
import assert from 'node:assert/strict';
import { appendBatch, compressedBatch } from '../support/compressed-record.js';
import { waitFor } from './driver.js';
import type { Run } from './driver.js';
import { follow } from './library-run.js';
import type { Lane } from './library-run.js';

export const range = (from: number, until: number): number[] =>
  Array.from({ length: until - from }, (_, index) => from + index);

/** Record n has the key `k${n % 10}`. */
async function produce({ driver }: Lane, topic: string, first: number, count: number): Promise<void> {
  await driver.call({ op: 'produce', topic, first, count, keys: 10, padding: 0, intervalMs: 0 });
}

export async function topicWith(lane: Lane, suffix: string, count: number): Promise<string> {
  const topic = `${lane.name}.${suffix}`;
  await lane.createTopics([topic], 1);
  await produce(lane, topic, 0, count);
  return topic;
}

export async function committedOffset({ options }: Lane, group: string): Promise<number | undefined> {
  const [found] = await options.observer.admin().groupLag([group]);
  return found?.partitions[0]?.committedOffset;
}

export const untilSeen = (run: Run, n: number): Promise<void> =>
  waitFor(`record ${n}`, () => run.isDone || run.numbers.includes(n));

/** A batch that fails is delivered again as a whole. The last, incomplete one arrives when its time is over. */
export async function batches(lane: Lane): Promise<void> {
  const { driver } = lane;
  const topic = await topicWith(lane, 'batches', 25);
  const command = { op: 'batches', topic, group: topic, maxRecords: 10 } as const;
  const failing = driver.start({ ...command, maxWaitMs: 100_000, failOn: 19 });
  await waitFor('the batch to fail', () => failing.end !== undefined);
  assert.match(failing.end?.message ?? '', /failed as requested/);
  assert.deepEqual(failing.numbers, range(0, 10));
  assert.equal(await committedOffset(lane, topic), 10);
  const next = driver.start({ ...command, maxWaitMs: 200 });
  await untilSeen(next, 24);
  await driver.stop(next);
  assert.deepEqual(next.numbers, range(10, 25));
  assert(next.events.every(({ event, total = 0 }) => event !== 'batch' || (total >= 1 && total <= 10)));
  assert.equal(await committedOffset(lane, topic), 25);
}

/** Without automatic commits, neither processing nor a clean stop commits anything after the chosen record. */
export async function manualCommits(lane: Lane): Promise<void> {
  const topic = await topicWith(lane, 'manual', 20);
  const member = lane.driver.start({ op: 'consume', topic, group: topic, delayMs: 0, commitOn: 6 });
  await untilSeen(member, 19);
  await lane.driver.stop(member);
  assert.deepEqual(member.numbers, range(0, 20));
  assert.equal(await committedOffset(lane, topic), 7);
}

/** A reader and a member get only matching records, old and new, and the group commits past the others. */
export async function filters(lane: Lane): Promise<void> {
  const { driver } = lane;
  const topic = await topicWith(lane, 'filtered', 25);
  const command = { op: 'consume', topic, delayMs: 0, keyPrefix: 'k3' } as const;
  const runs = [driver.start(command), driver.start({ ...command, group: topic })];
  for (const run of runs) await untilSeen(run, 23);
  await produce(lane, topic, 25, 10);
  await produce(lane, topic, 35, 5);
  for (const run of runs) await untilSeen(run, 33);
  await waitFor('a commit past the skipped records', async () => (await committedOffset(lane, topic)) === 40);
  for (const run of runs) {
    await driver.stop(run);
    assert.deepEqual(run.numbers, [3, 13, 23, 33]);
  }
}

let large: Buffer | undefined;

/** A record of 20 MB reaches a reader and a member. In a queue, it alone becomes a dead letter. */
export async function oversizedRecord(lane: Lane, gateway: string): Promise<void> {
  const { driver, options } = lane;
  const topic = await topicWith(lane, 'oversized', 1);
  await lane.createTopics([`${topic}.dead`], 1);
  large ??= compressedBatch('1', 20_000_000);
  await appendBatch(options.observer, gateway, topic, large);
  await produce(lane, topic, 2, 1);
  const letters = await follow(options.observer, `${topic}.dead`, 1);
  const limits = { concurrency: 4, lockMs: 30_000, deliveryLimit: 5 };
  for (const [command, expected] of [
    [{ op: 'consume', topic, delayMs: 0 }, [0, 1, 2]],
    [{ op: 'consume', topic, group: topic, delayMs: 0 }, [0, 1, 2]],
    [{ op: 'work', topic, group: `${topic}-queue`, delayMs: 0, ...limits }, [0, 2]],
  ] as const) {
    const run = driver.start(command);
    for (const n of expected) await untilSeen(run, n);
    if (command.op === 'work') await waitFor('the dead letter', () => letters.length > 0);
    await driver.stop(run);
    assert.deepEqual(run.numbers.toSorted(), expected);
  }
  assert.deepEqual(letters, ['']);
}
