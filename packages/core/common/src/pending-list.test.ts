import { present } from './assert.js';
import { PendingList } from './pending-list.js';

test.each(['abc', 'acb', 'bac', 'bca', 'cab', 'cba'])('keeps the order of a Set when deleting %s', (order) => {
  const list = new PendingList<{ name: string }>();
  const entries = new Map([...'abc'].map((name) => [name, list.add({ name })]));
  for (const name of order) {
    const entry = present(entries.get(name), name);
    expect([list.delete(entry), list.delete(entry), entry.item]).toEqual([true, false, undefined]);
    entries.delete(name);
    entries.set(`${name}2`, list.add({ name: `${name}2` }));
    expect(list.entries().map(({ item }) => item?.name)).toEqual([...entries.keys()]);
  }
});
