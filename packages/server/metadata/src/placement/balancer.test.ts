/** The invariants BA1 to BA5 of balancer.ts on seeded clusters, and a few typical scenarios. */
import { SeededRandom, machineOf } from '@barnabas/common';
import { balance } from './balancer.js';
import type { BalancedBroker, BalanceOptions, Load, PartitionLoad } from './balancer.js';

const MB = 1_000_000;

const broker = (id: number, rack = '', diskBytes: number | undefined = 100_000 * MB): BalancedBroker => ({
  id,
  rack,
  diskBytes,
});
const partition = (at: number, replicas: readonly number[], megabytes = 100, rate = 0.1): PartitionLoad => ({
  topic: 't',
  partition: at,
  replicas,
  isBusy: false,
  sizeBytes: megabytes * MB,
  bytesPerSecond: rate * MB,
});
const options = (brokers: readonly BalancedBroker[], more: Partial<BalanceOptions> = {}): BalanceOptions => ({
  brokers,
  tolerance: 0.1,
  maxBytes: Infinity,
  ...more,
});

/** The largest deviation of any broker from the mean, by kind of load. */
function deviations(loads: ReadonlyMap<number, Load>): number[] {
  return [0, 1, 2, 3, 4].map((kind) => {
    const all = [...loads.values()].map((load) => load[kind] ?? 0);
    const mean = all.reduce((sum, one) => sum + one, 0) / all.length;
    return mean === 0 ? 0 : Math.max(...all.map((item) => Math.abs(item - mean) / mean));
  });
}

test('a new broker gets its share of replicas, and nothing else moves', () => {
  const partitions = Array.from({ length: 60 }, (_, index) =>
    partition(index, [1 + (index % 3), 1 + ((index + 1) % 3)]),
  );
  const { changes, after, copiedBytes } = balance(partitions, options([1, 2, 3, 4].map((id) => broker(id))));
  for (const deviation of deviations(after)) expect(deviation).toBeLessThanOrEqual(0.1);
  const moved = changes.flatMap(({ replicas }) => replicas).filter((id) => id === 4).length;
  expect(copiedBytes).toBe(moved * 100 * MB);
  expect(moved).toBeLessThanOrEqual(33);
});

test('the balancer evens out load by moving leaderships, without copying data', () => {
  const partitions = Array.from({ length: 12 }, (_, index) => partition(index, [1, 2, 3]));
  const { changes, after, copiedBytes } = balance(partitions, options([1, 2, 3].map((id) => broker(id))));
  expect(copiedBytes).toBe(0);
  expect(changes).toHaveLength(8);
  expect([...after.values()].map(([, , led]) => Math.round((led ?? 0) / MB / 0.1))).toEqual([4, 4, 4]);
});

test('the balancer evens out data size when replica counts are already even', () => {
  const partitions = Array.from({ length: 12 }, (_, index) =>
    partition(index, [1 + (index % 2)], index % 2 === 0 ? 900 : 100, 0),
  );
  const { after } = balance(partitions, options([broker(1), broker(2)], { tolerance: 0.15 }));
  expect(deviations(after)[0]).toBeLessThanOrEqual(0.15);
});

test('the balancer does not concentrate one topic on a new broker', () => {
  const small = Array.from({ length: 3 }, (_, index) => ({ ...partition(index, [1], 0, 0), topic: 'small' }));
  const large = Array.from({ length: 6 }, (_, index) =>
    partition(index, [1 + (index % 3), 1 + ((index + 1) % 3)], 0, 0),
  );
  const { changes } = balance([...small, ...large], options([1, 2, 3, 4].map((id) => broker(id))));
  const onNew = changes.filter(({ replicas }) => replicas.includes(4)).map(({ topic }) => topic);
  expect(new Set(onNew)).toEqual(new Set(['small', 't']));
});

test('the balancer moves nothing to a nearly full disk, and leaves busy partitions in place', () => {
  const partitions = Array.from({ length: 10 }, (_, index) => ({ ...partition(index, [1]), isBusy: index < 5 }));
  const { changes } = balance(partitions, options([broker(1), broker(2, '', 110 * MB), broker(3)]));
  expect(changes.flatMap(({ replicas }) => replicas)).toEqual(changes.map(() => 3));
  expect(changes.every(({ partition: at }) => at >= 5)).toBe(true);
});

test('the balancer respects the limit on copied bytes, and balances an idle cluster by replica count', () => {
  const partitions = Array.from({ length: 10 }, (_, index) => partition(index, [1], 100, 0));
  const brokers = [broker(1), broker(2)];
  expect(balance(partitions, options(brokers, { maxBytes: 250 * MB })).copiedBytes).toBe(200 * MB);
  const idle = partitions.map((one) => ({ ...one, sizeBytes: 0 }));
  expect(balance(idle, options(brokers)).changes).toHaveLength(5);
});

test('every rebalance plan satisfies the balancer’s invariants (BA1 to BA5), and replanning moves nothing', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = new SeededRandom(seed);
    const racks = 1 + random.below(3);
    const machines = 1 + random.below(9);
    const brokers = Array.from({ length: 3 + random.below(6) }, (_, index) => {
      return { ...broker(index + 1, `r${index % racks}`), machine: `m${index % machines}` };
    });
    const partitions = Array.from({ length: 5 + random.below(80) }, (_, index) => {
      const ids = brokers.map(({ id }) => id);
      const replicas = Array.from(
        { length: 1 + random.below(3) },
        () => ids.splice(random.below(ids.length), 1)[0] ?? 1,
      );
      return {
        ...partition(index, replicas, random.below(1000), random.below(100) / 50),
        isBusy: random.below(10) === 0,
      };
    });
    const maxBytes = random.below(3) === 0 ? random.below(2_000) * MB : Infinity;
    const result = balance(partitions, options(brokers, { maxBytes }));
    const spreadOf = (replicas: readonly number[], keyOf: (one: BalancedBroker) => string) =>
      new Set(brokers.filter(({ id }) => replicas.includes(id)).map(keyOf)).size;
    let copied = 0;
    for (const { partition: at, replicas } of result.changes) {
      const before = partitions[at] as PartitionLoad;
      expect(before.isBusy).toBe(false);
      expect(new Set(replicas).size).toBe(before.replicas.length);
      for (const keyOf of [machineOf, ({ rack }: BalancedBroker) => rack]) {
        expect(spreadOf(replicas, keyOf)).toBeGreaterThanOrEqual(spreadOf(before.replicas, keyOf));
      }
      copied += replicas.filter((id) => !before.replicas.includes(id)).length * before.sizeBytes;
    }
    expect(result.copiedBytes).toBe(copied);
    expect(copied).toBeLessThanOrEqual(maxBytes);
    const [worst, now] = [result.before, result.after].map((loads) => Math.max(...deviations(loads))) as [
      number,
      number,
    ];
    if (result.changes.length > 0) expect(now).toBeLessThanOrEqual(worst + 0.5);
    const changed = new Map(result.changes.map((change) => [change.partition, change.replicas]));
    const next = partitions.map((one) => ({ ...one, replicas: changed.get(one.partition) ?? one.replicas }));
    expect(balance(next, options(brokers, { maxBytes: maxBytes - copied })).changes).toEqual([]);
  }
});
