/**
 * The public interface of this package: a Raft node and the state machine that it replicates.
 *
 * Guarantees:
 *   RT1  every node applies the same commands in the same order, each once between two restores
 *   RT2  when `propose` resolves, its commands are on the disks of a majority
 *   RT3  calls to the state machine never overlap, never come from inside propose() or readBarrier(), and start
 *        no earlier than the event loop turn after `startRaft` resolves (except for the first restore)
 *   RT4  a proposal that did not resolve may still be committed, unless it was rejected with NOT_CONTROLLER
 * Protocol: docs/protocols/raft.md.
 */
import type { Clock, Logger, Metrics, Random, Timers } from '@barnabas/common';
import type { KeyValueStore } from '@barnabas/store';
import type { RaftTransport } from './transport/types.js';

/** A member of the quorum. Node id and directory id together are its identity (KIP-853). */
export interface Voter {
  /** node.id */
  readonly id: number;
  /**
   * The id of the voter's metadata directory: a UUID in base64url, generated when the disk was formatted. A node that
   * returns with an empty disk has a new id and is a different voter. If omitted for an initial voter, all ids are
   * random, and the quorum is founded once all initial voters are running with empty logs.
   */
  readonly directoryId?: string;
  /** `host:port` where its RaftService is served. */
  readonly endpoint: string;
}

/** A committed entry. */
export interface AppliedEntry {
  /** Starts at 1 and has no gaps. */
  readonly index: number;
  readonly term: number;
  /** Null for Raft's internal entries, such as each leader's first entry. */
  readonly command: Buffer | null;
}

/** A complete state machine image, read from this node's disk. */
export interface StoredSnapshot {
  /** The last entry that the image includes. */
  readonly index: number;
  readonly term: number;
  /** The records from `StateMachine.snapshot`, in order and in chunks. Can be read only once. */
  readonly records: AsyncIterable<readonly Buffer[]>;
}

/** The replicated state machine. If a method throws, the node fails: see `RaftNode.failed`. */
export interface StateMachine {
  /** Applies committed entries in order. The callee must copy any part of `command` that it retains. */
  apply(entries: readonly AppliedEntry[]): void;
  /**
   * Returns the image as of the last applied entry. Called between applies. The iterable is consumed later, while
   * further entries are applied, so it must capture an immutable image. No record may exceed `maxCommandBytes`.
   */
  snapshot(): Iterable<Uint8Array>;
  /** Replaces all state with the snapshot. No other method is called until this resolves. */
  restore(snapshot: StoredSnapshot): Promise<void>;
  /**
   * Called with a term once this node leads that term and all entries of earlier terms have been applied. Called with
   * undefined when it loses leadership: discard any state that was proposed but not applied.
   */
  onLeadership(term: number | undefined): void;
}

/** The position of a proposal in the log. */
export interface Committed {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
}

export type RaftRole = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** A voter or observer as this node knows it. */
export interface ReplicaStatus {
  readonly id: number;
  readonly directoryId: string;
  readonly endpoint: string;
  /** The last entry known to be on the replica's disk, or -1 if this node is not the leader. */
  readonly matchIndex: number;
  /** Milliseconds since this node heard from it; 0 for itself; -1 if never, or only long before this node became leader. */
  readonly lastContactMs: number;
}

export interface RaftStatus {
  readonly nodeId: number;
  /** The directory id of this node's disk. */
  readonly directoryId: string;
  readonly role: RaftRole;
  readonly term: number;
  /** Undefined if no leader is known. */
  readonly leaderId: number | undefined;
  readonly commitIndex: number;
  /** Last entry that the state machine has seen. */
  readonly appliedIndex: number;
  /** Last entry in the log, committed or not. */
  readonly lastIndex: number;
  /** Last entry covered by the snapshot on disk; 0 if there is none. */
  readonly snapshotIndex: number;
  /** The voters of this node's current configuration. */
  readonly voters: readonly ReplicaStatus[];
  /** Non-voting followers: learners, and nodes that have announced themselves to this one. */
  readonly observers: readonly ReplicaStatus[];
}

export interface ProposeOptions {
  /**
   * Reject with NOT_CONTROLLER unless this node leads this term. Use it when the proposal is based on state that was
   * read as the leader of that term.
   */
  readonly term?: number;
}

/** The replica that a membership change applies to. */
export interface ReplicaKey {
  readonly id: number;
  /** If omitted, matches any directory of the node. */
  readonly directoryId?: string;
}

export interface MembershipOptions {
  readonly timeoutMs: number;
}

export interface RaftNode {
  /**
   * Appends one entry per command, immediately and in call order. The first entry gets the value that `nextIndex` had
   * before the call. Resolves when all entries are committed and applied on this node.
   *
   * The entries of one call are contiguous, but a crash may commit only a prefix of them. Put changes that must be
   * atomic in one command.
   *
   * Rejects with
   *   NOT_CONTROLLER           this node is not the leader (of `options.term`, if set): nothing was appended
   *   REQUEST_TIMED_OUT        leadership was lost, or the node stopped, after the append: the outcome is unknown
   *   MESSAGE_TOO_LARGE        a command exceeds `maxCommandBytes`: nothing was appended
   *   THROTTLING_QUOTA_EXCEEDED  too much data is uncommitted: nothing was appended; retry later
   */
  propose(commands: readonly Uint8Array[], options?: ProposeOptions): Promise<Committed>;
  /** The index of the next command proposed on this node, provided that it remains the leader. */
  readonly nextIndex: number;
  /**
   * Resolves with an applied index once this node has confirmed that it was still the leader after the call. Reading
   * the state machine at that point is linearizable. Rejects with NOT_CONTROLLER.
   */
  readBarrier(): Promise<number>;
  /**
   * Turns an observer into a voter: adds it as a learner, waits for it to catch up, and promotes it. Resolves when the
   * promotion is committed. A late failure may leave the node as a learner, which the leader promotes once it has
   * caught up. Call `removeVoter` to prevent that.
   *
   * Rejects with
   *   NOT_CONTROLLER     this node is not the leader, or lost leadership before the change started
   *   DUPLICATE_VOTER    a voter with that id exists; a node with a new disk replaces it without this call
   *   VOTER_NOT_FOUND    no such observer has announced itself to this leader
   *   INVALID_REQUEST    another membership change or a leadership transfer is in progress
   *   REQUEST_TIMED_OUT  the node did not catch up in time, or the outcome of the change is unknown
   */
  addVoter(voter: ReplicaKey & { readonly endpoint?: string }, options: MembershipOptions): Promise<void>;
  /**
   * Removes a voter or learner, and resolves when the removal is committed. A leader that removes itself steps down.
   *
   * Like addVoter, rejects with NOT_CONTROLLER, VOTER_NOT_FOUND, INVALID_REQUEST (the node is the last voter, too
   * few of the others respond, or another change is in progress) or REQUEST_TIMED_OUT.
   */
  removeVoter(voter: ReplicaKey, options: MembershipOptions): Promise<void>;
  /**
   * Transfers leadership to another voter, by default the one with the longest log. Proposals wait during the transfer.
   * Resolves with the id of the new leader.
   *
   * Rejects with NOT_CONTROLLER, VOTER_NOT_FOUND, INVALID_REQUEST (a transfer is in progress, or there is no other
   * voter) or REQUEST_TIMED_OUT (the transfer was aborted, and this node may still be the leader).
   */
  transferLeadership(to: number | undefined, options: MembershipOptions): Promise<number>;
  readonly status: RaftStatus;
  /** Stops the node gracefully. The store stays open and belongs to the caller. */
  stop(): Promise<void>;
  /** Rejects with the fault (dead disk, broken invariant, throwing state machine) that ended the node. Never resolves. */
  readonly failed: Promise<never>;
}

export interface RaftConfig {
  /** A follower starts an election after hearing nothing for 1 to 1.5 times this long. */
  readonly electionTimeoutMs: number;
  /** The interval between an idle leader's heartbeats. At most a fifth of the election timeout. */
  readonly heartbeatIntervalMs: number;
  /** Largest single command. */
  readonly maxCommandBytes: number;
  /** The maximum bytes of entries per append message. A larger entry is sent alone. */
  readonly maxAppendBytes: number;
  /** The maximum number of unacknowledged appends per follower. */
  readonly maxInflightAppends: number;
  /** The maximum unacknowledged bytes per follower. One append may exceed it. */
  readonly maxInflightBytes: number;
  /** The limit on uncommitted bytes, above which proposals are rejected. */
  readonly maxUncommittedBytes: number;
  /** Take a snapshot after this many bytes of log since the previous one. */
  readonly snapshotAfterBytes: number;
  /** Bytes of already snapshotted log to keep in memory, so that slightly lagging followers need no snapshot. */
  readonly keepBehindSnapshotBytes: number;
  /** The size of a snapshot chunk on disk and on the wire. */
  readonly snapshotChunkBytes: number;
  /** The maximum number of unacknowledged snapshot chunks per follower. */
  readonly snapshotWindowChunks: number;
}

export interface RaftOptions {
  readonly nodeId: number;
  /** Another cluster's disk is rejected with INCONSISTENT_CLUSTER_ID, and another node's with INVALID_CONFIG. */
  readonly clusterId: string;
  /** `host:port` where this node's RaftService is served, as the others reach it. */
  readonly endpoint: string;
  /**
   * The initial voters of a new cluster, identical on all of them. Used only to format a new store; otherwise the
   * configuration on disk applies. A node that is not in the list, or has no list, is formatted as an observer.
   */
  readonly initialVoters?: readonly Voter[];
  /** The quorum is known to exist, so this node founds none, even if it was formatted as an initial voter. */
  readonly joinsOnly?: boolean;
  /** The first election after a restart skips a random number of terms below this, in case of a rollback. Default: none. */
  readonly maxSkippedTerms?: number;
  /**
   * Copies the store durably and returns the copy's location. Called before a leader overwrites committed entries. If
   * it is missing, the node fails instead.
   */
  readonly setAside?: () => Promise<string>;
  readonly metrics?: Metrics;
  /** The `host:port` addresses of controllers through which a non-voter discovers the leader. */
  readonly bootstrapServers?: readonly string[];
  /** This node's own store; nothing else may be in it. */
  readonly store: KeyValueStore;
  /** Undefined for a quorum of one. */
  readonly transport?: RaftTransport;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly stateMachine: StateMachine;
  /** See config.ts for the defaults. */
  readonly config?: Partial<RaftConfig>;
}
