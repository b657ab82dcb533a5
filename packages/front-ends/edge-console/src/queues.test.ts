import type { ShareGroupDescription } from '@barnabas/client';
import { Parameters } from '@barnabas/edge/http';
import { v1 } from '@barnabas/protocol';
import { notableQueues } from './api/queue-list.js';
import { pages } from './api/queues.js';
import type { CallerView } from './gateway-access.js';

const QUEUE = { groupId: 'mail', deadLetterTopic: 'mail.dead', config: {}, partitions: [{ topic: 'mail' }] };

function viewOf(groups: readonly v1.ListedShareGroup[], level = 1) {
  const describe = jest.fn(async () => [QUEUE as unknown as ShareGroupDescription]);
  const listShareGroups = jest.fn(async () => ({ groups, errors: [] }));
  const admin = {
    shareGroups: () => ({ describe }),
    describeFeatures: async () => [{ name: 'queue.version', level }],
    calls: () => ({
      listServices: async () => [],
      listSubscriptions: async () => [{ name: 'q-1', state: 'TARGET_DOWN' }],
    }),
  };
  const view = { client: { admin: () => admin }, shares: { listShareGroups }, permits: () => true };
  return { view: view as unknown as CallerView, describe, listShareGroups };
}

const listed = (groupId: string, totals: Partial<v1.ShareGroupTotals>) =>
  v1.ListedShareGroup.create({ groupId, totals: v1.ShareGroupTotals.create(totals) });

test('the overview ranks thousands of queues with one request', async () => {
  const { view, describe, listShareGroups } = viewOf([
    ...Array.from({ length: 3_000 }, (_, depth) => listed(`q-${depth}`, { depth, deadLetterTopic: 'dead' })),
    listed('paused', { paused: true }),
    listed('failing', { deadLetterTopic: 'own', deadLetters: 1 }),
    listed('failing.redrive', { depth: 9_000 }),
  ]);
  const { shown, all } = await notableQueues(view, 4);
  expect(shown.map(({ groupId, sharesDeadLetterTopic }) => [groupId, sharesDeadLetterTopic])).toEqual([
    ['q-1', true],
    ['paused', false],
    ['failing', false],
    ['q-2999', true],
  ]);
  expect([all, listShareGroups.mock.calls.length, describe.mock.calls.length]).toEqual([3_002, 1, 0]);
});

test('below queue.version 1, a queue gives the reason in place of the controls', async () => {
  const { view } = viewOf([listed('mail', { deadLetters: 2 })], 0);
  expect(await pages['queue']?.(view, new Parameters(new URLSearchParams('group=mail')))).toMatchObject({
    deadLetters: { value: 2 },
    unsupported: expect.stringContaining('queue.version=1'),
    forbidden: ['discard', 'pause', 'limit'],
  });
});
