import type { DestructionReason } from '@barnabas/common';
import { BatchBuilder } from '@barnabas/protocol';
import { KeyMap } from '../compaction/key-map.js';
import { dumpLog } from '../recovery/dump-log.js';
import { batchOf, ORDERS, TOPIC_ID, valuesOf, World } from '../test-support.js';
import type { PartitionLog } from '../types.js';

let world: World;
beforeEach(() => {
  world = new World();
});
afterEach(() => world.stop());

async function logWith(values: readonly string[]): Promise<PartitionLog> {
  const log = await world.open();
  for (const value of values) log.appendAsLeader(batchOf([value]), { leaderEpoch: 0, now: world.time.now() });
  await log.flush();
  return log;
}

const replace = async (options: { reasonIfFull?: DestructionReason } = {}) =>
  (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true, ...options });

/** The kind and the values of each copy. */
async function copies(): Promise<string[]> {
  const found: string[] = [];
  for (const location of world.memory.locations()) {
    const [, kind] = /\.(aside|damaged)-/.exec(location) ?? [];
    if (kind === undefined) continue;
    const batches: Buffer[] = [];
    for await (const entry of dumpLog(location, { factory: world.memory }))
      if (entry.kind === 'batch') batches.push(entry.bytes);
    found.push(`${kind}: ${valuesOf(batches).join('')}`);
  }
  return found;
}

test.each([
  ['has all of its records', 'abcd', []],
  ['lacks its last record', 'ab', ['aside: c']],
  ['has other records at its offsets', 'axc', ['aside: bc']],
])('a damaged log whose new replica %s is reduced to what only it has', async (_, refetched, expected) => {
  await logWith([...'abc']);
  await replace();
  expect(await copies()).toEqual(['damaged: abc']);
  (await world.manager()).releaseDamagedCopies(await logWith([...refetched]));
  await new Promise(setImmediate);
  expect(await copies()).toEqual(expected);
  expect((await world.manager()).stats().setAsideLogs).toBe(expected.length);
});

test('a damaged log that is compacted further than its new replica is released', async () => {
  const config = { cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 } as const;
  const filled = async (): Promise<PartitionLog> => {
    const log = await world.open(config);
    const builder = new BatchBuilder({ maxBytes: 1000 });
    for (const value of 'ab')
      builder.tryAppend({ key: Buffer.from('k'), value: Buffer.from(value), headers: [], timestamp: world.time.now() });
    const batch = builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1, isTransactional: false });
    log.appendAsLeader(batch, { leaderEpoch: 0, now: world.time.now() });
    return world.reopen(config);
  };
  const input = { now: world.time.now(), highWatermark: 2, keys: new KeyMap(1 << 16), mayRemoveMarkers: true };
  await (await filled()).compact({ ...input, pace: () => Promise.resolve() });
  await replace();
  expect(await copies()).toEqual(['damaged: b']);
  const refetched = await filled();
  (await world.manager()).releaseDamagedCopies(refetched);
  await new Promise(setImmediate);
  expect(await copies()).toEqual([]);
});

test('a damaged log that is older than an unclean election is kept whole', async () => {
  await logWith([...'abc']);
  await replace();
  const log = await logWith([...'abc']);
  await log.setLosses([{ leaderEpoch: 1, offset: 3 }]);
  (await world.manager()).releaseDamagedCopies(log);
  await new Promise(setImmediate);
  expect(await copies()).toEqual(['damaged: abc']);
});

test('a damaged log that does not fit twice is removed only if another replica has its records', async () => {
  await logWith([...'abc']);
  Object.assign(world.memory, { diskNow: () => ({ totalBytes: 1e9, usableBytes: 1e6 }) });
  await expect(replace()).rejects.toThrow('stays offline, because the disk has no space for a second copy');
  expect((await world.open()).logEndOffset).toBe(3);
  await replace({ reasonIfFull: { kind: 'held-elsewhere', copies: [{ holder: 'broker 2', id: `${TOPIC_ID}/3` }] } });
  expect(world.memory.locations().filter((location) => location.includes(TOPIC_ID))).toEqual([]);
});
