/**
 * One link's way to the other cluster: an ordinary client with the link's address and credentials, and the window and
 * the rate within which this broker fetches. A change of the link's configuration replaces it. To a cluster of Apache
 * Kafka the client speaks through services in this process, which the broker is given (`OpenKafkaLink`).
 */
import { BarnabasClient } from '@barnabas/client';
import { FetchSession } from '@barnabas/client/internals';
import type { MirrorsDescription, TopicDescription, Admin } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Timers } from '@barnabas/common';
import { readTextFile } from '@barnabas/common/text';
import { mirrorConfig } from '@barnabas/metadata';
import type { TopicImage } from '@barnabas/metadata';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Connector, Environment, SecuritySettings } from '@barnabas/rpc';
import { TokenBucket } from '../replication/throttle.js';
import { SourceEnds } from './source-ends.js';

export type LinkConfig = ReturnType<typeof mirrorConfig.parse>;

/** A topic of the other cluster with its mirror here. */
export interface MirroredTopic {
  readonly source: TopicDescription;
  readonly mirror: TopicImage;
}

/** Stands in for a node of this project before the link's client. */
interface KafkaLink {
  /** Options of the client. */
  readonly reached: { readonly bootstrap: string; readonly connector: Connector };
  close(): void;
}

/** As `kafkaLink` of packages/kafka-source. Throws INVALID_CONFIG. */
export type OpenKafkaLink = (options: {
  readonly servers: string;
  readonly clientId: string;
  readonly security: SecuritySettings;
  readonly timers: Timers;
  readonly onFault: (fault: Error) => void;
}) => KafkaLink;

export interface SourceClusterOptions {
  readonly link: string;
  /** As the metadata log has them. */
  readonly entries: ReadonlyMap<string, string>;
  readonly environment: Environment;
  readonly kafkaLink: OpenKafkaLink | undefined;
  readonly onFault: (fault: Error) => void;
}

const REQUEST_TIMEOUT_MS = 10_000;
/** Largest message of one partition, but always one batch. */
const MAX_MESSAGE_BYTES = 1024 * 1024;

export class SourceCluster {
  readonly link: string;
  readonly entries: ReadonlyMap<string, string>;
  readonly config: LinkConfig;
  readonly session: FetchSession;
  readonly bucket: TokenBucket;
  readonly ends: SourceEnds;
  readonly #client: BarnabasClient;
  /** Undefined for a cluster of this project. */
  readonly #kafka: KafkaLink | undefined;
  #clusterId = '';

  /** Throws INVALID_CONFIG: a file that is not there, for example. */
  constructor({ link, entries, environment, kafkaLink = noKafkaLink, onFault }: SourceClusterOptions) {
    this.link = link;
    this.entries = entries;
    this.config = mirrorConfig.parse(Object.fromEntries(entries));
    const { clock, timers, random, logger } = environment;
    const clientId = `mirror-${link}`;
    const servers = this.config['bootstrap.servers'] ?? '';
    const security = securityOf(this.config);
    const isKafka = this.config['source.type'] === 'kafka';
    this.#kafka = isKafka ? kafkaLink({ servers, clientId, security, timers, onFault }) : undefined;
    this.#client = new BarnabasClient({
      ...(this.#kafka?.reached ?? { bootstrap: servers, route: this.config.route, security }),
      clientId,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      defaultApiTimeoutMs: 2 * REQUEST_TIMEOUT_MS,
      environment: { clock, timers, random, logger },
    });
    this.session = new FetchSession(this.router, {
      windowBytes: this.config['fetch.window.bytes'],
      maxBytes: MAX_MESSAGE_BYTES,
      minBytes: 1,
      maxWaitMs: 0,
      isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
    });
    this.ends = new SourceEnds({ router: this.router, clock, timers, onFault });
    const rate = this.config['throttled.rate'];
    this.bucket = new TokenBucket(() => (rate === Number.MAX_SAFE_INTEGER ? Infinity : rate), clock);
  }

  get router(): ClusterRouter {
    return this.#client.router;
  }

  get admin(): Admin {
    return this.#client.admin();
  }

  /** Empty until the other cluster has answered. */
  get knownClusterId(): string {
    return this.#clusterId;
  }

  async clusterId(): Promise<string> {
    if (this.#clusterId === '') this.#clusterId = (await this.admin.describeCluster()).clusterId;
    return this.#clusterId;
  }

  /** What is mirrored there. A release that knows of no mirrors has none. */
  async mirrors(): Promise<MirrorsDescription> {
    try {
      return await this.admin.describeMirrors();
    } catch (caught) {
      const error = toBarnabasError(caught);
      if (error.errorName === 'UNSUPPORTED_VERSION') return { links: [], topics: [] };
      throw error;
    }
  }

  async close(): Promise<void> {
    this.session.close();
    await this.#client.close(0);
    this.#kafka?.close();
  }
}

function noKafkaLink(): never {
  const why =
    'this broker was made without a way to Apache Kafka: give createBroker the kafkaLink of @barnabas/kafka-source';
  throw new BarnabasError('INVALID_CONFIG', why);
}

function securityOf(config: LinkConfig) {
  const text = (key: keyof LinkConfig & string): Record<string, string> => {
    const value = config[key];
    return typeof value === 'string' ? { [key]: value } : {};
  };
  const password = config['sasl.password.location'];
  return {
    ...text('security.protocol'),
    ...text('ssl.truststore.location'),
    ...text('ssl.keystore.location'),
    ...text('ssl.endpoint.identification.algorithm'),
    ...text('sasl.mechanism'),
    ...text('sasl.username'),
    ...text('sasl.oauthbearer.token.endpoint.url'),
    ...(password === null ? {} : { 'sasl.password': secretIn(password) }),
  };
}

function secretIn(file: string): string {
  try {
    return readTextFile(file).trimEnd();
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new BarnabasError('INVALID_CONFIG', `sasl.password.location cannot be read: ${why}`);
  }
}
