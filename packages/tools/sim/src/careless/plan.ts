/** The parameters that a seed determines for the careless operator. Nodes have the default configuration. */
import { brokerConfig } from '@barnabas/broker';
import { controllerConfig } from '@barnabas/controller';
import { planCluster } from '../cluster/plan.js';
import type { ClusterFault, ClusterPlan } from '../cluster/plan.js';
import type { Rng } from '../kernel/rng.js';

export const LOG_DIR = '/data/logs';
export const METADATA_DIR = '/data/controller';

export const ACTIONS = [
  'recoverQuorum',
  'loseQuorum',
  'uncleanElection',
  'preferredElection',
  'reassign',
  'cancelReassignment',
  'decommission',
  'unregister',
  'healing',
  'createTopic',
  'deleteTopic',
  'deleteRecords',
  'wipeBroker',
  'rollBackBroker',
  'corruptBroker',
  'wipeController',
  'rollBackController',
  'longOutage',
  'strandFollowers',
] as const;
export type Action = (typeof ACTIONS)[number];

/** The operator has its own versions of the faults that damage disks or run commands, without their precautions. */
const FAULTS: readonly ClusterFault[] = [
  'kill',
  'powerLoss',
  'killOfAll',
  'powerLossOfAll',
  'restart',
  'freeze',
  'stall',
  'failedWrite',
  'failedSync',
  'failedRead',
  'outOfFiles',
  'fullDisk',
  'clockStep',
  'reset',
  'isolation',
  'split',
  'oneWay',
  'leaderWithoutControllers',
  'leaderWithoutFollowers',
  'slowLink',
  'slowControllers',
];

export function controllerAddress(id: number): string {
  return `controller-${id}:7800`;
}

export function planCareless(rng: Rng): ClusterPlan {
  const controllers = rng.pick([1, 3]);
  const voters = Array.from({ length: controllers }, (_, index) => `${index + 1}@${controllerAddress(index + 1)}`);
  const common = { 'node.id': 0, 'controller.quorum.voters': voters.join(',') };
  return {
    ...planCluster(rng, []),
    controllers,
    brokers: rng.pick([3, 4]),
    // The operator creates the topics, and never reuses a name.
    topics: [],
    faults: FAULTS.filter(() => rng.chance(0.3)),
    faultEveryMs: rng.between(2000, 10_000),
    controllerConfig: controllerConfig.parse({
      ...common,
      'cluster.id': 'simulated',
      'metadata.log.dir': METADATA_DIR,
      // The default delay is longer than a run.
      ...(rng.chance(0.3) ? { 'barnabas.healing.delay.ms': 3000 } : {}),
    }),
    brokerConfig: brokerConfig.parse({ ...common, 'log.dir': LOG_DIR }),
  };
}
