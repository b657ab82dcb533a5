/**
 * A link's connection to its source cluster: an ordinary client with the link's address and credentials, plus this
 * broker's fetch window and rate limit. It is replaced when the link's configuration or secrets change. For an Apache Kafka
 * source, the client goes through in-process adapter services that are supplied to the broker (`OpenKafkaLink`).
 */
import { BarnabasClient } from '@barnabas/client';
import { FetchSession, listTopicSummaries } from '@barnabas/client/internals';
import type { TopicSummary } from '@barnabas/client/internals';
import type { MirrorsDescription, Admin } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { messageOf } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { readTextFile } from '@barnabas/common/text';
import { mirrorConfig } from '@barnabas/metadata';
import type { TopicImage } from '@barnabas/metadata';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Connector, Environment, SecuritySettings } from '@barnabas/rpc';
import { ReplicationQuota } from '../replication/throttle.js';
import { digestOfSecrets } from './link-secrets.js';
import { SourceEndOffsets } from './source-end-offsets.js';

export type LinkConfig = ReturnType<typeof mirrorConfig.parse>;

/** A source topic and its local mirror. */
export interface MirroredTopic {
  readonly source: Pick<TopicSummary, 'name' | 'topicId' | 'lastGrowth'>;
  readonly mirror: TopicImage;
}

/** An adapter that makes a Kafka cluster look like a Barnabas node to the link's client. */
interface KafkaLink {
  /** The options with which the client connects. */
  readonly reached: { readonly bootstrap: string; readonly connector: Connector };
  close(): void;
}

/** The signature of `kafkaLink` in packages/front-ends/kafka-source. Throws INVALID_CONFIG. */
export type OpenKafkaLink = (options: {
  readonly servers: string;
  readonly clientId: string;
  readonly security: SecuritySettings;
  readonly timers: Timers;
  readonly onFault: (fault: Error) => void;
}) => KafkaLink;

/** Replaces the network and the files that links use. The simulator supplies it. */
export interface LinkAccess {
  connector(clientId: string, security: SecuritySettings): Connector;
  readonly readFile: (file: string | URL) => string;
}

export interface SourceClusterOptions {
  readonly link: string;
  /** The link's configuration, as stored in the metadata log. */
  readonly entries: ReadonlyMap<string, string>;
  readonly environment: Environment;
  readonly kafkaLink: OpenKafkaLink | undefined;
  readonly access?: LinkAccess | undefined;
  readonly onFault: (fault: Error) => void;
}

const REQUEST_TIMEOUT_MS = 10_000;
/** Maximum size of a message for one partition. A message always holds at least one batch. */
const MAX_MESSAGE_BYTES = 1024 * 1024;

export class SourceCluster {
  readonly link: string;
  readonly entries: ReadonlyMap<string, string>;
  readonly config: LinkConfig;
  readonly session: FetchSession;
  readonly bucket: ReplicationQuota;
  readonly ends: SourceEndOffsets;
  readonly #client: BarnabasClient;
  /** Undefined if the source is a Barnabas cluster. */
  readonly #kafka: KafkaLink | undefined;
  readonly #readFile: LinkAccess['readFile'];
  readonly #secrets: string | undefined;
  #clusterId = '';

  /** Throws INVALID_CONFIG, for example if a file is missing. */
  constructor({ link, entries, environment, kafkaLink = noKafkaLink, access, onFault }: SourceClusterOptions) {
    this.link = link;
    this.entries = entries;
    this.config = mirrorConfig.parse(Object.fromEntries(entries));
    const { clock, timers, random, logger } = environment;
    const clientId = `mirror-${link}`;
    const servers = this.config['bootstrap.servers'] ?? '';
    this.#readFile = access?.readFile ?? readTextFile;
    // First, so that a file which changes during construction counts as replaced.
    this.#secrets = digestOfSecrets(this.config, this.#readFile);
    const security = securityOf(this.config, this.#readFile);
    const isKafka = this.config['source.type'] === 'kafka';
    this.#kafka = isKafka ? kafkaLink({ servers, clientId, security, timers, onFault }) : undefined;
    const connection = access === undefined ? { security } : { connector: access.connector(clientId, security) };
    this.#client = new BarnabasClient({
      ...(this.#kafka?.reached ?? { bootstrap: servers, route: this.config.route, ...connection }),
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
    this.ends = new SourceEndOffsets({ router: this.router, clock, timers, onFault });
    const rate = this.config['throttled.rate'];
    this.bucket = new ReplicationQuota(() => (rate === Number.MAX_SAFE_INTEGER ? Infinity : rate), clock);
  }

  get router(): ClusterRouter {
    return this.#client.router;
  }

  get admin(): Admin {
    return this.#client.admin();
  }

  /** Whether a file with a password, token or certificate has been replaced since this connection read it. */
  get hasStaleSecrets(): boolean {
    const current = digestOfSecrets(this.config, this.#readFile);
    return current !== undefined && current !== this.#secrets;
  }

  /** Empty until the source cluster has responded. */
  get knownClusterId(): string {
    return this.#clusterId;
  }

  async clusterId(): Promise<string> {
    if (this.#clusterId === '') this.#clusterId = (await this.admin.describeCluster()).clusterId;
    return this.#clusterId;
  }

  /** The source's topics, without the internal ones. */
  topics(): Promise<readonly TopicSummary[]> {
    return listTopicSummaries(this.admin);
  }

  /** Describes the source cluster's own mirrors. A release without mirroring support has none. */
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
  const reason =
    'This broker was created without support for Apache Kafka sources. Pass kafkaLink from @barnabas/kafka-source to createBroker.';
  throw new BarnabasError('INVALID_CONFIG', reason);
}

function securityOf(config: LinkConfig, readFile: LinkAccess['readFile']) {
  const text = (key: keyof LinkConfig): Record<string, string> => {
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
    ...(password === null ? {} : { 'sasl.password': secretIn(password, readFile) }),
  };
}

function secretIn(file: string, readFile: LinkAccess['readFile']): string {
  try {
    return readFile(file).trimEnd();
  } catch (error) {
    const reason = messageOf(error);
    throw new BarnabasError('INVALID_CONFIG', `Cannot read sasl.password.location: ${reason}`);
  }
}
