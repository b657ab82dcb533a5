/** Opens an instance's on-disk stores. They are copies of topics, so a damaged one is deleted and then restored. */
import { StoreError } from '@barnabas/store';
import type { StateStore, StateStoreFactory } from '@barnabas/store';
import type { Notices } from '../options/operator-warnings.js';

export interface LocalStores extends Pick<StateStoreFactory, 'list' | 'destroy'> {
  /** A store without a changelog is the only copy of its state, so it is never deleted. */
  open(location: string, options?: { readonly isOnlyCopy: boolean }): Promise<StateStore>;
}

export function localStores(factory: StateStoreFactory, notices: Notices): LocalStores {
  /** LevelDB does not verify what it reads. Verifying reads the whole store, so it is done once, and not at each handover. */
  const verified = new Set<string>();
  const open: LocalStores['open'] = async (location, options) => {
    if (options?.isOnlyCopy === true) return factory.open(location);
    // LevelDB would skip the lost writes, and keep a later position.
    const onSetAside = (): never => {
      throw new StoreError('corrupt', `The store at ${location} has lost some of its latest writes`, location);
    };
    try {
      const store = await factory.open(location, { verifiesTables: !verified.has(location), onSetAside });
      verified.add(location);
      return store;
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'corrupt') throw error;
      notices.warn(
        `Deleting a damaged state store: ${error.message}`,
        'check the disk; the store is restored from its changelog',
      );
      await factory.destroy(location);
      return factory.open(location);
    }
  };
  return { open, list: (directory) => factory.list(directory), destroy: (location) => factory.destroy(location) };
}
