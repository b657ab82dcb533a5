import { silentLogger } from '@barnabas/common';
import { MetadataDelta, emptyImage } from '@barnabas/metadata';
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { BrokerReadiness } from './readiness.js';

/** Broker 1 with one partition. `waits` collects the timeouts of waits that would block. */
function broker(state: Partial<internal.PartitionRecord>, fenced = false, clusterStopsAtMs = Infinity) {
  const delta = new MetadataDelta(emptyImage);
  delta.replay({ record: { $case: 'topic', topic: { name: 't', topicId: 'id' } } });
  const partition = internal.PartitionRecord.create({ topicId: 'id', replicas: [1, 2, 3], leader: 2, ...state });
  delta.replay({ record: { $case: 'partition', partition } });
  const image = {
    ...delta.apply({ offset: 1, term: 1 }),
    brokers: emptyImage.brokers.set(1, { fenced } as BrokerImage),
  };
  const waits: number[] = [];
  const waitFor = async (isMet: (now: MetadataImage) => boolean, ms: number): Promise<boolean> => {
    if (isMet(image)) return true;
    waits.push(ms);
    time.nowMs += ms;
    return false;
  };
  const time = { nowMs: 0 };
  const metadata = { isStale: false };
  const readiness = new BrokerReadiness({
    nodeId: 1,
    source: { image, waitFor },
    minIsrOf: () => 2,
    hasUsableDisk: () => true,
    hasStaleMetadata: () => metadata.isStale,
    isolation: async () => undefined,
    isClusterStopping: async () => time.nowMs >= clusterStopsAtMs,
    catchUpTimeoutMs: 100,
    clock: { monotonic: () => time.nowMs },
    logger: silentLogger,
  });
  return { readiness, waits, time, metadata };
}

test('a fenced broker is not ready', async () => {
  expect(await broker({ isr: [2, 3] }, true).readiness.check()).toEqual({ reason: 'the broker is fenced' });
});

test('a broker does not trust stale metadata that shows it in sync', async () => {
  const { readiness, metadata } = broker({ isr: [1, 2, 3] });
  expect(await readiness.check()).toBeUndefined();
  metadata.isStale = true;
  expect(await readiness.check()).toEqual({ reason: 'the broker is catching up with the metadata log' });
});

test('a lagging broker is not ready, until the timeout, if the partition cannot lose another replica', async () => {
  expect(await broker({ replicas: [1, 2, 3, 4], isr: [2, 3, 4] }).readiness.check()).toBeUndefined();
  expect(await broker({ isr: [2, 3], addingReplicas: [1] }).readiness.check()).toBeUndefined();
  const { readiness, time } = broker({ isr: [2, 3] });
  expect(await readiness.check()).toMatchObject({ servesClients: true });
  time.nowMs = 100;
  expect(await readiness.check()).toBeUndefined();
});

test.each([
  [[2, 3], [30]],
  [[2], []],
])('with ISR %j, a restarted broker waits %j for DNS caches', async (isr, expected) => {
  const { readiness, waits } = broker({ isr });
  await readiness.waitForDnsCaches(30);
  expect(waits).toEqual(expected);
});

test.each([
  [[1, 2], [50]],
  [[1, 2, 3], []],
  [[2, 3], []],
])('with ISR %j, a stopping broker waits %j', async (isr, expected) => {
  const { readiness, waits } = broker({ isr });
  await readiness.waitUntilSafeToStop(50);
  expect(waits).toEqual(expected);
});

test('a stopping broker waits only until the whole cluster is stopping', async () => {
  const { readiness, time } = broker({ isr: [1, 2] }, false, 2_000);
  await readiness.waitUntilSafeToStop(50_000);
  expect(time.nowMs).toBe(2_000);
});
