/** Injected bugs in the rules for destruction, for identity, and for recovery commands. */
import type { RecoveryPlan, RecoveryPlanOptions } from '@barnabas/controller';
import { requestedBelow } from '@barnabas/log';
import { emptyImage } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import type { MemoryObjects, ObjectStore } from '@barnabas/store';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import { withOverrides } from '../kernel/overrides.js';
import type { Action, Feature } from './plan.js';

export interface CarelessBug extends ClusterBug {
  /** The operator does nothing else. */
  readonly actions?: readonly Action[];
  /** The run has exactly these. Default: none, if there are `actions`. */
  readonly features?: readonly Feature[];
  bucket?(objects: MemoryObjects): ObjectStore;
  recoveryOptions?(options: RecoveryPlanOptions): RecoveryPlanOptions;
  /** The metadata that a recovery writes. */
  recoveredImage?(plan: RecoveryPlan): MetadataImage;
}

/** Alters what the brokers report before an unclean election. */
function eachSummary(
  change: (summary: internal.LogSummary, condition: internal.LogCondition) => internal.LogSummary,
): NonNullable<ClusterBug['onReceive']> {
  return ({ method, isRequest, message }) => {
    if (method !== 'InspectLogs' || isRequest) return message;
    const { logs } = message as internal.InspectLogsResponse;
    return { logs: logs.map((log) => ({ ...log, summary: log.summary && change(log.summary, log.condition) })) };
  };
}

export const CARELESS_BUGS: readonly CarelessBug[] = [
  {
    name: 'set-nothing-aside',
    description: 'a former leader truncates the records that an unclean election has lost, and keeps no copy',
    caughtBy: ['last-copy'],
    actions: ['strandFollowers', 'uncleanElection'],
    logs: (logs) => withOverrides(logs, { copyAside: async () => 'nowhere' }),
  },
  {
    name: 'trust-follower-watermark',
    description: 'a follower keeps no copy of the records that it truncates above its high watermark',
    caughtBy: ['last-copy'],
    logs: (logs) => {
      const copyAside: typeof logs.copyAside = async (log, offset, keepMs) =>
        keepMs === undefined ? logs.copyAside(log, offset) : 'nowhere';
      return withOverrides(logs, { copyAside });
    },
  },
  {
    name: 'count-own-replica',
    description: 'broker 2 deletes a replica because broker 2 has its records',
    caughtBy: ['destruction-reason'],
    logs: (logs) => {
      const decide: typeof logs.rule.decide = (target, reason) =>
        logs.rule.decide(
          target,
          reason.kind === 'held-elsewhere'
            ? { ...reason, copies: reason.copies.map((copy) => ({ ...copy, holder: 'broker 2' })) }
            : reason,
        );
      return withOverrides(logs, { rule: withOverrides(logs.rule, { decide }) });
    },
  },
  {
    name: 'delete-unknown-replicas',
    description: 'a broker deletes the replicas that the controllers have forgotten',
    caughtBy: ['last-copy'],
    actions: ['wipeController'],
    logs: (logs) =>
      withOverrides(logs, {
        deleteLog: (topicId, partition) =>
          logs.deleteLog(topicId, partition, {
            permit: requestedBelow({ topic: '', topicId, partition }, 'DeleteRecords', Infinity),
          }),
      }),
  },
  {
    name: 'assume-topic-deletion',
    description: 'a broker tells the destruction rule that a user has deleted a topic that is only unknown',
    caughtBy: ['destruction-reason'],
    actions: ['wipeController'],
    logs: (logs) => {
      const decide: typeof logs.rule.decide = (target, reason) =>
        logs.rule.decide(
          target,
          reason.kind === 'unknown' ? { kind: 'requested', request: 'DeleteTopics', scope: target } : reason,
        );
      return withOverrides(logs, { rule: withOverrides(logs.rule, { decide }) });
    },
  },
  {
    name: 'trust-empty-disks',
    description: 'the controller takes a broker with an empty disk for its former self',
    caughtBy: ['offset-reuse'],
    actions: ['wipeBroker'],
    onReceive: ({ method, isRequest, message, from }) => {
      if (method === 'BrokerHeartbeat' && isRequest) return { ...(message as object), diskGeneration: undefined };
      return method === 'RegisterBroker' && isRequest ? { ...(message as object), logDirectoryId: from } : message;
    },
  },
  {
    name: 'recovery-reuses-producer-ids',
    description: 'every quorum assigns producer ids from the start',
    caughtBy: ['producer-id-reuse'],
    actions: ['loseQuorum', 'strandFollowers'],
    onReceive: ({ method, isRequest, message }) =>
      method === 'AllocateProducerIds' && !isRequest ? { ...(message as object), firstProducerId: 0 } : message,
  },
  {
    name: 'recover-without-asking',
    description: 'a recovery does not ask the other controllers whether they have a quorum',
    caughtBy: ['working-quorum'],
    actions: ['recoverQuorum'],
    recoveryOptions: (options) => {
      const { controllers } = options.network;
      const nowhere = withOverrides(controllers, { channel: () => controllers.channel('nowhere:7800') });
      return { ...options, network: { ...options.network, controllers: nowhere } };
    },
  },
  {
    name: 'recover-without-topics',
    description: 'a recovery loses topics without naming them',
    caughtBy: ['readable'],
    actions: ['loseQuorum'],
    recoveredImage: ({ image }) => ({ ...image, topics: emptyImage.topics }),
  },
  {
    name: 'overlook-failed-logs',
    description: 'an automatic election prefers a lagging replica to a complete one that has had a disk error',
    caughtBy: ['least-loss'],
    onReceive: eachSummary((summary, condition) =>
      condition === internal.LogCondition.FAILED ? { ...summary, logEndOffset: 0, epochs: [] } : summary,
    ),
  },
  {
    name: 'elect-without-comparing',
    description: 'an unclean election takes all logs to be equally long',
    caughtBy: ['least-loss'],
    actions: ['strandFollowers', 'uncleanElection'],
    onReceive: eachSummary((summary) => ({ ...summary, logEndOffset: 0, highWatermark: 0, epochs: [] })),
  },
];
