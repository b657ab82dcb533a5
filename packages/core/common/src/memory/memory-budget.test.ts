import { usableMemory } from '../node/usable-memory.js';
import { VirtualTime } from '../time.js';
import { MemoryBudget } from './memory-budget.js';

const MiB = 1024 * 1024;
let time: VirtualTime;
let budget: MemoryBudget;

beforeEach(() => {
  time = new VirtualTime();
  budget = new MemoryBudget(100 * MiB, time);
});

const settled = () => new Promise((resolve) => setImmediate(resolve));

function client(heldBytes = 0) {
  const account = budget.account({ protocol: 'grpc', address: '', principal: '', clientId: '' });
  account.charge('requests', heldBytes);
  return account;
}

test('caches shrink before any client waits', async () => {
  const cache = budget.holder('cache', (bytes) => cache.release(bytes));
  cache.charge(70 * MiB);
  expect(client().tryReserve('requests', 60 * MiB)).toBe(true);
  await settled();
  expect(cache.bytes).toBeGreaterThan(10 * MiB);
  expect(budget.usedBytes).toBeLessThan(75 * MiB);
});

test('a heavy client is denied before others, and light clients before the reserve is used', () => {
  const heavy = client(55 * MiB);
  expect(heavy.tryReserve('requests', MiB)).toBe(false);
  expect(heavy.tryReserve('requests', 100)).toBe(true);
  while (client().tryReserve('requests', MiB));
  expect(Math.floor(budget.usedBytes / MiB)).toBe(74);
  while (client().tryReserve('responses', 16 * 1024));
  expect(Math.floor(budget.usedBytes / MiB)).toBe(89);
  expect(budget.hasReserve).toBe(true);
});

test('the worker thread delays heavy clients only (MB5)', () => {
  const worker = budget.holder('worker');
  worker.charge(400 * MiB);
  expect(client().tryReserve('requests', 60 * MiB)).toBe(true);
  expect(client().tryReserve('requests', MiB)).toBe(false);
  expect(client().tryReserve('requests', 100_000)).toBe(true);
  worker.close();
  expect(client().tryReserve('requests', MiB)).toBe(true);
});

test('lighter waiters go first, and a newcomer does not overtake a waiter', async () => {
  const holder = client(75 * MiB);
  const granted: number[] = [];
  for (const size of [8, 2, 4]) client().wait('requests', size * MiB, () => granted.push(size));
  holder.release('requests', 9 * MiB);
  await settled();
  expect(granted).toEqual([2, 4]);
  expect(client().tryReserve('requests', MiB)).toBe(false);
  holder.release('requests', 6 * MiB);
  await settled();
  expect(granted).toEqual([2, 4, 8]);
  expect(client().tryReserve('requests', MiB)).toBe(true);
});

test('a wait is rejected at once if its buffer does not fit, and otherwise at its timeout', () => {
  client(75 * MiB);
  const outcomes: boolean[] = [];
  const wait = () => client().wait('requests', 8 * MiB, (is) => outcomes.push(is), { bufferedBytes: 6 * MiB });
  expect([wait(), wait()]).toEqual([expect.anything(), undefined]);
  time.advance(9_000);
  expect(outcomes).toEqual([]);
  time.advance(1_000);
  expect(outcomes).toEqual([false]);
  expect(budget.usedBytes).toBe(75 * MiB);
});

test('MB3: one oversized request is granted even if the node has filled the budget itself', () => {
  budget.holder('deduplication').charge(200 * MiB);
  expect([client(), client()].map((each) => each.tryReserve('requests', 300 * MiB))).toEqual([true, false]);
});

test('a transfer is aborted only if it stalls or trickles while memory is short', () => {
  client(75 * MiB);
  const aborted: number[] = [];
  for (const bytesPerMs of [0, 1, 1_000]) {
    budget.watch({
      heldBytes: MiB,
      get movedBytes() {
        return bytesPerMs * time.monotonic();
      },
      abort: () => aborted.push(bytesPerMs),
    });
  }
  time.advance(60_000);
  expect(aborted).toEqual([]);
  client().wait('requests', 8 * MiB, () => {});
  time.advance(5_000);
  expect(aborted).toEqual([0, 1]);
});

test.each<[string, string, Record<string, string>, number]>([
  ['no limit', '0::/a', { 'a/memory.max': 'max\n' }, 8_000],
  ["a parent's limit", '0::/a/b', { 'a/b/memory.max': '5000\n', 'a/memory.max': '1000\n' }, 1_000],
  ['a container with cgroup v1', '4:memory:/docker/1', { 'memory/memory.limit_in_bytes': '2000\n' }, 2_000],
  ['cgroup v1 without a limit', '4:memory:/', { 'memory/memory.limit_in_bytes': '9223372036854771712\n' }, 8_000],
])('finds the usable memory with %s', (_name, own, files, expected) => {
  const read = (path: string) => (path === '/proc/self/cgroup' ? own : files[path.replace('/sys/fs/cgroup/', '')]);
  expect(usableMemory(8_000, read)).toBe(expected);
});
