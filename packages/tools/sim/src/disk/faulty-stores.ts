/** Misbehaving stores, used for injected bugs. */
import type { KeyValueStore, Disk, ValueFile } from '@barnabas/store';
import type { Rng } from '../kernel/rng.js';
import { withFileOverrides } from './mounted-value-files.js';
import { withOverrides } from '../kernel/overrides.js';

/** Reports successful syncs, but stops syncing once `hasBegun` is true. */
export function unsynced(store: KeyValueStore, hasBegun: () => boolean): KeyValueStore {
  return withOverrides(store, {
    write: (operations, { sync }) => store.write(operations, { sync: sync && !hasBegun() }),
    sync: async () => {
      if (!hasBegun()) await store.sync();
    },
  });
}

/** One write in `oneIn` is applied, but its promise never settles. */
export function completionsLost(store: KeyValueStore, rng: Rng, oneIn: number): KeyValueStore {
  return withOverrides(store, {
    write: async (operations, options) => {
      await store.write(operations, options);
      if (rng.below(oneIn) === 0) await new Promise(() => {});
    },
  });
}

/** Value files report successful syncs without syncing. */
export function unsyncedFiles(files: Disk): Disk {
  const loose = (file: ValueFile): ValueFile => ({
    ...file,
    write: (bytes, position) => file.write(bytes, position, { sync: false }),
    sync: async () => {},
  });
  return withOverrides(files, {
    valueFiles: (location) => {
      const found = files.valueFiles(location);

      return withFileOverrides(found, { create: async (name) => loose(await found.create(name)) });
    },
  });
}

/** Never syncs data that was written without a sync. */
export function entriesFirst(store: KeyValueStore): KeyValueStore {
  return withOverrides(store, { sync: async () => {} });
}
