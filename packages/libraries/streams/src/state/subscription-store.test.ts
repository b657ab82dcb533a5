import { SeededRandom } from '@barnabas/common';
import { StateBuffer } from './state-buffer.js';
import { SubscriptionStore } from './subscription-store.js';

test('a foreign-key join tracks the subscriptions of each key through many additions and removals', () => {
  const stored = new Map<string, Buffer>();
  const buffer = new StateBuffer({
    get: (key) => stored.get(Buffer.from(key).toString('latin1')),
    read: () => {
      throw new Error('subscriptions are found by single reads');
    },
  });
  const store = new SubscriptionStore('s', buffer);
  const model = new Map([...'ab'].map((key) => [key, new Set<string>()]));
  const random = new SeededRandom(1);
  const commit = () => {
    for (const { key, value } of store.take().changes) {
      if (value === null) stored.delete(key.toString('latin1'));
      else stored.set(key.toString('latin1'), value);
    }
    store.committed();
  };
  // Additions dominate at first, and removals later.
  for (let step = 0; step < 6_000; step++) {
    const foreignKey = random.below(5) === 0 ? 'a' : 'b';
    const primaryKey = `row ${random.below(900)}`;
    const adds = random.below(10) < (step < 3_000 ? 8 : 1);
    if (adds)
      store.put(Buffer.from(foreignKey), { primaryKey: Buffer.from(primaryKey), hash: Buffer.from('h'), partition: 3 });
    else store.remove(Buffer.from(foreignKey), Buffer.from(primaryKey));
    if (adds) model.get(foreignKey)?.add(primaryKey);
    else model.get(foreignKey)?.delete(primaryKey);
    if (step % 500 !== 0) continue;
    if (step % 1_000 === 0) commit();
    for (const [key, rows] of model) {
      expect(store.of(Buffer.from(key)).map((found) => found.primaryKey.toString())).toEqual([...rows].sort());
    }
  }
  for (const [key, rows] of model) for (const row of rows) store.remove(Buffer.from(key), Buffer.from(row));
  commit();
  expect(stored.size).toBe(0);
});
