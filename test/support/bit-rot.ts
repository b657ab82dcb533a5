/** Corrupts bytes on disk to simulate bit rot. */
import { readBatchHeader, setProducerState } from '@barnabas/protocol';
import { logStoreFactory } from '@barnabas/store';

/** Flips one bit of `text` in a stored batch. LevelDB's own checksums stay valid. */
export async function flip(location: string, text: string): Promise<void> {
  const store = await logStoreFactory.open(location, { createIfMissing: false });
  let flipped = 0;
  for await (const entries of store.read({ chunkBytes: 1 << 20 })) {
    for (const { key, value } of entries) {
      const index = value.indexOf(text);
      if (index === -1) continue;
      value[index] = (value[index] ?? 0) ^ 0x04;
      await store.write([{ type: 'put', key, value }], { sync: true });
      flipped += 1;
    }
  }
  await store.close();
  if (flipped !== 1) throw new Error(`${text} stands in ${flipped} batches of ${location}`);
}

/** Replaces `text` with `other` in a stored batch and updates its checksum, which simulates a diverged replica. */
export async function forge(location: string, text: string, other: string): Promise<void> {
  const store = await logStoreFactory.open(location, { createIfMissing: false });
  for await (const entries of store.read({ chunkBytes: 1 << 20 })) {
    for (const { key, value } of entries) {
      const index = value.indexOf(text);
      if (index === -1) continue;
      value.write(other, index);
      // Rewrites the existing values, which recomputes the checksum.
      setProducerState(value, 0, readBatchHeader(value));
      await store.write([{ type: 'put', key, value }], { sync: true });
    }
  }
  await store.close();
}
