import { DISPOSABLE } from '@barnabas/common';
import { MemoryStoreFactory, ValueFileStores } from '../../index.js';

test.each([
  ['below its first key', [3, 2, 4], [3]],
  ['above the first key of the next file', [1, 3, 2, 4], [2]],
])('a value file is not removed while it has a live value %s', async (_, keys, firstKeys) => {
  const stores = new ValueFileStores(new MemoryStoreFactory(), { isAllowed: () => true, minWriteBytes: 60 });
  const store = await stores.open('/d/s');
  for (const key of [...keys, 9]) {
    const put = { type: 'put', key: Buffer.of(key), value: Buffer.alloc(10_000, key) } as const;
    await store.write([put], { sync: true, appends: true, beginsStretch: [...firstKeys, 9].includes(key) });
  }
  await store.clear({ lt: Buffer.of(2) }, DISPOSABLE.temporary);
  await store.compactRange({});
  for (const key of [2, 3, 4]) expect((await store.get(Buffer.of(key)))?.[0]).toBe(key);
  await store.close();
});
