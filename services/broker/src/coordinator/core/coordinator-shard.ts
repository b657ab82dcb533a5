/**
 * What a coordinator is made of: a shard, the pure state machine over the records of one partition of an internal
 * topic. Groups, share groups and transactions each have one, in their folder core.
 *
 * Rules for the runtime (coordinator-runtime.ts):
 *   SH1  load every record of the partition, in order, then call `loaded` and `metadataChanged`, before the
 *        shard decides; then `metadataChanged` with every image that follows
 *   SH2  append the records of a decision and replay them before the next decision, or neither; a decision
 *        that could not be appended whole is replayed as far as it was
 *   SH3  an answer, also one that changes nothing, leaves when the high watermark has reached the log end
 *        that the decision left behind: it may rest on records that are not committed yet
 *   SH4  a shard whose partition is led elsewhere, or in another leader epoch, is dropped: what it appended
 *        and did not see committed may be gone
 *   SH5  call `tick` at `wakeAt`
 */
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';

/** When something happens, on both clocks. */
export interface Now {
  /** For timeouts. */
  readonly monotonicMs: number;
  /** For what is written down. */
  readonly wallMs: number;
}

/** `Extra`: what a shard tells its runtime beside the answer. */
export type CoordinatorDecision<R, T, Extra = unknown> = Extra & {
  /** To be appended in order, then replayed. Every prefix leaves a sound state. */
  readonly records: readonly R[];
  readonly response: T;
};

export interface CoordinatorShard<R, Extra = unknown> {
  /** When `tick` has something to do, in monotonic milliseconds. */
  readonly wakeAt: number;
  /** A record stands in the log. */
  replay(record: R, now: Now): void;
  /** Every record of the partition has been replayed. */
  loaded(now: Now): void;
  /** Throws an InvariantError where what these records have touched is unsound. */
  check(records: readonly R[]): void;
  /** Decisions that time asks for. What is not written stays due. */
  tick(now: Now, image: MetadataImage): readonly CoordinatorDecision<R, void, Extra>[];
  /** Without `changes`: everything may have changed. */
  metadataChanged(image: MetadataImage, changes?: ImageChanges): CoordinatorDecision<R, void, Extra>;
}

/** A record as bytes. */
export interface EncodedRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

export interface RecordCodec<R> {
  /** The internal topic, for messages. */
  readonly topic: string;
  encode(record: R): EncodedRecord;
  /** Throws CORRUPT_MESSAGE for what this version does not know. */
  decode(record: EncodedRecord): R;
}
