/** Injected bugs in transactions. Each causes one of the anomalies in ledger.ts. */
import type { internal, v1 } from '@barnabas/protocol';
import type { LeaderAppendResult } from '@barnabas/log';
import {
  BatchBuilder,
  decodeRecords,
  MARKER_BATCH,
  markerRecord,
  NO_PRODUCER,
  readBatchHeader,
  setProducerState,
  toBarnabasError,
} from '@barnabas/protocol';
import { wrapEachLog } from '../cluster/injected-bugs/log-bugs.js';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import { withOverrides } from '../kernel/overrides.js';

export const showAborted: ClusterBug = {
  name: 'show-aborted',
  description: 'read_committed consumers receive records of aborted transactions',
  caughtBy: ['G1a'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        read: (request) => log.read({ ...request, committedOnly: false }),
        readCached: (request) => log.readCached?.({ ...request, committedOnly: false }),
      }),
    ),
};

const showUndecided: ClusterBug = {
  name: 'show-undecided',
  description: 'the high watermark is used as the last stable offset',
  caughtBy: ['precommitted', 'G1a'],
  logs: (logs) => wrapEachLog(logs, (log) => withOverrides(log, { lastStableOffset: (offset) => offset })),
};

export const commitAsAbort: ClusterBug = {
  name: 'commit-as-abort',
  description: 'a coordinator occasionally treats a commit as an abort',
  caughtBy: ['lost'],
  onReceive: ({ method, isRequest, message }, { rng }) => {
    if (method !== 'EndTransaction' || !isRequest || rng.chance(0.7)) return message;
    return { ...(message as v1.EndTransactionRequest), commit: false };
  },
};

const tearCommits: ClusterBug = {
  name: 'tear-commits',
  description: 'one broker writes an abort marker where a transaction was committed',
  caughtBy: ['torn', 'lost', 'G1a'],
  onReceive: ({ method, isRequest, message, to }) => {
    if (method !== 'EndParts' || !isRequest || to !== 'broker-2') return message;
    return { ...(message as internal.EndPartsRequest), committed: false };
  },
};

const forgetSequences: ClusterBug = {
  name: 'forget-sequences',
  description: 'a leader appends a retried transactional batch as a new one',
  caughtBy: ['duplicate', 'no-duplicates'],
  needs: ['reset', 'slowLink', 'leaderWithoutFollowers', 'kill'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const batchesCopy = Buffer.from(batches);
          const result = log.appendAsLeader(batches, options);
          const { producerId, producerEpoch, isTransactional, isControl } = readBatchHeader(batchesCopy);
          if (!result.duplicate || !isTransactional || isControl) return result;
          const last = log.producers().find((item) => item.producerId === producerId)?.lastSequence ?? -1;
          setProducerState(batchesCopy, 0, { producerId, producerEpoch, baseSequence: last + 1 });
          return log.appendAsLeader(batchesCopy, { ...options, ownsBuffer: false });
        },
      }),
    ),
};

/** Occasionally acknowledges a batch but appends it only after `others` further batches, selected by their producer. */
function withholding(
  isReleasedAfter: (own: number, other: number) => boolean,
  others: number,
): NonNullable<ClusterBug['logs']> {
  return (logs, { rng }) =>
    wrapEachLog(logs, (log) => {
      let withheld: { readonly producerId: number; readonly plain: Buffer; left: number } | undefined;
      let last: LeaderAppendResult | undefined;
      return withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const { producerId, isTransactional, isControl, baseSequence } = readBatchHeader(batches);
          if (!isTransactional || isControl) return log.appendAsLeader(batches, options);
          if (withheld === undefined && last !== undefined && baseSequence === 0 && rng.chance(0.2)) {
            withheld = { producerId, plain: withoutTransaction(batches), left: others };
            return { ...last, duplicate: true };
          }
          last = log.appendAsLeader(batches, options);
          if (withheld !== undefined && isReleasedAfter(withheld.producerId, producerId) && --withheld.left === 0) {
            const { plain } = withheld;
            withheld = undefined;
            const behind = log.appendAsLeader(plain, { leaderEpoch: options.leaderEpoch, now: options.now });
            return { ...behind, baseOffset: last.baseOffset };
          }
          return last;
        },
      });
    });
}

function withoutTransaction(batches: Uint8Array): Buffer {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1_000_000 });
  for (const record of decodeRecords(batches as Buffer)) builder.tryAppend(record);
  return builder.build(NO_PRODUCER);
}

const writeAfterNextTransaction: ClusterBug = {
  name: 'late-in-next',
  description: 'a transaction’s batch is written after the next transaction of its producer',
  caughtBy: ['G0'],
  logs: withholding((own, other) => own === other, 1),
};

const writeAfterLaterTransactions: ClusterBug = {
  name: 'late-behind-others',
  description: 'a batch of a transaction that was already read is written after later transactions',
  caughtBy: ['G1c'],
  logs: withholding((own, other) => own !== other, 4),
};

const forgetDirectPartitions: ClusterBug = {
  name: 'forget-direct',
  description: 'a coordinator does not record the partitions that a producer writes to directly',
  caughtBy: ['late', 'lost', 'torn'],
  needs: ['slowLink'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'AddToTransaction' || !isRequest) return message;
    const request = message as internal.AddToTransactionRequest;
    return request.direct ? { ...request, partitions: [] } : request;
  },
};

const acceptOldEpochs: ClusterBug = {
  name: 'take-old-epochs',
  description: 'a leader accepts single-batch transactions from a fenced producer',
  caughtBy: ['late'],
  needs: ['slowLink'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const { producerId, isTransactional } = readBatchHeader(batches);
          const plain = isTransactional || producerId < 0 ? undefined : withoutTransaction(batches);
          try {
            return log.appendAsLeader(batches, options);
          } catch (error) {
            if (plain === undefined || toBarnabasError(error).errorName !== 'INVALID_PRODUCER_EPOCH') throw error;
            return log.appendAsLeader(plain, { leaderEpoch: options.leaderEpoch, now: options.now });
          }
        },
      }),
    ),
};

const lateMarker: ClusterBug = {
  name: 'late-marker',
  description: 'a commit at the leader also commits the start of the producer’s next transaction',
  caughtBy: ['torn', 'G1a', 'precommitted'],
  logs: (logs, { rng }) =>
    wrapEachLog(logs, (log) => {
      const committed = new Map<number, number>();
      return withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const { producerId, producerEpoch, isTransactional, isControl, baseSequence } = readBatchHeader(batches);
          const result = log.appendAsLeader(batches, options);
          if (isControl && baseSequence >= 0) committed.set(producerId, producerEpoch);
          const mayRepeat = isTransactional && !isControl && !result.duplicate;
          if (!mayRepeat || committed.get(producerId) !== producerEpoch || rng.chance(0.8)) return result;
          const last = log.producers().find((item) => item.producerId === producerId)?.lastSequence ?? -1;
          const marker = new BatchBuilder(MARKER_BATCH);
          marker.tryAppend(markerRecord({ outcome: 'commit', coordinatorEpoch: -1, timestamp: options.now }));
          const producer = { producerId, producerEpoch, baseSequence: last + 1 };
          const inTransaction = { ...producer, mayCommit: true };
          const bytes = marker.build({ ...producer, isTransactional: true, isControl: true });
          return { ...log.appendAsLeader(bytes, { ...options, inTransaction }), baseOffset: result.baseOffset };
        },
      });
    }),
};

export const TRANSACTION_BUGS: readonly ClusterBug[] = [
  showAborted,
  showUndecided,
  commitAsAbort,
  tearCommits,
  forgetSequences,
  writeAfterNextTransaction,
  writeAfterLaterTransactions,
  forgetDirectPartitions,
  acceptOldEpochs,
  lateMarker,
];
