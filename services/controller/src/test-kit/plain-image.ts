/** Converts a metadata image to the plain records that produce it, so that tests can compare images. */
import { snapshotRecords } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';

export interface PlainImage {
  readonly offset: number;
  readonly term: number;
  readonly records: readonly internal.MetadataRecord[];
}

export function plainImage(image: MetadataImage): PlainImage {
  return { offset: image.offset, term: image.term, records: [...snapshotRecords(image)] };
}
