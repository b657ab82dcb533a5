/**
 * The parameters that a seed determines for the cleanup scenario: a small cluster whose topics expire within seconds.
 */
import { planCluster } from '../cluster/plan.js';
import type { ClusterFault, ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { TopicPlan } from '../cluster/topics.js';
import type { Rng } from '../kernel/rng.js';

/** Compacted. */
export const TABLE = 'table';
/** Deleted by retention. */
export const EVENTS = 'events';
/** Kept forever, in tiered storage. */
export const ARCHIVE = 'archive';

/** No record or tombstone is retained for longer. */
export const MAX_RETENTION_MS = 3000;

/** Faults that lose no committed record and do not set a clock back, so the final state of every log is known. */
const FAULTS: ReadonlySet<ClusterFault> = new Set([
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
  'olderDisk',
  'fullDisk',
  'reset',
  'isolation',
  'split',
  'oneWay',
  'leaderWithoutFollowers',
  'slowLink',
  'reassignment',
  'election',
] as const);

/** Nodes on one machine share a clock. */
function placeRoles(rng: Rng, brokers: number): Pick<ClusterPlan, 'machines' | 'areMachinesNamed'> {
  const names = ['controller-1', ...Array.from({ length: brokers }, (_, index) => `broker-${index + 1}`)];
  const machines = Object.fromEntries(names.map((name) => [name, `machine-${rng.between(1, 4)}`]));
  return { machines, areMachinesNamed: rng.chance(0.5) };
}

export function planCleanup(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const base = planCluster(rng, needs);
  const voters = base.controllerConfig['controller.quorum.voters']?.slice(0, 1) ?? [];
  const shortMs = (): string => String(rng.between(0, MAX_RETENTION_MS));
  const topic = (name: string, config: Readonly<Record<string, string>>): TopicPlan => ({
    name,
    partitions: 1,
    replicationFactor: 3,
    isRelaxed: false,
    isUnclean: false,
    isDeletable: false,
    config: { 'min.insync.replicas': '2', 'segment.bytes': '1048576', ...config },
  });
  const brokers = rng.pick([3, 4]);
  return {
    ...base,
    controllers: 1,
    brokers,
    ...placeRoles(rng, brokers),
    producers: 0,
    consumers: 0,
    topics: [
      topic(TABLE, {
        'cleanup.policy': 'compact',
        'delete.retention.ms': shortMs(),
        'min.compaction.lag.ms': rng.pick(['0', '0', '500']),
        'max.compaction.lag.ms': String(rng.between(500, MAX_RETENTION_MS)),
      }),
      topic(EVENTS, { 'retention.ms': shortMs(), 'segment.ms': rng.pick(['1000', '3600000']) }),
      topic(ARCHIVE, { 'remote.storage.enable': 'true', 'retention.ms': '-1', 'local.retention.ms': shortMs() }),
    ],
    faults: base.faults.filter((fault) => FAULTS.has(fault)),
    faultEveryMs: rng.between(1000, 5000),
    controllerConfig: { ...base.controllerConfig, 'controller.quorum.voters': voters },
    brokerConfig: {
      ...base.brokerConfig,
      'controller.quorum.voters': voters,
      'log.retention.check.interval.ms': rng.between(500, 1500),
      'transaction.state.log.num.partitions': 1,
      'log.cleaner.backoff.ms': rng.between(500, 1500),
      'remote.log.manager.task.interval.ms': rng.between(500, 1500),
    },
  };
}
