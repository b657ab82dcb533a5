import { deferred, silentLogger } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import { turn } from '../test-support.js';
import { StoreHandle } from './store-handle.js';

function setUp() {
  const disk = new MemoryStoreFactory();
  const open = jest.fn(() => disk.open('a'));
  return { disk, open, handle: new StoreHandle(() => 'a', open, silentLogger) };
}

test('a job on a closed store runs after earlier users, and later users follow in order even if it fails', async () => {
  const { disk, handle } = setUp();
  const [events, slow] = [[] as string[], deferred<void>()];
  const calls = Promise.allSettled([
    handle.use(() => slow.promise.then(() => events.push('first'))),
    handle.whileClosed(async () => {
      events.push(disk.store('a') === undefined ? 'closed' : 'open');
      throw new Error('the move failed');
    }),
    ...['second', 'third'].map((name) => handle.use((store) => store.sync().then(() => events.push(name)))),
  ]);
  await turn();
  slow.resolve();
  await calls;
  expect(events).toEqual(['first', 'closed', 'second', 'third']);
});

test('a store handle retries a failed open, and never reopens its store after close()', async () => {
  const { open, handle } = setUp();
  open.mockRejectedValueOnce(new Error('EMFILE'));
  await expect(handle.use((store) => store.sync())).rejects.toThrow('EMFILE');
  await handle.use((store) => store.sync());
  await handle.close();
  await expect(handle.use((store) => store.sync())).rejects.toMatchObject({ kind: 'closed' });
  expect(open).toHaveBeenCalledTimes(2);
});
