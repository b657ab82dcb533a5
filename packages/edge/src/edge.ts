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
import type { CallerAccess, LocalServer, PortAccess } from '@barnabas/handlers';
import type { Environment, FaultListener, ServiceRegistration } from '@barnabas/rpc';

/** What a node gives to each. */
export interface EdgeParts {
  /** Clock, timers, randomness and logger; and the node's metrics, to which an edge adds its own. */
  readonly environment: Environment;
  readonly router: ClusterRouter;
  /** To call the node's services as a caller does. Undefined where the node cannot tell who calls. */
  readonly localServer: () => LocalServer | undefined;
  readonly callers: CallerAccess | undefined;
  /** How clients are treated at a port of the edge's own. Throws a ConfigError where its protocol has no login for them. */
  readonly accessAt: (listener: NamedAddress) => Partial<PortAccess>;
  /** Host names that callers over HTTP may use, beside IP addresses and localhost. */
  readonly hosts: readonly string[];
  /** The node's services, for an edge that calls them as a part of the node. */
  readonly services: () => readonly ServiceRegistration[];
  /** Tells of every change of metadata, from the beginning on. For the time in which edges are made. */
  readonly follow: (publisher: MetadataPublisher) => void;
  /** Makes a topic that edges of all nodes share, unless it is there. */
  readonly makeTopic: (name: string) => Promise<void>;
  readonly onFault: FaultListener;
}

export interface Edge {
  /** Over gRPC, beside those of the log. */
  readonly services?: readonly ServiceRegistration[];
  /** A browser that asks for no path is led to its first site. */
  readonly isFront?: boolean;
  /** A port of its own, once it serves there. */
  readonly port?: EdgePort | undefined;
  /** Over HTTP. Called once, and only where the node can tell who calls; so is start(). */
  sites?(localServer: LocalServer): readonly HttpSite[];
  /** The cluster is known. A rejection keeps the node from its start. */
  start?(localServer: LocalServer, callers: CallerAccess): Promise<void>;
  /** Takes nothing more, and ends what goes on. */
  stop?(graceMs: number): Promise<void>;
  /** The log has answered all that it took in. */
  close?(): Promise<void>;
}

export interface EdgePort {
  /** Whose clients come there: `postgres`. */
  readonly name: string;
  readonly address: Address;
}

export type MakeEdge = (parts: EdgeParts) => Edge;
