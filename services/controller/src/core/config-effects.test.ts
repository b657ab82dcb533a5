import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { alterConfigs } from './config-control.js';

const { TOPIC, BROKER } = v1.ConfigResourceType;

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  for (const id of [1, 2, 3]) core.join(id);
  for (const name of ['a', 'b']) core.writeTopic(name, [1, 2, 3]);
});

function decide(type: v1.ConfigResourceType, name: string, key: string, value?: string) {
  const op = value === undefined ? v1.AlterConfigOpType.DELETE : v1.AlterConfigOpType.SET;
  const resources = [{ resource: { type, name }, ops: [{ key, type: op, value: value ?? '' }] }];
  return alterConfigs(core.image, { resources, validateOnly: false }, core.settings);
}

const set = (...change: Parameters<typeof decide>) => core.run(decide(...change));

describe('lowering min.insync.replicas', () => {
  beforeEach(() => {
    set(BROKER, '', 'min.insync.replicas', '3');
    for (const name of ['a', 'b']) core.alterPartition(name, 0, [1, 2]);
    expect(core.show('a')).toBe('leader 1 at 0, isr 1,2, elr 3');
  });

  test('lowering a topic’s min.insync.replicas clears its eligible leader replicas before the new value takes effect', () => {
    const { units } = decide(TOPIC, 'a', 'min.insync.replicas', '2');
    expect(units.map((unit) => unit.map(({ record }) => record?.$case))).toEqual([['partitionChange'], ['config']]);
    set(TOPIC, 'a', 'min.insync.replicas', '2');
    expect([core.show('a'), core.show('b')]).toEqual(['leader 1 at 0, isr 1,2', 'leader 1 at 0, isr 1,2, elr 3']);
    // Restoring the cluster default of 3 does not make the replica eligible again.
    set(TOPIC, 'a', 'min.insync.replicas');
    expect(core.show('a')).toBe('leader 1 at 0, isr 1,2');
  });

  test('lowering the default min.insync.replicas clears the eligible leader replicas of topics without an override', () => {
    set(TOPIC, 'b', 'min.insync.replicas', '3');
    set(BROKER, '', 'min.insync.replicas');
    expect([core.show('a'), core.show('b')]).toEqual(['leader 1 at 0, isr 1,2', 'leader 1 at 0, isr 1,2, elr 3']);
  });

  test('a per-broker min.insync.replicas does not affect eligible leader replicas', () => {
    set(BROKER, '1', 'min.insync.replicas', '1');
    expect(core.show('a')).toBe('leader 1 at 0, isr 1,2, elr 3');
  });
});

test('enabling unclean elections elects a leader for leaderless partitions', () => {
  for (const name of ['a', 'b']) core.alterPartition(name, 0, [1]);
  core.heartbeat(1, { wantFence: true });
  set(TOPIC, 'a', 'unclean.leader.election.enable', 'true');
  core.run(core.dueElections());
  expect([core.show('a'), core.show('b')]).toEqual(['leader 2 at 2, isr 2', 'leader -1 at 1, isr 1']);
  set(BROKER, '', 'unclean.leader.election.enable', 'true');
  core.run(core.dueElections());
  expect(core.show('b')).toBe('leader 2 at 2, isr 2');
});
