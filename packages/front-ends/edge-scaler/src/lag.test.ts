import { LastOffsets, computeDemand } from './lag.js';
import type { PartitionState } from './lag.js';
import { readTrigger } from './trigger.js';

/** Creates partitions with the given lags. A `new` partition has records but no committed offset. */
const partitions = (...records: (number | 'new')[]): PartitionState[] =>
  records.map((record, partition) => ({
    topic: 'orders',
    partition,
    offset: record === 'new' ? undefined : 100,
    records: record === 'new' ? 40 : record,
  }));
const trigger = (metadata: Record<string, string> = {}) =>
  readTrigger({ consumerGroup: 'billing', topic: 'orders', ...metadata });

test.each<[string, Record<string, string>, (number | 'new')[], number, boolean]>([
  ['is the total lag of all partitions', {}, [5, 0, 7], 12, true],
  ['is 0 and inactive without lag', {}, [0, 0], 0, false],
  ['is capped at one worker per partition', {}, [500, 0, 0], 30, true],
  ['is uncapped with allowIdleConsumers', { allowIdleConsumers: 'true' }, [500, 0, 0], 500, true],
  ['can be capped at one worker per lagging partition', { limitToPartitionsWithLag: 'true' }, [500, 0, 90], 20, true],
  [
    'requests 2 workers to divide 4 partitions evenly',
    { ensureEvenDistributionOfPartitions: 'true' },
    [11, 0, 0, 0],
    20,
    true,
  ],
  [
    'rounds 3 workers up to 4 to divide 4 partitions evenly',
    { ensureEvenDistributionOfPartitions: 'true' },
    [25, 0, 0, 0],
    40,
    true,
  ],
  [
    'is capped at the partition count with even distribution',
    { ensureEvenDistributionOfPartitions: 'true' },
    [999, 0, 0, 0],
    40,
    true,
  ],
  ['is inactive at the activation threshold', { activationLagThreshold: '12' }, [5, 0, 7], 12, false],
  ['requests one worker for a group without committed offsets', {}, ['new', 'new'], 2, true],
  [
    'counts all records for a new group that starts at the earliest offset',
    { offsetResetPolicy: 'earliest', lagThreshold: '100' },
    ['new', 2],
    42,
    true,
  ],
  [
    'is 0 for a new group with scaleToZeroOnInvalidOffset',
    { scaleToZeroOnInvalidOffset: 'true' },
    ['new', 'new'],
    0,
    false,
  ],
])('the KEDA scaling metric %s', (_, metadata, records, metric, isActive) => {
  expect(computeDemand(trigger(metadata), partitions(...records))).toEqual({ metric, isActive });
});

test('a partition whose committed offset is stuck adds no lag, but keeps the scaler active', () => {
  const last = new LastOffsets(2);
  const excluding = trigger({ excludePersistentLag: 'true' });
  const observe = (states: readonly PartitionState[], of = 'shop/workers') =>
    computeDemand(excluding, states, last.observe(of, states));
  const moved = (by: number) =>
    partitions(5, 7).map((item, index) => ({ ...item, offset: 100 + (index === 0 ? by : 0) }));
  expect(observe(moved(0))).toEqual({ metric: 12, isActive: true });
  expect(observe(moved(1))).toEqual({ metric: 5, isActive: true });
  expect(observe(moved(1))).toEqual({ metric: 0, isActive: true });
  // Two other triggers evict it from the cache.
  expect(observe(moved(1), 'a')).toMatchObject({ metric: 12 });
  expect(observe(moved(1), 'b')).toMatchObject({ metric: 12 });
  expect(observe(moved(1))).toMatchObject({ metric: 12 });
});
