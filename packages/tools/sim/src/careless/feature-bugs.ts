/** Injected bugs for the checks of small disks, transactions, groups, compaction and tiered storage. */
import { internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { wrapEachLog } from '../cluster/injected-bugs/log-bugs.js';
import { withOverrides } from '../kernel/overrides.js';
import { commitAsAbort, showAborted } from '../transactions/injected-bugs.js';
import type { CarelessBug } from './injected-bugs.js';

export const FEATURE_BUGS: readonly CarelessBug[] = [
  {
    name: 'copy-without-space',
    description: 'a broker makes copies without knowing the free space of its disk',
    caughtBy: ['reserve'],
    features: ['smallDisks'],
    actions: ['crashOnFullDisk', 'strandFollowers', 'uncleanElection'],
    files: (files) => withOverrides(files, { diskNow: () => undefined }),
  },
  {
    name: 'remove-without-comparing',
    description: 'a damaged log that does not fit twice is removed because the metadata shows a complete replica',
    caughtBy: ['last-copy'],
    features: ['smallDisks'],
    actions: ['crashOnFullDisk'],
    onReceive: ({ method, isRequest, message, to }) => {
      if (method !== 'InspectLogs' || isRequest || !to.startsWith('broker')) return message;
      const summary = { logStartOffset: Number.MAX_SAFE_INTEGER };
      return { logs: [{ condition: internal.LogCondition.ONLINE, summary }] };
    },
  },
  {
    ...showAborted,
    name: 'read-aborted',
    caughtBy: ['aborted-visible'],
    features: ['transactions'],
    actions: ['reassign'],
  },
  {
    ...commitAsAbort,
    name: 'abort-committed',
    caughtBy: ['visible'],
    features: ['transactions'],
    actions: ['reassign'],
  },
  {
    name: 'abort-after-lost-state',
    description: "committed transactions are aborted in a cluster that has lost an earlier transaction's state",
    caughtBy: ['visible'],
    features: ['transactions'],
    onReceive: ({ method, isRequest, message }) =>
      method === 'EndTransaction' && isRequest ? { ...(message as v1.EndTransactionRequest), commit: false } : message,
  },
  {
    name: 'commit-ahead',
    description: 'a coordinator stores an offset that is one beyond the committed one',
    caughtBy: ['group-skip'],
    features: ['groups'],
    actions: ['reassign'],
    onReceive: ({ method, isRequest, message }) => {
      if (method !== 'CommitOffsets' || !isRequest) return message;
      const request = message as v1.CommitOffsetsRequest;
      return { ...request, offsets: request.offsets.map((one) => ({ ...one, offset: one.offset + 1 })) };
    },
  },
  {
    name: 'compact-last-values',
    description: 'compaction also removes the last value of a key',
    caughtBy: ['last-copy'],
    features: ['compaction'],
    actions: ['preferredElection'],
    logs: (logs) =>
      wrapEachLog(logs, (log) =>
        withOverrides(log, {
          compact: ({ keys, ...options }) =>
            log.compact({ ...options, keys: withOverrides(keys, { put: (key, offset) => keys.put(key, offset + 1) }) }),
        }),
      ),
  },
  {
    name: 'upload-deletes-objects',
    description: "an upload deletes the partition's earlier objects",
    caughtBy: ['tiered-deletion'],
    features: ['tiering'],
    actions: ['reassign'],
    bucket: (objects) =>
      withOverrides(objects, {
        put: async (name, body) => {
          for (const earlier of await objects.list(name.slice(0, name.lastIndexOf('/'))))
            await objects.delete(earlier.name);
          await objects.put(name, body);
        },
      }),
  },
  {
    name: 'upload-without-batches',
    description: 'an object has an intact index but not its first batch, and the local segment is removed',
    caughtBy: ['destruction-reason'],
    features: ['tiering'],
    actions: ['reassign'],
    bucket: (objects) =>
      withOverrides(objects, { put: (name, body) => objects.put(name, Buffer.from(body).fill(0, 21, 61)) }),
  },
];
