/**
 * A shard is the core of a coordinator: a pure state machine over the records of one partition of an internal topic.
 * Groups, share groups and transactions each implement one in their `core` folder.
 *
 * Rules for the runtime (coordinator-runtime.ts):
 *   SH1  replay every record of the partition in order, then call `loaded` and `metadataChanged` before any
 *        decision; afterwards call `metadataChanged` with every new image
 *   SH2  either append and replay a decision's records before the next decision, or do neither; if only a prefix
 *        was appended, replay that prefix
 *   SH3  send a response, even a read-only one, only after the high watermark reaches the log end as of its
 *        decision, because it may depend on uncommitted records
 *   SH4  drop a shard when its partition's leader or leader epoch changes, because its uncommitted records may
 *        be lost
 *   SH5  call `tick` at `wakeAt`
 */
import type { Clock } from '@barnabas/common';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';

/** The current time on both clocks. */
export interface Now {
  /** For timeouts. */
  readonly monotonicMs: number;
  /** For timestamps that are persisted. */
  readonly wallMs: number;
  /** The time by which stored state with a given lifetime expires (`expiryNow`). Defaults to `wallMs`. */
  readonly expiry?: Pick<Clock, 'expiryNow'>;
}

/** Whether state from `sinceMs` has outlived its retention. */
export function hasExpired(sinceMs: number, retentionMs: number, now: Now): boolean {
  return (
    now.wallMs - sinceMs >= retentionMs && (now.expiry?.expiryNow?.(retentionMs) ?? now.wallMs) - sinceMs >= retentionMs
  );
}

/** `Extra` is additional data that a shard returns to its runtime along with the response. */
export type CoordinatorDecision<R, T, Extra = unknown> = Extra & {
  /** Appended in order, then replayed. Every prefix must leave the shard in a consistent state. */
  readonly records: readonly R[];
  readonly response: T;
};

export interface CoordinatorShard<R, Extra = unknown> {
  /** When `tick` is next due, in monotonic milliseconds. */
  readonly wakeAt: number;
  /** Applies a record that is in the log. */
  replay(record: R, now: Now): void;
  /** Every record of the partition has been replayed. */
  loaded(now: Now): void;
  /** Checks the state that these records touched, and throws an InvariantError if it is inconsistent. */
  check(records: readonly R[]): void;
  /** Returns the decisions that are due at this time. Any that are not written remain due. */
  tick(now: Now, image: MetadataImage): readonly CoordinatorDecision<R, void, Extra>[];
  /** If `changes` is omitted, anything may have changed. */
  metadataChanged(image: MetadataImage, changes?: ImageChanges): CoordinatorDecision<R, void, Extra>;
}

/** A serialized record. */
interface EncodedRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

export interface RecordCodec<R> {
  /** Name of the internal topic, for error messages. */
  readonly topic: string;
  encode(record: R): EncodedRecord;
  /** Throws CORRUPT_MESSAGE for a record that this version does not recognize. */
  decode(record: EncodedRecord): R;
}
