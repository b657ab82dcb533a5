/** Requests that create, alter and describe topics and configs. */
import { waitFor } from '../../../support/until.js';
import { UNKNOWN_ID } from './raw-kafka-client.js';
import type { RawKafkaClient, Request } from './raw-kafka-client.js';

const TOPIC = 'made';
const timeoutMs = 10_000;
const [TOPIC_RESOURCE, BROKER_RESOURCE, GROUP_RESOURCE] = [2, 4, 32];
const [SET, APPEND] = [0, 2];

type NewTopic = NonNullable<Request<'createTopics'>['topics']>[number];
const placed = (...brokerIds: number[]): NewTopic => ({
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [{ brokerIds }],
});
const NEW_TOPICS: Readonly<Record<string, NewTopic>> = {
  again: { name: TOPIC },
  'no partitions': { numPartitions: 0 },
  'no replicas': { replicationFactor: 0 },
  'too many replicas': { replicationFactor: 2 },
  'a space': { name: 'a b' },
  'no name': { name: '' },
  'a long name': { name: 'x'.repeat(250) },
  'a dot': { name: 'a.b' },
  'an underscore for that dot': { name: 'a_b' },
  'unknown key': { configs: [{ name: 'x', value: '1' }] },
  'wrong value': { configs: [{ name: 'retention.ms', value: 'x' }] },
  'counts and replicas': { assignments: [{ brokerIds: [1] }] },
  'unknown broker': placed(7),
  'one broker twice': placed(1, 1),
};

export async function sendAdminRequests(kafkaClient: RawKafkaClient): Promise<void> {
  const topicId = await kafkaClient.topic(TOPIC, 2);
  for (const [title, topic] of Object.entries(NEW_TOPICS)) {
    const topics = [{ name: 'other', numPartitions: 1, replicationFactor: 1, ...topic }];
    await kafkaClient.keep(title, 'createTopics', { topics, timeoutMs }, 4);
  }
  for (const name of [TOPIC, 'none']) {
    await kafkaClient.keep(name, 'createPartitions', { topics: [{ name, count: 2, assignments: null }], timeoutMs });
    await kafkaClient.keep(name, 'electLeaders', { topicPartitions: [{ topic: name, partitions: [0] }], timeoutMs });
  }
  await kafkaClient.keep('none', 'deleteTopics', { topics: [{ name: 'none' }], timeoutMs });
  for (const replicas of [null, [], [7], [1]]) {
    const request = { topics: [{ name: TOPIC, partitions: [{ replicas }] }], timeoutMs };
    await kafkaClient.keep(JSON.stringify(replicas), 'alterPartitionReassignments', request);
  }
  for (const version of [1, 8, 13]) {
    for (const names of [[TOPIC], [], ['a b'], [TOPIC, TOPIC]]) {
      await kafkaClient.keep(
        `${version} ${names.join()}`,
        'metadata',
        { topics: names.map((name) => ({ name })) },
        version,
      );
    }
  }
  await kafkaClient.keep('by id', 'metadata', { topics: [{ name: null, topicId }] });
  await kafkaClient.keep('unknown id', 'metadata', { topics: [{ name: null, topicId: UNKNOWN_ID }] });
  const cursor = { topicName: TOPIC, partitionIndex: 1 };
  await kafkaClient.keep('one', 'describeTopicPartitions', { topics: [{ name: TOPIC }], responsePartitionLimit: 1 });
  await kafkaClient.keep('the rest', 'describeTopicPartitions', { topics: [{ name: TOPIC }], cursor });
  await kafkaClient.keep('unknown', 'unregisterBroker', { brokerId: 77 });
  for (const controllerId of [1, 77])
    await kafkaClient.keep(`${controllerId}`, 'unregisterController', { controllerId });
  await kafkaClient.keep('any', 'streamsGroupTopologyDescriptionUpdate', { groupId: 'g', memberId: 'm' });
  await configure(kafkaClient);
}

async function configure(kafkaClient: RawKafkaClient): Promise<void> {
  const alter = (title: string, configOperation: number, ...names: string[]) => {
    const configs = names.map((name) => ({
      name,
      configOperation,
      value: name === 'cleanup.policy' ? 'compact' : '1',
    }));
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: TOPIC, configs }];
    return kafkaClient.keep(title, 'incrementalAlterConfigs', { resources });
  };
  await alter('append to a number', APPEND, 'retention.ms');
  await alter('one key twice', SET, 'retention.ms', 'retention.ms');
  await alter('append', APPEND, 'cleanup.policy');
  const describe = (resourceType: number, resourceName: string, key: string) => {
    const resources = [{ resourceType, resourceName, configurationKeys: [key] }];
    return kafkaClient.keep(`${resourceName} ${key}`, 'describeConfigs', { resources, includeSynonyms: true });
  };
  await waitFor('the new setting', async () => {
    const { results } = await describe(TOPIC_RESOURCE, TOPIC, 'cleanup.policy');
    return results[0]?.configs[0]?.value === 'delete,compact';
  });
  await describe(TOPIC_RESOURCE, TOPIC, 'max.compaction.lag.ms');
  await describe(TOPIC_RESOURCE, 'none', 'retention.ms');
  await describe(BROKER_RESOURCE, '1', 'replica.lag.time.max.ms');
  await describe(GROUP_RESOURCE, 'g', 'consumer.session.timeout.ms');
}
