import { emptyImage, MetadataDelta } from '@barnabas/metadata';
import { internal, ruleKey } from '@barnabas/protocol';
import { metadataTree } from './metadata-tree.js';
import type { MetadataNode } from './metadata-tree.js';

const { ConfigRecordResourceType } = internal;
const TOPIC_ID = 'AAAAAAAAQAAAgAAAAAAAAA';
const CREDENTIAL = 'salt=c2FsdA==,stored_key=c3RvcmVk,server_key=c2VydmVy,iterations=4096';

function config(resourceType: internal.ConfigRecordResourceType, resourceName: string, key: string, value: string) {
  return { record: { $case: 'config' as const, config: { resourceType, resourceName, key, value } } };
}

function treeOf(...records: internal.MetadataRecord[]): MetadataNode {
  const delta = new MetadataDelta(emptyImage);
  for (const record of records) delta.replay(record);
  const position = { clusterId: 'C', nodeId: 1, directoryId: 'D', snapshotIndex: 0, lastIndex: 9, voters: [] };
  return metadataTree({ ...position, image: delta.apply({ offset: records.length, term: 1 }), problem: undefined });
}

function lookUp(node: MetadataNode, ...names: string[]): unknown {
  let current: MetadataNode | undefined = node;
  for (const name of names) current = current?.kind === 'directory' ? current.children.get(name) : undefined;
  return current?.kind === 'directory' ? [...current.children.keys()] : current?.value;
}

test('the metadata tree lists topics by name and by id, with partitions in numeric order', () => {
  const partition = (number: number) => {
    const state = { topicId: TOPIC_ID, partition: number, replicas: [1], isr: [1], leader: 1 };
    return { record: { $case: 'partition' as const, partition: internal.PartitionRecord.create(state) } };
  };
  const topic = { record: { $case: 'topic' as const, topic: { topicId: TOPIC_ID, name: 'clicks' } } };
  const tree = treeOf(topic, ...Array.from({ length: 11 }, (_, number) => partition(number)));
  expect(lookUp(tree, 'image', 'topics', 'byId')).toEqual([TOPIC_ID]);
  const names = lookUp(tree, 'image', 'topics', 'byName', 'clicks') as string[];
  expect(names.slice(8)).toEqual(['8', '9', '10', 'id', 'name']);
  expect(lookUp(tree, 'image', 'topics', 'byName', 'clicks', '10')).toMatchObject({ leader: 1, isr: [1] });
});

test('the metadata tree hides credentials, and shows the owner of a delegation token', () => {
  const token = 'owner=User%3Aalice,requester=User%3Aalice,renewers=,issued=1,expires=2,max=3';
  const tree = treeOf(
    config(ConfigRecordResourceType.USER, 'alice', 'SCRAM-SHA-256', CREDENTIAL),
    config(ConfigRecordResourceType.USER, 'token-1', 'SCRAM-SHA-256', CREDENTIAL),
    config(ConfigRecordResourceType.USER, 'token-1', 'delegation.token', token),
    config(ConfigRecordResourceType.USER, 'bob', 'key.of.a.later.version', 'who knows'),
  );
  expect(lookUp(tree, 'image', 'users', 'alice', 'SCRAM-SHA-256')).toBe('(hidden)');
  expect(lookUp(tree, 'image', 'users', 'bob', 'key.of.a.later.version')).toBe('(hidden)');
  expect(lookUp(tree, 'image', 'delegationTokens')).toEqual(['token-1']);
  expect(lookUp(tree, 'image', 'delegationTokens', 'token-1')).toMatchObject({ owner: 'User:alice', expiresAt: 2 });
});

test('the metadata tree escapes names that contain path syntax', () => {
  const rule = { resourceType: 'GROUP', patternType: 'LITERAL', resourceName: 'a/b', host: '*' } as const;
  const tree = treeOf(
    config(ConfigRecordResourceType.GROUP, '..', 'consumer.session.timeout.ms', '45000'),
    config(ConfigRecordResourceType.BROKER, '', 'message.max.bytes', '1000'),
    config(ConfigRecordResourceType.CLIENT_QUOTA, 'users/alice/clients/c1', 'producer_byte_rate', '1000'),
    config(ConfigRecordResourceType.ACL, '', ruleKey({ ...rule, principal: 'User:alice', operation: 'READ' }), 'ALLOW'),
  );
  expect(lookUp(tree, 'image', 'configs', 'group')).toEqual(['%2E%2E']);
  expect(lookUp(tree, 'image', 'configs', 'broker', '<default>', 'message.max.bytes')).toBe('1000');
  expect(lookUp(tree, 'image', 'clientQuotas')).toEqual(['users=alice,clients=c1']);
  expect(lookUp(tree, 'image', 'acls', 'GROUP', 'a%2Fb')).toMatchObject([{ principal: 'User:alice', allow: true }]);
});
