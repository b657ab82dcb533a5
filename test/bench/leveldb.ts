/** Opens LevelDB the same way as the partition log, so that the upper bound is measured on the same store. */
import { levelStoreFactory } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';

export function openLevelStore(location: string): Promise<KeyValueStore> {
  return levelStoreFactory.open(location, { writeBufferBytes: 32 * 1024 * 1024 });
}
