import { replicaTableOf, searchReplicaTable } from './replica-table.js';
import type { PartitionImage } from './topic-image.js';

test('finds a broker’s partitions among rows of any length, and brokers that share its character', () => {
  const lists = [[0, 65_535], [65_535], [2 ** 31 - 1, 7, 0], ...Array.from({ length: 3_000 }, () => [7]), [0]];
  const partitions = lists.map((replicas) => ({ replicas }) as unknown as PartitionImage);
  const table = replicaTableOf(partitions);
  expect(searchReplicaTable(table, partitions, 0)).toEqual([0, 2, 3_003]);
  expect(searchReplicaTable(table, partitions, 65_535)).toEqual([0, 1]);
  expect(searchReplicaTable(table, partitions, 2 ** 31 - 1)).toEqual([2]);
  expect(searchReplicaTable(table, partitions, 8)).toEqual([]);
});
