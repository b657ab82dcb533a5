/** The entry point of the library: owns the connections and metadata that producers, consumers and admin share. */
import { noMetrics, silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { systemClock, systemRandom, systemTimers } from '@barnabas/common/system';
import { BarnabasError } from '@barnabas/protocol';
import { clientSecurity, createConnector } from '@barnabas/rpc';
import type { ClientSecurity, ClientInterceptor, ClientLimits, ClientTls, Connector, Environment } from '@barnabas/rpc';
import { Admin } from '../admin/admin.js';
import { countdown } from '../cluster/backoff.js';
import { ClusterRouter } from '../cluster/cluster-router.js';
import { MetadataCache } from '../cluster/metadata-cache.js';
import { NodePool } from '../cluster/node-pool.js';
import { ping } from './ping.js';
import type { PingOptions } from './ping.js';
import { WaitWarnings } from '../cluster/wait-warnings.js';
import { Consumer } from '../consumer/consumer.js';
import { keyHistory } from './key-history.js';
import type { HistoryOptions } from './key-history.js';
import { consoleLogger } from '../observability/line-logger.js';
import { loopCloseWaits, watchClose } from '../loops/loop-body.js';
import { resolveClientOptions } from '../options/client-options.js';
import type { ClientOptions } from '../options/client-options.js';
import type { ConnectionOptions } from '../options/connection-options.js';
import type { ConsumerOptions } from '../options/consumer-options.js';
import type { ProducerOptions } from '../options/producer-options.js';
import { Producer } from '../producer/producer.js';
import type { QueueOptions } from '../options/queue-options.js';
import { Queue } from '../queue/queue.js';
import { queueResourcesOf } from '../queue/queue-resources.js';
import type { QueueResources } from '../queue/queue-resources.js';
import type { ConsumerRecord, RecordBytes } from '../records/records.js';
import { runSql } from './sql.js';
import type { SqlOptions } from './sql.js';
import { TableRetention } from '../table/table-retention.js';
import { Table } from '../table/table.js';
import type { TableOptions } from '../table/table.js';
import { stopFollowers } from '../reading/topic-follower.js';
import { Telemetry } from './telemetry.js';

/**
 * A client for one cluster. Its producers, consumers, queues, tables and admin clients share its connections and
 * metadata. Create one per application, and close it on shutdown.
 *
 * @example
 * const client = new BarnabasClient({ bootstrap: '127.0.0.1:7600' });
 * await client.producer().send({ topic: 'orders', value: 'hello' });
 * await client.close();
 */
export class BarnabasClient {
  /** Low-level access to the cluster, for gateways, tools and libraries such as `SchemaSerde`. */
  readonly router: ClusterRouter;
  readonly #clientId: string;
  readonly #connector: Connector;
  readonly #ownsConnector: boolean;
  readonly #security: ClientSecurity | undefined;
  readonly #pool: NodePool;
  readonly #metadata: MetadataCache;
  readonly #producers = new Set<Producer>();
  readonly #consumers = new Set<Consumer>();
  readonly #tables = new Set<Table>();
  readonly #queues: QueueResources;
  readonly #telemetry: Telemetry | undefined;
  /** Keeps the process alive between connections, because the system timers do not. */
  readonly #keepAlive: NodeJS.Timeout | undefined;
  #areProducersClosed = false;
  #closing: Promise<void> | undefined;

  /** Creates a client, without waiting for a connection. Throws if an option is invalid. */
  constructor(given: ClientOptions) {
    const { bootstrap, connector, clientId, interceptors, tls, security, environment, ...rest } =
      resolveClientOptions(given);
    const { enableMetricsPush = connector === undefined, loopCloseWaitMs, ...options } = rest;
    // A client with injected timers is embedded in a larger program that does its own logging.
    const byDefault = environment?.timers === undefined ? consoleLogger() : silentLogger;
    const dependencies: Environment = { ...systemEnvironment(byDefault), ...environment };
    loopCloseWaits.set(dependencies, loopCloseWaitMs);
    this.#clientId = clientId ?? '';
    const { logger } = dependencies;
    this.#security = security === undefined ? undefined : clientSecurity(security, { logger });
    const secured = this.#security ?? { tls, interceptors: [] };
    this.#connector =
      connector ??
      createConnector({
        clientId,
        interceptors: [...secured.interceptors, ...interceptors],
        tls: secured.tls,
        limits: {
          ...limitsOf(options),
          hasAlternative: (address) => bootstrap.slice(0, -1).includes(address),
          alternativesOf: (address) => this.#metadata.alternativesOf(address),
        },
        logger,
      });
    this.#ownsConnector = connector === undefined;
    const waits = new WaitWarnings(dependencies);
    this.#pool = new NodePool({ bootstrap, connector: this.#connector, environment: dependencies, options, waits });
    const parts = { pool: this.#pool, environment: dependencies, options };
    this.#metadata = new MetadataCache({ ...parts, topics: 'asked' });
    this.router = new ClusterRouter({ ...parts, view: this.#metadata });
    this.#metadata.start();
    const { router } = this;
    this.#queues = queueResourcesOf(router);
    this.#telemetry = enableMetricsPush
      ? new Telemetry({ router, producers: this.#producers, consumers: this.#consumers })
      : undefined;
    this.#keepAlive = environment?.timers === undefined ? setInterval(() => undefined, KEEP_ALIVE_MS) : undefined;
  }

  /** @internal Replaces the credentials of the `security` option, for programs that read them from a file. */
  renewCredentials(security: NonNullable<ClientOptions['security']>): void {
    this.#security?.renew(security);
  }

  /** Creates a producer, which is closed with the client. Reuse it, so that records are batched. */
  producer(options: ProducerOptions = {}): Producer {
    this.#checkOpen();
    if (this.#producers.size >= MAX_IDLE_PRODUCERS) this.#suspendIdleProducers();
    const producer: Producer = new Producer(this.router, options, () => this.#producers.delete(producer));
    this.#producers.add(producer);
    return producer;
  }

  /** An application may create a producer for each record. A suspended one is freed once the application drops it. */
  #suspendIdleProducers(): void {
    for (const producer of this.#producers) {
      const onResumed = (): void => {
        if (!this.#areProducersClosed) this.#producers.add(producer);
        else void producer.close(0);
      };
      if (producer.suspend(onResumed)) this.#producers.delete(producer);
    }
  }

  /** Creates a consumer, which is closed with the client. Call `subscribe` or `assign` before reading. */
  consumer(options: ConsumerOptions = {}): Consumer {
    this.#checkOpen(this.#closing !== undefined);
    const { defaultApiTimeoutMs = this.router.options.defaultApiTimeoutMs } = options;
    const consumer: Consumer = new Consumer(
      this.router,
      { ...options, defaultApiTimeoutMs },
      {
        clientId: this.#clientId,
        onClosed: () => this.#consumers.delete(consumer),
      },
    );
    this.#consumers.add(consumer);
    return consumer;
  }

  /**
   * Opens a queue: a topic whose records are shared among workers and acknowledged individually. This is cheap, and a
   * queue that only sends need not be closed.
   */
  queue(name: string, options: QueueOptions = {}): Queue {
    this.#checkOpen();
    return new Queue(this.router, name, options);
  }

  /**
   * Loads a compacted topic into an in-memory table and keeps it up to date. Resolves once the table contains every
   * record acknowledged before the call.
   */
  async table(name: string, options: TableOptions = {}): Promise<Table> {
    this.#checkOpen();
    const retention =
      options.allowsExpiry === true
        ? undefined
        : new TableRetention(this.admin(), name, this.router.environment, options.allowsExpiry === undefined);
    const table: Table = new Table(this.router, name, options, () => this.#tables.delete(table), retention);
    this.#tables.add(table);
    try {
      await table.open();
      return table;
    } catch (error) {
      await table.close();
      throw error;
    }
  }

  /**
   * Runs a SELECT or other SQL statements (docs/sql.md) and yields each row as an object with one property per column.
   * A query with EMIT CHANGES runs until the caller exits the loop or aborts `signal`.
   */
  sql<Row = Record<string, unknown>>(text: string, options: SqlOptions = {}): AsyncGenerator<Row, void, undefined> {
    this.#checkOpen();
    return runSql(this.#pool, text, options) as AsyncGenerator<Row, void, undefined>;
  }

  /**
   * For readiness probes: resolves if a node accepts the client's credentials and reports a running broker. Otherwise it
   * rejects with the cause, within the timeout. It makes one small request, and needs no ACL.
   */
  async ping(options: PingOptions = {}): Promise<void> {
    this.#checkOpen(this.#closing !== undefined);
    await ping(this.#pool, this.router.environment, options);
  }

  /** Returns an interface for administering the cluster. It need not be closed. */
  admin(): Admin {
    this.#checkOpen();
    return new Admin(this.router);
  }

  /**
   * Yields the records of one key, oldest first, without scanning the partition. Requires key.index.enable on the
   * topic. Use the last record's offset, or -1 if there is none, as `expectedLastOffset` in a conditional append.
   */
  history(topic: string, key: RecordBytes, options?: HistoryOptions): AsyncGenerator<ConsumerRecord, void, undefined> {
    this.#checkOpen();
    return keyHistory(this.router, topic, key, options);
  }

  /**
   * Stops consuming, waits for running handlers and loop bodies, which may still send, then waits for pending records
   * and closes the connections, all within `timeoutMs`.
   */
  close(timeoutMs?: number): Promise<void> {
    return watchClose(this.router.environment, () => (this.#closing ??= this.#close(timeoutMs)));
  }

  async #close(timeoutMs: number | undefined): Promise<void> {
    this.#telemetry?.close();
    const remainingMs = countdown(this.router.environment.clock, timeoutMs ?? Number.POSITIVE_INFINITY);
    // Flush lingering records while the consumers shut down. Their handlers may still send, so senders close last.
    for (const producer of this.#producers) void producer.flush();
    await Promise.all([
      ...[...this.#consumers].map((consumer) => consumer.close(timeoutMs)),
      this.#queues.stopConsuming(timeoutMs),
    ]);
    this.#areProducersClosed = true;
    const senders = [this.#queues, ...this.#tables, ...this.#producers];
    await Promise.all(senders.map((sender) => sender.close(timeoutMs === undefined ? undefined : remainingMs())));
    stopFollowers(this.router);
    this.router.close();
    this.#metadata.close();
    this.#pool.close();
    if (this.#ownsConnector) this.#connector.close();
    this.#security?.close();
    clearInterval(this.#keepAlive);
  }

  /** Handlers that `close` is waiting for may still use the client. */
  #checkOpen(isClosed = this.#areProducersClosed): void {
    if (isClosed) throw new BarnabasError('INVALID_REQUEST', 'The client is closed');
  }
}

const MAX_IDLE_PRODUCERS = 32;
const KEEP_ALIVE_MS = 60_000;
/** An unresponsive node is detected after three intervals. */
const HEARTBEAT_INTERVAL_MS = 5_000;
const MIN_HEARTBEAT_INTERVAL_MS = 1_000;
const HEDGING_DELAY_MS = 250;

/** Through gateways, another attempt may reach another gateway, so the client gives up on a silent one sooner. */
function limitsOf({ route, requestTimeoutMs }: ConnectionOptions): Partial<ClientLimits> {
  if (route !== 'bootstrap') return { heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS };
  const intervalMs = Math.max(MIN_HEARTBEAT_INTERVAL_MS, Math.floor(requestTimeoutMs / 2));
  return { heartbeatIntervalMs: Math.min(HEARTBEAT_INTERVAL_MS, intervalMs), hedgingDelayMs: HEDGING_DELAY_MS };
}

function systemEnvironment(logger: Logger): Environment {
  return {
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger,
    metrics: noMetrics,
  };
}

export type { ClientInterceptor, ClientTls, Connector, Environment };
