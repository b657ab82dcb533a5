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
let answer: () => Promise<internal.BrokerHeartbeatResponse>;
/** The broker's metadata offset, and the callbacks that wait for it to advance. */
let followed: number;
let waiting: (() => void)[];
let lifecycle: BrokerLifecycle;
/** Closes each stream that the broker has opened with WatchBroker. */
let watches: (() => void)[];

const calm = () => Promise.resolve({ caughtUp: true, fenced: false, shouldShutDown: false, metadataOffset: 10 });

async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Advances time in small steps, so that heartbeats complete. */
async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    await settle();
    time.advance(100);
  }
  await settle();
}

beforeEach(async () => {
  answer = calm;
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
      brokerHeartbeat: () => answer(),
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
  for (let beats = 0; beats < 5; beats++) {
    await pass(1_900);
    expect(lifecycle.confirmLeadership()).toBeUndefined();
  }
});

test('when the WatchBroker stream closes, leadership is unconfirmed until a heartbeat, and the stream reopens', async () => {
  await pass(3 * INTERVAL_MS);
  expect(watches).toHaveLength(1);
  watches[0]?.();
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
  await settle();
  expect([lifecycle.confirmLeadership(), watches.length]).toEqual([undefined, 2]);
});

test('after a stall, confirming leadership waits for a heartbeat and for metadata to catch up', async () => {
  // Advance time in one step, as if the process had been paused.
  time.advance(10 * INTERVAL_MS);
  answer = async () => ({ ...(await calm()), metadataOffset: 20 });
  let isSure = false;
  void lifecycle.confirmLeadership()?.then(() => (isSure = true));
  await pass(200);
  expect(isSure).toBe(false);
  followed = 20;
  for (const wake of waiting) wake();
  await settle();
  expect(isSure).toBe(true);
  expect(lifecycle.confirmLeadership()).toBeUndefined();
});

test('without a controller, confirming leadership waits for one failed heartbeat each time', async () => {
  answer = () => Promise.reject(new BarnabasError('NETWORK_EXCEPTION', 'cut off'));
  await pass(3 * INTERVAL_MS);
  let isSure = false;
  void lifecycle.confirmLeadership()?.then(() => (isSure = true));
  expect(isSure).toBe(false);
  await pass(200);
  expect(isSure).toBe(true);
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
  answer = calm;
  await pass(INTERVAL_MS);
  expect(lifecycle.confirmLeadership()).toBeUndefined();
});

test('stopping the broker releases callers that wait for an in-flight heartbeat', async () => {
  time.advance(10 * INTERVAL_MS);
  let cutOff: (error: Error) => void = () => undefined;
  answer = () => new Promise((_, reject) => (cutOff = reject));
  let hasGoneOn = false;
  void lifecycle.confirmLeadership()?.then(() => (hasGoneOn = true));
  await pass(200);
  expect(hasGoneOn).toBe(false);
  const stopping = lifecycle.stop();
  cutOff(new BarnabasError('NETWORK_EXCEPTION', 'aborted'));
  await stopping;
  await settle();
  expect(hasGoneOn).toBe(true);
});
