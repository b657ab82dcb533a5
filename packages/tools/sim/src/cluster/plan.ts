/** The cluster parameters that a seed determines before a run starts: sizes, timeouts, topics, and kinds of fault. */
import { brokerConfig } from '@barnabas/broker';
import type { BrokerConfig } from '@barnabas/broker';
import { controllerConfig } from '@barnabas/controller';
import type { ControllerConfig } from '@barnabas/controller';
import type { DiskLatency } from '../disk/simulated-disk.js';
import type { Rng } from '../kernel/rng.js';
import { planLoad, withLargeRecords } from './load.js';
import type { LoadPlan } from './load.js';
import type { NetworkPlan } from './network/network.js';
import { planTopics } from './topics.js';
import type { TopicRequirement, TopicPlan } from './topics.js';

const CLUSTER_FAULTS = [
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
  'olderControllerDisk',
  'fullDisk',
  'corruption',
  'clockStep',
  'deletedRecords',
  'reset',
  'isolation',
  'split',
  'oneWay',
  'leaderWithoutControllers',
  'leaderWithoutFollowers',
  'slowLink',
  'slowControllers',
  'unsteadyFollower',
  'burst',
  'deletedTopic',
  'reassignment',
  'morePartitions',
  'election',
  'memoryPressure',
] as const;
export type ClusterFault = (typeof CLUSTER_FAULTS)[number];

/**
 * With `acksOne`, producers accept the leader's acknowledgement alone, and resend nothing to its successor.
 * With `longSteps`, sliced work is often suspended.
 */
export type RunRequirement = ClusterFault | TopicRequirement | 'acksOne' | 'longSteps';

export interface ClusterPlan {
  readonly controllers: number;
  readonly brokers: number;
  /** The brokers are assigned to the racks in turn. Default: 2. */
  readonly racks?: number;
  /** The first topic is created only once this many brokers have registered. Default: 0. */
  readonly minBrokers?: number;
  readonly producers: number;
  /** Whether all producers use acks=1. Otherwise only a few do. */
  readonly isAcksOne: boolean;
  readonly consumers: number;
  readonly topics: readonly TopicPlan[];
  /** False if applications write the records, whose values are then not tags (truth/record-tags.ts). */
  readonly hasTags?: boolean;
  /** Whether the cleanup.policy of topics changes during the run. */
  readonly mayAlterPolicies?: boolean;
  readonly faults: readonly ClusterFault[];
  readonly faultEveryMs: number;
  readonly latency: DiskLatency;
  /** barnabas.disk.timeout.ms. If absent, disks are not monitored. */
  readonly diskTimeoutMs?: number;
  /** The maximum drift of a machine's clock, as a fraction. */
  readonly maxDrift: number;
  /** The machine of each node, by the node's name. Nodes on one machine share a clock. Default: each has its own. */
  readonly machines?: Readonly<Record<string, string>>;
  /** Whether nodes know their machines. Otherwise each takes its own name for it, as in a container. */
  readonly areMachinesNamed?: boolean;
  readonly network: NetworkPlan;
  readonly load: LoadPlan;
  readonly idleCloseMs: number;
  /** Without node.id, which each machine adds. */
  readonly controllerConfig: ControllerConfig;
  readonly brokerConfig: BrokerConfig;
}

const isTopicRequirement = (need: RunRequirement): need is TopicRequirement =>
  need !== 'acksOne' && need !== 'longSteps' && !(CLUSTER_FAULTS as readonly string[]).includes(need);

export function planCluster(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const brokers = rng.pick([3, 3, 4, 5]);
  const controllers = 3;
  const maxLatencyMs = rng.pick([2, 5, 15]);
  return {
    controllers,
    brokers,
    producers: rng.between(1, 3),
    consumers: rng.between(1, 2),
    isAcksOne: needs.includes('acksOne'),
    topics: planTopics(rng, needs.filter(isTopicRequirement)),
    faults: faultsOf(rng, needs),
    faultEveryMs: rng.between(200, 1500),
    latency: { maxReadMs: rng.between(0, 1), maxWriteMs: rng.between(0, 2), maxSyncMs: rng.between(0, 10) },
    maxDrift: rng.pick([0, 0.001, 0.05]),
    network: {
      maxLatencyMs,
      lateness: rng.pick([0, 0.002, 0.01]),
      maxLateMs: 300,
      keepaliveMs: [300, rng.pick([1000, 5000])],
      fullAtBytes: rng.pick([2_000, 100_000]),
    },
    idleCloseMs: rng.between(500, 10_000),
    ...nodeConfigs(rng, controllers),
    load: planLoad(rng, needs.includes('longSteps')),
  };
}

/** Like `planCluster`, and the producers of some runs also send large records. */
export function planClusterWithLargeRecords(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const plan = planCluster(rng, needs);
  return { ...plan, load: withLargeRecords(rng, plan.load) };
}

/** Picks some faults, or only a few so that each is exercised more deeply. */
function faultsOf(rng: Rng, needs: readonly RunRequirement[]): readonly ClusterFault[] {
  const needed = CLUSTER_FAULTS.filter((fault) => needs.includes(fault));
  if (needed.length > 0 && rng.chance(0.8)) return needed;
  if (rng.chance(0.25)) return [rng.pick(['unsteadyFollower', 'burst'] as const), rng.pick(CLUSTER_FAULTS)];
  return CLUSTER_FAULTS.filter((fault) => rng.chance(0.4) || needs.includes(fault));
}

function nodeConfigs(rng: Rng, controllers: number) {
  const voters = Array.from({ length: controllers }, (_, index) => `${index + 1}@controller-${index + 1}:7800`).join(
    ',',
  );
  const sessionMs = rng.between(500, 1500);
  return {
    controllerConfig: controllerConfig.parse({
      'node.id': 0,
      'controller.quorum.voters': voters,
      'cluster.id': 'simulated',
      'metadata.log.dir': 'metadata',
      'controller.quorum.election.timeout.ms': rng.between(800, 1500),
      'metadata.log.max.record.bytes.between.snapshots': rng.pick([1024, 4096, 1_000_000]),
      'broker.session.timeout.ms': sessionMs,
    }),
    brokerConfig: brokerConfig.parse(
      existing({
        'node.id': 0,
        'log.dir': 'logs',
        'controller.quorum.voters': voters,
        'broker.heartbeat.interval.ms': Math.floor(sessionMs / 4),
        'request.timeout.ms': rng.pick([400, 1000, 3000]),
        'log.retention.check.interval.ms': 10_000,
        'replica.high.watermark.checkpoint.interval.ms': rng.pick([100, 1000, 10_000]),
        // With the small sizes a follower needs many round trips to catch up.
        'replica.fetch.max.bytes': rng.pick([1024, 1024 * 1024]),
        'replica.fetch.response.max.bytes': rng.pick([1024, 1024 * 1024]),
        'barnabas.log.max.open.partitions': rng.pick([2, 1000]),
        'barnabas.log.tail.cache.bytes': rng.pick([0, 1_000_000]),
        'replica.lag.time.max.ms': rng.between(200, 1500),
        'replica.socket.timeout.ms': rng.between(1000, 5000),
      }),
    ),
  };
}

/** Keeps only the keys that this broker supports. */
function existing(entries: Readonly<Record<string, string | number>>): Readonly<Record<string, string | number>> {
  return Object.fromEntries(Object.entries(entries).filter(([key]) => brokerConfig.names.has(key)));
}
