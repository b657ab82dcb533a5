/**
 * Applies a planned fault to a cluster and reverts it. Each fault reverts only its own changes, so faults may overlap.
 * The primitives (kill, stop, pause, isolate, slow down) are also used by runs with other plans.
 */
import type { ProcessCluster, ClusterNode, Role } from '../../support/process-cluster.js';
import { CLIENTS } from '../../support/process-cluster.js';
import type { FullDisks } from './full-disks.js';
import type { Direction, PlannedFault } from './plan.js';

export interface FaultContext {
  readonly cluster: ProcessCluster;
  /** The broker that leads the partition as far as clients know, or -1. */
  readonly leaderOf: (partition: number) => number;
  readonly partitions: number;
  /** Undefined where disks cannot be filled: such faults are not planned then. */
  readonly disks: FullDisks | undefined;
}

/** An active fault. */
export interface RunningFault {
  /** The target of the fault. */
  readonly victim: string;
  /** Resolves when the fault is reverted and the processes are ready again. */
  undo(): Promise<void>;
}

const SLOW = { delayMs: 150, bytesPerSecond: 200_000 };

export async function begin(fault: PlannedFault, context: FaultContext): Promise<RunningFault | undefined> {
  const { cluster } = context;
  switch (fault.kind) {
    case 'kill-leader':
      return kill(cluster, leader(fault, context));
    case 'kill-broker':
      return kill(cluster, choose(fault, cluster.of('broker')));
    case 'kill-controller':
      return kill(cluster, choose(fault, cluster.of('controller')));
    case 'kill-gateway':
      return kill(cluster, choose(fault, cluster.of('gateway')));
    case 'stop-broker':
      return stop(cluster, leader(fault, context));
    case 'pause-broker':
      return pause([leader(fault, context)]);
    case 'pause-controller':
      return pause([choose(fault, cluster.of('controller'))]);
    case 'pause-gateway':
      return pause([choose(fault, cluster.of('gateway'))]);
    case 'partition-controllers':
      return partition(fault, cluster, leader(fault, context), ['controller']);
    case 'partition-followers':
      return partition(fault, cluster, leader(fault, context), ['broker']);
    case 'partition-all':
      return partition(fault, cluster, leader(fault, context), ['controller', 'broker', 'gateway']);
    case 'partition-controller':
      return partition({ ...fault, withClients: false }, cluster, choose(fault, cluster.of('controller')), [
        'controller',
      ]);
    case 'slow-link':
      return slow(cluster, leader(fault, context));
    case 'disk-full':
      return fillDisk(context, choose(fault, cluster.of('broker')));
    case 'restart-all':
      await cluster.stopAll();
      return { victim: 'all', undo: () => cluster.startAll() };
    case 'kill-all':
      await cluster.killAll();
      return { victim: 'all', undo: () => cluster.startAll() };
    case 'kill-machine':
      return killMachine(cluster, machine(fault, context));
    case 'lose-machine':
      return loseMachine(cluster, machine(fault, context));
    case 'partition-machine':
    case 'partition-two-machines':
      return partitionMachine(fault, cluster, machine(fault, context));
  }
}

function machine(fault: PlannedFault, context: FaultContext): readonly ClusterNode[] {
  const broker = leader(fault, context);
  return broker === undefined ? [] : context.cluster.machineOf(broker);
}

const namesOf = (nodes: readonly ClusterNode[]): string[] => nodes.map(({ name }) => name);

async function killMachine(cluster: ProcessCluster, nodes: readonly ClusterNode[]): Promise<RunningFault> {
  await Promise.all(nodes.map((node) => cluster.kill(node)));
  return {
    victim: namesOf(nodes).join(', '),
    undo: async () => void (await Promise.all(nodes.map((node) => cluster.startNode(node)))),
  };
}

async function loseMachine(cluster: ProcessCluster, nodes: readonly ClusterNode[]): Promise<RunningFault> {
  const others = [...namesOf(cluster.nodes.filter((node) => !nodes.includes(node))), CLIENTS];
  const cuts = nodes.map(({ name }) => cutOff({ direction: 'both', withReset: false }, cluster, name, others, 'all'));
  for (const { name } of nodes) cluster.network.abandon(name);
  const killed = await killMachine(cluster, nodes);
  return {
    victim: killed.victim,
    undo: () => {
      // kafkajs retries on a silent connection until TCP gives up, which it never does behind the proxy.
      for (const { kafka } of nodes) if (kafka !== undefined) cluster.network.resetCallers(kafka.port);
      return undoAll([...cuts, killed]);
    },
  };
}

function partitionMachine(fault: PlannedFault, cluster: ProcessCluster, nodes: readonly ClusterNode[]): RunningFault {
  const rest = cluster.nodes.filter((node) => !nodes.includes(node));
  const peer = choose(fault, rest);
  const others =
    fault.kind === 'partition-two-machines'
      ? namesOf(rest.filter(({ id }) => id === peer?.id))
      : [...namesOf(rest), ...(fault.withClients ? [CLIENTS] : [])];
  const cuts = nodes.map(({ name }) => cutOff({ ...fault, direction: 'both' }, cluster, name, others, 'others'));
  return { victim: `${namesOf(nodes).join(', ')} from ${others.join(', ')}`, undo: () => undoAll(cuts) };
}

async function undoAll(faults: readonly RunningFault[]): Promise<void> {
  await Promise.all(faults.map((fault) => fault.undo()));
}

export function choose<T>({ victim }: Pick<PlannedFault, 'victim'>, from: readonly T[]): T | undefined {
  return from[Math.floor(victim * from.length)];
}

/** The leader of some partition; any broker while there is none. */
function leader(fault: PlannedFault, { cluster, leaderOf, partitions }: FaultContext): ClusterNode | undefined {
  return cluster.broker(leaderOf(Math.floor(fault.victim * partitions))) ?? choose(fault, cluster.of('broker'));
}

export async function kill(cluster: ProcessCluster, node: ClusterNode | undefined): Promise<RunningFault | undefined> {
  if (node === undefined) return undefined;
  await cluster.kill(node);
  return { victim: node.name, undo: () => cluster.startNode(node) };
}

export async function stop(cluster: ProcessCluster, node: ClusterNode | undefined): Promise<RunningFault | undefined> {
  if (node === undefined) return undefined;
  await cluster.stop(node);
  return { victim: node.name, undo: () => cluster.startNode(node) };
}

/** Any process that can be paused. */
export interface Pausable {
  readonly name: string;
  readonly process: { signal(signal: NodeJS.Signals): void } | undefined;
}

/** Pauses all victims at once. A victim that restarts in the meantime is not affected. */
export function pause(victims: readonly (Pausable | undefined)[]): RunningFault | undefined {
  const paused = victims.flatMap((item) =>
    item?.process === undefined ? [] : [{ name: item.name, process: item.process }],
  );
  if (paused.length === 0 || paused.length < victims.length) return undefined;
  for (const { process } of paused) process.signal('SIGSTOP');
  return {
    victim: paused.map(({ name }) => name).join(' and '),
    undo: () => {
      for (const { process } of paused) process.signal('SIGCONT');
      return Promise.resolve();
    },
  };
}

function partition(
  fault: PlannedFault,
  cluster: ProcessCluster,
  node: ClusterNode | undefined,
  from: readonly Role[],
): RunningFault | undefined {
  if (node === undefined) return undefined;
  const others = cluster.nodes.filter((other) => other !== node && from.includes(other.role)).map(({ name }) => name);
  if (fault.withClients && from.includes('gateway')) others.push(CLIENTS);
  const clients = others.includes(CLIENTS) ? ' and clients' : '';
  return cutOff(fault, cluster, node.name, others, `${from.join('s, ')}s${clients}`);
}

/** The links between the victim and the others, in the fault's direction. */
export function cutOff(
  { direction, withReset }: Pick<PlannedFault, 'direction' | 'withReset'>,
  { network }: ProcessCluster,
  victim: string,
  others: readonly string[],
  peersLabel: string,
): RunningFault {
  const links = others.flatMap((other) =>
    linksOf(direction, victim, other).map(([one, two]) => network.link(one, two)),
  );
  for (const link of links) link.cut();
  const way = direction === 'both' ? '' : `, one way (${direction} it)`;
  return {
    victim: `${victim} from ${peersLabel}${way}`,
    undo: () => {
      if (withReset) for (const other of others) network.reset(victim, other);
      for (const link of links) link.restore();
      network.dialPending();
      return Promise.resolve();
    },
  };
}

function linksOf(direction: Direction, node: string, other: string): readonly (readonly [from: string, to: string])[] {
  const [out, back] = [[node, other] as const, [other, node] as const];
  if (direction === 'both') return [out, back];
  return direction === 'from' ? [out] : [back];
}

export function slow({ network, nodes }: ProcessCluster, node: ClusterNode | undefined): RunningFault | undefined {
  if (node === undefined) return undefined;
  const others = [...nodes.filter((other) => other !== node).map(({ name }) => name), CLIENTS];
  const links = others.flatMap((other) => [network.link(node.name, other), network.link(other, node.name)]);
  for (const link of links) link.slow(SLOW);
  return {
    victim: node.name,
    undo: () => {
      for (const link of links) link.quicken();
      return Promise.resolve();
    },
  };
}

/** Restarts a broker whose logs went offline, as an operator would after freeing space. */
async function fillDisk(
  { cluster, disks }: FaultContext,
  node: ClusterNode | undefined,
): Promise<RunningFault | undefined> {
  const process = node?.process;
  if (node === undefined || process === undefined || process.hasExited || disks === undefined) return undefined;
  // The broker may exit because of the full disk.
  node.isExpectedToEnd = true;
  const dataDir = cluster.dataDirOf(node);
  disks.fill({ dataDir, pid: process.pid });
  return Promise.resolve({
    victim: node.name,
    undo: async () => {
      const isTheSame = node.process === process && !process.hasExited;
      disks.freeDisk({ dataDir, pid: isTheSame ? process.pid : undefined });
      await cluster.stop(node);
      await cluster.startNode(node);
    },
  });
}
