/** The environment shared by a simulated cluster's nodes, clients and operator: time, network, metadata and checks. */
import type { MetadataImage } from '@barnabas/metadata';
import type { Network } from './network/network.js';
import type { ClusterPlant, PlantSite } from './plants/plant.js';
import type { Truth } from './truth/truth.js';

export interface Surroundings extends PlantSite {
  readonly network: Network;
  readonly truth: Truth;
  readonly plant: ClusterPlant;
  /** The newest metadata that any node has. */
  readonly image: MetadataImage | undefined;
  /** The current partitions of the run's topics. */
  partitions(): readonly { readonly topic: string; readonly partition: number }[];
  /** A process has ended. */
  wentDown(name: string, hasLostPower: boolean): void;
}
