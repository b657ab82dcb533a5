/** The parameters that a seed determines before a run starts: topics, sizes, and the kinds and rates of faults. */
import { brokerConfig } from '@barnabas/broker/parts';
import type { BrokerConfig } from '@barnabas/broker/parts';
import type { DiskLatency } from '../disk/simulated-disk.js';
import type { Rng } from '../kernel/rng.js';
import { NODE_ID } from './fake-controller.js';
import { planTopics } from './topics.js';
import type { TopicPlan } from './topics.js';

const FAULTS = [
  'powerLoss',
  'kill',
  'restart',
  'stall',
  'failedWrite',
  'failedSync',
  'failedRead',
  'outOfFiles',
  'brokenLink',
  'clockJump',
  'newSetting',
  'election',
  'fencing',
  'deletedTopic',
  'corruption',
] as const;
export type Fault = (typeof FAULTS)[number];

/** A condition that a run needs in order to trigger an injected bug. */
export type RunRequirement = Fault | 'relaxedTopic' | 'deletableTopic' | 'frequentCheckpoints' | 'logMoves';

export const LOG_DIRECTORIES = ['logs', 'more-logs'] as const;

export interface BrokerPlan {
  readonly topics: readonly TopicPlan[];
  readonly producers: number;
  readonly consumers: number;
  /** The faults enabled for this seed. With fewer kinds, each is exercised more deeply. */
  readonly faults: readonly Fault[];
  readonly faultEveryMs: number;
  /** Multiplies the number of events before the faults are healed. */
  readonly lengthFactor: number;
  readonly latency: DiskLatency;
  readonly networkLatencyMs: number;
  readonly segmentBytes: number;
  /** The broker has a second directory, and its logs move between the two. */
  readonly hasLogMoves: boolean;
  readonly config: BrokerConfig;
}

export function planRun(rng: Rng, needs: readonly RunRequirement[]): BrokerPlan {
  const plan = planAnyRun(rng, needs);
  return rng.chance(0.15) || needs.includes('frequentCheckpoints') ? withFrequentCheckpoints(plan, rng, needs) : plan;
}

/** A longer run in which logs are often flushed, checkpointed and resumed. Other runs rarely get that far. */
function withFrequentCheckpoints(plan: BrokerPlan, rng: Rng, needs: readonly RunRequirement[]): BrokerPlan {
  const restarts: readonly Fault[] = ['kill', 'powerLoss', 'restart', 'failedSync'];
  const isChosen = (fault: Fault): boolean =>
    restarts.includes(fault) && (plan.faults.includes(fault) || fault === 'kill');
  return {
    ...plan,
    faults: FAULTS.filter((fault) => isChosen(fault) || needs.includes(fault)),
    faultEveryMs: rng.between(80, 200),
    lengthFactor: 4,
    latency: { ...plan.latency, maxSyncMs: Math.min(plan.latency.maxSyncMs, 8) },
    config: {
      ...plan.config,
      'replica.high.watermark.checkpoint.interval.ms': rng.between(40, 300),
      'barnabas.log.journal.bytes': rng.pick([20_000, 100_000_000]),
    },
  };
}

function planAnyRun(rng: Rng, needs: readonly RunRequirement[]): BrokerPlan {
  return {
    topics: planTopics(rng, {
      isRelaxed: needs.includes('relaxedTopic'),
      isDeletable: needs.includes('deletableTopic'),
    }),
    producers: rng.between(1, 4),
    consumers: rng.between(1, 3),
    faults: FAULTS.filter((fault) => rng.chance(fault === 'corruption' ? 0.2 : 0.5) || needs.includes(fault)),
    faultEveryMs: rng.between(30, 400),
    lengthFactor: 1,
    latency: { maxReadMs: rng.between(0, 2), maxWriteMs: rng.between(0, 4), maxSyncMs: rng.between(0, 20) },
    networkLatencyMs: rng.between(0, 10),
    segmentBytes: rng.between(500, 20_000),
    hasLogMoves: needs.includes('logMoves'),
    config: configOf(rng),
  };
}

function configOf(rng: Rng): BrokerConfig {
  return brokerConfig.parse({
    'node.id': NODE_ID,
    'log.dir': LOG_DIRECTORIES[0],
    'controller.quorum.voters': '1@controller:7800',
    'log.retention.check.interval.ms': rng.between(20, 800),
    'replica.high.watermark.checkpoint.interval.ms': rng.between(20, 2000),
    'barnabas.log.max.open.partitions': rng.between(1, 6),
    'barnabas.log.tail.cache.bytes': rng.pick([0, 1000, 1_000_000]),
    'barnabas.log.journal.bytes': rng.pick([0, 4000, 100_000_000]),
    'queued.max.request.bytes': rng.pick([2000, 1_000_000]),
    'barnabas.queued.max.stream.bytes': rng.pick([1000, 1_000_000]),
    'fetch.max.bytes': rng.pick([1024, 1_000_000]),
  });
}
