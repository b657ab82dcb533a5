/** Injected bugs in the handling of read errors, exhausted file descriptors and restored disks. */
import type { internal } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import type { KeyValueStore, StoreFactory } from '@barnabas/store';
import { isDiskError } from '../../disk/disk-errors.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterBug } from './injected-bug.js';

function eachStore(files: StoreFactory, wrap: (store: KeyValueStore) => KeyValueStore): StoreFactory {
  return withOverrides(files, { open: async (location, options) => wrap(await files.open(location, options)) });
}

export const unclassifiedReadErrors: ClusterBug = {
  name: 'unclassified-read-errors',
  description: 'a read error reaches the log as an unknown error, which does not take it offline',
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

export const outOfFilesIsFinal: ClusterBug = {
  name: 'out-of-files-is-final',
  description: 'a lack of file descriptors counts as a failed disk, so the last replica waits for a restart',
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

export const trustOlderDisks: ClusterBug = {
  name: 'trust-older-disks',
  description: 'the controller does not report its known disk generation to a broker',
  caughtBy: ['restore'],
  needs: ['olderDisk'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'RegisterBroker' || isRequest) return message;
    return { ...(message as internal.RegisterBrokerResponse), diskGeneration: undefined };
  },
};

export const neverRefillControllers: ClusterBug = {
  name: 'never-refill-controllers',
  description: 'the Raft leader ignores that a follower has lost entries',
  caughtBy: ['progress'],
  needs: ['olderControllerDisk'],
  onReceive: ({ message }) => withoutField(message, 'lacksEntries'),
};

function withoutField(message: unknown, name: string): unknown {
  if (Array.isArray(message)) return message.map((each) => withoutField(each, name));
  if (typeof message !== 'object' || message === null || ArrayBuffer.isView(message)) return message;
  const fields = Object.entries(message).filter(([key]) => key !== name);
  return Object.fromEntries(fields.map(([key, value]) => [key, withoutField(value, name)]));
}
