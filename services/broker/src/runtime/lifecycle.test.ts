/** What a broker knows of itself between heartbeats. Its registration, fencing and leave: broker.test.ts. */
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
/** How far the broker has followed the metadata log, and who waits for more. */
let followed: number;
let waiting: (() => void)[];
let lifecycle: BrokerLifecycle;
/** Closes each stream that the broker has opened with WatchBroker. */
let watches: (() => void)[];

const calm = () => Promise.resolve({ caughtUp: true, fenced: false, shouldShutDown: false, metadataOffset: 10 });

async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Time passes in steps in which heartbeats go and come. */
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

test('a broker that the controller answers is sure of what it leads', async () => {
  for (let beats = 0; beats < 5; beats++) {
    await pass(1_900);
    expect(lifecycle.confirmLeadership()).toBeUndefined();
  }
});

test('a broker whose watched stream closes is unsure until its next heartbeat, and opens another stream', async () => {
  await pass(3 * INTERVAL_MS);
  expect(watches).toHaveLength(1);
  watches[0]?.();
  expect(lifecycle.confirmLeadership()).toBeInstanceOf(Promise);
  await settle();
  expect([lifecycle.confirmLeadership(), watches.length]).toEqual([undefined, 2]);
});

test('one that has stood still asks first, and has then heard what was decided meanwhile', async () => {
  // At once: nothing that comes meanwhile is looked at.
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

test('one that no controller answers goes on when that is plain, and asks again', async () => {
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

test('who waits for a heartbeat that is on its way goes on when the broker stops', async () => {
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
