/** The controller's core on its own, with manually advanced time. Each decision is applied immediately. */
import { SeededRandom } from '@barnabas/common';
import { announcedFeatures, randomUuid } from '@barnabas/metadata';
import type { BrokerImage, MetadataImage, PartitionImage } from '@barnabas/metadata';
import { internal, v1 } from '@barnabas/protocol';
import {
  BrokerSessions,
  ClusterControl,
  FullReplicas,
  Timeline,
  TopicControl,
  alterPartitions,
  bootstrapCluster,
  dueForUncleanElection,
  electLeaders,
  reportOffline,
} from '../core/index.js';
import type { ControllerSettings, Decision } from '../core/index.js';
import { controllerConfig, settingsOf } from '../config.js';

export const SESSION_TIMEOUT_MS = 100;

export class CoreCluster {
  readonly timeline = new Timeline();
  readonly sessions = new BrokerSessions(SESSION_TIMEOUT_MS);
  readonly full = new FullReplicas();
  readonly settings: ControllerSettings;
  readonly cluster: ClusterControl;
  readonly topics: TopicControl;
  now = 0;
  readonly #incarnations = new SeededRandom(2);

  constructor(settings: Partial<ControllerSettings> = {}) {
    const config = controllerConfig.parse({ 'node.id': 1, 'metadata.log.dir': 'metadata' });
    this.settings = { ...settingsOf(config), sessionTimeoutMs: SESSION_TIMEOUT_MS, ...settings };
    this.cluster = new ClusterControl(this.settings, this.sessions, this.full);
    this.topics = new TopicControl(this.settings, new SeededRandom(1), this.full.failed);
    this.run(bootstrapCluster(this.image, 'cluster'));
  }

  get image(): MetadataImage {
    return this.timeline.committed;
  }

  /** Commits a decision and returns its response. */
  run<R>({ units, response }: Decision<R>): R {
    for (const unit of units) {
      this.timeline.stage(unit, 1);
      this.timeline.commitStaged();
    }
    return response;
  }

  /** Commits all slices of a request and returns its response. */
  runSlices<R>(decide: (image: MetadataImage) => Decision<R>): R {
    for (;;) {
      const decision = decide(this.image);
      this.run(decision);
      if (decision.isUnfinished !== true) return decision.response;
    }
  }

  /** Commits the pending elections, and returns the number of records in each slice. */
  finishElections(): number[] {
    const sizes: number[] = [];
    while (this.cluster.hasPendingElections) {
      const decision = this.cluster.continueElections(this.image);
      this.run(decision);
      sizes.push(decision.units.length);
    }
    return sizes;
  }

  /** The automatic unclean elections that are due, if no broker can be asked for its log. */
  dueElections(): Decision<unknown> {
    const { defaults } = this.settings;
    const topics = dueForUncleanElection(this.image, defaults);
    if (topics.length === 0) return { units: [], response: [] };
    return electLeaders(this.image, { type: v1.ElectionType.UNCLEAN, topics }, defaults, this.full, {
      logsOf: () => new Map(),
      isAutomatic: true,
    });
  }

  /** Adds records as they are. */
  write(...records: internal.MetadataRecord[]): void {
    this.timeline.stage(records, 1);
    this.timeline.commitStaged();
  }

  registration(brokerId: number, change: Partial<internal.RegisterBrokerRequest> = {}): internal.RegisterBrokerRequest {
    const incarnationId = randomUuid(this.#incarnations);
    const endpoints = [{ name: 'CLIENT', host: `host-${brokerId}`, port: 7700 }];
    const features = announcedFeatures();
    const details = { clusterId: '', endpoints, rack: '', previousBrokerEpoch: -1, features, flushIntervalMessages: 1 };
    return { brokerId, incarnationId, ...details, ...change };
  }

  register(request: internal.RegisterBrokerRequest): internal.RegisterBrokerResponse {
    const response = this.runSlices((image) => this.cluster.register(image, request, this.now));
    this.sessions.recordContact({ id: request.brokerId, epoch: response.brokerEpoch }, 0, this.now);
    return response;
  }

  /** Sends a heartbeat for the broker's current registration, reporting that it has applied all metadata. */
  heartbeat(brokerId: number, change: Partial<internal.BrokerHeartbeatRequest> = {}): internal.BrokerHeartbeatResponse {
    const brokerEpoch = this.image.brokers.get(brokerId)?.epoch ?? -1;
    const metadataOffset = this.image.offset;
    const request = { brokerId, brokerEpoch, metadataOffset, wantFence: false, wantShutDown: false, ...change };
    const broker = this.cluster.registered(this.image, request.brokerId, request.brokerEpoch);
    this.sessions.recordContact(broker, request.metadataOffset, this.now);
    this.full.recordHeartbeat(brokerId, request.fullReplicas?.topics ?? []);
    if (request.wantShutDown && broker.inControlledShutdown && !this.cluster.hasPendingElections) {
      this.sessions.shutsDownAt(broker, this.image.offset, this.now);
    }
    return this.runSlices((image) => this.cluster.heartbeat(image, request, this.now));
  }

  /** Registers and unfences a broker. */
  join(brokerId: number, change: Partial<internal.RegisterBrokerRequest> = {}): void {
    this.register(this.registration(brokerId, change));
    this.heartbeat(brokerId);
  }

  expire(): readonly number[] {
    return this.run(this.cluster.expireSessions(this.image, this.now));
  }

  createTopic(name: string, change: Partial<v1.NewTopic> = {}): v1.CreateTopicsResult {
    const topics = [v1.NewTopic.create({ name, ...change })];
    const request = v1.CreateTopicsRequest.create({ topics });
    const [result] = this.run(this.topics.createTopics(this.image, request));
    if (result === undefined) throw new Error('Missing result for the topic');
    return result;
  }

  /** A topic with these replicas, all in sync. */
  writeTopic(name: string, ...replicaLists: readonly (readonly number[])[]): void {
    const topicId = `id of ${name}`;
    const records = replicaLists.map((list, partition): internal.MetadataRecord => {
      const [replicas, isr, leader] = [[...list], [...list], list[0] ?? -1];
      const record = internal.PartitionRecord.create({ topicId, partition, replicas, isr, leader });
      return { record: { $case: 'partition', partition: record } };
    });
    this.write({ record: { $case: 'topic', topic: { name, topicId } } }, ...records);
  }

  /** Proposes an ISR as the partition's leader, based on the partition's current state. */
  alterPartition(
    topic: string,
    partition: number,
    isr: readonly number[],
    change: Partial<internal.AlterPartitionEntry> = {},
    sender = this.partition(topic, partition).leader,
  ): internal.AlterPartitionResult {
    const { leaderEpoch, partitionEpoch } = this.partition(topic, partition);
    const topicId = this.image.topics.named(topic)?.id ?? '';
    const members = isr.map((id) => ({ brokerId: id, brokerEpoch: this.image.brokers.get(id)?.epoch ?? -1 }));
    const entry = { topicId, partition, leaderEpoch, partitionEpoch, isr: members, ...change };
    const [result] = this.run(alterPartitions(this.image, this.broker(sender), [entry], this.settings.defaults));
    if (result === undefined) throw new Error('Missing result for the partition');
    return result;
  }

  /** Reports a broker's replica of a partition as offline. */
  reportOffline(
    brokerId: number,
    topic: string,
    partition = 0,
    leaderEpoch = this.partition(topic, partition).leaderEpoch,
  ): void {
    const topicId = this.image.topics.named(topic)?.id ?? '';
    const replicas = [{ topicId, partition, leaderEpoch }];
    this.run(reportOffline(this.image, this.broker(brokerId), replicas, this.settings.defaults));
  }

  broker(id: number): BrokerImage {
    const broker = this.image.brokers.get(id);
    if (broker === undefined) throw new Error(`no broker ${id}`);
    return broker;
  }

  partition(topic: string, partition: number): PartitionImage {
    const state = this.image.topics.named(topic)?.partitions[partition];
    if (state === undefined) throw new Error(`no partition ${topic}-${partition}`);
    return state;
  }

  /** Formats a partition on one line: leader, leader epoch, ISR, and any eligible or offline replicas. */
  show(topic: string, partition = 0): string {
    const { leader, leaderEpoch, isr, eligibleLeaderReplicas, offlineReplicas } = this.partition(topic, partition);
    const details = [
      ...(eligibleLeaderReplicas.length === 0 ? [] : [`elr ${eligibleLeaderReplicas.join(',')}`]),
      ...(offlineReplicas.length === 0 ? [] : [`offline ${offlineReplicas.join(',')}`]),
    ];
    return [`leader ${leader} at ${leaderEpoch}, isr ${isr.join(',')}`, ...details].join(', ');
  }
}
