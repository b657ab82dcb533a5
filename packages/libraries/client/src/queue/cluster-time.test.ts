import { v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { testEnvironment } from '../testing/test-environment.js';
import { ClusterTime } from './cluster-time.js';

const HOUR = 3_600_000;

/** A node whose clock is right, and a client whose clock is an hour behind. */
function clientOf(tellsTime: boolean) {
  const environment = testEnvironment();
  const { clock } = environment;
  const right = (): number => clock.now() + HOUR;
  const getMetadata = () =>
    Promise.resolve(v1.GetMetadataResponse.create({ clusterId: 'c', timeMs: tellsTime ? right() : undefined }));
  const channel = { client: () => ({ getMetadata }) } as unknown as Channel;
  const callAnyNode = <T>(run: (channel: Channel, options: object) => Promise<T>): Promise<T> => run(channel, {});
  return { environment, right, time: new ClusterTime({ environment, callAnyNode }) };
}

test('delays count by the clock of a node, not by that of a machine which is wrong', async () => {
  const { environment, right, time } = clientOf(true);
  await time.ready(false);
  expect(time.now()).toBe(environment.clock.now());
  await time.ready(true);
  environment.time.advance(500);
  expect(time.now()).toBe(right());
});

test('a node of an earlier release does not tell its time', async () => {
  const { environment, time } = clientOf(false);
  await time.ready(true);
  expect(time.now()).toBe(environment.clock.now());
});
