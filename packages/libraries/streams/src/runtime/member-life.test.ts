import { BarnabasError } from '@barnabas/protocol';
import { committedOffsets } from './member-life.js';

const CLICKS = { topic: 'clicks', partition: 0 };

/** Answers in turn; each answer may come to another life of the member than the one that asked. */
function consumerWith(answers: readonly (number | BarnabasError | 'rejoins')[]) {
  const left = [...answers];
  let incarnation = 1;
  return {
    groupMetadata: () => ({ groupId: 'app', memberId: 'm', memberEpoch: 1, groupInstanceId: '', incarnation }),
    committed: async () => {
      const answer = left.shift();
      if (answer instanceof BarnabasError) throw answer;
      if (answer === 'rejoins') incarnation += 1;
      return [{ ...CLICKS, offset: typeof answer === 'number' ? answer : -7, leaderEpoch: -1, metadata: '' }];
    },
  };
}

test.each(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'STALE_MEMBER_EPOCH', 'UNSTABLE_OFFSET_COMMIT'] as const)(
  'committed offsets are asked for again after %s',
  async (name) => {
    const consumer = consumerWith([new BarnabasError(name, 'not now'), 5]);
    expect(await committedOffsets(consumer, [CLICKS])).toMatchObject([{ offset: 5 }]);
  },
);

test('committed offsets are asked for again if the group has dropped the member before the answer came', async () => {
  expect(await committedOffsets(consumerWith(['rejoins', 5]), [CLICKS])).toMatchObject([{ offset: 5 }]);
});

test('committed offsets are not asked for again after an error that does not pass', async () => {
  const consumer = consumerWith([new BarnabasError('GROUP_AUTHORIZATION_FAILED', 'never'), 5]);
  await expect(committedOffsets(consumer, [CLICKS])).rejects.toThrow('never');
});
