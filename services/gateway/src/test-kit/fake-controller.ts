/**
 * A fake controller for the gateway's tests, without Raft. Tests write its in-memory metadata log, which any number of
 * streams can follow.
 */
import { errorToProto, BarnabasError, internal, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import type { MessageStream, ServiceRegistration } from '@barnabas/rpc';

export const CLUSTER_ID = 'test-cluster-000000000';

type Follower = MessageStream<never, internal.FollowMetadataResponse>;
type RecordBody = NonNullable<internal.MetadataRecord['record']>;

export class FakeController {
  readonly #records: internal.MetadataRecord[] = [];
  readonly #followers = new Set<Follower>();
  readonly #topicIds = new Map<string, string>();
  #topicsCreated = 0;
  /** Handles topic auto-creation. If undefined, auto-creation is rejected. */
  autoCreate: ((name: string) => void) | undefined;
  /** Delays the response to an auto-creation. The topic appears in the log immediately. */
  autoCreateAnswer: Promise<void> | undefined;
  /** The admin requests that were forwarded to this controller. */
  readonly adminRequests: string[] = [];

  constructor() {
    this.write({ $case: 'clusterId', clusterId: { clusterId: CLUSTER_ID } });
  }

  readonly services: readonly ServiceRegistration[] = [
    service(internal.ControllerServiceDefinition, {
      ...rejectAll(internal.ControllerServiceDefinition),
      describeQuorum: async () =>
        internal.DescribeQuorumResponse.create({ clusterId: CLUSTER_ID, leaderId: 1, term: 1 }),
      followMetadata: ({ fromOffset }, stream) => {
        this.#followers.add(stream);
        stream.handle({ onMessage() {}, onClose: () => this.#followers.delete(stream) });
        stream.write(this.#from(fromOffset));
      },
      autoCreateTopics: async ({ names }) => {
        for (const name of names) this.autoCreate?.(name);
        await this.autoCreateAnswer;
        const results = names.map((name) => ({
          name,
          topicId: this.#topicIds.get(name) ?? '',
          partitions: 0,
          replicationFactor: 0,
          error: this.#topicIds.has(name) ? undefined : errorToProto(noAutoCreation(name)),
        }));
        return { results, metadataOffset: this.#records.length };
      },
    }),
    service(v1.AdminServiceDefinition, {
      ...rejectAll(v1.AdminServiceDefinition),
      createTopics: async ({ topics }) => {
        this.adminRequests.push(...topics.map(({ name }) => `create ${name}`));
        return { results: [], metadataOffset: this.#records.length };
      },
    }),
  ];

  registerBroker(id: number, host: string, port: number): void {
    const endpoints = [{ name: 'CLIENT', host, port }];
    const brokerEpoch = this.#records.length;
    this.write({
      $case: 'registerBroker',
      registerBroker: internal.RegisterBrokerRecord.create({
        brokerId: id,
        incarnationId: `${id}`,
        brokerEpoch,
        endpoints,
      }),
    });
  }

  /** A topic with a partition for each leader. */
  createTopic(name: string, leaders: readonly number[]): void {
    this.write(...this.#creation(name, leaders));
  }

  setConfig(topic: string, key: string, value: string): void {
    const resourceType = internal.ConfigRecordResourceType.TOPIC;
    this.write({ $case: 'config', config: { resourceType, resourceName: topic, key, value } });
  }

  deleteTopic(name: string): void {
    this.write(this.#removal(name));
  }

  /** Deletes and recreates a topic in one batch of the log. */
  recreateTopic(name: string, leaders: readonly number[]): void {
    this.write(this.#removal(name), ...this.#creation(name, leaders));
  }

  /** -1 for no leader. */
  moveLeader(name: string, partition: number, leader: number): void {
    const topicId = this.#topicIds.get(name) ?? '';
    const replicas = leader < 0 ? undefined : { ids: [leader] };
    this.write({
      $case: 'partitionChange',
      partitionChange: { topicId, partition, leader, isr: replicas, replicas },
    });
  }

  write(...facts: readonly RecordBody[]): void {
    const baseOffset = this.#records.length;
    this.#records.push(...facts.map((record) => ({ record })));
    for (const follower of this.#followers) follower.write(this.#from(baseOffset));
  }

  #creation(name: string, leaders: readonly number[]): RecordBody[] {
    this.#topicsCreated += 1;
    const topicId = Buffer.from(`topic-id-${String(this.#topicsCreated).padStart(7, '0')}`).toString('base64url');
    this.#topicIds.set(name, topicId);
    const partitions = leaders.map(
      (leader, partition): RecordBody => ({
        $case: 'partition',
        partition: internal.PartitionRecord.create({ topicId, partition, replicas: [leader], isr: [leader], leader }),
      }),
    );
    return [{ $case: 'topic', topic: { name, topicId } }, ...partitions];
  }

  #removal(name: string): RecordBody {
    const topicId = this.#topicIds.get(name) ?? '';
    this.#topicIds.delete(name);
    return { $case: 'removeTopic', removeTopic: { topicId } };
  }

  #from(baseOffset: number): internal.FollowMetadataResponse {
    const records = { baseOffset, records: this.#records.slice(baseOffset), endOffset: this.#records.length, term: 1 };
    return { clusterId: CLUSTER_ID, leaderId: 1, voters: [], part: { $case: 'records', records } };
  }
}

function noAutoCreation(name: string): BarnabasError {
  return new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name} is not created automatically`);
}
