/**
 * The inputs and outputs of the Raft core: entries, messages between nodes, and Ready. Types only, named as in the Raft
 * paper. Indexes and terms start at 1, and 0 means "before the first".
 */

export type NodeId = number;

export type RoleName = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** A replica's identity. The same node with a different disk is a different replica (KIP-853). */
export interface ReplicaId {
  readonly id: NodeId;
  readonly directoryId: string;
}

/** A replica and its address. */
export interface Member extends ReplicaId {
  readonly endpoint: string;
}

/**
 * The quorum's members. Voters elect and count toward majorities; learners only replicate. A configuration takes effect
 * when it is appended.
 */
export interface Configuration {
  readonly voters: readonly Member[];
  readonly learners: readonly Member[];
}

/** A membership change, which affects exactly one member. */
export type MembershipChange =
  | { readonly kind: 'addLearner'; readonly member: Member }
  /** A learner becomes a voter. */
  | { readonly kind: 'promote'; readonly id: NodeId }
  /** A voter or learner leaves the quorum. */
  | { readonly kind: 'remove'; readonly id: NodeId }
  /** A member leaves, and the same node joins as a learner with another disk. */
  | { readonly kind: 'replace'; readonly member: Member }
  /** A member's endpoint changes. */
  | { readonly kind: 'update'; readonly member: Member };

/** A replacement is stored as `remove` and the founding as `update`, so that earlier releases can read both. */
export type EntryKind = 'command' | 'noop' | Exclude<MembershipChange['kind'], 'replace'>;

/**
 * A log entry. `noop` is each leader's first entry and has no command. A membership change carries the whole resulting
 * configuration, encoded as in configuration.ts.
 */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  readonly command: Uint8Array;
}

/** The state that must survive a crash in addition to the entries. */
export interface HardState {
  readonly term: number;
  readonly votedFor: NodeId | undefined;
}

/** Identifies a snapshot by its last entry. The core never sees a snapshot's content. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
}

interface Envelope {
  readonly from: NodeId;
  readonly fromDirectory: string;
  readonly to: NodeId;
  /** The recipient's directory id. A node with a different disk ignores the message. */
  readonly toDirectory: string;
  /** The sender's term or, in a pre-vote, the term that it wants to start. */
  readonly term: number;
}

/** Asks whether the recipient would vote for the sender in an election. Changes no state on either side. */
export interface PreVote extends Envelope {
  readonly type: 'preVote';
  readonly lastIndex: number;
  readonly lastTerm: number;
}
/** `term` is the requested term if granted, and otherwise the responder's term. */
export interface PreVoteResponse extends Envelope {
  readonly type: 'preVoteResponse';
  readonly granted: boolean;
}
export interface Vote extends Envelope {
  readonly type: 'vote';
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The leader requested this election, so voters may vote even if they still trust that leader. */
  readonly force: boolean;
}
export interface VoteResponse extends Envelope {
  readonly type: 'voteResponse';
  readonly granted: boolean;
}
/** Entries that follow (prevIndex, prevTerm); without entries, a probe. */
export interface Append extends Envelope {
  readonly type: 'append';
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly entries: readonly Entry[];
  readonly commitIndex: number;
}
export interface AppendResponse extends Envelope {
  readonly type: 'appendResponse';
  readonly result: /** The follower's log matches the leader's up to matchIndex, on disk. */
    | { readonly ok: true; readonly matchIndex: number }
    /**
     * The follower does not have the append's (prevIndex, prevTerm). The highest index at which it can match the leader
     * is hintIndex, where its entry has hintTerm.
     */
    | { readonly ok: false; readonly prevIndex: number; readonly hintIndex: number; readonly hintTerm: number };
}
/** Signals that the leader is alive. `round` increases with each round of read barriers. */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commitIndex: number;
  readonly round: number;
}
export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeatResponse';
  readonly round: number;
  /** The follower may have lost entries that it had acknowledged: the leader must probe its log again. */
  readonly lacksEntries?: boolean | undefined;
}
/**
 * Tells a follower to restore from a snapshot. The driver transfers the snapshot's content, and passes this message to
 * the follower's core once the content is on the follower's disk.
 */
export interface InstallSnapshot extends Envelope {
  readonly type: 'installSnapshot';
  readonly snapshot: SnapshotMark;
  /** The configuration as of the snapshot. */
  readonly configuration: Configuration;
}
/** Tells a fully caught-up voter to campaign immediately (dissertation, 3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeoutNow';
}

export type Message =
  | PreVote
  | PreVoteResponse
  | Vote
  | VoteResponse
  | Append
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | InstallSnapshot
  | TimeoutNow;

/** A group to write atomically and sync, in this order: snapshot, entries, hard state. */
export interface PersistGroup {
  /** A received snapshot, which replaces the whole log. Its content is already on disk. */
  readonly snapshot: SnapshotMark | undefined;
  /** These entries overwrite the log from the index of the first. */
  readonly entries: readonly Entry[];
  /** Present if it has changed. */
  readonly hardState: HardState | undefined;
  /** Messages to send only after the group is on disk, because they depend on its contents. */
  readonly messages: readonly Message[];
}

/** The work that the driver must perform. */
export interface Ready {
  /** Messages that can be sent immediately. */
  readonly messages: readonly Message[];
  /** Set only if no earlier group is in flight. Call advance() once it is on disk. */
  readonly persist: PersistGroup | undefined;
  /** The state machine replaces its state by this snapshot, which is on disk, before it applies `committed`. */
  readonly restore: SnapshotMark | undefined;
  /** Entries to apply, in order. All of them are on this node's disk. */
  readonly committed: readonly Entry[];
  /** Confirmed read barriers. Each can be resolved once its `index` has been applied. */
  readonly reads: readonly { readonly id: number; readonly index: number }[];
  /** Read barriers that this node can no longer confirm. */
  readonly readsLost: readonly number[];
}
