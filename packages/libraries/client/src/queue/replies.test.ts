import { REQUEST_HEADERS } from '@barnabas/protocol';
import { Harness } from '../testing/harness.js';
import { Replies } from './replies.js';
import type { ExpectedReply } from './replies.js';

const TOPIC = 'jobs.replies';
let harness: Harness;
let replies: Replies;
let idleCount: number;

beforeEach(() => {
  harness = new Harness({ brokers: 3 });
  harness.cluster.createTopic(TOPIC, 2);
  idleCount = 0;
  replies = new Replies(harness.client.router, TOPIC, { onIdle: () => idleCount++ });
});

afterEach(async () => {
  replies.close();
  await harness.close();
});

async function request(): Promise<ExpectedReply> {
  const expected = replies.expect(100_000);
  await harness.run(Promise.resolve(expected.ready));
  return expected;
}

async function answer({ correlationId }: Pick<ExpectedReply, 'correlationId'>, value: string, partition = 0) {
  const headers = { [REQUEST_HEADERS.correlationId]: correlationId };
  await harness.run(harness.client.producer().send({ topic: TOPIC, partition, value, headers }));
}

const valueOf = async ({ reply }: ExpectedReply) => String((await harness.run(reply)).value);

test('each request gets its own reply', async () => {
  const [first, second] = [await request(), await request()];
  await answer({ correlationId: 'of another client' }, 'other');
  await answer(second, 'b', 1);
  await answer(first, 'a');
  expect([await valueOf(first), await valueOf(second)]).toEqual(['a', 'b']);
});

test.each<[string, number, () => void]>([
  ['a leader change', 0, () => harness.cluster.moveLeader(TOPIC, 0, 2)],
  ['added partitions', 3, () => harness.cluster.addPartitions(TOPIC, 4)],
  [
    'a recreated topic',
    0,
    () => {
      harness.cluster.deleteTopic(TOPIC);
      harness.cluster.createTopic(TOPIC, 1);
    },
  ],
])('a waiting request gets its reply after %s', async (_, partition, change) => {
  for (const value of ['x', 'y']) await answer({ correlationId: 'earlier' }, value);
  const expected = await request();
  change();
  await harness.pass(2_000);
  await answer(expected, 'late', partition);
  expect(await valueOf(expected)).toBe('late');
});

test('a request times out while the cluster is down, and a waiting one survives the outage', async () => {
  const setReachable = (isUp: boolean) => [1, 2, 3].forEach((id) => harness.cluster.setReachable(id, isUp));
  setReachable(false);
  const early = replies.expect(1_000);
  const startedMs = harness.environment.time.monotonic();
  await expect(harness.run(Promise.resolve(early.ready))).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
  expect(harness.environment.time.monotonic() - startedMs).toBeLessThan(1_100);
  setReachable(true);
  const expected = await request();
  setReachable(false);
  await harness.pass(40_000);
  setReachable(true);
  await answer(expected, 'back');
  expect(await valueOf(expected)).toBe('back');
});

test('reading stops when idle, and resumes with the next request', async () => {
  const cancelled = await request();
  cancelled.cancel(new Error('no longer needed'));
  await expect(cancelled.reply).rejects.toThrow('no longer needed');
  await harness.until(() => idleCount === 1);
  const expected = await request();
  await answer(expected, 'again');
  expect(await valueOf(expected)).toBe('again');
});
