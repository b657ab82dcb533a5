/**
 * Routing to leaders and coordinators for a node that follows the metadata log: the cluster view, and a router on top
 * of it. Opens no connection before the first call, and drops the node's connections to brokers that are lost.
 */
import { CONNECTION_OPTIONS } from '@barnabas/client';
import { ClusterRouter, NodePool } from '@barnabas/client/internals';
import type { ConnectionOptions } from '@barnabas/client';
import { brokerStatuses } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { FailureDetector } from '@barnabas/rpc';
import type { Connector, ServerEnvironment } from '@barnabas/rpc';
import { FollowedView } from './metadata-log-view.js';
import type { FollowedViewParts } from './metadata-log-view.js';

export interface NodeRoutingParts extends FollowedViewParts {
  readonly connector: Connector;
  readonly environment: ServerEnvironment;
  readonly requestTimeoutMs: number;
}

export class NodeRouting {
  /** The cluster view, which publishes the followed metadata. */
  readonly view: FollowedView;
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly #pool: NodePool;
  readonly #detector: FailureDetector;

  constructor({ connector, environment, requestTimeoutMs, ...parts }: NodeRoutingParts) {
    const options = connectionOptions(requestTimeoutMs);
    this.view = new FollowedView(parts);
    this.#pool = new NodePool({ bootstrap: [], connector, environment, options });
    this.view.feed(this.#pool);
    this.router = new ClusterRouter({ view: this.view, pool: this.#pool, environment, options });
    this.#detector = new FailureDetector(connector, environment.timers);
    let brokers: MetadataImage['brokers'] | undefined;
    this.view.onChange(() => {
      const { image } = parts.source;
      if (image.brokers !== brokers) this.#detector.update(brokerStatuses(image, parts.interBrokerListener));
      brokers = image.brokers;
    });
  }

  close(): void {
    this.router.close();
    this.#pool.close();
    this.#detector.close();
  }
}

function connectionOptions(requestTimeoutMs: number): ConnectionOptions {
  const defaults = Object.entries(CONNECTION_OPTIONS).map(([name, spec]) => [name, spec.default]);
  return { ...(Object.fromEntries(defaults) as ConnectionOptions), requestTimeoutMs };
}
