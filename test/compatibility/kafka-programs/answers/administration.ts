/** Requests that create, alter and describe topics and configs. */
import { waitFor } from '../../../support/until.js';
import { UNKNOWN_ID } from './asker.js';
import type { Asker, Request } from './asker.js';

const TOPIC = 'made';
const timeoutMs = 10_000;
const [OF_TOPIC, OF_BROKER, OF_GROUP] = [2, 4, 32];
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

export async function askAsAdministrator(asker: Asker): Promise<void> {
  const topicId = await asker.topic(TOPIC, 2);
  for (const [title, topic] of Object.entries(NEW_TOPICS)) {
    const topics = [{ name: 'other', numPartitions: 1, replicationFactor: 1, ...topic }];
    await asker.keep(title, 'createTopics', { topics, timeoutMs }, 4);
  }
  for (const name of [TOPIC, 'none']) {
    await asker.keep(name, 'createPartitions', { topics: [{ name, count: 2, assignments: null }], timeoutMs });
    await asker.keep(name, 'electLeaders', { topicPartitions: [{ topic: name, partitions: [0] }], timeoutMs });
  }
  await asker.keep('none', 'deleteTopics', { topics: [{ name: 'none' }], timeoutMs });
  for (const replicas of [null, [], [7], [1]]) {
    const request = { topics: [{ name: TOPIC, partitions: [{ replicas }] }], timeoutMs };
    await asker.keep(JSON.stringify(replicas), 'alterPartitionReassignments', request);
  }
  for (const version of [1, 8, 13]) {
    for (const names of [[TOPIC], [], ['a b'], [TOPIC, TOPIC]]) {
      await asker.keep(`${version} ${names.join()}`, 'metadata', { topics: names.map((name) => ({ name })) }, version);
    }
  }
  await asker.keep('by id', 'metadata', { topics: [{ name: null, topicId }] });
  await asker.keep('unknown id', 'metadata', { topics: [{ name: null, topicId: UNKNOWN_ID }] });
  const cursor = { topicName: TOPIC, partitionIndex: 1 };
  await asker.keep('one', 'describeTopicPartitions', { topics: [{ name: TOPIC }], responsePartitionLimit: 1 });
  await asker.keep('the rest', 'describeTopicPartitions', { topics: [{ name: TOPIC }], cursor });
  await asker.keep('unknown', 'unregisterBroker', { brokerId: 77 });
  for (const controllerId of [1, 77]) await asker.keep(`${controllerId}`, 'unregisterController', { controllerId });
  await asker.keep('any', 'streamsGroupTopologyDescriptionUpdate', { groupId: 'g', memberId: 'm' });
  await configure(asker);
}

async function configure(asker: Asker): Promise<void> {
  const alter = (title: string, configOperation: number, ...names: string[]) => {
    const configs = names.map((name) => ({
      name,
      configOperation,
      value: name === 'cleanup.policy' ? 'compact' : '1',
    }));
    const resources = [{ resourceType: OF_TOPIC, resourceName: TOPIC, configs }];
    return asker.keep(title, 'incrementalAlterConfigs', { resources });
  };
  await alter('append to a number', APPEND, 'retention.ms');
  await alter('one key twice', SET, 'retention.ms', 'retention.ms');
  await alter('append', APPEND, 'cleanup.policy');
  const describe = (resourceType: number, resourceName: string, key: string) => {
    const resources = [{ resourceType, resourceName, configurationKeys: [key] }];
    return asker.keep(`${resourceName} ${key}`, 'describeConfigs', { resources, includeSynonyms: true });
  };
  await waitFor('the new setting', async () => {
    const { results } = await describe(OF_TOPIC, TOPIC, 'cleanup.policy');
    return results[0]?.configs[0]?.value === 'delete,compact';
  });
  await describe(OF_TOPIC, TOPIC, 'max.compaction.lag.ms');
  await describe(OF_TOPIC, 'none', 'retention.ms');
  await describe(OF_BROKER, '1', 'replica.lag.time.max.ms');
  await describe(OF_GROUP, 'g', 'consumer.session.timeout.ms');
}
