/**
 * An injected bug runs the quorum's real nodes with a disk, network, state machine or API that misbehaves as it would
 * with a real bug. Only the simulator can enable one. Each exists to prove that a check can fail.
 */
import type { Rules } from '@barnabas/raft/core';
import type { PeerMessage, RaftNode, RaftStatus, StateMachine, Voter } from '@barnabas/raft';
import type { KeyValueStore } from '@barnabas/store';
import type { Simulation } from '../../kernel/simulation.js';
import type { Fault, QuorumPlan } from '../plan.js';

export interface QuorumBug {
  readonly name: string;
  /** A one-sentence description of the bug. */
  readonly description: string;
  /** At least one of these checks must detect the bug. */
  readonly caughtBy: readonly string[];
  /** The faults that a run needs in order to trigger the bug. */
  readonly needs?: readonly Fault[];
  /** Adjusts the plan so that the bug is triggered sooner. */
  tune?(plan: QuorumPlan): QuorumPlan;
  /** The node's core, with one of its rules broken. */
  rules?(): Rules;
  initialVoters?(voters: readonly Voter[]): readonly Voter[];
  store?(store: KeyValueStore, sim: Simulation): KeyValueStore;
  stateMachine?(machine: StateMachine, sim: Simulation): StateMachine;
  node?(node: RaftNode, sim: Simulation): RaftNode;
  /** A message as it is sent. */
  onSend?(message: PeerMessage, sim: Simulation, sender: RaftStatus | undefined): PeerMessage;
  /** Forged messages to deliver along with a sent message. Their apparent sender did not create them. */
  forge?(message: PeerMessage, sim: Simulation): readonly PeerMessage[];
  /** A message as it arrives. */
  onReceive?(message: PeerMessage, sim: Simulation, receiverStatus: RaftStatus | undefined): PeerMessage;
}

/** The checks that detect a quorum that has lost state that it promised to keep. */
export const LOST_STATE_CHECKS = [
  'votes',
  'terms',
  'state-machine',
  'log-matching',
  'one-leader',
  'leader-completeness',
  'acknowledged',
] as const;
