/** The interfaces for observing metadata changes. */
import type { ImageChanges } from './changes.js';
import type { MetadataImage } from './image.js';

/**
 * Receives every change in order, one call at a time, after the publishers that precede it in the list. A publisher
 * must not throw: an exception is a fatal fault of the node.
 */
export interface MetadataPublisher {
  /** For logs. */
  readonly name: string;
  /** Throws to reject an image, which ends the follower before anything can read that image. */
  checkImage?(changes: ImageChanges, image: MetadataImage): void;
  /** `changes.base` is the previous call's image, initially the empty image. */
  publish(changes: ImageChanges, image: MetadataImage): void;
  /** The source's `controllerId` has changed. No image need follow, for example if the node is cut off. */
  controllerChanged?(): void;
}

/** A source of the latest image: a broker's or gateway's follower, or a controller. */
export interface MetadataSource {
  readonly image: MetadataImage;
  /** The node id of the last known active controller, or -1. */
  readonly controllerId: number;
  /** Resolves with true when the image satisfies the condition, or with false on timeout. */
  waitFor(condition: (image: MetadataImage) => boolean, timeoutMs: number): Promise<boolean>;
  /** Adds a publisher. It must be called before the source starts. */
  addPublisher?(publisher: MetadataPublisher): void;
}
