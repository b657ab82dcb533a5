/** Which files a LevelStore syncs, and when. Without these spies, only a power cut would reveal a missing sync. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DISPOSABLE } from '@barnabas/common';
import { ClassicLevel } from 'classic-level';
import { levelStoreFactory } from '../../index.js';
import * as files from '../../files/write-ahead-files.js';

jest.mock('../../files/write-ahead-files.js', () => {
  const actual: typeof files = jest.requireActual('../../files/write-ahead-files.js');
  return { ...actual, syncLogFiles: jest.fn(actual.syncLogFiles) };
});

const put = (key: string) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from('v') }) as const;

it('a synced write uses LevelDB’s sync flag if all earlier writes are synced, and otherwise syncs each write-ahead file', async () => {
  const root = await mkdtemp(join(tmpdir(), 'barnabas-sync-'));
  const store = await levelStoreFactory.open(join(root, 'a'));
  const byFile = jest.mocked(files.syncLogFiles);
  const byFlag = jest.spyOn(ClassicLevel.prototype, 'batch');
  const takeSyncCalls = () => {
    // Of the three overloads of batch(), the mock's type keeps only the one without arguments.
    const [, options] = (byFlag.mock.lastCall ?? []) as readonly unknown[] as [unknown?, { sync: boolean }?];
    const seen = [byFlag.mock.calls.length, options?.sync, byFile.mock.calls.length];
    byFlag.mockClear();
    byFile.mockClear();
    return seen;
  };

  // A process that was killed may have left unsynced writes in this database, so the first sync covers its files.
  await store.write([put('a')], { sync: true });
  expect(takeSyncCalls()).toEqual([1, false, 1]);
  await store.write([put('b')], { sync: true });
  await store.sync();
  expect(takeSyncCalls()).toEqual([1, true, 0]);
  await store.write([put('c')], { sync: false });
  expect(takeSyncCalls()).toEqual([1, false, 0]);
  await store.write([put('d')], { sync: true });
  expect(takeSyncCalls()).toEqual([1, false, 1]);
  await store.clear({ lt: Buffer.from('b') }, DISPOSABLE.temporary);
  await store.sync();
  await store.sync();
  expect(takeSyncCalls()).toEqual([0, undefined, 1]);

  // A write that begins during a sync may reach its file after it.
  await store.write([put('e')], { sync: false });
  const syncing = store.sync();
  await store.write([put('f')], { sync: false });
  await syncing;
  await store.sync();
  expect(takeSyncCalls()).toEqual([2, false, 2]);

  await store.close();
  byFlag.mockRestore();
  await rm(root, { recursive: true, force: true });
});
