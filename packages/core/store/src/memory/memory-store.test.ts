import { SeededRandom } from '@barnabas/common';
import * as fc from 'fast-check';
import { MemoryStoreFactory } from '../index.js';
import type { MemoryStore, StoreOperation } from '../index.js';

const put = (key: string, value = ''): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value),
});

async function keys(store: MemoryStore): Promise<string> {
  const { entries } = await store.readChunk({ chunkBytes: 1_000_000 });
  return entries.map(({ key }) => String(key)).join('');
}

describe('MemoryStore in a simulated crash', () => {
  it('a simulated crash without a random source closes a MemoryStore and loses all its unsynced writes', async () => {
    const factory = new MemoryStoreFactory();
    const store = await factory.open('d');
    await store.write([put('a')], { sync: true });
    await store.write([put('b')], { sync: false });
    store.crash();
    await expect(store.get(Buffer.from('a'))).rejects.toMatchObject({ kind: 'closed' });
    expect(await keys(await factory.open('d'))).toBe('a');
  });

  it('a simulated crash keeps a random prefix of the unsynced writes, and never part of a write', async () => {
    const seen = new Set<string>();
    const random = new SeededRandom(7);
    for (let run = 0; run < 60; run++) {
      const factory = new MemoryStoreFactory();
      const store = await factory.open('d');
      await store.write([put('a')], { sync: true });
      for (const pair of ['bc', 'de', 'fg']) {
        await store.write([put(pair.charAt(0)), put(pair.charAt(1))], { sync: false });
      }
      factory.crash(random);
      seen.add(await keys(await factory.open('d')));
    }
    expect([...seen].sort()).toEqual(['a', 'abc', 'abcde', 'abcdefg']);
  });

  it('with the holes option, a simulated crash can lose any subset of the unsynced writes', async () => {
    const seen = new Set<string>();
    const random = new SeededRandom(7);
    for (let run = 0; run < 60; run++) {
      const factory = new MemoryStoreFactory();
      const store = await factory.open('d');
      for (const key of 'abc') await store.write([put(key)], { sync: false });
      store.crash(random, { holes: true });
      seen.add(await keys(await factory.open('d')));
    }
    expect(seen.size).toBe(8);
  });

  it('a simulated crash never loses a synced write', async () => {
    const step = fc.record({ key: fc.constantFrom(...'abcdef'), sync: fc.boolean() });
    await fc.assert(
      fc.asyncProperty(fc.array(step), fc.integer(), async (steps, seed) => {
        const factory = new MemoryStoreFactory();
        const store = await factory.open('d');
        let written: string[] = [];
        let synced: string[] = [];
        for (const { key, sync } of steps) {
          await store.write([put(key)], { sync });
          written = [...written, key];
          if (sync) synced = written;
        }
        store.crash(new SeededRandom(seed));
        const left = await keys(await factory.open('d'));
        for (const key of synced) expect(left).toContain(key);
        for (const key of left) expect(written).toContain(key);
      }),
    );
  });
});

describe('MemoryStore fault injection', () => {
  it('an injected fault fails the next write once, before or after the write takes effect', async () => {
    const store = await new MemoryStoreFactory().open('d');
    store.failNextWrite();
    await expect(store.write([put('a')], { sync: true })).rejects.toMatchObject({ kind: 'io' });
    store.failNextWrite({ applied: true });
    await expect(store.write([put('b')], { sync: true })).rejects.toMatchObject({ kind: 'io' });
    await store.write([put('c')], { sync: true });
    expect(await keys(store)).toBe('bc');
  });

  it('an injected stall blocks writes until it is released, and a crash during the stall loses them', async () => {
    const factory = new MemoryStoreFactory();
    const store = await factory.open('d');
    const release = store.stallWrites();
    let done = false;
    const writing = store.write([put('a')], { sync: true }).then(() => {
      done = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toBe(false);
    release();
    await writing;
    const releaseAgain = store.stallWrites();
    const lost = store.write([put('b')], { sync: true });
    const rejection = expect(lost).rejects.toMatchObject({ kind: 'closed' });
    store.crash();
    releaseAgain();
    await rejection;
    expect(await keys(await factory.open('d'))).toBe('a');
  });

  it('injected corruption of a value is visible both to the running process and after a restart', async () => {
    const factory = new MemoryStoreFactory();
    const store = await factory.open('d');
    await store.write([put('a', 'xyz')], { sync: true });
    store.disk.corrupt(Buffer.from('a'), (value) => value.fill('!', 1, 2));
    expect(String(await store.get(Buffer.from('a')))).toBe('x!z');
    store.crash();
    expect(String(await (await factory.open('d')).get(Buffer.from('a')))).toBe('x!z');
  });
});
