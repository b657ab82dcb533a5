/** Offset requests, and the requests of a classic-protocol member with client-side assignment. */
import { waitFor } from '../../../support/until.js';
import type { Asker, Request } from './asker.js';

const TOPIC = 'read';
/** The last version that uses topic names. */
const BY_NAME = 9;
const NOTHING = Buffer.alloc(0);

export async function askAsGroups(asker: Asker): Promise<void> {
  await asker.topic(TOPIC, 2);
  for (const groupId of ['alone', 'members', 'none']) {
    await waitFor(`the coordinator of ${groupId}`, async () => {
      await asker.ask('findCoordinator', { keyType: 0, coordinatorKeys: [groupId] });
      const { groups } = await asker.ask('offsetFetch', { groups: [{ groupId, topics: null }] });
      return groups[0]?.errorCode === 0;
    });
  }
  await keepOffsets(asker, 'alone');
  await join(asker, 'members');
}

function commit(asker: Asker, title: string, terms: Request<'offsetCommit'>, place = {}, name = TOPIC) {
  const partitions = [{ committedOffset: 2, committedLeaderEpoch: 0, committedMetadata: 'm', ...place }];
  const request = { generationIdOrMemberEpoch: -1, topics: [{ name, partitions }], ...terms };
  return asker.keep(title, 'offsetCommit', request, BY_NAME);
}

async function keepOffsets(asker: Asker, groupId: string): Promise<void> {
  const some = [
    { name: TOPIC, partitionIndexes: [0, 1, 7] },
    { name: 'none', partitionIndexes: [0] },
  ];
  const fetch = (title: string, topics: typeof some | null = some) =>
    asker.keep(title, 'offsetFetch', { groups: [{ groupId, topics }] }, BY_NAME);
  await fetch('of no group');
  await commit(asker, 'first', { groupId });
  await fetch('some');
  await fetch('all', null);
  await commit(asker, 'unknown topic', { groupId }, {}, 'none');
  await commit(asker, 'unknown partition', { groupId }, { partitionIndex: 7 });
  await commit(asker, 'long metadata', { groupId }, { committedMetadata: 'x'.repeat(5_000) });
  await commit(asker, 'beyond the end', { groupId }, { committedMetadata: null, committedOffset: 999 });
  await commit(asker, 'unknown member', { groupId, generationIdOrMemberEpoch: 3, memberId: 'm' });
  await fetch('beyond the end');
  for (const id of [groupId, 'none']) {
    const topics = ['none', TOPIC].map((name) => ({ name, partitions: [{ partitionIndex: 0 }] }));
    await asker.keep(id, 'offsetDelete', { groupId: id, topics });
  }
  for (const version of [5, 6]) await asker.keep(`${version} none`, 'describeGroups', { groups: ['none'] }, version);
  await asker.keep('none', 'deleteGroups', { groupsNames: ['none'] });
}

async function join(asker: Asker, groupId: string): Promise<void> {
  const protocols = [{ name: 'p', metadata: NOTHING }];
  const joining = { groupId, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 5_000, protocolType: 'own', protocols };
  // In this version a member gets its id and joins in one request.
  const enter = (title: string, terms: Request<'joinGroup'>) =>
    asker.keep(title, 'joinGroup', { ...joining, ...terms }, 3);
  await enter('no group', { groupId: '' });
  await enter('unknown member', { memberId: 'm' });
  const { memberId, generationId } = await enter('first', {});
  const member = { groupId, generationId, memberId };
  const committer = { groupId, generationIdOrMemberEpoch: generationId, memberId };
  await asker.keep('before the assignment', 'heartbeat', member);
  await commit(asker, 'before the assignment', committer);
  const assignments = [{ memberId, assignment: NOTHING }];
  const wrong = { 'later generation': { generationId: generationId + 5 }, 'unknown member': { memberId: 'm' } };
  for (const [title, terms] of Object.entries({ ...wrong, first: {}, again: {} })) {
    await asker.keep(title, 'syncGroup', { ...member, protocolType: 'own', protocolName: 'p', assignments, ...terms });
    await asker.keep(title, 'heartbeat', { ...member, ...terms });
  }
  await enter('another type', { protocolType: 'other' });
  await enter('another protocol', { protocols: [{ name: 'q', metadata: NOTHING }] });
  await commit(asker, 'member', committer);
  await commit(asker, 'later generation', { ...committer, generationIdOrMemberEpoch: generationId + 5 });
  await commit(asker, 'no member', { groupId });
  await asker.keep('with a member', 'deleteGroups', { groupsNames: [groupId] });
  await asker.keep('with a member', 'describeGroups', { groups: [groupId] });
  await asker.keep('unknown member', 'leaveGroup', { groupId, members: [{ memberId: 'm' }] });
  await asker.keep('member', 'leaveGroup', { groupId, members: [{ memberId }] });
  await asker.keep('that has left', 'heartbeat', member);
  await asker.keep('without members', 'deleteGroups', { groupsNames: [groupId] });
}
