import { LedPartitions } from './led-partitions.js';

test('a connection is bound only to the partitions that its broker has led while it used them', () => {
  const cluster = { isDirect: () => true, newLeader: jest.fn() };
  const led = new LedPartitions();
  expect(led.observe(cluster, 'orders', 0)).toBe(true);
  cluster.newLeader.mockReturnValue({ id: 2 });
  expect([led.observe(cluster, 'orders', 0), led.observe(cluster, 'orders', 1)]).toEqual([true, false]);
});
