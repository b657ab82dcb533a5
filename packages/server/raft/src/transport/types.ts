/**
 * The driver's datagram-style transport to the other nodes.
 *
 * Guarantees: a message arrives intact and at most once. It never comes from another cluster, and never reaches a node
 * whose disk differs from `toDirectory`. Neither order nor delivery is guaranteed. `send` never throws or blocks: it
 * drops messages that it cannot send, because Raft retries as needed.
 */
import type { PeerMessage } from '../peer-message.js';

/** The identity of the local node. */
export interface TransportSelf {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: string;
}

/** An address to keep a connection with. */
export interface DialTarget {
  /** `host:port` */
  readonly endpoint: string;
  /** The id that the node there must have. Undefined accepts any node of the cluster. */
  readonly id: number | undefined;
}

export interface RaftTransport {
  /** Called once, before anything else. Messages are handed to `receive` from then on. */
  start(self: TransportSelf, receive: (message: PeerMessage) => void): void;
  /**
   * Sets the addresses that this node dials, replacing the previous list. Peers that dial this node need not be listed.
   * An open connection that is no longer listed stays open until it closes.
   */
  connect(targets: readonly DialTarget[]): void;
  /**
   * Sends to the node that the message names, or to the address `toEndpoint`. The caller must not modify the message's
   * byte fields afterwards.
   */
  send(message: PeerMessage): void;
  /** Ends all streams; nothing is received after it has been called. */
  stop(): void;
}
