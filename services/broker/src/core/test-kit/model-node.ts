/**
 * One incarnation of a broker in the model cluster, and the streams between incarnations. A node is the real core with
 * an in-memory log, of which only the synced part is durable. This file holds state; model-cluster.ts drives it.
 */
import type { Follow, FollowPosition, FollowSink, LeaderMark } from '../log-divergence.js';
import type { Partition } from '../partition.js';
import { ReplicaManager } from '../replica-manager.js';

export const LAG_MS = 100;

export interface Entry {
  readonly epoch: number;
  readonly value: number;
}

export interface Token {
  readonly value: number;
  readonly acks: 'leader' | 'all';
}

export type ToLeader =
  | { readonly kind: 'follow'; readonly handle: number; readonly follow: Follow }
  | { readonly kind: 'acknowledge'; readonly handle: number; readonly logEndOffset: number; readonly start: number };
export type ToFollower =
  | { readonly kind: 'hello' }
  | {
      readonly kind: 'position';
      readonly handle: number;
      readonly position: FollowPosition;
      readonly mark: LeaderMark;
    }
  | { readonly kind: 'batches'; readonly handle: number; readonly entries: readonly Entry[]; readonly mark: LeaderMark }
  | { readonly kind: 'mark'; readonly handle: number; readonly mark: LeaderMark }
  | { readonly kind: 'ended'; readonly handle: number };

/** The leader's state for one handle. */
export interface ServedHandle {
  readonly sink: FollowSink;
  position: number | undefined;
}

/** A stream from one incarnation of a follower to one incarnation of a leader. */
export class Stream {
  readonly toLeader: ToLeader[] = [];
  readonly toFollower: ToFollower[] = [{ kind: 'hello' }];
  readonly served = new Map<number, ServedHandle>();
  accepted = false;
  /** Either end may have closed the stream without the other knowing. */
  closedByLeader = false;
  closedByFollower = false;

  constructor(
    readonly follower: Node,
    readonly leader: Node,
    readonly brokerEpoch: number,
    readonly session: number,
  ) {}
}

/** One incarnation of a broker. */
export class Node {
  readonly manager: ReplicaManager<Token>;
  /** Log offsets begin at 0: nothing is deleted. */
  stable: number;
  wantsLink = -1;
  link: Stream | undefined;
  linkedHandle = 0;
  readonly incoming = new Map<number, Stream>();
  metadataIndex = 0;
  isStopped = false;
  /** The file operation in progress, if any. */
  fileWork: (() => void) | undefined;

  constructor(
    readonly id: number,
    readonly brokerEpoch: number,
    public log: Entry[],
  ) {
    this.manager = new ReplicaManager<Token>(id, { replicaLagTimeMaxMs: LAG_MS });
    this.stable = log.length;
  }

  get partition(): Partition<Token> | undefined {
    return this.manager.findById('id-1', 0);
  }

  latestEpoch(): number {
    return this.log.at(-1)?.epoch ?? -1;
  }

  /** Returns the largest epoch that does not exceed the given one, and its end offset, as the real log does. */
  endOffsetForEpoch(epoch: number): { leaderEpoch: number; endOffset: number } | undefined {
    const next = this.log.findIndex((entry) => entry.epoch > epoch);
    const endOffset = next === -1 ? this.log.length : next;
    const last = this.log[endOffset - 1];
    return last === undefined ? undefined : { leaderEpoch: last.epoch, endOffset };
  }
}
