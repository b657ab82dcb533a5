/** Offset requests, and the requests of a classic-protocol member with client-side assignment. */
import { waitFor } from '../../../support/until.js';
import type { RawKafkaClient, Request } from './raw-kafka-client.js';

const TOPIC = 'read';
/** The last version that uses topic names. */
const BY_NAME = 9;
const NO_BYTES = Buffer.alloc(0);

export async function sendGroupRequests(kafkaClient: RawKafkaClient): Promise<void> {
  await kafkaClient.topic(TOPIC, 2);
  for (const groupId of ['alone', 'members', 'none']) {
    await waitFor(`the coordinator of ${groupId}`, async () => {
      await kafkaClient.request('findCoordinator', { keyType: 0, coordinatorKeys: [groupId] });
      const { groups } = await kafkaClient.request('offsetFetch', { groups: [{ groupId, topics: null }] });
      return groups[0]?.errorCode === 0;
    });
  }
  await keepOffsets(kafkaClient, 'alone');
  await join(kafkaClient, 'members');
}

function commit(kafkaClient: RawKafkaClient, title: string, terms: Request<'offsetCommit'>, place = {}, name = TOPIC) {
  const partitions = [{ committedOffset: 2, committedLeaderEpoch: 0, committedMetadata: 'm', ...place }];
  const request = { generationIdOrMemberEpoch: -1, topics: [{ name, partitions }], ...terms };
  return kafkaClient.keep(title, 'offsetCommit', request, BY_NAME);
}

async function keepOffsets(kafkaClient: RawKafkaClient, groupId: string): Promise<void> {
  const some = [
    { name: TOPIC, partitionIndexes: [0, 1, 7] },
    { name: 'none', partitionIndexes: [0] },
  ];
  const fetch = (title: string, topics: typeof some | null = some) =>
    kafkaClient.keep(title, 'offsetFetch', { groups: [{ groupId, topics }] }, BY_NAME);
  await fetch('of no group');
  await commit(kafkaClient, 'first', { groupId });
  await fetch('some');
  await fetch('all', null);
  await commit(kafkaClient, 'unknown topic', { groupId }, {}, 'none');
  await commit(kafkaClient, 'unknown partition', { groupId }, { partitionIndex: 7 });
  await commit(kafkaClient, 'long metadata', { groupId }, { committedMetadata: 'x'.repeat(5_000) });
  await commit(kafkaClient, 'beyond the end', { groupId }, { committedMetadata: null, committedOffset: 999 });
  await commit(kafkaClient, 'unknown member', { groupId, generationIdOrMemberEpoch: 3, memberId: 'm' });
  await fetch('beyond the end');
  for (const id of [groupId, 'none']) {
    const topics = ['none', TOPIC].map((name) => ({ name, partitions: [{ partitionIndex: 0 }] }));
    await kafkaClient.keep(id, 'offsetDelete', { groupId: id, topics });
  }
  for (const version of [5, 6])
    await kafkaClient.keep(`${version} none`, 'describeGroups', { groups: ['none'] }, version);
  await kafkaClient.keep('none', 'deleteGroups', { groupsNames: ['none'] });
}

async function join(kafkaClient: RawKafkaClient, groupId: string): Promise<void> {
  const protocols = [{ name: 'p', metadata: NO_BYTES }];
  const joining = { groupId, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 5_000, protocolType: 'own', protocols };
  // In this version a member gets its id and joins in one request.
  const enter = (title: string, terms: Request<'joinGroup'>) =>
    kafkaClient.keep(title, 'joinGroup', { ...joining, ...terms }, 3);
  await enter('no group', { groupId: '' });
  await enter('unknown member', { memberId: 'm' });
  const { memberId, generationId } = await enter('first', {});
  const member = { groupId, generationId, memberId };
  const committer = { groupId, generationIdOrMemberEpoch: generationId, memberId };
  await kafkaClient.keep('before the assignment', 'heartbeat', member);
  await commit(kafkaClient, 'before the assignment', committer);
  const assignments = [{ memberId, assignment: NO_BYTES }];
  const wrong = { 'later generation': { generationId: generationId + 5 }, 'unknown member': { memberId: 'm' } };
  for (const [title, terms] of Object.entries({ ...wrong, first: {}, again: {} })) {
    await kafkaClient.keep(title, 'syncGroup', {
      ...member,
      protocolType: 'own',
      protocolName: 'p',
      assignments,
      ...terms,
    });
    await kafkaClient.keep(title, 'heartbeat', { ...member, ...terms });
  }
  await enter('another type', { protocolType: 'other' });
  await enter('another protocol', { protocols: [{ name: 'q', metadata: NO_BYTES }] });
  await commit(kafkaClient, 'member', committer);
  await commit(kafkaClient, 'later generation', { ...committer, generationIdOrMemberEpoch: generationId + 5 });
  await commit(kafkaClient, 'no member', { groupId });
  await kafkaClient.keep('with a member', 'deleteGroups', { groupsNames: [groupId] });
  await kafkaClient.keep('with a member', 'describeGroups', { groups: [groupId] });
  await kafkaClient.keep('unknown member', 'leaveGroup', { groupId, members: [{ memberId: 'm' }] });
  await kafkaClient.keep('member', 'leaveGroup', { groupId, members: [{ memberId }] });
  await kafkaClient.keep('that has left', 'heartbeat', member);
  await kafkaClient.keep('without members', 'deleteGroups', { groupsNames: [groupId] });
}
