import type { EdgeParts } from '@barnabas/edge';
import type { MetadataImage } from '@barnabas/edge/local-server';
import type { DestinationGuard } from '../targets/destination-guard.js';
import type { DefinitionStore } from './definition-store.js';

/** The dependencies that push subscriptions and registered services share. */
export interface CallParts extends Pick<EdgeParts, 'environment' | 'callers' | 'localServer' | 'messageMaxBytes'> {
  readonly store: DefinitionStore;
  readonly destinations: DestinationGuard;
  /** The latest metadata. Handlers and started edges can rely on it being loaded. */
  readonly image: () => MetadataImage;
}
