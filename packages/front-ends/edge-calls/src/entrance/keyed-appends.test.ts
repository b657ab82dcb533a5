import { BarnabasError } from '@barnabas/protocol';
import { KeyedAppends } from './keyed-appends.js';

/** Keys that start with "old" have a record at offset 7. */
function start(duringAppend = (): void => {}) {
  const batches: string[] = [];
  const appends = new KeyedAppends({
    async append(_, records) {
      batches.push(records.map(({ key }) => key).join());
      await Promise.resolve();
      duringAppend();
      const keyIndex = records.findIndex(({ key }) => key.startsWith('old'));
      if (keyIndex >= 0) throw new BarnabasError('APPEND_CONFLICT', '', { keyIndex, actualOffset: 7 });
      return records.map(() => ({ offset: 8 }));
    },
    findLater: async (_, { key }) => (key.startsWith('old') ? 7 : undefined),
    close: async () => {},
  });
  const append = (key: string, signal = new AbortController().signal) =>
    appends.append('t', { key, value: '', lastOffset: -1 }, signal);
  return { batches, append };
}

test('all conflicts of a batch cost one further append, which later retries cannot delay', async () => {
  let retries = 0;
  const { batches, append } = start(() => void (retries < 5 && append(`old-${retries++}`)));
  const outcomes = await Promise.all(['a', 'old-x', 'b', 'old-y', 'old-z'].map((key) => append(key)));
  expect(outcomes.map(({ offset }) => offset)).toEqual([8, 7, 8, 7, 7]);
  expect(batches.slice(0, 3)).toEqual(['a', 'old-x,b,old-y,old-z,old-0', 'b']);
});

test('a record whose caller has left is not appended', async () => {
  const { batches, append } = start();
  const caller = new AbortController();
  const outcomes = Promise.allSettled([append('a'), append('b', caller.signal), append('c')]);
  caller.abort('gone');
  expect((await outcomes)[1]).toEqual({ status: 'rejected', reason: 'gone' });
  expect(batches).toEqual(['a', 'c']);
});
