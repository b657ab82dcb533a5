/**
 * Connects nodes with bidirectional @barnabas/rpc streams. A closed stream is reopened with backoff. A stream carries
 * messages only after both sides have exchanged their node id, directory id and cluster id. The driver chooses which
 * nodes to dial. Streams from any node of this cluster are accepted, and the Raft core uses its configuration to decide
 * which messages count.
 */
import { growingPauseMs } from '@barnabas/common';
import type { Clock, Logger, Random, Timer, Timers } from '@barnabas/common';
import { BarnabasError, internal } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { Connector, MessageStream, ServiceRegistration } from '@barnabas/rpc';
import type { ReplicaId } from '../core/index.js';
import type { PeerMessage } from '../peer-message.js';
import { Link } from './link.js';
import type { LinkStream } from './link.js';
import type { DialTarget, RaftTransport, TransportSelf } from './types.js';

export interface GrpcTransportOptions {
  readonly connector: Connector;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Identifies this node's quorum among the cluster's successive ones. Undefined until the node has joined one. */
  readonly recoveryEpoch?: () => number | undefined;
  /** Nodes whose logs belong to different histories do not connect. Undefined matches any history. */
  readonly historyId?: () => string | undefined;
}

const BACKOFF = { minMs: 50, maxMs: 1_000 };
/** The receiver's id in a hello to an address of which only `host:port` is known. */
const ANY_NODE = -1;

/** The transport for `startRaft`, and the service that the node's server must offer for it. */
export function createGrpcTransport(options: GrpcTransportOptions): {
  readonly transport: RaftTransport;
  readonly service: ServiceRegistration;
} {
  const transport = new GrpcTransport(options);
  return { transport, service: transport.service };
}

type Incoming = MessageStream<internal.ConnectRequest, internal.ConnectResponse>;
type Outgoing = MessageStream<internal.ConnectResponse, internal.ConnectRequest>;

/** The state of the successive connection attempts to one address. */
interface Dial {
  target: DialTarget;
  /** The link to the node at this address. Undefined until that node has responded with its hello. */
  link: Link | undefined;
  redial: Timer | undefined;
  /** The last warning, so that a persistent problem is logged only once. */
  lastWarning: string | undefined;
}

class GrpcTransport implements RaftTransport {
  readonly service: ServiceRegistration;
  /** By node id and directory id. */
  readonly #links = new Map<string, Link>();
  /** The current dial targets, by address. */
  readonly #dials = new Map<string, Dial>();
  #self: TransportSelf | undefined;
  #receive: ((message: PeerMessage) => void) | undefined;
  #stopped = false;
  /** The first leader that has made contact. Its history is this node's too, even before an entry is committed. */
  #firstLeader: internal.RaftHello | undefined;

  constructor(readonly options: GrpcTransportOptions) {
    this.service = service(internal.RaftServiceDefinition, { connect: (stream) => this.#accept(stream) });
  }

  start(self: TransportSelf, receive: (message: PeerMessage) => void): void {
    this.#self = self;
    this.#receive = receive;
  }

  connect(targets: readonly DialTarget[]): void {
    if (this.#stopped) return;
    const wanted = new Map(targets.map((target) => [target.endpoint, target]));
    for (const [endpoint, dial] of this.#dials) {
      if (wanted.has(endpoint)) continue;
      dial.redial?.cancel();
      this.#dials.delete(endpoint);
    }
    for (const [endpoint, target] of wanted) {
      const existing = this.#dials.get(endpoint);
      if (existing !== undefined) {
        existing.target = target;
        continue;
      }
      const dial: Dial = { target, link: undefined, redial: undefined, lastWarning: undefined };
      this.#dials.set(endpoint, dial);
      this.#dial(dial, 0);
    }
  }

  send(message: PeerMessage): void {
    if (message.type === 'installSnapshot') return;
    if (message.type === 'announce') this.#dials.get(message.toEndpoint)?.link?.send(message);
    else this.#links.get(keyOf({ id: message.to, directoryId: message.toDirectory }))?.send(message);
  }

  stop(): void {
    this.#stopped = true;
    this.#receive = undefined;
    for (const { redial } of this.#dials.values()) redial?.cancel();
    this.#dials.clear();
    for (const link of this.#links.values()) link.close();
  }

  #dial(dial: Dial, failures: number): void {
    if (this.#stopped || this.#self === undefined) return;
    const channel = this.options.connector.channel(dial.target.endpoint);
    const stream: Outgoing = channel.client(internal.RaftServiceDefinition).connect();
    const end = endOf(stream);
    let link: Link | undefined;
    let peer: internal.RaftHello | undefined;
    stream.handle({
      onMessage: ({ part }) => {
        if (part?.$case === 'message') {
          if (this.#admits(peer, part.message)) link?.onMessage(end, part.message);
          else stream.cancel();
        } else if (link === undefined && part?.$case === 'hello') {
          const mismatch = this.#mismatch(part.hello, dial.target.id);
          if (mismatch !== undefined) {
            this.#warn(dial, mismatch);
            stream.cancel();
            return;
          }
          dial.lastWarning = undefined;
          peer = part.hello;
          link = this.#linkTo({ id: part.hello.from, directoryId: part.hello.fromDirectory });
          link?.attach(end);
          dial.link = link;
        }
      },
      onClose: (error) => {
        dial.link = undefined;
        this.#detach(link, end);
        if (error !== undefined && error.errorName !== 'NETWORK_EXCEPTION') this.#warn(dial, error);
        this.#redial(dial, link === undefined ? failures + 1 : 1);
      },
    });
    stream.write({ part: { $case: 'hello', hello: this.#hello(this.#self, dial.target.id ?? ANY_NODE) } });
  }

  #redial(dial: Dial, failures: number): void {
    if (this.#stopped || this.#dials.get(dial.target.endpoint) !== dial) return;
    // Add jitter, so that nodes that restarted together do not reconnect in lockstep.
    const delayMs = Math.ceil(growingPauseMs(BACKOFF, failures) * (0.5 + this.options.random.float() / 2));
    dial.redial = this.options.timers.after(delayMs, () => this.#dial(dial, failures));
  }

  #accept(stream: Incoming): void {
    let link: Link | undefined;
    let peer: internal.RaftHello | undefined;
    const end = endOf(stream);
    stream.handle({
      onMessage: ({ part }) => {
        if (part?.$case === 'message') {
          if (this.#admits(peer, part.message)) link?.onMessage(end, part.message);
          else stream.end();
        } else if (link === undefined && part?.$case === 'hello') {
          const mismatch = this.#mismatch(part.hello);
          if (mismatch !== undefined || this.#self === undefined) {
            stream.end(mismatch);
            return;
          }
          peer = part.hello;
          const { from, fromDirectory } = peer;
          link = this.#linkTo({ id: from, directoryId: fromDirectory });
          stream.write({ part: { $case: 'hello', hello: this.#hello(this.#self, from) } });
          link?.attach(end);
        }
      },
      onEnd: () => stream.end(),
      onClose: () => this.#detach(link, end),
    });
  }

  /** An empty node can connect to two quorums, so each hello is compared again once the node has joined one. */
  #admits(peer: internal.RaftHello | undefined, { body }: internal.RaftMessage): boolean {
    if (peer === undefined) return true;
    if (this.#mismatch(peer) !== undefined) return false;
    const isFromLeader = body?.$case === 'append' || body?.$case === 'heartbeat' || body?.$case === 'snapshotChunk';
    if (isFromLeader) this.#firstLeader ??= peer;
    return true;
  }

  #linkTo(peer: ReplicaId): Link | undefined {
    if (this.#self === undefined) return undefined;
    const { nodeId: id, directoryId } = this.#self;
    const existingLink = this.#links.get(keyOf(peer));
    if (existingLink !== undefined) return existingLink;
    const link = new Link({ id, directoryId }, peer, this.options.clock, (message) => this.#receive?.(message));
    this.#links.set(keyOf(peer), link);
    return link;
  }

  #detach(link: Link | undefined, end: LinkStream): void {
    link?.detach(end);
    if (link?.isEmpty === true && this.#links.get(keyOf(link.peer)) === link) this.#links.delete(keyOf(link.peer));
  }

  #hello({ clusterId, nodeId: from, directoryId: fromDirectory }: TransportSelf, to: number): internal.RaftHello {
    const recoveryEpoch = this.options.recoveryEpoch?.();
    return {
      clusterId,
      from,
      fromDirectory,
      to,
      historyId: this.options.historyId?.(),
      ...(recoveryEpoch !== undefined && { recoveryEpoch }),
    };
  }

  /** Returns the reason that a stream is unusable, if any. `expected` is the expected peer's node id. */
  #mismatch(hello: internal.RaftHello, expected?: number): BarnabasError | undefined {
    const self = this.#self;
    if (this.#stopped || self === undefined || this.#receive === undefined) {
      return new BarnabasError('NETWORK_EXCEPTION', 'This controller is not ready to serve quorum requests yet');
    }
    const { clusterId, nodeId, directoryId } = self;
    if (hello.clusterId !== clusterId) {
      return new BarnabasError(
        'INCONSISTENT_CLUSTER_ID',
        `Node ${hello.from} belongs to cluster ${hello.clusterId}, but node ${nodeId} belongs to ${clusterId}. Correct the controller addresses.`,
      );
    }
    const epoch = this.options.recoveryEpoch?.() ?? this.#firstLeader?.recoveryEpoch ?? hello.recoveryEpoch;
    if ((hello.recoveryEpoch ?? epoch) !== epoch) {
      return new BarnabasError(
        'INVALID_REQUEST',
        `Nodes ${hello.from} and ${nodeId} belong to different quorums, because one of them predates a quorum recovery. Let that one rejoin with an empty directory.`,
      );
    }
    const historyId = this.options.historyId?.() ?? this.#firstLeader?.historyId ?? hello.historyId;
    if ((hello.historyId ?? historyId) !== historyId) {
      return new BarnabasError(
        'INVALID_REQUEST',
        `Node ${hello.from} has metadata history ${hello.historyId}, but node ${nodeId} has ${historyId}, because the cluster was founded or recovered twice. See "Choose between histories" in docs/recovery.md.`,
      );
    }
    if (hello.from === nodeId && hello.fromDirectory === directoryId) {
      return new BarnabasError('INVALID_REQUEST', `Node ${nodeId} connected to itself`);
    }
    if (expected !== undefined && hello.from !== expected) {
      return new BarnabasError(
        'INVALID_REQUEST',
        `Node ${nodeId} expected node ${expected} at this address, but found node ${hello.from}. Correct the voter's address.`,
      );
    }
    if (hello.to !== nodeId && hello.to !== ANY_NODE) {
      return new BarnabasError(
        'INVALID_REQUEST',
        `This is node ${nodeId}, not node ${hello.to}. Correct the voter's address.`,
      );
    }
    return undefined;
  }

  #warn(dial: Dial, error: BarnabasError): void {
    if (this.#stopped || dial.lastWarning === error.message) return;
    dial.lastWarning = error.message;
    this.options.logger.warn('Failed to reach another controller', {
      endpoint: dial.target.endpoint,
      ...(dial.target.id === undefined ? {} : { voter: dial.target.id }),
      reason: error.message,
      action: 'check the addresses of the controllers and the cluster ids on both nodes',
    });
  }
}

function endOf(stream: Incoming | Outgoing): LinkStream {
  return {
    write: (message) => void stream.write({ part: { $case: 'message', message } }),
    cancel: () => stream.cancel(),
    get bufferedBytes() {
      return stream.bufferedBytes;
    },
  };
}

const keyOf = ({ id, directoryId }: ReplicaId): string => `${id}/${directoryId}`;
