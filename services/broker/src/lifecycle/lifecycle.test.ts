/** How a broker confirms its leadership between heartbeats. broker.test.ts covers registration and shutdown. */
import { SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import { emptyImage } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError, internal } from '@barnabas/protocol';
import { BrokerLifecycle } from './lifecycle.js';

const INTERVAL_MS = 2_000;

const time = new VirtualTime();
const broker = { id: 1, epoch: 5, fenced: false };
const image = { ...emptyImage, offset: 10, brokers: new Map([[1, broker]]) } as unknown as MetadataImage;
let respond: () => Promise<internal.BrokerHeartbeatResponse>;
/** The broker's metadata offset, and the callbacks that wait for it to advance. */
let followed: number;
let waiting: (() => void)[];
let lifecycle: BrokerLifecycle;
/** Closes each stream that the broker has opened with WatchBroker. */
let watches: (() => void)[];

const healthyResponse = () =>
  Promise.resolve({ caughtUp: true, fenced: false, shouldShutDown: false, metadataOffset: 10 });

async function settle(): Promise<void> {
  for (let round = 0; round < 5; round++) await new Promise((resolve) => setImmediate(resolve));
}

/** Advances time in small steps, so that heartbeats complete. */
async function advance(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    await settle();
    time.advance(100);
  }
  await settle();
}

beforeEach(async () => {
  respond = healthyResponse;
  followed = 10;
  waiting = [];
  watches = [];
  lifecycle = new BrokerLifecycle({
    nodeId: 1,
    rack: '',
    flushIntervalMessages: 1,
    heartbeatIntervalMs: INTERVAL_MS,
    registrationTimeoutMs: 1_000,
    clock: time,
    timers: time,
    random: new SeededRandom(1),
    logger: silentLogger,
    controller: {
      registerBroker: async () => internal.RegisterBrokerResponse.create({ brokerEpoch: 5 }),
      brokerHeartbeat: () => respond(),
    },
    watch: () => ({
      handle: ({ onMessage, onClose }) => {
        onMessage({});
        watches.push(() => onClose(undefined));
      },
    }),
    source: {
      image,
      waitFor: async (condition: (seen: MetadataImage) => boolean) => {
        while (!condition({ ...image, offset: followed } as MetadataImage)) {
          await new Promise<void>((resolve) => waiting.push(resolve));
        }
        return true;
      },
    } as never,
    onFault: (fault) => {
      throw fault;
    },
  });
  await lifecycle.start([], 'cluster', { cleanShutdownEpoch: -1 });
  await settle();
});
afterEach(() => lifecycle.stop());

test('leadership is confirmed at once while heartbeats succeed', async () => {
  for (let heartbeats = 0; heartbeats < 5; heartbeats++) {
    await advance(1_900);
    expect(lifecycle.confirmLeadership()).toBeUndefined();
  }
});

test('when the broker’s stream to the controller closes, leadership is unconfirmed until a heartbeat, and the stream reopens', async () => {
  await advance(3 * INTERVAL_MS);
  expect(watches).toHaveLength(1);
  watches[0]?.();
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
  await settle();
  expect([lifecycle.confirmLeadership(), watches.length]).toEqual([undefined, 2]);
});

test('after a broker process stalls, confirming leadership waits for a heartbeat and for metadata to catch up', async () => {
  // Advance time in one step, as if the process had been paused.
  time.advance(10 * INTERVAL_MS);
  respond = async () => ({ ...(await healthyResponse()), metadataOffset: 20 });
  let isConfirmed = false;
  void lifecycle.confirmLeadership()?.then(() => (isConfirmed = true));
  await advance(200);
  expect(isConfirmed).toBe(false);
  followed = 20;
  for (const wake of waiting) wake();
  await settle();
  expect(isConfirmed).toBe(true);
  expect(lifecycle.confirmLeadership()).toBeUndefined();
});

test('while no controller is reachable, each leadership confirmation waits for one heartbeat to fail, and then proceeds', async () => {
  respond = () => Promise.reject(new BarnabasError('NETWORK_EXCEPTION', 'cut off'));
  await advance(3 * INTERVAL_MS);
  let isConfirmed = false;
  void lifecycle.confirmLeadership()?.then(() => (isConfirmed = true));
  expect(isConfirmed).toBe(false);
  await advance(200);
  expect(isConfirmed).toBe(true);
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
  respond = healthyResponse;
  await advance(INTERVAL_MS);
  expect(lifecycle.confirmLeadership()).toBeUndefined();
});

test('stopping the broker releases callers that wait for an in-flight heartbeat', async () => {
  time.advance(10 * INTERVAL_MS);
  let disconnect: (error: Error) => void = () => undefined;
  respond = () => new Promise((_, reject) => (disconnect = reject));
  let isReleased = false;
  void lifecycle.confirmLeadership()?.then(() => (isReleased = true));
  await advance(200);
  expect(isReleased).toBe(false);
  const stopping = lifecycle.stop();
  disconnect(new BarnabasError('NETWORK_EXCEPTION', 'aborted'));
  await stopping;
  await settle();
  expect(isReleased).toBe(true);
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
});

test('metadata that lags is stale only if heartbeats were interrupted', async () => {
  const ahead = async () => ({ ...(await healthyResponse()), metadataOffset: 11 });
  respond = ahead;
  await advance(3 * INTERVAL_MS);
  expect(lifecycle.hasStaleMetadata).toBe(false);
  respond = () => Promise.reject(new BarnabasError('REQUEST_TIMED_OUT', 'No response'));
  await advance(3 * INTERVAL_MS);
  respond = ahead;
  await advance(2 * INTERVAL_MS);
  expect([lifecycle.isOutOfContact, lifecycle.hasStaleMetadata]).toEqual([false, true]);
});

test.each([
  [9_000, 6],
  [3_000, 15],
])('with a session timeout of %i ms, a broker sends %i heartbeats in 12 s', async (sessionTimeoutMs, expected) => {
  let count = 0;
  respond = async () => {
    count++;
    return { ...(await healthyResponse()), sessionTimeoutMs };
  };
  await advance(INTERVAL_MS);
  count = 0;
  await advance(12_000);
  expect(count).toBe(expected);
});

test('a leadership lease ends before a short session timeout does', async () => {
  respond = async () => ({ ...(await healthyResponse()), sessionTimeoutMs: 3_000 });
  await advance(INTERVAL_MS);
  respond = () => Promise.reject(new BarnabasError('NETWORK_EXCEPTION', 'cut off'));
  await advance(2_000);
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
});
