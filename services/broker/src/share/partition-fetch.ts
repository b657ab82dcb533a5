/**
 * Fetches one partition for a share group. Partitions that keep up share the group's session, so that each leader sends
 * one message for all of them. A partition whose data is not being consumed moves to a session of its own, whose window
 * stops only that partition. It returns when it has caught up.
 */
import { FetchSession } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData, FetchSubscription } from '@barnabas/client/internals';
import { lastLeaderEpoch, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';

export const WINDOW_BYTES = 1024 * 1024;
const MESSAGE_BYTES = 256 * 1024;
export const SHARE_FETCH_LIMITS = { maxBytes: MESSAGE_BYTES, minBytes: 0, maxWaitMs: 0 };

/** The session that a group's partitions share. It is open while any of them uses it. */
export class GroupFetch {
  #session: FetchSession | undefined;
  #users = 0;

  constructor(private readonly router: ClusterRouter) {}

  newSession(): FetchSession {
    const isolationLevel = v1.IsolationLevel.READ_COMMITTED;
    return new FetchSession(this.router, {
      ...SHARE_FETCH_LIMITS,
      isolationLevel,
      windowBytes: WINDOW_BYTES,
      isWindowPerNode: true,
    });
  }

  join(): FetchSession {
    this.#users += 1;
    return (this.#session ??= this.newSession());
  }

  leave(): void {
    if (--this.#users > 0) return;
    this.#session?.close();
    this.#session = undefined;
  }
}

export interface PartitionFetchOptions {
  readonly target: { readonly topic: string; readonly topicId: string; readonly partition: number };
  readonly offset: number;
  readonly isolationLevel: v1.IsolationLevel;
  /** Pass the data to `release` when it has been consumed. */
  readonly onData: (data: FetchedData) => void;
  readonly onError: (error: BarnabasError) => void;
}

export class PartitionFetch {
  #subscription: FetchSubscription;
  #ownSession: FetchSession | undefined;
  #unreleasedBytes = 0;
  #lastEpoch = -1;
  #isClosed = false;

  constructor(
    private readonly group: GroupFetch,
    private readonly options: PartitionFetchOptions,
  ) {
    this.#subscription = this.#subscribe(group.join(), options.offset);
  }

  get nextOffset(): number {
    return this.#subscription.nextOffset;
  }

  release(data: FetchedData): void {
    this.#unreleasedBytes -= data.batches.length;
    data.release();
    const hasCaughtUp = this.#unreleasedBytes === 0 && this.nextOffset >= data.lastStableOffset;
    if (hasCaughtUp && this.#ownSession !== undefined && !this.#isClosed) this.#moveTo(undefined);
  }

  close(): void {
    if (!this.#isClosed) this.#leave();
    this.#isClosed = true;
  }

  #onData(data: FetchedData): void {
    const { batches } = data;
    const isShared = this.#ownSession === undefined;
    const isBehind = this.#unreleasedBytes >= MESSAGE_BYTES;
    this.#unreleasedBytes += batches.length;
    if (batches.length > 0) this.#lastEpoch = lastLeaderEpoch(batches);
    if (isShared) data.release();
    if (isShared && isBehind) this.#moveTo(this.group.newSession());
    // A view would keep the batches of the other partitions in its message alive.
    const isPinning = isShared && batches.buffer.byteLength > 2 * batches.length + Buffer.poolSize;
    this.options.onData(isPinning ? { ...data, batches: Buffer.from(batches) } : data);
  }

  #moveTo(ownSession: FetchSession | undefined): void {
    this.#leave();
    this.#ownSession = ownSession;
    this.#subscription = this.#subscribe(ownSession ?? this.group.join(), this.nextOffset);
  }

  #leave(): void {
    this.#subscription.close();
    if (this.#ownSession === undefined) this.group.leave();
    else this.#ownSession.close();
  }

  #subscribe(session: FetchSession, offset: number): FetchSubscription {
    const { target, isolationLevel, onError } = this.options;
    const listener = { onData: (data: FetchedData) => this.#onData(data), onError };
    const limits = { ...SHARE_FETCH_LIMITS, isolationLevel };
    return session.subscribe(target, { offset, lastEpoch: this.#lastEpoch }, listener, limits);
  }
}
