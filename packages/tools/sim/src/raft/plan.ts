/** The quorum parameters that a seed determines: the number of nodes, the timeouts, and the faults. */
import type { RaftConfig } from '@barnabas/raft';
import type { DiskLatency } from '../disk/simulated-disk.js';
import type { Dice } from '../kernel/dice.js';

export const FAULTS = [
  'powerLoss',
  'kill',
  'freeze',
  'stall',
  'slowDisk',
  'failedWrite',
  'failedSync',
  'failedRead',
  'isolation',
  'deposition',
  'oneWay',
  'split',
] as const;
export type Fault = (typeof FAULTS)[number];

export interface QuorumPlan {
  /** The total number of nodes. */
  readonly nodes: number;
  /** The number of initial voters. The others are observers until the administrator promotes them. */
  readonly voters: number;
  /** The interval at which an administrator changes the voters or the leader. Undefined means never. */
  readonly changeEveryMs: number | undefined;
  readonly clients: number;
  readonly faults: readonly Fault[];
  readonly faultEveryMs: number;
  readonly latency: DiskLatency;
  readonly maxNetworkMs: number;
  /** Probabilities for each message. */
  readonly loss: number;
  readonly duplication: number;
  /** The probability that a message arrives long after the nodes have stopped waiting for it. */
  readonly lateness: number;
  /** The rate of each node's clock. Above 1, the clock runs fast. */
  readonly clockRates: readonly number[];
  readonly config: Partial<RaftConfig>;
}

/** Clock drift: none, typical of a crystal, and worse than any real machine. */
const SKEWS = [0, 0.001, 0.2];

export function planQuorum(dice: Dice, needs: readonly Fault[]): QuorumPlan {
  const heartbeatIntervalMs = dice.between(10, 40);
  const voters = dice.pick([1, 3, 3, 3, 5, 5]);
  const nodes = Math.min(5, voters + dice.between(0, 2 * voters));
  const skew = dice.pick(SKEWS);
  const electionTimeoutMs = heartbeatIntervalMs * dice.between(5, 8);
  return {
    nodes,
    voters,
    changeEveryMs: dice.chance(0.7) ? dice.between(10, 300) : undefined,
    clients: dice.between(2, 5),
    faults: FAULTS.filter((one) => dice.chance(0.5) || needs.includes(one)),
    faultEveryMs: dice.between(30, 300),
    latency: { maxReadMs: dice.between(0, 2), maxWriteMs: dice.between(0, 3), maxSyncMs: dice.between(0, 10) },
    maxNetworkMs: dice.between(1, 20),
    loss: dice.pick([0, 0.01, 0.1]),
    duplication: dice.pick([0, 0.05]),
    lateness: dice.pick([0, 0.01]),
    clockRates: Array.from({ length: nodes }, () => 1 + skew * (2 * dice.float() - 1)),
    config: {
      heartbeatIntervalMs,
      electionTimeoutMs,
      snapshotWindowChunks: dice.between(1, 3),
      maxCommandBytes: 100,
      maxAppendBytes: dice.pick([50, 500]),
      maxInflightAppends: dice.between(1, 4),
      maxUncommittedBytes: 2000,
      snapshotAfterBytes: dice.pick([200, 1000, 1_000_000]),
      keepBehindSnapshotBytes: dice.pick([0, 200]),
      snapshotChunkBytes: dice.pick([50, 1000]),
    },
  };
}
