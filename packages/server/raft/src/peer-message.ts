/**
 * The messages between nodes: core messages, snapshot chunks (the core knows only a snapshot's index and term), and the
 * announcements of non-voters.
 */
import type { Configuration, Member, Message, SnapshotMark } from './core/index.js';

interface Envelope {
  readonly from: number;
  readonly fromDirectory: string;
  readonly to: number;
  readonly toDirectory: string;
  readonly term: number;
}

/** A chunk of the leader's snapshot. Several can be in flight at once. */
export interface SnapshotChunk extends Envelope {
  readonly type: 'snapshotChunk';
  readonly snapshot: SnapshotMark;
  /** As of the snapshot. */
  readonly configuration: Configuration;
  /** The chunk's sequence number, starting at 0. */
  readonly sequence: number;
  readonly last: boolean;
  readonly records: readonly Uint8Array[];
}

/** Acknowledges chunks that are on the follower's disk or about to be. */
export interface SnapshotChunkResponse extends Envelope {
  readonly type: 'snapshotChunkResponse';
  readonly snapshot: SnapshotMark;
  /** The first chunk that the follower lacks. A 0 after higher numbers makes the sender abandon the transfer. */
  readonly nextSequence: number;
}

/** Sent by a non-voter to an address, to request the log if the recipient is the leader. */
export interface Announce {
  readonly type: 'announce';
  readonly from: number;
  readonly fromDirectory: string;
  readonly term: number;
  /** The receiver's address; the sender may not know which node is there. */
  readonly toEndpoint: string;
  /** The sender's address. */
  readonly endpoint: string;
  /** Absent if the sender runs an earlier release. */
  readonly log?: AnnouncedLog;
}

/** Shows whether the sender's log can belong to the recipient's quorum. */
export interface AnnouncedLog {
  readonly isEmpty: boolean;
  readonly voterDirectoryIds: readonly string[];
}

/** Names the voters that the sender knows of. The node that announced itself then announces itself to them too. */
export interface AnnounceResponse extends Envelope {
  readonly type: 'announceResponse';
  readonly voters: readonly Member[];
}

export type PeerMessage = Message | SnapshotChunk | SnapshotChunkResponse | Announce | AnnounceResponse;

/** The messages that a transport carries. An installSnapshot is sent as chunks and rebuilt from the last one. */
export type CarriedMessage = Exclude<PeerMessage, { type: 'installSnapshot' }>;
