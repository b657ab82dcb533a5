/** Injected bugs in the handling of read errors, exhausted file descriptors, restored disks and truncated logs. */
import type { internal } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import type { KeyValueStore, Disk } from '@barnabas/store';
import { isDiskError } from '../../disk/disk-errors.js';
import { withSettledBelow } from '../../disk/journal-edits.js';
import { withStateWrites } from '../../disk/state-edits.js';
import { withFileOverrides } from '../../disk/mounted-value-files.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterBug } from './injected-bug.js';

function eachStore(files: Disk, wrap: (store: KeyValueStore) => KeyValueStore): Disk {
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
      open: (location, options) => files.open(location, options).catch(asDiskFailure(location)),
      valueFiles: (location) => {
        const values = files.valueFiles(location);
        return withFileOverrides(values, {
          list: () => values.list().catch(asDiskFailure(location)),
          create: (name) => values.create(name).catch(asDiskFailure(location)),
          open: (name) => values.open(name).catch(asDiskFailure(location)),
        });
      },
    }),
};

function asDiskFailure(location: string): (error: unknown) => never {
  return (error) => {
    const isOutOfFiles = error instanceof StoreError && error.kind === 'no-resources';
    throw isOutOfFiles ? new StoreError('io', error.message, location) : error;
  };
}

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
  if (Array.isArray(message)) return message.map((item) => withoutField(item, name));
  if (typeof message !== 'object' || message === null || ArrayBuffer.isView(message)) return message;
  const fields = Object.entries(message).filter(([key]) => key !== name);
  return Object.fromEntries(fields.map(([key, value]) => [key, withoutField(value, name)]));
}

/** JS2 of journaled-store.ts. */
export const replayTruncatedBatches: ClusterBug = {
  name: 'replay-truncated-batches',
  description: 'no settled record cancels flushed batches, so a replay restores those that were truncated since',
  caughtBy: ['intact-log'],
  files: (files) => withSettledBelow(files, 0),
};

/** SC3 of state-checkpoint.ts. */
export const keepStateCheckpoints: ClusterBug = {
  name: 'keep-state-checkpoints',
  description: 'truncating or deleting a log keeps its state checkpoint, which then shows files that are not lost',
  caughtBy: ['intact-log'],
  files: (files) => withStateWrites(files, (operation) => (operation.type === 'del' ? [] : [operation])),
};
