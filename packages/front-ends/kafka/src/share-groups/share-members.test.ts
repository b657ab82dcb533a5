import { VirtualTime } from '@barnabas/common';
import { createConnector, LocalNetwork } from '@barnabas/rpc';
import { ShareMembers } from './share-members.js';

const UNKNOWN_MEMBER_ID = 25;

test('returns the heartbeat interval to a share group member, and expires it after the session timeout', async () => {
  const time = new VirtualTime();
  const members = new ShareMembers(time, { heartbeatIntervalMs: 1_000, sessionTimeoutMs: 10_000 });
  // The channel is never used for a member without topics.
  const channel = createConnector({ local: new LocalNetwork() }).channel('127.0.0.1:1');
  const beat = async (memberEpoch: number) => {
    const request = { groupId: 'g', memberId: 'm', memberEpoch, rackId: null, subscribedTopicNames: [] };
    const answer = await members.heartbeat(channel, request);
    return { code: answer.errorCode ?? 0, epoch: answer.memberEpoch ?? 0, intervalMs: answer.heartbeatIntervalMs };
  };
  const joined = await beat(0);
  expect(joined).toMatchObject({ code: 0, intervalMs: 1_000 });
  time.advance(10_000);
  expect((await beat(joined.epoch)).code).toBe(0);
  time.advance(10_001);
  expect((await beat(joined.epoch)).code).toBe(UNKNOWN_MEMBER_ID);
});
