import { LastOffsets, workOf } from './lag.js';
import type { PartitionState } from './lag.js';
import { readTrigger } from './trigger.js';

/** Of partitions from 0 on; `new` has records, and no offset. */
const partitions = (...records: (number | 'new')[]): PartitionState[] =>
  records.map((one, partition) => ({
    topic: 'orders',
    partition,
    offset: one === 'new' ? undefined : 100,
    records: one === 'new' ? 40 : one,
  }));
const trigger = (metadata: Record<string, string> = {}) =>
  readTrigger({ consumerGroup: 'billing', topic: 'orders', ...metadata });

test.each<[string, Record<string, string>, (number | 'new')[], number, boolean]>([
  ['the sum', {}, [5, 0, 7], 12, true],
  ['nothing to do', {}, [0, 0], 0, false],
  ['not more workers than partitions', {}, [500, 0, 0], 30, true],
  ['as many as it takes', { allowIdleConsumers: 'true' }, [500, 0, 0], 500, true],
  ['one for each partition with lag', { limitToPartitionsWithLag: 'true' }, [500, 0, 90], 20, true],
  ['two for four partitions', { ensureEvenDistributionOfPartitions: 'true' }, [11, 0, 0, 0], 20, true],
  ['four, since three do not divide them', { ensureEvenDistributionOfPartitions: 'true' }, [25, 0, 0, 0], 40, true],
  ['no more than partitions', { ensureEvenDistributionOfPartitions: 'true' }, [999, 0, 0, 0], 40, true],
  ['not worth a worker', { activationLagThreshold: '12' }, [5, 0, 7], 12, false],
  ['a first worker for a new group', {}, ['new', 'new'], 2, true],
  ['all that a new group will read', { offsetResetPolicy: 'earliest', lagThreshold: '100' }, ['new', 2], 42, true],
  ['none for a new group', { scaleToZeroOnInvalidOffset: 'true' }, ['new', 'new'], 0, false],
])('%s', (_, metadata, records, metric, isActive) => {
  expect(workOf(trigger(metadata), partitions(...records))).toEqual({ metric, isActive });
});

test('partitions whose offset stands still ask for no more workers, and keep one', () => {
  const last = new LastOffsets(2);
  const excluding = trigger({ excludePersistentLag: 'true' });
  const look = (states: readonly PartitionState[], of = 'shop/workers') =>
    workOf(excluding, states, last.look(of, states));
  const moved = (by: number) => partitions(5, 7).map((one, at) => ({ ...one, offset: 100 + (at === 0 ? by : 0) }));
  expect(look(moved(0))).toEqual({ metric: 12, isActive: true });
  expect(look(moved(1))).toEqual({ metric: 5, isActive: true });
  expect(look(moved(1))).toEqual({ metric: 0, isActive: true });
  // Two others take its place in the memory.
  expect(look(moved(1), 'a')).toMatchObject({ metric: 12 });
  expect(look(moved(1), 'b')).toMatchObject({ metric: 12 });
  expect(look(moved(1))).toMatchObject({ metric: 12 });
});
