import { MetadataDelta, changesBetween, emptyImage } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { assignmentChanges } from './assignments.js';

const NODE = 1;

type Body = NonNullable<internal.MetadataRecord['record']>;

const topic = (name: string, topicId: string): Body => ({ $case: 'topic', topic: { name, topicId } });
const partition = (topicId: string, number: number, replicas: number[]): Body => ({
  $case: 'partition',
  partition: internal.PartitionRecord.create({
    topicId,
    partition: number,
    replicas,
    isr: replicas,
    leader: replicas[0] ?? -1,
    leaderEpoch: 0,
    partitionEpoch: 0,
  }),
});
const partitionChange = (topicId: string, number: number, replicas: number[], leader: number): Body => ({
  $case: 'partitionChange',
  partitionChange: { topicId, partition: number, leader, isr: { ids: replicas }, replicas: { ids: replicas } },
});
const removeTopicRecord = (topicId: string): Body => ({ $case: 'removeTopic', removeTopic: { topicId } });
const config = (resourceType: number, resourceName: string, key: string, value: string): Body => ({
  $case: 'config',
  config: { resourceType, resourceName, key, value },
});

function after(base: MetadataImage, ...records: Body[]): { changes: ImageChanges; image: MetadataImage } {
  const delta = new MetadataDelta(base);
  for (const record of records) delta.replay({ record });
  return { changes: delta, image: delta.apply({ offset: base.offset + records.length, term: 1 }) };
}

function changesOf({ changes, image }: { changes: ImageChanges; image: MetadataImage }): string[] {
  const found = assignmentChanges(NODE, changes, image, () => ({ 'min.insync.replicas': 1 }));
  return found.map((change) =>
    change.kind === 'assign'
      ? `assign ${change.assignment.topicId}-${change.assignment.partition} leader ${change.assignment.leader}`
      : `unassign ${change.topicId}-${change.partition}${change.deleted ? ' deleted' : ''}`,
  );
}

const base = after(
  emptyImage,
  topic('orders', 'A'),
  partition('A', 0, [1, 2]),
  partition('A', 1, [2, 3]),
  partition('A', 2, [2, 1]),
);

describe('replica assignment changes derived from a metadata update', () => {
  it('a topic that is missing from a metadata snapshot is flagged as missing without a deletion record', () => {
    const image = emptyImage;
    const changes: ImageChanges = { ...changesBetween(base.image, image), isSnapshot: true };
    const found = assignmentChanges(NODE, changes, image, () => ({ 'min.insync.replicas': 1 }));
    expect(found).toMatchObject([
      { partition: 0, isMissingWithoutDeletion: true },
      { partition: 2, isMissingWithoutDeletion: true },
    ]);
  });

  it.each([
    [[2], true],
    [[3], true],
    [[2, 3], false],
  ])('a reassignment from [1, 2] to %j leaves only an unverified copy: %s', (replicas, expected) => {
    const { changes, image } = after(base.image, partitionChange('A', 0, replicas, replicas[0] ?? -1));
    const [change] = assignmentChanges(NODE, changes, image, () => ({ 'min.insync.replicas': 1 }));
    expect(change?.kind === 'unassign' && change.leavesUnverifiedCopy === true).toBe(expected);
  });

  it('a metadata update assigns every partition with a replica on this broker, whether leader or follower', () => {
    expect(changesOf(base)).toEqual(['assign A-0 leader 1', 'assign A-2 leader 2']);
  });

  it('a metadata update does not reassign partitions that have not changed', () => {
    expect(changesOf(after(base.image, partitionChange('A', 2, [1, 2], 1)))).toEqual(['assign A-2 leader 1']);
  });

  it('a metadata update unassigns replicas that moved away, and assigns those that moved to this broker', () => {
    expect(changesOf(after(base.image, partitionChange('A', 0, [2, 3], 2), partitionChange('A', 1, [1], 1)))).toEqual([
      'unassign A-0',
      'assign A-1 leader 1',
    ]);
  });

  it('a metadata update unassigns a deleted topic before it assigns a new topic with the same name', () => {
    const recreated = after(base.image, removeTopicRecord('A'), topic('orders', 'B'), partition('B', 0, [1]));
    expect(changesOf(recreated)).toEqual(['unassign A-0 deleted', 'unassign A-2 deleted', 'assign B-0 leader 1']);
  });

  it('a metadata update reassigns every partition that a configuration change affects', () => {
    const two = after(base.image, topic('other', 'C'), partition('C', 0, [1]));
    const topicChange = after(two.image, config(1, 'other', 'min.insync.replicas', '2'));
    expect(changesOf(topicChange)).toEqual(['assign C-0 leader 1']);
    const brokerChange = after(two.image, config(2, '', 'min.insync.replicas', '2'));
    expect(changesOf(brokerChange).sort()).toEqual([
      'assign A-0 leader 1',
      'assign A-2 leader 2',
      'assign C-0 leader 1',
    ]);
  });
});
