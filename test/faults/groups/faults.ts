/**
 * The faults of the groups harness, and their repair: killed processes, stalled processes, and cut or slow links. The
 * fault primitives are in test/faults/chaos/faults.ts.
 */
import { begin, choose, cutOff, kill, pause, slow, stop } from '../chaos/faults.js';
import type { FaultContext, RunningFault } from '../chaos/faults.js';
import type { ProcessCluster, ClusterNode } from '../../support/process-cluster.js';
import { CLIENTS } from '../../support/process-cluster.js';
import type { PlannedFault, Span } from '../chaos/plan.js';
import type { MemberPool, Slot } from './member-pool.js';

/** Faults that affect only members, not nodes. */
const MEMBER_FAULTS = ['kill-member', 'stop-member', 'pause-member', 'long-pause-member', 'cut-member'] as const;
/** These faults require the proxy network between the nodes. */
const LINK_FAULTS = ['cut-member', 'cut-gateway', 'cut-coordinator', 'slow-gateway', 'slow-link'] as const;

export const GROUP_FAULT_KINDS = [
  'kill-member',
  'stop-member',
  'kill-gateway',
  'stop-gateway',
  'kill-leader',
  'kill-coordinator',
  'stop-broker',
  'pause-member',
  'long-pause-member',
  'pause-member-and-gateway',
  'pause-gateway',
  'pause-broker',
  'pause-coordinator',
  'cut-member',
  'cut-gateway',
  'cut-coordinator',
  'slow-gateway',
  'slow-link',
] as const;
export type GroupFaultKind = (typeof GROUP_FAULT_KINDS)[number];

/** A readable description of each fault. */
export const GROUP_FAULTS: Readonly<Record<GroupFaultKind, string>> = {
  'kill-member': 'kill -9 of a member; another process takes its seat',
  'stop-member': 'a member is asked to leave (SIGTERM), and a new process replaces it',
  'kill-gateway': 'kill -9 of a gateway',
  'stop-gateway': 'a gateway is restarted gracefully',
  'kill-leader': 'kill -9 of the broker that leads a partition',
  'kill-coordinator': 'kill -9 of the broker that coordinates the group',
  'stop-broker': 'a broker is restarted with a controlled shutdown',
  'pause-member': 'SIGSTOP and SIGCONT of a member; a gateway speaks for it meanwhile',
  'long-pause-member': 'the same for a member behind a gateway, until the gateway drops it and its session expires',
  'pause-member-and-gateway': 'a member and its gateway are paused together',
  'pause-gateway': 'SIGSTOP and SIGCONT of a gateway',
  'pause-broker': 'SIGSTOP and SIGCONT of the broker that leads a partition',
  'pause-coordinator': 'SIGSTOP and SIGCONT of the broker that coordinates the group',
  'cut-member': "a member is cut off from the gateways and the coordinator's broker, but not from other brokers",
  'cut-gateway': 'a gateway is cut off from the brokers; members still reach it',
  'cut-coordinator': "the coordinator's broker is cut off from all nodes; members still reach it, or not",
  'slow-gateway': 'the links of a gateway become slow and narrow',
  'slow-link': 'the links of the leader of a partition become slow and narrow',
};

/** The session timeout is 6 s. Some pauses are shorter, and some longer. */
const PAUSE_NEAR_SESSION_TIMEOUT: Span = { min: 500, max: 12_000 };
/** Covers a gateway's ping interval (20 s), its ping timeout (10 s), and a session. */
const PAUSE_BEYOND_PING_TIMEOUT: Span = { min: 37_000, max: 42_000 };

export function durationOf(kind: GroupFaultKind): Span | undefined {
  if (kind === 'long-pause-member') return PAUSE_BEYOND_PING_TIMEOUT;
  return kind.startsWith('pause-') || kind.startsWith('cut-') ? PAUSE_NEAR_SESSION_TIMEOUT : undefined;
}

export const isMemberFault = (kind: GroupFaultKind): boolean =>
  MEMBER_FAULTS.some((memberFault) => memberFault === kind);
export const isLinkFault = (kind: GroupFaultKind): boolean => LINK_FAULTS.some((linkFault) => linkFault === kind);

export interface GroupFaultContext extends FaultContext {
  readonly pool: MemberPool;
  /** Broker id, or -1. */
  readonly coordinator: () => number;
}

export async function startGroupFault(
  fault: PlannedFault<GroupFaultKind>,
  context: GroupFaultContext,
): Promise<RunningFault | undefined> {
  const { cluster, pool } = context;
  const { kind } = fault;
  const coordinator = () => cluster.broker(context.coordinator());
  const gateway = () => choose(fault, cluster.of('gateway'));
  const slot = () => choose(fault, pool.running);
  switch (kind) {
    case 'kill-member':
      return replace(pool, slot(), (one) => pool.kill(one));
    case 'stop-member':
      return replace(pool, slot(), (one) => pool.stop(one));
    case 'stop-gateway':
      return stop(cluster, gateway());
    case 'kill-coordinator':
      return kill(cluster, coordinator());
    case 'pause-member':
      return block(pool, slot(), (one) => pause([pool.processOf(one)]));
    case 'long-pause-member': {
      const behindGateways = pool.running.filter(({ address }) => gatewayOf(cluster, address) !== undefined);
      return block(pool, choose(fault, behindGateways), (one) => pause([pool.processOf(one)]));
    }
    case 'pause-member-and-gateway':
      return block(pool, slot(), (one) => {
        const memberGateway = gatewayOf(cluster, one.address);
        return pause([pool.processOf(one), ...(memberGateway === undefined ? [] : [memberGateway])]);
      });
    case 'pause-coordinator':
      return pause([coordinator()]);
    case 'cut-member':
      return block(pool, slot(), (one) => {
        const nodes = [coordinator(), ...cluster.of('gateway')].flatMap((node) => (node === undefined ? [] : [node]));
        return cutOff(fault, cluster, one.memberName, namesOf(nodes), 'gateways and coordinator');
      });
    case 'cut-gateway':
      return isolate(fault, context, gateway(), cluster.of('broker'), 'brokers');
    case 'cut-coordinator':
      return isolate(fault, context, coordinator(), cluster.nodes, 'all nodes');
    case 'slow-gateway':
      return slow(cluster, gateway());
    default:
      return begin({ ...fault, kind }, context);
  }
}

/** The gateway of a member's stream, or undefined if it has no stream. */
function gatewayOf(cluster: ProcessCluster, address: string): ClusterNode | undefined {
  return cluster.of('gateway').find((node) => node.isRunning && node.address === address);
}

const namesOf = (all: readonly ClusterNode[]) => all.map(({ name }) => name);

async function replace(
  pool: MemberPool,
  slot: Slot | undefined,
  end: (slot: Slot) => Promise<void>,
): Promise<RunningFault | undefined> {
  if (slot === undefined) return undefined;
  const victim = slot.memberName;
  await end(slot);
  const undo = () => {
    pool.start(slot);
    return Promise.resolve();
  };
  return { victim, undo };
}

/** The member keeps running but cannot make progress. */
function block(
  pool: MemberPool,
  slot: Slot | undefined,
  how: (slot: Slot) => RunningFault | undefined,
): RunningFault | undefined {
  if (slot === undefined) return undefined;
  const endFault = pool.block(slot);
  const running = how(slot);
  if (running === undefined) {
    endFault();
    return undefined;
  }
  const undo = async () => {
    await running.undo();
    endFault();
  };
  return { victim: running.victim, undo };
}

/** `withClients` also isolates the node from members, writers and the observer. */
function isolate(
  fault: PlannedFault<GroupFaultKind>,
  { cluster, pool }: GroupFaultContext,
  node: ClusterNode | undefined,
  from: readonly ClusterNode[],
  peersLabel: string,
): RunningFault | undefined {
  if (node === undefined) return undefined;
  const others = namesOf(from.filter((other) => other !== node));
  if (node.role === 'gateway' || !fault.withClients) return cutOff(fault, cluster, node.name, others, peersLabel);
  const members = pool.slots.map(({ memberName }) => memberName);
  return cutOff(fault, cluster, node.name, [...others, ...members, CLIENTS], `${peersLabel}, members and clients`);
}
