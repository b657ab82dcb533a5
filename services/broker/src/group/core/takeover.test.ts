import { partitionKey } from '../../coordinator/core/partition-key.js';
import { coordinator } from './test-kit/coordinator.js';
import { TestMember, converge } from './test-kit/member.js';

type Coordinator = ReturnType<typeof coordinator>;

const of = (at: Coordinator, topic: string, ...partitions: number[]) =>
  partitions.map((partition) => ({ topicId: at.metadata.image.topics.named(topic)?.id ?? '', partition }));
const keys = (at: Coordinator, topic: string, ...partitions: number[]) =>
  of(at, topic, ...partitions).map((one) => partitionKey(one.topicId, one.partition));
const member = (at: Coordinator, id: string, ...ready: number[]) =>
  new TestMember(at, id, { serverAssignor: 'range', ready: of(at, 'orders', ...ready) });

test('a partition stays with its owner until the new owner is ready, even across a coordinator failover', () => {
  const at = coordinator(4);
  const [a, b] = [member(at, 'a', 0, 1, 2, 3), member(at, 'b', 3)];
  converge(a);
  expect(a.partitions).toEqual(keys(at, 'orders', 0, 1, 2, 3));
  converge(a, b);
  expect([a.partitions, b.partitions]).toEqual([keys(at, 'orders', 0, 1, 2), keys(at, 'orders', 3)]);
  at.move();
  b.beat({ enforceRebalance: true });
  converge(a, b);
  expect(b.partitions).toEqual(keys(at, 'orders', 3));
  // Partition 0 is not in the target of b, although b reports it as ready.
  b.beat({ enforceRebalance: true, ready: of(at, 'orders', 0, 2) });
  converge(a, b);
  expect([a.partitions, b.partitions]).toEqual([keys(at, 'orders', 0, 1), keys(at, 'orders', 2, 3)]);
  // A partition that was taken over stays when a new target assignment is computed.
  a.beat({ enforceRebalance: true, ready: of(at, 'orders', 0, 1) });
  converge(a, b);
  expect(b.partitions).toEqual(keys(at, 'orders', 2, 3));
});

test('the partitions of a member that leaves are reassigned at once, and no others move', () => {
  const at = coordinator(6);
  const [a, b, c] = [member(at, 'a', 0, 1, 2), member(at, 'b', 3, 4, 5), member(at, 'c', 4, 5)];
  converge(a);
  converge(a, b);
  converge(a, b, c);
  // The target of b is now 2 and 3, but partition 2 has not moved yet.
  expect([a, b, c].map(({ partitions }) => partitions.length)).toEqual([3, 1, 2]);
  c.leave();
  converge(a, b);
  expect(b.partitions).toEqual(keys(at, 'orders', 3, 4, 5));
  a.leave();
  converge(b);
  expect(b.partitions).toHaveLength(6);
});

test('the partitions of a new topic go to the same members as their copartitioned partitions', () => {
  const at = coordinator(2);
  const both = { topicNames: ['orders', 'payments'] };
  const [a, b] = [member(at, 'a', 0, 1), member(at, 'b')];
  for (const one of [a, b]) Object.assign(one.options, both);
  converge(a);
  converge(a, b);
  expect(b.partitions).toEqual([]);
  at.follow(at.metadata.addTopic('payments', 2));
  converge(a, b);
  expect(b.partitions).toEqual([...keys(at, 'orders', 1), ...keys(at, 'payments', 1)].sort());
});

test('partitions that no member is ready for are reassigned at once', () => {
  const at = coordinator(4);
  const [a, b] = [member(at, 'a', 0), member(at, 'b')];
  converge(a);
  converge(a, b);
  expect(b.partitions).toEqual(keys(at, 'orders', 2, 3));
});

test('a member that does not report readiness gets its partitions at once', () => {
  const at = coordinator(4);
  const a = member(at, 'a', 0, 1, 2, 3);
  const plain = new TestMember(at, 'b', { serverAssignor: 'range' });
  converge(a);
  converge(a, plain);
  expect(plain.partitions).toEqual(keys(at, 'orders', 2, 3));
});
