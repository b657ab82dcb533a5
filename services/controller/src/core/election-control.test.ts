import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { MAX_REBALANCED_LEADERS, electLeaders, rebalanceLeaders } from './election-control.js';

const { PREFERRED, UNCLEAN, UNSPECIFIED } = v1.ElectionType;

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  for (const id of [1, 2, 3]) core.join(id);
});

/** Runs an election, and formats each result as its partition, new leader and error. */
function elect(type: v1.ElectionType, ...topics: v1.TopicPartitions[]): string[] {
  const results = core.run(electLeaders(core.image, { type, topics }, core.settings.defaults));
  return results.map(
    ({ topic, partition, leader, error }) =>
      `${topic}-${partition} ${leader}${error === undefined ? '' : ` ${v1.ErrorCode[error.code]}`}`,
  );
}

function setPartition(topic: string, partition: number, leader: number, isr: readonly number[]): void {
  const partitionChange = { topicId: `id of ${topic}`, partition, leader, isr: { ids: [...isr] } };
  core.write({ record: { $case: 'partitionChange', partitionChange } });
}

test('a preferred election succeeds only if the preferred replica is in sync', () => {
  core.writeTopic('a', [1, 2], [1, 2], [1, 2]);
  core.writeTopic('b', [3, 1]);
  setPartition('a', 0, 2, [1, 2]);
  setPartition('a', 1, 2, [2]);
  setPartition('b', 0, 1, [1, 3]);
  core.reportOffline(3, 'b');
  const named = [
    { topic: 'a', partitions: [2, 1, 1] },
    { topic: 'x', partitions: [] },
    { topic: 'b', partitions: [] },
    { topic: 'a', partitions: [9] },
  ];
  expect(elect(PREFERRED, ...named)).toEqual([
    'a-2 1 ELECTION_NOT_NEEDED',
    'a-1 2 PREFERRED_LEADER_NOT_AVAILABLE',
    'x-0 -1 UNKNOWN_TOPIC_OR_PARTITION',
    'b-0 1 PREFERRED_LEADER_NOT_AVAILABLE',
    'a-9 -1 UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  // Without a partition list, the results include only partitions that changed or failed.
  expect(elect(UNSPECIFIED)).toEqual([
    'a-0 1',
    'a-1 2 PREFERRED_LEADER_NOT_AVAILABLE',
    'b-0 1 PREFERRED_LEADER_NOT_AVAILABLE',
  ]);
  expect(core.show('a', 0)).toBe('leader 1 at 2, isr 1,2');
});

test('an unclean election affects only partitions without a leader', () => {
  core.writeTopic('a', [1, 2], [1, 2], [4]);
  setPartition('a', 1, -1, [4]);
  setPartition('a', 2, -1, [4]);
  expect(elect(UNCLEAN)).toEqual(['a-1 1', 'a-2 -1 ELIGIBLE_LEADERS_NOT_AVAILABLE']);
  expect(elect(UNCLEAN, { topic: 'a', partitions: [0, 1] })).toEqual([
    'a-0 1 ELECTION_NOT_NEEDED',
    'a-1 1 ELECTION_NOT_NEEDED',
  ]);
  expect(core.show('a', 1)).toBe('leader 1 at 2, isr 1');
});

test('rejects an unknown election type', () => {
  expect(() => elect(9 as v1.ElectionType)).toThrow(expect.objectContaining({ errorName: 'INVALID_REQUEST' }));
});

describe('automatic leader rebalancing', () => {
  const rebalance = () => core.run(rebalanceLeaders(core.image, core.settings));
  const leaders = () => core.image.topics.named('a')?.partitions.map(({ leader }) => leader);

  test('automatic leader rebalancing restores preferred leaders when a broker’s imbalance exceeds the threshold', () => {
    core.writeTopic('a', ...Array.from({ length: 20 }, () => [1, 2]));
    for (const partition of [0, 1]) setPartition('a', partition, 2, [1, 2]);
    expect(rebalance()).toEqual({ moved: 0, hasMore: false });
    setPartition('a', 2, 2, [1, 2]);
    expect(rebalance()).toEqual({ moved: 3, hasMore: false });
    expect(new Set(leaders())).toEqual(new Set([1]));
    expect(rebalance()).toEqual({ moved: 0, hasMore: false });
  });

  test('automatic leader rebalancing skips replicas that are out of sync or shutting down, and partitions being reassigned', () => {
    core.writeTopic('a', [1, 2], [3, 2], [1, 2]);
    setPartition('a', 0, 2, [2]);
    setPartition('a', 1, 2, [2, 3]);
    setPartition('a', 2, 2, [1, 2]);
    core.heartbeat(3, { wantShutDown: true });
    const lists = { addingReplicas: { ids: [1] }, removingReplicas: { ids: [2] } };
    core.write({
      record: { $case: 'partitionChange', partitionChange: { topicId: 'id of a', partition: 2, ...lists } },
    });
    const { image } = core;
    expect(rebalance()).toEqual({ moved: 0, hasMore: false });
    expect(core.image).toBe(image);
  });

  test('automatic leader rebalancing skips a broker that is still catching up on another partition', () => {
    core.writeTopic('a', [1, 2], [1, 2]);
    setPartition('a', 0, 2, [1, 2]);
    setPartition('a', 1, 2, [2]);
    expect(rebalance()).toEqual({ moved: 0, hasMore: false });
    setPartition('a', 1, 2, [1, 2]);
    expect(rebalance()).toEqual({ moved: 2, hasMore: false });
  });

  test('automatic leader rebalancing moves at most MAX_REBALANCED_LEADERS leaders in one step', () => {
    core.writeTopic('a', ...Array.from({ length: MAX_REBALANCED_LEADERS + 5 }, () => [1, 2]));
    for (const partition of leaders()?.keys() ?? []) setPartition('a', partition, 2, [1, 2]);
    expect(rebalance()).toEqual({ moved: MAX_REBALANCED_LEADERS, hasMore: true });
    // 5 of 1,005 is below the 10% threshold, so these stay until the imbalance grows.
    expect(rebalance()).toEqual({ moved: 0, hasMore: false });
  });
});
