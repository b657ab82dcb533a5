/**
 * An injected bug runs the real roles in an environment that makes them misbehave as they would with a real bug. Only
 * the simulator can enable one. Each exists to prove that a checker can fail.
 */
import type { GroupCoordinatorOptions, ReplicaNode, ReplicaPartition } from '@barnabas/broker/parts';
import type { Clock, MemoryBudget, ServerTimers } from '@barnabas/common';
import type { ControllerConfig, ControllerRuntime } from '@barnabas/controller';
import type { LogManager } from '@barnabas/log';
import type { MetadataImage } from '@barnabas/metadata';
import type { ObjectStore, Disk } from '@barnabas/store';
import type { Simulation } from '../../kernel/simulation.js';
import type { Envelope } from '../network/call.js';
import type { ClusterPlan, RunRequirement } from '../plan.js';

/** The environment available to an injected bug. */
export interface BugContext extends Simulation {
  readonly plan: ClusterPlan;
  /** The metadata that a controller has committed, by the name of its machine. */
  imageAt(name: string): MetadataImage | undefined;
  /** A broker's replica node, by the name of its machine. */
  nodeOf(name: string): ReplicaNode | undefined;
}

export interface ClusterBug {
  readonly name: string;
  /** A one-sentence description of the bug. */
  readonly description: string;
  /** At least one of these checks must detect the bug. */
  readonly caughtBy: readonly string[];
  /** The conditions that a run needs in order to trigger the bug. */
  readonly needs?: readonly RunRequirement[];
  /** Overrides for the controller configuration. */
  readonly controllerConfig?: Partial<ControllerConfig>;
  /** The remote storage shared by all brokers. By default there is none. */
  readonly objects?: ObjectStore;
  /** A controller, before it starts. */
  controller?(runtime: ControllerRuntime): void;
  /** A broker's disk. */
  files?(files: Disk, context: BugContext): Disk;
  /** A broker's logs. */
  logs?(logs: LogManager, context: BugContext): LogManager;
  /** A replica, after every event. */
  replica?(replica: ReplicaPartition, context: BugContext): void;
  /** Replaces parts of a node's timers. */
  timers?(timers: ServerTimers, clock: Clock): Partial<ServerTimers>;
  /** A node's memory budget, before the node starts. */
  memory?(budget: MemoryBudget, context: BugContext): void;
  /** The options of a broker's group coordinator. */
  coordinator?(options: GroupCoordinatorOptions, context: BugContext): GroupCoordinatorOptions;
  /** A message as it arrives. */
  onReceive?(envelope: Envelope, context: BugContext): unknown;
}

export const NO_CLUSTER_BUG: ClusterBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };
