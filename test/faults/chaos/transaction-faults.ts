/** The faults of the transaction chaos run (kafka-transactions.ts). */
import type { BarnabasClient } from '@barnabas/client';
import type { ClusterNode, ProcessCluster } from '../../support/process-cluster.js';
import { choose, kill, pause, stop } from './faults.js';
import type { RunningFault } from './faults.js';
import type { PlannedFault, Span } from './plan.js';

export const TRANSACTION_FAULTS = {
  'delay-to-broker': 'inter-broker traffic to one broker, such as markers, is delayed by seconds',
  'delay-broker': 'all traffic between a broker and other nodes is seconds late, in one or both directions',
  'delay-gateway': 'the same for a gateway',
  'move-leaders': 'planned leader changes of all partitions, including those of the coordinators',
  'stop-broker': 'a broker is shut down gracefully and restarted',
  'kill-broker': 'kill -9 of a broker',
  'pause-broker': 'SIGSTOP and SIGCONT of a broker',
  'kill-gateway': 'kill -9 of a gateway',
  'kill-controller': 'kill -9 of the only controller',
} as const;

export type TransactionFault = keyof typeof TRANSACTION_FAULTS;

export interface TransactionFaultContext {
  readonly cluster: ProcessCluster;
  readonly client: BarnabasClient;
  readonly topics: readonly string[];
}

/** The default mix, in which delays are the most frequent faults. */
export const DEFAULT_TRANSACTION_FAULTS: readonly string[] = [
  ...Object.keys(TRANSACTION_FAULTS),
  ...['delay-to-broker', 'delay-to-broker', 'delay-to-broker', 'delay-broker', 'move-leaders'],
];

/** A delay lasts for several transactions. */
export const durationOf = (kind: TransactionFault): Span | undefined =>
  kind.startsWith('delay') ? { min: 12_000, max: 25_000 } : undefined;

/** Longer than a coordinator waits for markers before it responds. */
const DELAY_MS = { min: 1_500, max: 4_000 };

export async function startTransactionFault(
  fault: PlannedFault<TransactionFault>,
  context: TransactionFaultContext,
): Promise<RunningFault | undefined> {
  const { cluster } = context;
  const broker = choose(fault, cluster.of('broker'));
  switch (fault.kind) {
    case 'delay-to-broker':
      return delay({ ...fault, direction: 'to' }, cluster, broker, cluster.of('broker'));
    case 'delay-broker':
      return delay(fault, cluster, broker, cluster.nodes);
    case 'delay-gateway':
      return delay(fault, cluster, choose(fault, cluster.of('gateway')), cluster.nodes);
    case 'move-leaders':
      return moveLeaders(context);
    case 'stop-broker':
      return stop(cluster, broker);
    case 'kill-broker':
      return kill(cluster, broker);
    case 'pause-broker':
      return pause([broker]);
    case 'kill-gateway':
      return kill(cluster, choose(fault, cluster.of('gateway')));
    case 'kill-controller':
      return kill(cluster, choose(fault, cluster.of('controller')));
  }
}

function delay(
  { direction, durationMs }: PlannedFault<TransactionFault>,
  { network }: ProcessCluster,
  victim: ClusterNode | undefined,
  peers: readonly ClusterNode[],
): RunningFault | undefined {
  if (victim === undefined) return undefined;
  const delayMs = DELAY_MS.min + (durationMs % (DELAY_MS.max - DELAY_MS.min));
  const others = peers.filter((peer) => peer !== victim);
  const links = [
    ...(direction === 'from' ? [] : others.map(({ name }) => network.link(name, victim.name))),
    ...(direction === 'to' ? [] : others.map(({ name }) => network.link(victim.name, name))),
  ];
  for (const link of links) link.slow({ delayMs, bytesPerSecond: Infinity });
  return {
    victim: `${victim.name}, by ${delayMs} ms (${direction})`,
    undo: async () => {
      for (const link of links) link.quicken();
    },
  };
}

/**
 * Rotates each partition's replicas and elects the new preferred leader. Returns undefined if another fault prevents
 * it.
 */
async function moveLeaders({ client, topics }: TransactionFaultContext): Promise<RunningFault | undefined> {
  const admin = client.admin();
  try {
    const moves = (await admin.describeTopics(topics)).flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, replicas }) => ({
        topic,
        partition,
        replicas: [...replicas.slice(1), ...replicas.slice(0, 1)],
      })),
    );
    await admin.alterPartitionReassignments(moves);
    await admin.electLeaders('preferred');
    return { victim: `${moves.length} partitions`, undo: async () => undefined };
  } catch (error) {
    console.log(`  leaders were not moved: ${String(error)}`);
    return undefined;
  }
}
