import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { SharedSync } from './shared-sync.js';

test('sync requests made during an fsync share the next fsync, even if the running one fails', async () => {
  const started: Deferred<void>[] = [];
  const syncs = new SharedSync(() => {
    const sync = deferred<void>();
    started.push(sync);
    return sync.promise;
  });
  const results = Promise.allSettled([1, 2, 3].map(() => syncs.sync('directory')));
  expect(started).toHaveLength(1);
  started[0]?.reject(new Error('EIO'));
  await new Promise(setImmediate);
  started[1]?.resolve();
  expect((await results).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  expect(started).toHaveLength(2);
});
