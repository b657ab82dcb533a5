/**
 * An edge is a front end or feature built on the log, such as the console. It accesses the cluster as a client does, so
 * the log depends on no edge and keeps running if one fails. Each edge is a separate package that exports an
 * EdgeDefinition (definition.ts). Its lifecycle is:
 *
 *   load     only if the configuration enables the edge
 *   make     together with the gateway, which serves `services` and `sites`
 *   start    once the cluster's metadata is known
 *   stop     before the log stops
 *   close    after the log has responded to all requests that it accepted
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Address, NamedAddress } from '@barnabas/common/config';
import type { HttpSite } from '@barnabas/common/node';
import type { MetadataPublisher } from '@barnabas/metadata';
import type { CallerAccess, LocalServer, PortAccess, SessionStore } from '@barnabas/api';
import type { DynamicServices, FaultListener, ServerEnvironment, ServiceRegistration } from '@barnabas/rpc';

/** The dependencies that a node provides to each edge. */
export interface EdgeParts {
  /**
   * The clock, timers, randomness and logger, and the node's metrics registry, to which an edge adds its own metrics.
   */
  readonly environment: ServerEnvironment;
  readonly router: ClusterRouter<ServerEnvironment>;
  /** Calls the node's services on behalf of a client. Returns undefined if the node cannot identify callers. */
  readonly localServer: () => LocalServer | undefined;
  readonly callers: CallerAccess | undefined;
  /**
   * The access settings for a listener of the edge. Throws a ConfigError if its protocol cannot authenticate the
   * clients.
   */
  readonly accessAt: (listener: NamedAddress) => Partial<PortAccess>;
  /** The host names that HTTP clients may use, in addition to IP addresses and localhost. */
  readonly hosts: readonly string[];
  /** The gateway's message.max.bytes, which applies to topics without a limit of their own. */
  readonly messageMaxBytes: number;
  /** The node's services, for an edge that calls them as part of the node. */
  readonly services: () => readonly ServiceRegistration[];
  /** Subscribes to all metadata changes, from the beginning. Call it only while the edge is being constructed. */
  readonly follow: (publisher: MetadataPublisher) => void;
  /** Creates a topic that the edges of all nodes share, unless it already exists. */
  readonly makeTopic: (name: string) => Promise<void>;
  /** Resolves when the node's metadata has the controller's earlier changes, or after a short timeout. */
  readonly catchUp: () => Promise<void>;
  readonly sessions: SessionStore;
  readonly onFault: FaultListener;
}

export interface Edge {
  /** The gRPC services that the gateway serves alongside those of the log. */
  readonly services?: readonly ServiceRegistration[];
  /** Services that come and go while the gateway runs. Only one edge can have them. */
  readonly dynamicServices?: DynamicServices;
  /** If true, a browser that requests the root path is redirected to this edge's first site. */
  readonly isFront?: boolean;
  /** The edge's own listener, once it is listening. */
  readonly port?: EdgePort | undefined;
  /** The edge's HTTP sites. Like start(), it is called once, and only if the node can identify callers. */
  sites?(localServer: LocalServer): readonly HttpSite[];
  /** Called once the cluster's metadata is known. If it rejects, the node fails to start. */
  start?(localServer: LocalServer, callers: CallerAccess): Promise<void>;
  /** Stops accepting work and ends the work in progress. */
  stop?(graceMs: number): Promise<void>;
  /** Called after the log has responded to all requests that it accepted. Closes the edge's port. */
  close?(): Promise<void>;
}

export interface EdgePort {
  /** The protocol of the listener's clients, such as `postgres`. */
  readonly name: string;
  readonly address: Address;
}

export type MakeEdge = (parts: EdgeParts) => Edge;
