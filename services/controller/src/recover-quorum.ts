/** Replaces a stopped controller's metadata log with that of a new quorum (`barnabas storage recover-quorum`). */
import type { Random } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { formatNewQuorum } from '@barnabas/raft';
import type { Identity } from '@barnabas/raft';
import type { StoreFactory } from '@barnabas/store';
import { encodeSnapshot } from './runtime/raft-command.js';

export interface NewQuorumOptions {
  readonly store: StoreFactory;
  /** metadata.log.dir */
  readonly directory: string;
  /** The new name of the existing log. Undefined if there is none. */
  readonly keepAs: string | undefined;
  readonly nodeId: number;
  readonly endpoint: string;
  /** From `recoverMetadata`. */
  readonly image: MetadataImage;
  readonly random: Random;
}

/** The new log is complete before it takes the old one's place, and the old one is only renamed. */
export async function writeNewQuorum(options: NewQuorumOptions): Promise<Identity> {
  const { store, directory, keepAs, nodeId, endpoint, image, random } = options;
  const draft = `${directory}.recovering`;
  await store.destroy(draft);
  const opened = await store.open(draft);
  const quorum = { clusterId: image.clusterId, nodeId, endpoint, term: image.term, random };
  const identity = await formatNewQuorum(opened, { ...quorum, snapshot: encodeSnapshot(image) }).finally(() =>
    opened.close(),
  );
  if (keepAs !== undefined) await store.rename(directory, keepAs);
  await store.rename(draft, directory);
  return identity;
}
