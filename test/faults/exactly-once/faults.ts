/**
 * The faults of a pipeline run: those of the chaos suite, plus faults in the pipeline's processes and its coordinators.
 */
import { CONSUMER_OFFSETS_TOPIC, coordinatorPartition, TRANSACTION_STATE_TOPIC } from '@barnabas/protocol';
import { begin, choose, kill, pause } from '../chaos/faults.js';
import type { FaultContext, RunningFault } from '../chaos/faults.js';
import { FAULT_KINDS, FAULTS } from '../chaos/plan.js';
import type { FaultKind, PlannedFault, Span } from '../chaos/plan.js';
import type { Workers } from './workers.js';

const PIPELINE_ONLY_FAULTS = {
  'kill-worker': 'kill -9 of a process of the pipeline; another takes its transactional id',
  'pause-worker': 'SIGSTOP and SIGCONT of one, also beyond its session and the time-out of its transaction',
  'kill-coordinator': 'kill -9 of the broker that coordinates the group or a transactional id',
  'pause-coordinator': 'SIGSTOP and SIGCONT of that broker',
} as const;

export type PipelineFaultKind = FaultKind | keyof typeof PIPELINE_ONLY_FAULTS;
export const PIPELINE_FAULTS: Readonly<Record<PipelineFaultKind, string>> = { ...PIPELINE_ONLY_FAULTS, ...FAULTS };
/** Full disks and whole machines are covered by the chaos suite. */
export const PIPELINE_FAULT_KINDS: readonly PipelineFaultKind[] = [
  ...(Object.keys(PIPELINE_ONLY_FAULTS) as (keyof typeof PIPELINE_ONLY_FAULTS)[]),
  ...FAULT_KINDS.filter((kind) => kind !== 'disk-full' && !kind.includes('machine')),
];

const PAUSE_NEAR_TIMEOUT: Span = { min: 500, max: 16_000 };
export const durationOf = (kind: PipelineFaultKind): Span | undefined =>
  kind === 'pause-worker' ? PAUSE_NEAR_TIMEOUT : undefined;

export interface PipelineFaultContext extends FaultContext {
  readonly workers: Workers;
  readonly group: string;
  /** Broker id, or -1. */
  readonly leaderOfInternal: (topic: string, partition: (partitions: number) => number) => number;
}

export async function startPipelineFault(
  fault: PlannedFault<PipelineFaultKind>,
  context: PipelineFaultContext,
): Promise<RunningFault | undefined> {
  const { cluster, workers } = context;
  const { kind } = fault;
  const worker = choose(fault, workers.running);
  switch (kind) {
    case 'kill-worker':
      if (worker === undefined) return undefined;
      await workers.kill(worker);
      return { victim: worker.name, undo: () => Promise.resolve(workers.start(worker)) };
    case 'pause-worker': {
      const child = worker?.process;
      if (worker === undefined || child === undefined) return undefined;
      return pause([{ name: worker.name, process: { signal: (signal) => void child.kill(signal) } }]);
    }
    case 'kill-coordinator':
      return kill(cluster, cluster.broker(coordinator(fault, context)));
    case 'pause-coordinator':
      return pause([cluster.broker(coordinator(fault, context))]);
    default:
      return begin({ ...fault, kind }, context);
  }
}

/** The coordinator of the group, or of one of the transactional ids. */
function coordinator(fault: PlannedFault<PipelineFaultKind>, context: PipelineFaultContext): number {
  const { group, leaderOfInternal, workers } = context;
  const id = choose(fault, [group, ...workers.slots.map(({ name }) => name)]) ?? group;
  const topic = id === group ? CONSUMER_OFFSETS_TOPIC : TRANSACTION_STATE_TOPIC;
  return leaderOfInternal(topic, (partitions) => coordinatorPartition(id, partitions));
}
