/** Injected bugs in the handling of read errors, exhausted file descriptors and restored disks. */
import type { internal } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import type { KeyValueStore, StoreFactory } from '@barnabas/store';
import { isDiskError } from '../../disk/disk-errors.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterPlant } from './plant.js';

function eachStore(files: StoreFactory, wrap: (store: KeyValueStore) => KeyValueStore): StoreFactory {
  return withOverrides(files, { open: async (location, options) => wrap(await files.open(location, options)) });
}

export const unclassifiedReadErrors: ClusterPlant = {
  name: 'unclassified-read-errors',
  says: 'a read error reaches the log as an unknown error, which does not take it offline',
  caughtBy: ['read-error'],
  needs: ['failedRead', 'restart'],
  files: (files) =>
    eachStore(files, (store) =>
      withOverrides(store, {
        readChunk: (options) =>
          store.readChunk(options).catch((error: unknown) => {
            throw error instanceof StoreError && isDiskError('read', error) ? new Error(error.message) : error;
          }),
      }),
    ),
};

export const outOfFilesIsFinal: ClusterPlant = {
  name: 'out-of-files-is-final',
  says: 'a lack of file descriptors counts as a failed disk, so the last replica waits for a restart',
  caughtBy: ['progress'],
  needs: ['outOfFiles'],
  files: (files) =>
    withOverrides(files, {
      open: (location, options) =>
        files.open(location, options).catch((error: unknown) => {
          throw error instanceof StoreError && error.kind === 'no-resources'
            ? new StoreError('io', error.message, location)
            : error;
        }),
    }),
};

export const trustOlderDisks: ClusterPlant = {
  name: 'trust-older-disks',
  says: 'a broker is not told which disk generation the controller knows',
  caughtBy: ['restore'],
  needs: ['olderDisk'],
  heard: ({ method, isRequest, message }) => {
    if (method !== 'RegisterBroker' || isRequest) return message;
    return { ...(message as internal.RegisterBrokerResponse), diskGeneration: undefined };
  },
};

export const neverRefillControllers: ClusterPlant = {
  name: 'never-refill-controllers',
  says: 'the Raft leader ignores that a follower has lost entries',
  caughtBy: ['progress'],
  needs: ['olderControllerDisk'],
  heard: ({ message }) => withoutField(message, 'lacksEntries'),
};

function withoutField(message: unknown, name: string): unknown {
  if (Array.isArray(message)) return message.map((each) => withoutField(each, name));
  if (typeof message !== 'object' || message === null || ArrayBuffer.isView(message)) return message;
  const fields = Object.entries(message).filter(([key]) => key !== name);
  return Object.fromEntries(fields.map(([key, value]) => [key, withoutField(value, name)]));
}
