import { v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { testEnvironment } from '../testing/test-environment.js';
import { ClusterTime } from './cluster-time.js';

const HOUR = 3_600_000;

/** A node with a correct clock, and a client whose clock is an hour slow. */
function clientOf(reportsTime: boolean, responseMs = 0) {
  const environment = testEnvironment();
  const { clock } = environment;
  const right = (): number => clock.now() + HOUR;
  const getMetadata = () => {
    const response = v1.GetMetadataResponse.create({ clusterId: 'c', timeMs: reportsTime ? right() : undefined });
    environment.time.advance(responseMs);
    return Promise.resolve(response);
  };
  const channel = { client: () => ({ getMetadata }) } as unknown as Channel;
  const callAnyNode = <T>(run: (channel: Channel, options: object) => Promise<T>): Promise<T> => run(channel, {});
  return { environment, right, time: new ClusterTime({ environment, callAnyNode }) };
}

test('a queue computes delivery delays from the server’s clock when the client’s clock is wrong', async () => {
  const { environment, right, time } = clientOf(true);
  await time.ready(false);
  expect(time.now()).toBe(environment.clock.now());
  await time.ready(true);
  environment.time.advance(500);
  expect(time.now()).toBe(right());
});

test('a queue computes delivery delays from the client’s clock if the server does not report its time', async () => {
  const { environment, time } = clientOf(false);
  await time.ready(true);
  expect(time.now()).toBe(environment.clock.now());
});

test('a slow response with the server’s time does not shorten delivery delays', async () => {
  const { right, time } = clientOf(true, 400);
  await time.ready(true);
  expect(time.now()).toBe(right());
});
