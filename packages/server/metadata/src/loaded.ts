/**
 * A node decides nothing from metadata that it has not loaded. Its image is empty until then, so every feature would
 * appear to be at level 0, and every topic, ACL and setting to be absent.
 * Protocol: docs/protocols/metadata.md, section 3.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { MetadataImage } from './image.js';

export function isLoaded(image: Pick<MetadataImage, 'clusterId'> | undefined): boolean {
  return image !== undefined && image.clusterId !== '';
}

export function notLoadedError(): BarnabasError {
  return new BarnabasError('BROKER_NOT_AVAILABLE', 'This node has not loaded the cluster metadata yet. Retry.');
}

/** Throws BROKER_NOT_AVAILABLE if the node has just started and has no metadata yet. */
export function assertLoaded(image: MetadataImage | undefined): asserts image is MetadataImage {
  if (!isLoaded(image)) throw notLoadedError();
}
