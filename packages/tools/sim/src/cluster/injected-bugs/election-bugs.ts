/** Injected bugs in unclean elections, and in the way replicas converge after one. */
import { fillerBatch, internal, readBatchHeader } from '@barnabas/protocol';
import type { StoreOperation } from '@barnabas/store';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterBug } from './injected-bug.js';

const MARKER_BYTES = 78;
const MAX_TIMESTAMP_AT = 35;

export const overlookDamagedLogs: ClusterBug = {
  name: 'overlook-damaged-logs',
  description: 'an unclean election counts a damaged log as empty (KIP-966)',
  caughtBy: ['election'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'InspectLogs' || isRequest) return message;
    const logs = (message as internal.InspectLogsResponse).logs.map(({ condition, summary }) => {
      if (condition !== internal.LogCondition.DAMAGED || summary === undefined) return { condition, summary };
      return { condition, summary: { ...summary, gaps: [{ fromOffset: 0, toOffset: summary.logEndOffset }] } };
    });
    return { logs };
  },
};

export const overlookOfflineLogs: ClusterBug = {
  name: 'overlook-offline-logs',
  description: 'an unclean election skips an intact replica that went offline on a full disk',
  caughtBy: ['election'],
  onReceive: ({ method, isRequest, message, from }, context) => {
    if (method !== 'InspectLogs' || isRequest) return message;
    const [topic] = context.imageAt('controller-1')?.topics.values() ?? [];
    if (topic?.partitions[0]?.offlineReplicas.some((id) => from === `broker-${id}`) !== true) return message;
    const { logs } = message as internal.InspectLogsResponse;
    return { logs: logs.map(() => ({ condition: internal.LogCondition.UNSPECIFIED })) };
  },
};

export const ignoreAcceptedLosses: ClusterBug = {
  name: 'ignore-accepted-losses',
  description: 'a follower keeps the batches that its leader has lost, because their epochs agree',
  caughtBy: ['audit'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'Replicate' || !isRequest) return message;
    const parts = (message as internal.ReplicateRequest).parts.map(({ part }) => ({
      part: part?.$case === 'follow' ? { ...part, follow: { ...part.follow, losses: undefined } } : part,
    }));
    return { parts };
  },
};

export const dropLostRecords: ClusterBug = {
  name: 'drop-lost-records',
  description: 'a follower truncates the records that its leader has lost without setting them aside',
  caughtBy: ['last-copy'],
  logs: (logs) => withOverrides(logs, { copyAside: async () => 'nowhere' }),
};

export const omitLostMarkers: ClusterBug = {
  name: 'omit-lost-markers',
  description: 'a repair replaces a lost abort marker with an empty batch',
  caughtBy: ['read'],
  files: (files) =>
    withOverrides(files, {
      open: async (location, options) => {
        const store = await files.open(location, options);
        return withOverrides(store, { write: (operations, how) => store.write(operations.map(withoutMarker), how) });
      },
    }),
};

/** Only the markers of a repair have no timestamp. */
function withoutMarker(operation: StoreOperation): StoreOperation {
  if (operation.type !== 'put' || operation.value.length !== MARKER_BYTES) return operation;
  const value = Buffer.from(operation.value);
  if (value.readBigInt64BE(MAX_TIMESTAMP_AT) !== -1n) return operation;
  return { ...operation, value: fillerBatch(readBatchHeader(value)) };
}
