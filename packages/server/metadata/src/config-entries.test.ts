import { SeededRandom } from '@barnabas/common';
import { withEntry } from './config-entries.js';

type Entries = ReadonlyMap<string, string>;
const filled = (): Map<string, string> => new Map(Array.from({ length: 200 }, (_, index) => [`key${index}`, 'first']));

test('every version of a configuration equals a copied map, whenever it is read', () => {
  const random = new SeededRandom(1);
  const model = filled();
  let entries: Entries | undefined = filled();
  const versions: [Entries | undefined, string][] = [];
  for (let step = 0; step < 1_000; step++) {
    const [key, value] = [`key${random.below(300)}`, random.below(3) === 0 ? undefined : String(step)];
    if (value === undefined) model.delete(key);
    else model.set(key, value);
    entries = withEntry(entries ?? new Map(), key, value);
    if (random.below(200) === 0) expect(entries?.get(key)).toBe(value);
    versions.push([entries, [...model].join()]);
  }
  for (const key of model.keys()) entries = withEntry(entries ?? new Map(), key, undefined);
  expect(entries).toBeUndefined();
  for (const [version, expected] of versions) expect([...(version ?? [])].join()).toBe(expected);
});

test('adding keys to a large configuration copies a number of entries that grows linearly', () => {
  let entries: Entries = filled();
  let copied = 0;
  for (let index = 0; index < 5_000; index++) {
    entries = withEntry(entries, `acl${index}`, 'ALLOW') ?? entries;
    if (entries instanceof Map) copied += entries.size;
  }
  expect(copied).toBeLessThan(2 * entries.size);
});
