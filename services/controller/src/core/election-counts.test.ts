import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import type { Decision } from './decision.js';
import { electionsIn, leaderlessIn } from './election-counts.js';

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  for (const id of [1, 2, 3]) core.join(id);
});

/** Commits a decision as one batch, and counts its elections. */
function countsOf({ units }: Decision<unknown>) {
  core.timeline.stage(units.flat(), 1);
  return electionsIn(core.timeline.commitStaged());
}

function allowUnclean(): void {
  const config = { resourceType: 1, resourceName: 'a', key: 'unclean.leader.election.enable', value: 'true' };
  core.write({ record: { $case: 'config', config } });
}

test('counts clean and unclean elections after a broker failure, but not leaderless partitions', () => {
  core.writeTopic('a', [1, 2], [1, 2], [2, 1]);
  core.writeTopic('b', [1]);
  allowUnclean();
  core.alterPartition('a', 1, [1]);
  core.now += SESSION_TIMEOUT_MS - 1;
  for (const id of [2, 3]) core.heartbeat(id);
  core.now += 1;
  expect(countsOf(core.cluster.expireSessions(core.image, core.now))).toEqual({ elections: 1, unclean: 0 });
  expect(countsOf(core.dueElections())).toEqual({ elections: 1, unclean: 1 });
  // After it returns, the broker leads only the partition that has no other leader.
  core.register(core.registration(1));
  const { epoch: brokerEpoch } = core.broker(1);
  const alive = { brokerId: 1, brokerEpoch, metadataOffset: core.image.offset, wantFence: false, wantShutDown: false };
  expect(countsOf(core.cluster.heartbeat(core.image, alive, core.now))).toEqual({ elections: 1, unclean: 0 });
});

test('lists the partitions that a failed broker leaves without a leader', () => {
  core.writeTopic('a', [1, 2], [2, 1]);
  core.writeTopic('b', [1]);
  core.now += SESSION_TIMEOUT_MS - 1;
  for (const id of [2, 3]) core.heartbeat(id);
  core.now += 1;
  core.timeline.stage(core.cluster.expireSessions(core.image, core.now).units.flat(), 1);
  expect(leaderlessIn(core.timeline.commitStaged())).toEqual(['b-0']);
});

test('does not report leaderless partitions when the last broker shuts down cleanly', () => {
  core.writeTopic('b', [1], [2]);
  core.now += SESSION_TIMEOUT_MS - 1;
  core.heartbeat(1);
  core.now += 1;
  core.timeline.stage(core.cluster.expireSessions(core.image, core.now).units.flat(), 1);
  expect(leaderlessIn(core.timeline.commitStaged())).toEqual(['b-1']);
  const { epoch: brokerEpoch } = core.broker(1);
  const leaving = { brokerId: 1, brokerEpoch, metadataOffset: core.image.offset, wantFence: false, wantShutDown: true };
  core.timeline.stage(core.cluster.heartbeat(core.image, leaving, core.now).units.flat(), 1);
  const committed = core.timeline.commitStaged();
  expect(committed.image.topics.named('b')?.partitions[0]?.leader).toBe(-1);
  expect(leaderlessIn(committed)).toEqual([]);
});

test('counts an election as clean if the new leader joins the ISR in the same change', () => {
  core.writeTopic('a', [1, 2]);
  core.alterPartition('a', 0, [1]);
  core.heartbeat(1, { wantShutDown: true });
  const before = core.timeline.committed;
  core.alterPartition('a', 0, [1, 2]);
  const partitionChange = { topicId: 'id of a', partition: 0, leader: 2, isr: { ids: [2] } };
  const batch = {
    baseOffset: before.offset,
    records: [{ record: { $case: 'partitionChange' as const, partitionChange } }],
  };
  const changes = { base: before } as Parameters<typeof electionsIn>[0]['changes'];
  const committed = { batch: { ...batch, endOffset: before.offset + 1, term: 1 }, changes, image: core.image };
  expect(electionsIn(committed)).toEqual({ elections: 1, unclean: 0 });
});

test('creating a topic does not count as an election', () => {
  const decision = core.topics.createTopics(core.image, {
    topics: [{ name: 'a', partitions: 3, assignments: [], configs: {} }],
    validateOnly: false,
    timeoutMs: 0,
  });
  expect(countsOf(decision)).toEqual({ elections: 0, unclean: 0 });
});
