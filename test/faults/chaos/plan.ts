/**
 * The fault schedule of a chaos run: each fault's kind, time, duration and target. Pure: the seed determines the plan.
 *
 * A target that depends on the run, such as a partition's leader, is chosen when the fault starts, using the random
 * numbers drawn here.
 */
import type { Random } from '@barnabas/common';

export const FAULT_KINDS = [
  'kill-leader',
  'kill-broker',
  'kill-controller',
  'kill-gateway',
  'stop-broker',
  'pause-broker',
  'pause-controller',
  'pause-gateway',
  'partition-controllers',
  'partition-followers',
  'partition-all',
  'partition-controller',
  'slow-link',
  'disk-full',
  'restart-all',
  'kill-all',
  'kill-machine',
  'lose-machine',
  'partition-machine',
  'partition-two-machines',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** A readable description of each fault. */
export const FAULTS: Readonly<Record<FaultKind, string>> = {
  'kill-leader': 'kill -9 of the broker that leads a partition',
  'kill-broker': 'kill -9 of any broker',
  'kill-controller': 'kill -9 of a controller',
  'kill-gateway': 'kill -9 of a gateway',
  'stop-broker': 'a broker is restarted with a controlled shutdown',
  'pause-broker': 'SIGSTOP and SIGCONT of the leader of a partition',
  'pause-controller': 'SIGSTOP and SIGCONT of a controller',
  'pause-gateway': 'SIGSTOP and SIGCONT of a gateway',
  'partition-controllers': 'the leader of a partition is cut off from the controllers only',
  'partition-followers': 'the leader of a partition is cut off from the other brokers only',
  'partition-all': 'the leader of a partition is cut off from all nodes; clients still reach it, or not',
  'partition-controller': 'a controller is cut off from the other controllers',
  'slow-link': 'the links of the leader of a partition become slow and narrow',
  'disk-full': 'a broker can write no more bytes to its files',
  'restart-all': 'every process is restarted gracefully',
  'kill-all': 'kill -9 of every process at once',
  'kill-machine': 'kill -9 of a machine: the leader of a partition, and the controller and gateway with its id',
  'lose-machine': 'a machine vanishes without a reset, and its connections stay dead after it returns',
  'partition-machine': 'a machine is cut off from the other machines; clients still reach it, or not',
  'partition-two-machines': 'a machine is cut off from one other machine only',
};

/** Which way a partition cuts, seen from the victim. */
export type Direction = 'both' | 'from' | 'to';

/** `Kind` lets other suites define their own kinds of fault. */
export interface PlannedFault<Kind extends string = FaultKind> {
  readonly kind: Kind;
  /** The time since the start of the run. */
  readonly atMs: number;
  readonly durationMs: number;
  /** A random number in [0, 1) that selects the victim. */
  readonly victim: number;
  readonly direction: Direction;
  /** A network partition also cuts the clients' links. */
  readonly withClients: boolean;
  /** The fault may start before the previous one has ended. */
  readonly overlaps: boolean;
  /** Connections are reset when their link is restored. */
  readonly withReset: boolean;
}

export interface PlanOptions<Kind extends string> {
  readonly random: Random;
  readonly totalMs: number;
  readonly kinds: readonly Kind[];
  /** Overrides the duration of some kinds of fault. */
  readonly durationOf?: (kind: Kind) => Span | undefined;
}

/** In milliseconds. */
export interface Span {
  readonly min: number;
  readonly max: number;
}

const FIRST_AT_MS = 3_000;
const PAUSE_MS = { min: 2_000, max: 9_000 };
const DURATION_MS = { min: 300, max: 9_000 };
/** Some faults begin while the one before has not ended. */
const OVERLAPPING = 0.25;

export function planFaults<Kind extends string = FaultKind>({
  random,
  totalMs,
  kinds,
  durationOf = () => undefined,
}: PlanOptions<Kind>): readonly PlannedFault<Kind>[] {
  const between = ({ min, max }: Span) => min + random.below(max - min);
  const plan: PlannedFault<Kind>[] = [];
  let overlaps = false;
  for (let atMs = FIRST_AT_MS; atMs < totalMs; ) {
    const drawnMs = between(DURATION_MS);
    const kind = kinds[random.below(kinds.length)] as Kind;
    const durationMs = rescale(drawnMs, durationOf(kind) ?? DURATION_MS);
    plan.push({
      kind,
      atMs,
      durationMs,
      victim: random.float(),
      direction: (['both', 'both', 'from', 'to'] as const)[random.below(4)] as Direction,
      withClients: random.float() < 0.5,
      withReset: random.float() < 0.5,
      overlaps,
    });
    overlaps = random.float() < OVERLAPPING;
    atMs += between(PAUSE_MS) + (overlaps ? 0 : durationMs);
  }
  return plan;
}

function rescale(drawnMs: number, { min, max }: Span): number {
  const share = (drawnMs - DURATION_MS.min) / (DURATION_MS.max - DURATION_MS.min);
  return Math.round(min + share * (max - min));
}

/** A readable description of the fault. */
export function describe({ atMs, durationMs, kind }: PlannedFault<string>): string {
  return `${(atMs / 1000).toFixed(1)} s: ${kind} for ${(durationMs / 1000).toFixed(1)} s`;
}
