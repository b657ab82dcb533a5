/**
 * One broker process, from start to exit: the real replica node on a simulated disk. Its timers, calls and streams end
 * with it on a power loss.
 *
 * Replaces only the composition root (broker.ts). Metadata arrives as deltas of the real image, and streams and calls
 * go to the real handlers.
 */
import { hasValueFiles } from '../disk/mounted-value-files.js';
import {
  BrokerMetrics,
  ReplicaNode,
  ReplicaPublisher,
  TopicConfigs,
  brokerConfigEntries,
  deleteRecords,
  FetchStream,
  listOffsets,
} from '@barnabas/broker/parts';
import { MemoryBudget, noMetrics } from '@barnabas/common';
import type { Logger, ServerTimers } from '@barnabas/common';
import { openLogDisks, openLogManager } from '@barnabas/log';
import type { LogConfig, LogManager, LogManagerOptions } from '@barnabas/log';
import { changesBetween, configuredBroker, emptyImage } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, LOCAL_PEER, UNMETERED } from '@barnabas/rpc';
import type { Caller } from '@barnabas/rpc';
import type { StoreFactory } from '@barnabas/store';
import { planLoad } from '../cluster/load.js';
import { SimulatedSlicer, SimulatedWorkers } from '../cluster/nodes/event-loop.js';
import { MountedFactory } from '../disk/mounted-factory.js';
import { Scope } from '../kernel/scheduler.js';
import { NODE_ID } from './fake-controller.js';
import type { Link } from './link.js';
import { LOG_DIRECTORIES } from './plan.js';
import type { BrokerBug } from './injected-bugs/injected-bug.js';
import type { BrokerEnvironment } from './environment.js';

export type ProduceLink = Link<v1.ProduceStreamRequest, v1.ProduceStreamResponse>;
export type FetchLink = Link<v1.FetchRequest, v1.FetchResponse>;

const CALLER: Caller = {
  principal: ANONYMOUS_PRINCIPAL,
  clientId: '',
  listener: '',
  address: LOCAL_PEER,
  gateway: undefined,
};

/** Uses segments far below the configurable minimum, so that a short run has many. */
class SmallSegments extends TopicConfigs {
  constructor(
    broker: ConstructorParameters<typeof TopicConfigs>[0],
    private readonly segmentBytes: number,
  ) {
    super(broker);
  }

  override logConfig(topic: string): LogConfig {
    return { ...super.logConfig(topic), segmentBytes: this.segmentBytes };
  }
}

export class BrokerProcess {
  /** Defined once they are open. */
  logs: LogManager | undefined;
  readonly #scope: Scope;
  readonly #publisher: ReplicaPublisher;
  readonly #configs: TopicConfigs;
  readonly #links = new Set<{ readonly isOver: boolean; serverDied(): void; abort(): void }>();
  readonly #pendingMetadata: { readonly changes: ImageChanges; readonly image: MetadataImage }[] = [];
  #image: MetadataImage;
  #node: ReplicaNode | undefined;
  #isServing = false;
  #stopping = false;

  constructor(
    private readonly world: BrokerEnvironment,
    incarnation: number,
    private readonly bug: BrokerBug,
  ) {
    const { plan, scheduler, metadataController } = world;
    this.#scope = new Scope(scheduler, `broker#${incarnation}`);
    this.#configs = new SmallSegments(configuredBroker(NODE_ID, brokerConfigEntries(plan.config)), plan.segmentBytes);
    this.#publisher = new ReplicaPublisher(NODE_ID, this.#configs);
    this.#image = metadataController.image;
    this.#publisher.publish(changesBetween(emptyImage, this.#image), this.#image);
  }

  /** Undefined until the log directory is open. */
  get node(): ReplicaNode | undefined {
    return this.#node;
  }

  get isAlive(): boolean {
    return !this.#scope.isOver;
  }

  get isServing(): boolean {
    return this.#isServing;
  }

  /** Whether the broker is serving and has not been asked to stop. */
  get isSettled(): boolean {
    return this.#isServing && !this.#stopping;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** Nothing here waits for metadata. */
  async waitFor(condition: (image: MetadataImage) => boolean): Promise<boolean> {
    return condition(this.#image);
  }

  /** Rejects if a disk error prevents startup, in which case a real broker exits. */
  async start(): Promise<void> {
    const { plan, scheduler, rng } = this.world;
    const clock = scheduler.clock(() => this.world.skewMs);
    const scope = this.#scope;
    const { budgetBytes, longSteps } = planLoad(rng, false);
    const memory = new MemoryBudget(budgetBytes, scope);
    const timers: ServerTimers = {
      after: (delayMs, callback) => scope.after(delayMs, callback),
      slicer: new SimulatedSlicer(this.world, scope, longSteps),
      workers: new SimulatedWorkers(this.world, scope, memory),
    };
    this.#node = await ReplicaNode.open({
      config: plan.config,
      environment: { clock, timers, memory, random: rng, logger: this.#logger(), metrics: noMetrics },
      openLogs: (options) => this.#openLogs(options),
      configs: this.#configs,
      publisher: this.#publisher,
      follower: this,
      metrics: new BrokerMetrics(noMetrics),
      allocateProducerIds: async () => ({ firstProducerId: this.world.metadataController.producerId(), count: 1 }),
      // There is only one broker, so there is no replication.
      replication: {
        openStream: () => undefined,
        controller: {
          alterPartition: () => Promise.reject(notServing()),
          reportOfflineReplicas: () => Promise.reject(notServing()),
        },
        brokerEpoch: () => 0,
      },
      controller: { createInternalTopic: () => Promise.reject(notServing()) },
      // There are no groups either.
      assignors: [],
      confirmLeadership: () => undefined,
      onFault: (fault) => this.world.fail(fault),
    });
    await this.#node.begin();
    this.#isServing = true;
  }

  /** Shuts down gracefully, as far as the disk allows. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#node?.drain();
    this.#isServing = false;
    await this.#node?.close();
  }

  /** Stops the process immediately. The caller is responsible for the disk. */
  die(): void {
    this.#isServing = false;
    this.#scope.end();
    for (const link of this.#links) link.serverDied();
    this.#links.clear();
  }

  /** Queues a metadata change for delivery to this broker. */
  publishMetadata(changes: ImageChanges, image: MetadataImage): void {
    this.#pendingMetadata.push({ changes, image });
    if (this.#pendingMetadata.length === 1) this.#scheduleMetadataDelivery();
  }

  produceStream(link: ProduceLink, observe: (message: v1.ProduceStreamResponse) => void): void {
    this.#accept(
      link,
      // A simulated message is shared with its sender, so the broker must not keep its buffer.
      (end, { produce }) => produce.produceStream(end, { caller: CALLER, peer: LOCAL_PEER, memory: UNMETERED }),
      observe,
    );
  }

  fetchStream(link: FetchLink, observe: (message: v1.FetchResponse) => void): void {
    this.#accept(
      link,
      (end, { reads }) => void new FetchStream(end, reads, () => undefined, CALLER, UNMETERED),
      observe,
    );
  }

  listOffsets(request: v1.ListOffsetsRequest): Promise<v1.ListOffsetsResponse> {
    return listOffsets(request, this.#requireServing().reads, { timeoutMs: undefined });
  }

  deleteRecords(request: v1.DeleteRecordsRequest): Promise<v1.DeleteRecordsResponse> {
    return deleteRecords(request, this.#requireServing().deletion);
  }

  /** Returns a random open stream, if there is one. */
  randomLink(): { abort(): void } | undefined {
    for (const link of this.#links) if (link.isOver) this.#links.delete(link);
    return this.#links.size === 0 ? undefined : this.world.rng.pick([...this.#links]);
  }

  #accept<Request, Response>(
    link: Link<Request, Response>,
    handle: (end: ReturnType<Link<Request, Response>['server']>, serving: ReplicaNode['serving']) => void,
    observe: (message: Response) => void,
  ): void {
    this.#links.add(link);
    const { rng, plan } = this.world;
    const accept = (): void => {
      const end = link.server((message) => this.world.runCheck(() => observe(message)));
      if (this.#node !== undefined && this.#isServing) handle(end, this.#node.serving);
      else end.end(notServing());
    };
    this.#scope.after(rng.between(0, plan.networkLatencyMs), accept, 'accepts a stream');
  }

  #requireServing(): ReplicaNode['serving'] {
    if (this.#node === undefined || !this.#isServing) throw notServing();
    return this.#node.serving;
  }

  #openLogs(options: LogManagerOptions): Promise<LogManager> {
    const { disk, rng } = this.world;
    const mounted = new MountedFactory(disk, this.#scope);
    const factory = this.bug.files?.(mounted, this.world) ?? mounted;
    const idleCloseMs = rng.between(50, 5000);
    // This makes some logs alternate between the journal and their own syncs.
    const minJournaledWrites = 1 + (idleCloseMs % 3);
    // One broker process may write value files that the next one only reads.
    const minValueFileBytes = hasValueFiles(idleCloseMs) ? 300 : Infinity;
    const limits = {
      ...options.limits,
      eagerDatabases: idleCloseMs % 4,
      idleCloseMs,
      maxWriteBytes: 1000,
      minJournaledWrites,
      minValueFileBytes,
      ...this.bug.limits,
    };
    // The hook for encryption is the only one above the journal. It also wraps the checkpoints' factory, which has no resume().
    const encrypt = (stores: StoreFactory): StoreFactory =>
      ('resume' in stores ? this.bug.journaled?.(stores, this.world) : undefined) ?? stores;
    const features = {
      mayUseValueFiles: () => true,
      mayUseJournalLedger: () => true,
      mayUseStateCheckpoints: () => true,
    };
    const all = { ...options, factory, limits, encrypt, ...features };
    const opening = this.world.plan.hasLogMoves
      ? openLogDisks({ ...all, moreDirectories: LOG_DIRECTORIES.slice(1) })
      : openLogManager(all);
    return opening.then((logs) => (this.logs = this.bug.logs?.(logs, this.world) ?? logs));
  }

  #scheduleMetadataDelivery(): void {
    this.#scope.after(
      this.world.rng.between(0, this.world.plan.networkLatencyMs),
      () => {
        const pendingMetadata = this.#pendingMetadata.shift();
        if (pendingMetadata === undefined) return;
        this.#image = pendingMetadata.image;
        this.#publisher.publish(pendingMetadata.changes, pendingMetadata.image);
        if (this.#pendingMetadata.length > 0) this.#scheduleMetadataDelivery();
      },
      'receives metadata',
    );
  }

  #logger(): Logger {
    const logAt = (level: string) => (message: string, facts?: Readonly<Record<string, unknown>>) => {
      const error = facts?.error instanceof Error ? ` (${facts.error.message})` : '';
      this.world.trace.note(`  ${level} ${message}${error}`);
      if (message.startsWith('Moved a partition log')) this.world.counters.count('logs moved');
      if (level !== 'info') this.world.counters.count(`${level}: ${message}`);
    };
    const logger: Logger = {
      debug: (message) => {
        if (message.includes('from its checkpoint')) this.world.counters.count('logs resumed from a checkpoint');
      },
      info: logAt('info'),
      warn: logAt('warn'),
      error: logAt('error'),
      child: () => logger,
    };
    return logger;
  }
}

function notServing(): BarnabasError {
  return new BarnabasError('BROKER_NOT_AVAILABLE', 'the broker is starting or stopping');
}
