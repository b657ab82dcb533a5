import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { stateStoreFactory } from '@barnabas/store';
import { DiskState } from './disk-state.js';
import { localStores } from './local-stores.js';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-stores-'));

afterAll(() => fs.rmSync(root, { recursive: true, force: true }));

/** Returns a closed store that has a table and a write-ahead file. */
async function filledStore(): Promise<string> {
  const location = fs.mkdtempSync(path.join(root, 'store-'));
  for (let round = 0; round < 2; round++) {
    const state = await DiskState.open(await stateStoreFactory.open(location));
    for (let offset = 100 * round; offset < 100 * (round + 1); offset++) {
      const position = { nextOffset: offset + 1, completeAt: 1, topicId: 'changelog' };
      await state.write([{ key: Buffer.from(String(offset)), value: Buffer.alloc(1_000, 1) }], position);
    }
    await state.close();
  }
  return location;
}

async function damagedStore(pattern: RegExp, damage: (bytes: Buffer) => Buffer): Promise<string> {
  const location = await filledStore();
  const file = path.join(location, fs.readdirSync(location).find((name) => pattern.test(name)) ?? '');
  fs.writeFileSync(file, damage(fs.readFileSync(file)));
  return location;
}

async function reopen(location: string, isOnlyCopy = false): Promise<{ nextOffset: number; warnings: number }> {
  const warn = jest.fn();
  const state = await DiskState.open(
    await localStores(stateStoreFactory, { warn, error: warn }).open(location, { isOnlyCopy }),
  );
  let entries = 0;
  for await (const _ of state.read()) entries++;
  await state.close();
  // Each record of the changelog has its own key.
  expect(entries).toBe(state.position.nextOffset);
  return { nextOffset: state.position.nextOffset, warnings: warn.mock.calls.length };
}

const zeroBlock = (bytes: Buffer): Buffer =>
  bytes.fill(0, bytes.length >> 1, Math.min(bytes.length, (bytes.length >> 1) + 4096));
const truncate = (bytes: Buffer): Buffer => bytes.subarray(0, bytes.length >> 1);

test('an intact store keeps its position', async () => {
  expect(await reopen(await filledStore())).toEqual({ nextOffset: 200, warnings: 0 });
});

test.each([
  ['a zeroed block in a table', /\.ldb$/, zeroBlock],
  ['a truncated table', /\.ldb$/, truncate],
  ['a zeroed manifest', /^MANIFEST/, (bytes: Buffer) => bytes.fill(0)],
  ['a truncated manifest', /^MANIFEST/, truncate],
  ['a zeroed CURRENT', /^CURRENT$/, (bytes: Buffer) => bytes.fill(0)],
  ['a truncated CURRENT', /^CURRENT$/, truncate],
])('a store with %s is restored from the start of its changelog', async (_, pattern, damage) => {
  expect(await reopen(await damagedStore(pattern, damage))).toEqual({ nextOffset: 0, warnings: 1 });
});

test.each([
  ['a zeroed block', zeroBlock],
  ['a zeroed first block', (bytes: Buffer) => bytes.fill(0, 0, 32_768)],
  ['a lost end', truncate],
])('a store with %s in its write-ahead file is restored from before the damage', async (_, damage) => {
  expect((await reopen(await damagedStore(/\.log$/, damage))).nextOffset).toBeLessThan(160);
});

test('a store without a changelog keeps its state when its last write is torn', async () => {
  const location = await damagedStore(/\.log$/, (bytes) => bytes.subarray(0, -10));
  expect(await reopen(location, true)).toEqual({ nextOffset: 199, warnings: 0 });
});
