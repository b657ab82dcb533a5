/** The classic group protocol: individual rules, and randomized runs that check who may commit offsets. */
import { SeededRandom } from '@barnabas/common';
import { BarnabasError, KafkaWriter, writeAssignment } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import type { ClassicJoin } from './classic-groups.js';
import type { Decision } from './decision-plan.js';
import type { GroupSettings } from './settings.js';
import { TestCoordinator } from './test-kit/coordinator.js';
import { TestMember } from './test-kit/member.js';

const bytes = (text: string): Buffer => Buffer.from(text);
const GROUP = 'g';

function coordinator(settings: Partial<GroupSettings> = {}): TestCoordinator {
  const at = new TestCoordinator({ settings: { initialRebalanceDelayMs: 0, ...settings } });
  at.metadata.addTopic('orders', 4);
  return at;
}

function refused(call: () => unknown): ErrorName | undefined {
  try {
    call();
    return undefined;
  } catch (error) {
    if (error instanceof BarnabasError) return error.errorName;
    throw error;
  }
}

/** A member of a classic group, which supports one protocol by default. */
class Member {
  generation = -1;
  leads = false;

  constructor(
    readonly at: TestCoordinator,
    readonly memberId: string,
    readonly options: Partial<ClassicJoin> = {},
  ) {}

  get claim() {
    return { groupId: GROUP, memberId: this.memberId, instanceId: this.options.instanceId ?? '' };
  }

  /** Returns false if the join is still pending. */
  join(change: Partial<ClassicJoin> = {}): boolean {
    const protocols = [{ name: 'own', metadata: bytes('x') }];
    const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 20_000 };
    const request = { ...this.claim, begins: this.generation < 0, protocolType: 'work', protocols, ...timeouts };
    const joined = this.at.take(
      this.at.shard.joinGroup({ ...request, clientId: '', clientHost: '', ...this.options, ...change }, this.at.now),
    );
    if (joined === undefined) return false;
    this.generation = joined.generation;
    this.leads = joined.leaderId === this.memberId;
    return true;
  }

  /** The leader passes each member's assignment, by member id. */
  sync(given: Readonly<Record<string, string>> = {}): string | undefined {
    const assignments = Object.entries(given).map(([memberId, work]) => ({ memberId, assignment: bytes(work) }));
    const request = { ...this.claim, generation: this.generation, assignments };
    return this.at.take(this.at.shard.syncGroup(request, this.at.now))?.toString();
  }

  beat(): void {
    const { claim, generation } = this;
    this.at.take(this.at.shard.classicHeartbeat({ ...claim, generation }, this.at.now));
  }

  leave(): void {
    this.at.take(this.at.shard.leaveGroup(this.claim, this.at.now));
  }

  commit(offset: number, partition = 0): (string | undefined)[] {
    const offsets = [{ topicId: this.at.metadata.topicId('orders'), partition, offset, leaderEpoch: -1, metadata: '' }];
    return this.at.commit({ ...this.claim, memberEpoch: this.generation, incarnation: 0, offsets });
  }
}

/** Creates a stable group of two members. `a` is the leader. */
function pair(at: TestCoordinator, options: Partial<ClassicJoin> = {}): [Member, Member] {
  const [a, b] = [
    new Member(at, 'a', { ...options, ...(options.instanceId && { instanceId: 'ia' }) }),
    new Member(at, 'b', options),
  ];
  a.join();
  b.join();
  a.join();
  b.join();
  expect([a.leads, b.leads, b.sync(), a.sync({ a: 'one', b: 'two' }), b.sync()]).toEqual([
    true,
    false,
    undefined,
    'one',
    'two',
  ]);
  return [a, b];
}

const pass = (at: TestCoordinator, ms: number): void => {
  for (let left = ms; left > 0; left -= 500) {
    at.pass(500);
    at.tick();
  }
};

test('a rebalance waits for all members to join, then distributes the leader’s assignment', () => {
  const at = coordinator();
  const [a, b] = pair(at);
  expect([a.generation, b.generation]).toEqual([2, 2]);
  a.beat();
  expect(at.shard.listGroups(new Set()).response).toEqual([
    { groupId: GROUP, state: 'Stable', members: 2, protocolType: 'work' },
  ]);
  const c = new Member(at, 'c');
  expect(c.join()).toBe(false);
  expect(refused(() => a.beat())).toBe('REBALANCE_IN_PROGRESS');
  expect([b.join(), a.join(), b.join(), c.join()]).toEqual([false, true, true, true]);
  expect(at.wakeups.at(-1)?.memberIds).toEqual(expect.arrayContaining(['b', 'c']));
  expect(refused(() => c.commit(1))).toBe('REBALANCE_IN_PROGRESS');
});

test('the first rebalance waits for the initial delay, which each new member extends', () => {
  const at = coordinator({ initialRebalanceDelayMs: 3_000 });
  const [a, b] = [new Member(at, 'a'), new Member(at, 'b')];
  expect(a.join()).toBe(false);
  pass(at, 2_000);
  expect(b.join()).toBe(false);
  pass(at, 2_000);
  expect([a.join(), b.join()]).toEqual([false, false]);
  pass(at, 1_500);
  expect([a.join(), b.join(), a.generation]).toEqual([true, true, 1]);
});

test('removes a member whose session expires, and rejects its later requests with UNKNOWN_MEMBER_ID', () => {
  const at = coordinator();
  const [a, b] = pair(at);
  for (let beats = 0; beats < 3; beats++) {
    pass(at, 4_000);
    refused(() => a.beat());
  }
  expect(refused(() => b.beat())).toBe('UNKNOWN_MEMBER_ID');
  expect([refused(() => b.join()), refused(() => b.commit(5)), a.join(), a.generation]).toEqual([
    ...['UNKNOWN_MEMBER_ID', 'UNKNOWN_MEMBER_ID'],
    ...[true, 3],
  ]);
});

test('a coordinator that was stalled does not expire sessions at once', () => {
  const at = coordinator();
  const [a] = pair(at);
  at.pass(60_000);
  at.tick();
  a.beat();
});

test.each([false, true])(
  'a new coordinator restores the members and their assignments (compacted: %s)',
  (compacted) => {
    const at = coordinator();
    const [a, b] = pair(at);
    expect(a.commit(7)).toEqual([undefined]);
    at.move({ compacted });
    a.beat();
    expect([b.sync(), b.commit(3, 1)]).toEqual(['two', [undefined]]);
    b.generation -= 1;
    expect(refused(() => b.commit(4, 1))).toBe('ILLEGAL_GENERATION');
    b.generation += 1;
    // The last commit wins, even if its offset is lower.
    expect(a.commit(5)).toEqual([undefined]);
    a.leave();
    b.leave();
    at.move({ compacted });
    expect(at.shard.listGroups(new Set()).response).toMatchObject([{ state: 'Empty', members: 0, protocolType: '' }]);
    expect([...(at.shard.group(GROUP)?.offsets.values() ?? [])].map(({ offset }) => offset)).toEqual([5, 3]);
    expect(refused(() => a.commit(9))).toBe('UNKNOWN_MEMBER_ID');
  },
);

test('does not persist an oversized generation, so a new coordinator does not know its members', () => {
  const at = coordinator();
  const a = new Member(at, 'a');
  a.join();
  a.sync({ a: 'x'.repeat(600 * 1024) });
  a.beat();
  at.move();
  expect(refused(() => a.beat())).toBe('UNKNOWN_MEMBER_ID');
});

test('a static member that rejoins keeps its assignment, and fences its previous process', () => {
  const at = coordinator();
  const [a, b] = pair(at, { instanceId: 'ib' });
  const again = new Member(at, 'b2', { instanceId: 'ib' });
  expect([again.join(), again.generation, again.sync()]).toEqual([true, 2, 'two']);
  expect(refused(() => b.beat())).toBe('FENCED_INSTANCE_ID');
  a.beat();
  at.move();
  expect([again.sync(), refused(() => b.commit(1))]).toEqual(['two', 'FENCED_INSTANCE_ID']);
  // A static member that rejoins with different metadata triggers a rebalance.
  const other = new Member(at, 'b3', { instanceId: 'ib', protocols: [{ name: 'own', metadata: bytes('y') }] });
  expect([other.join(), refused(() => a.beat())]).toEqual([false, 'REBALANCE_IN_PROGRESS']);
});

test('selects a protocol that all members support, and rejects a member that supports none of them', () => {
  const at = coordinator();
  const knows = (...names: string[]) => ({ protocols: names.map((name) => ({ name, metadata: bytes(name) })) });
  const [a, b, c] = [
    new Member(at, 'a', knows('x', 'y')),
    new Member(at, 'b', knows('y')),
    new Member(at, 'c', knows('x')),
  ];
  a.join();
  b.join();
  expect(refused(() => c.join())).toBe('INCONSISTENT_GROUP_PROTOCOL');
  expect(refused(() => c.join({ ...knows('y'), protocolType: 'play' }))).toBe('INCONSISTENT_GROUP_PROTOCOL');
  a.join();
  expect(at.shard.describeGroup(GROUP).response).toMatchObject({ assignor: 'y', state: 'Assigning' });
});

test('an invalid session timeout is reported before missing protocols, as in Kafka', () => {
  const member = new Member(coordinator(), 'a', { protocolType: '', protocols: [] });
  expect(refused(() => member.join({ sessionTimeoutMs: 0 }))).toBe('INVALID_SESSION_TIMEOUT');
  expect(refused(() => member.join())).toBe('INVALID_REQUEST');
});

test('a group cannot mix classic and consumer protocol members', () => {
  const at = coordinator();
  const ours = new TestMember(at, 'ours');
  ours.beat();
  expect(refused(() => new Member(at, 'a').join())).toBe('INCONSISTENT_GROUP_PROTOCOL');
  ours.leave();
  const [a, b] = pair(at);
  expect(refused(() => ours.beat())).toBe('INCONSISTENT_GROUP_PROTOCOL');
  const nonMember = { groupId: GROUP, memberId: '', memberEpoch: -1, incarnation: 0, offsets: [] };
  expect(refused(() => at.commit(nonMember))).toBe('UNKNOWN_MEMBER_ID');
  expect(refused(() => at.take(at.shard.deleteGroup(GROUP)))).toBe('NON_EMPTY_GROUP');
  a.leave();
  b.leave();
  ours.beat();
  expect(ours.partitions).toHaveLength(4);
});

test('decodes the subscriptions and assignments of classic consumer members', () => {
  const at = coordinator();
  const metadata = new KafkaWriter()
    .int16(0)
    .array(['orders'], (name, to) => void to.string(name))
    .int32(-1);
  const a = new Member(at, 'a', {
    protocolType: 'consumer',
    protocols: [{ name: 'stream', metadata: metadata.build() }],
  });
  a.join();
  const assignment = new KafkaWriter();
  writeAssignment(assignment, [
    { topic: 'orders', partitions: [1, 3] },
    { topic: 'gone', partitions: [0] },
  ]);
  const given = [{ memberId: 'a', assignment: assignment.build() }];
  at.take(at.shard.syncGroup({ ...a.claim, generation: 1, assignments: given }, at.now));
  const topicId = at.metadata.topicId('orders');
  expect(at.shard.describeGroup(GROUP, at.metadata.image).response.members).toMatchObject([
    { topicNames: ['orders'], assignment: [1, 3].map((partition) => ({ topicId, partition })) },
  ]);
  a.commit(1);
  const deleted = at.take(at.shard.deleteOffsets(GROUP, [{ topicId, partition: 0 }], at.metadata.image));
  expect(deleted[0]?.error?.errorName).toBe('GROUP_SUBSCRIBED_TO_TOPIC');
});

/**
 * Members join, leave and stall. Responses get lost. Coordinators move and lose uncommitted records. Only the member
 * that most recently received a partition may commit its offset.
 */
function live(seed: number): { readonly commits: number; readonly refused: number; readonly moves: number } {
  const random = new SeededRandom(seed);
  const at = coordinator();
  const members: Member[] = [];
  const work = new Map<string, string>();
  const owners = new Map<string, string>();
  const counts = { commits: 0, refused: 0, moves: 0 };
  let names = 0;
  /** A response is sent only after its records are committed, so no member sees a decision that is lost. */
  const ask = <R>(decide: () => Decision<R>): R | undefined => {
    const decision = decide();
    const isLost = decision.records.length > 0 && random.below(10) === 0;
    const response = at.take(decision, isLost ? 0 : Infinity);
    return isLost ? undefined : response;
  };
  const removeMember = (member: Member): void => {
    members.splice(members.indexOf(member), 1);
    work.delete(member.memberId);
  };
  const step = (member: Member): void => {
    const { claim, memberId, generation } = member;
    const rejoin = (): void => {
      if (!member.join()) return;
      // In a new generation, the member's partition may belong to another member.
      work.delete(memberId);
      sync();
    };
    const sync = (): void => {
      // The assignment rotates with each generation.
      const all = members.map((one, index) => ({
        memberId: one.memberId,
        assignment: bytes(String((index + member.generation) % 4)),
      }));
      const assignments = member.leads ? all.slice(0, 4) : [];
      const answer = ask(() => at.shard.syncGroup({ ...claim, generation: member.generation, assignments }, at.now));
      if (answer === undefined) return;
      work.set(memberId, answer.toString());
      if (answer.length > 0) owners.set(answer.toString(), memberId);
    };
    try {
      if (generation < 0 || random.below(12) === 0) rejoin();
      else if (!work.has(memberId)) sync();
      else member.beat();
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      if (error.errorName === 'UNKNOWN_MEMBER_ID') return removeMember(member);
      work.delete(memberId);
      if (refused(rejoin) === 'UNKNOWN_MEMBER_ID') removeMember(member);
    }
  };
  for (let round = 0; round < 400; round++) {
    const dice = random.below(100);
    const member = members[random.below(Math.max(1, members.length))];
    if (dice < 6 && members.length < 4) members.push(new Member(at, `m${names++}`));
    else if (dice < 9) {
      at.move({ compacted: random.below(2) === 0 });
      counts.moves += 1;
    } else if (dice < 12) pass(at, 500 * random.below(24));
    else if (member === undefined) continue;
    else if (dice < 14) {
      refused(() => member.leave());
      removeMember(member);
    } else if (dice < 70) step(member);
    else {
      const partition = work.get(member.memberId) ?? '';
      if (partition === '') continue;
      const refusal = refused(() => member.commit(round, Number(partition)));
      counts[refusal === undefined ? 'commits' : 'refused'] += 1;
      if (refusal === undefined && owners.get(partition) !== member.memberId) {
        throw new Error(
          `seed ${seed}, round ${round}: ${member.memberId} commits ${partition} of ${owners.get(partition)}`,
        );
      }
    }
  }
  return counts;
}

test('no member commits an offset for a partition that has been assigned to another member', () => {
  const total = { commits: 0, refused: 0, moves: 0 };
  for (let seed = 1; seed <= 30; seed++) {
    const counts = live(seed);
    for (const key of ['commits', 'refused', 'moves'] as const) total[key] += counts[key];
  }
  expect(total.commits).toBeGreaterThan(400);
  expect(total.refused).toBeGreaterThan(20);
  expect(total.moves).toBeGreaterThan(100);
});
