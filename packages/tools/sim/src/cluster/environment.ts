/** The environment shared by a simulated cluster's nodes, clients and operator: time, network, metadata and checks. */
import type { LogFacts, PortProbe } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { Network } from './network/network.js';
import type { ClusterBug, BugContext } from './injected-bugs/injected-bug.js';
import type { GroundTruth } from './truth/ground-truth.js';

export interface ClusterEnvironment extends BugContext {
  /** Distinguishes the names of this cluster's machines from those of another cluster on the same network. */
  readonly namePrefix?: string;
  readonly network: Network;
  readonly truth: GroundTruth;
  readonly bug: ClusterBug;
  /** The newest metadata that any node has. */
  readonly image: MetadataImage | undefined;
  /** The current partitions of the run's topics. */
  partitions(): readonly { readonly topic: string; readonly partition: number }[];
  /** Lets controllers replace a broker at once when its port refuses connections. */
  probe?(address: Parameters<PortProbe>[0]): ReturnType<PortProbe>;
  /** A process has ended. */
  onNodeDown(name: string, hasLostPower: boolean): void;
  /** A node has logged a line above the debug level. */
  onLog?(name: string, message: string, facts: LogFacts | undefined): void;
  /** Whether a node may log this internal error. */
  isExpectedError?(error: unknown): boolean;
  /** A node exits with this error. Returns true if the scenario expects that. */
  onExit?(name: string, error: unknown): boolean;
}
