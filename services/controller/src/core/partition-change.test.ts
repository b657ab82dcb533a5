import { requiredIsrOf } from '@barnabas/common';
import fc from 'fast-check';
import { NO_LEADER } from '@barnabas/metadata';
import { changePartition, isReassigning, targetOf } from './partition-change.js';
import type { PartitionChange, PartitionEvent, PartitionState } from './partition-change.js';

interface Conditions {
  /** The running brokers. Those in `leaving` are shutting down. */
  readonly up: readonly number[];
  readonly leaving?: readonly number[];
  readonly minIsr?: number;
  readonly unclean?: boolean;
}

function partitionState(change: Partial<PartitionState>): PartitionState {
  const replicas = change.replicas ?? [1, 2, 3];
  const none = { addingReplicas: [], removingReplicas: [], eligibleLeaderReplicas: [], lastKnownElr: [] };
  return { replicas, isr: replicas, leader: replicas[0] ?? NO_LEADER, offlineReplicas: [], ...none, ...change };
}

const choose = (brokerId: number): PartitionEvent => ({ uncleanLeader: { brokerId, isDamaged: false } });

function after(partition: PartitionState, event: PartitionEvent, conditions: Conditions): PartitionChange {
  const { up, leaving = [], minIsr = 1, unclean = false } = conditions;
  return changePartition(partition, event, {
    brokerStates: { isUp: (id) => up.includes(id), serves: (id) => up.includes(id) && !leaving.includes(id) },
    rules: { minIsr: (assignment) => requiredIsrOf(minIsr, assignment), isUncleanAllowed: () => unclean },
    tracksLastLeader: true,
  });
}

/** Formats a change on one line: the leader, the ISR, and any other non-empty replica lists. */
function show({ next, newLeaderEpoch }: PartitionChange): string {
  const parts = [`${next.leader}${newLeaderEpoch ? '*' : ''} isr ${next.isr.join()}`];
  if (next.eligibleLeaderReplicas.length > 0) parts.push(`elr ${next.eligibleLeaderReplicas.join()}`);
  if (next.lastKnownElr.length > 0) parts.push(`last ${next.lastKnownElr.join()}`);
  if (next.offlineReplicas.length > 0) parts.push(`offline ${next.offlineReplicas.join()}`);
  return parts.join(', ');
}

describe('broker failures and restarts', () => {
  test('a reassignment waits if its only target has lost records', () => {
    const partition = partitionState({ replicas: [1, 2], removingReplicas: [2], isr: [1] });
    const { next } = after(partition, { lost: { brokerId: 1, fromOffset: 0, toOffset: 5 } }, { up: [1, 2] });
    expect(next).toMatchObject({ leader: 1, offlineReplicas: [1], removingReplicas: [2] });
  });

  test('elects the first in-sync replica when the leader fails', () => {
    expect(show(after(partitionState({ replicas: [3, 1, 2] }), {}, { up: [1, 2] }))).toBe('1* isr 1,2');
    expect(show(after(partitionState({}), {}, { up: [1, 3] }))).toBe('1 isr 1,3');
  });

  test('a replica that leaves an undersized ISR stays eligible, and is elected if no ISR member is left', () => {
    const conditions = { minIsr: 2, up: [1, 2, 3] };
    const first = after(partitionState({}), {}, { ...conditions, up: [1, 2] });
    expect(show(first)).toBe('1 isr 1,2');
    const second = after(first.next, {}, { ...conditions, up: [1] });
    expect(show(second)).toBe('1 isr 1, elr 2');
    const third = after(second.next, {}, { ...conditions, up: [] });
    expect(show(third)).toBe('-1* isr 1, elr 2, last 1');
    // Broker 3 left before the ISR became too small, so it may lack committed records.
    expect(show(after(third.next, {}, { ...conditions, up: [3] }))).toBe('-1 isr 1, elr 2, last 1');
    const fourth = after(third.next, {}, { ...conditions, up: [2, 3] });
    expect(show(fourth)).toBe('2* isr 2, elr 1');
    // Broker 1 had all records when the high watermark stopped advancing, so it may lead again too.
    expect(show(after(fourth.next, {}, { ...conditions, up: [1, 3] }))).toBe('1* isr 1, elr 2');
    const isr = [2, 1];
    expect(show(after(fourth.next, { isr }, conditions))).toBe('2 isr 2,1');
  });

  test('if all replicas fail at once, they stay in the ISR and any of them can be elected', () => {
    const allDown = after(partitionState({}), {}, { minIsr: 2, up: [] });
    expect(show(allDown)).toBe('-1* isr 1,2,3, last 1');
    expect(show(after(allDown.next, {}, { minIsr: 2, up: [3] }))).toBe('3* isr 3, elr 1,2');
  });

  test('clears the eligible leader replicas after min.insync.replicas is lowered', () => {
    const partition = partitionState({ isr: [1], eligibleLeaderReplicas: [2] });
    expect(show(after(partition, {}, { minIsr: 1, up: [2, 3] }))).toBe('-1* isr 1, last 1');
    expect(show(after(partition, {}, { minIsr: 1, up: [1, 2, 3] }))).toBe('1 isr 1');
  });

  test('holds an unclean election only once a replica is chosen, and only if no clean one is possible', () => {
    const partition = partitionState({ isr: [3], leader: -1, lastKnownElr: [2] });
    expect(show(after(partition, {}, { up: [1, 2] }))).toBe('-1 isr 3, last 2');
    expect(show(after(partition, {}, { up: [1, 2], unclean: true }))).toBe('-1 isr 3, last 2');
    expect(show(after(partition, choose(1), { up: [1] }))).toBe('1* isr 1');
    expect(show(after(partition, choose(1), { up: [1, 2, 3] }))).toBe('3* isr 3');
  });
});

describe('controlled shutdown', () => {
  const up = [1, 2, 3];

  test('removes a stopping broker from the ISR only if min.insync.replicas others remain', () => {
    expect(show(after(partitionState({}), {}, { up, leaving: [1], minIsr: 2 }))).toBe('2* isr 2,3');
    const two = partitionState({ isr: [1, 2] });
    expect(show(after(two, {}, { up, leaving: [1], minIsr: 2 }))).toBe('2* isr 1,2');
    expect(show(after(two, {}, { up, leaving: [2], minIsr: 2 }))).toBe('1 isr 1,2');
    expect(show(after(two, {}, { up: [2, 3], minIsr: 2 }))).toBe('2* isr 2, elr 1');
  });

  test('a stopping broker keeps its leadership until an in-sync replica can take over', () => {
    const alone = partitionState({ isr: [1] });
    expect(show(after(alone, {}, { up, leaving: [1] }))).toBe('1 isr 1');
    expect(show(after(alone, { isr: [1, 2] }, { up, leaving: [1] }))).toBe('2* isr 2');
    expect(show(after(alone, { isr: [1, 2] }, { up, leaving: [1], minIsr: 2 }))).toBe('2* isr 1,2');
  });

  test('never elects a follower that is shutting down', () => {
    const partition = partitionState({ isr: [1, 2] });
    expect(show(after(partition, {}, { up: [2], leaving: [2] }))).toBe('-1* isr 2, last 1');
  });
});

describe('offline replicas and possible data loss', () => {
  const up = [1, 2, 3];

  test('removes an offline replica from the ISR and ELR, and bumps the leader epoch', () => {
    expect(show(after(partitionState({}), { offline: 2 }, { up, minIsr: 3 }))).toBe('1* isr 1,3, offline 2');
    expect(show(after(partitionState({}), { offline: 1 }, { up }))).toBe('2* isr 2,3, offline 1');
    const shrunk = partitionState({ isr: [1], eligibleLeaderReplicas: [2, 3] });
    expect(show(after(shrunk, { offline: 3 }, { up, minIsr: 2 }))).toBe('1* isr 1, elr 2, offline 3');
    expect(show(after(shrunk, { offline: 1 }, { up, minIsr: 2 }))).toBe('2* isr 2, elr 3, offline 1');
    expect(show(after(shrunk, { offline: 1 }, { up: [1], minIsr: 2 }))).toBe('-1* isr 2,3, last 1, offline 1');
  });

  test('the last in-sync replica stays in the ISR when offline, and leads only after its broker restarts', () => {
    const reported = after(partitionState({ isr: [1] }), { offline: 1 }, { up });
    expect(show(reported)).toBe('-1* isr 1, last 1, offline 1');
    expect(show(after(reported.next, {}, { up }))).toBe('-1 isr 1, last 1, offline 1');
    expect(show(after(reported.next, choose(2), { up }))).toBe('2* isr 2, offline 1');
    const restarted = after(reported.next, { restarted: 1 }, { up: [2, 3] });
    expect(show(restarted)).toBe('-1 isr 1, last 1');
    expect(show(after(restarted.next, {}, { up }))).toBe('1* isr 1');
  });

  test('an offline replica is online again once its leader adds it to the ISR', () => {
    const partition = partitionState({ isr: [1], offlineReplicas: [2, 3] });
    expect(show(after(partition, { isr: [1, 2] }, { up }))).toBe('1 isr 1,2, offline 3');
  });

  test('a broker that may have lost records loses its eligibility, unless it is the last replica', () => {
    const shrunk = partitionState({ isr: [1], leader: -1, eligibleLeaderReplicas: [2] });
    const conditions = { up: [3], minIsr: 2 };
    expect(show(after(shrunk, { mayMissRecords: 2 }, conditions))).toBe('-1 isr 1');
    expect(show(after(shrunk, { mayMissRecords: 1 }, conditions))).toBe('-1 isr 2');
    expect(show(after(partitionState({ isr: [1], leader: -1 }), { mayMissRecords: 1 }, conditions))).toBe('-1 isr 1');
    expect(show(after(partitionState({}), { mayMissRecords: 1 }, { up: [2, 3] }))).toBe('2* isr 2,3');
  });
});

describe('reassignment', () => {
  const moving = partitionState({
    replicas: [3, 4, 1, 2],
    isr: [1, 2],
    leader: 1,
    addingReplicas: [3, 4],
    removingReplicas: [1, 2],
  });
  const up = [1, 2, 3, 4];

  test('completes a reassignment when all target replicas are in sync', () => {
    const half = after(moving, { isr: [1, 2, 3] }, { up });
    expect([half.next.replicas, show(half)]).toEqual([[3, 4, 1, 2], '1 isr 1,2,3']);
    const done = after(half.next, { isr: [1, 2, 3, 4] }, { up });
    expect([done.next.replicas, isReassigning(done.next), show(done)]).toEqual([[3, 4], false, '3* isr 3,4']);
  });

  test('bumps the leader epoch when replicas are removed, even if the leader stays', () => {
    const partition = partitionState({ replicas: [1, 2, 3], removingReplicas: [3], isr: [1, 3] });
    const waiting = after(partition, {}, { up });
    expect(show(waiting)).toBe('1 isr 1,3');
    const done = after(waiting.next, { isr: [1, 2, 3] }, { up });
    expect([done.next.replicas, show(done)]).toEqual([[1, 2], '1* isr 1,2']);
  });

  test('keeps a reassignment open while a target broker is down', () => {
    const half = after(moving, { isr: [1, 2, 3] }, { up });
    const dead = after(half.next, {}, { up: [1, 2, 4] });
    expect([isReassigning(dead.next), show(dead)]).toEqual([true, '1 isr 1,2']);
  });

  test.each([2, 3])('keeps a reassignment open while a target broker shuts down (min.insync.replicas %i)', (minIsr) => {
    const change = { replicas: [2, 1, 3, 4], isr: [4, 1, 3], leader: 4, addingReplicas: [2], removingReplicas: [4] };
    const waiting = after(partitionState(change), { isr: [4, 1, 3, 2] }, { up, leaving: [1], minIsr });
    expect([isReassigning(waiting.next), show(waiting)]).toEqual([true, '4 isr 4,3,2']);
    const done = after(waiting.next, { isr: [4, 3, 2, 1] }, { up, minIsr });
    expect([done.next.replicas, show(done)]).toEqual([[2, 1, 3], '2* isr 3,2,1']);
  });

  test('keeps a reassignment open while brokers that shut down are needed in the ISR', () => {
    const change = { replicas: [2, 1, 3, 4], isr: [4, 1, 3], leader: 4, addingReplicas: [2], removingReplicas: [4] };
    const waiting = after(partitionState(change), { isr: [4, 1, 3, 2] }, { up, leaving: [1, 3], minIsr: 3 });
    expect([isReassigning(waiting.next), show(waiting)]).toEqual([true, '4 isr 4,1,3,2']);
  });

  test('completes a reassignment at once if no data has to be copied', () => {
    const assignment = { replicas: [1, 2, 3], addingReplicas: [], removingReplicas: [1] };
    const done = after(partitionState({}), { assignment }, { up });
    expect([done.next.replicas, show(done)]).toEqual([[2, 3], '2* isr 2,3']);
  });
});

test('a preferred election picks the preferred replica only if it is in sync and not shutting down', () => {
  const partition = partitionState({ leader: 2 });
  const election = 'preferred';
  expect(show(after(partition, { election }, { up: [1, 2, 3] }))).toBe('1* isr 1,2,3');
  expect(show(after({ ...partition, isr: [2, 3] }, { election }, { up: [1, 2, 3] }))).toBe('2 isr 2,3');
  expect(show(after(partition, { election }, { up: [1, 2, 3], leaving: [1] }))).toBe('2 isr 2,3');
});

const ids = [1, 2, 3, 4, 5];

/** Generates any state that the invariants allow, together with an event. */
const anyCase = fc
  .record({
    replicas: fc.shuffledSubarray(ids, { minLength: 1 }),
    removing: fc.subarray(ids),
    adding: fc.subarray(ids),
    inSync: fc.subarray(ids),
    eligible: fc.subarray(ids),
    offline: fc.subarray(ids),
    leader: fc.constantFrom(NO_LEADER, ...ids),
    lastKnown: fc.constantFrom(...ids),
    up: fc.subarray(ids),
    leaving: fc.subarray(ids),
    minIsr: fc.integer({ min: 1, max: 4 }),
    unclean: fc.boolean(),
    kind: fc.constantFrom('nothing', 'isr', 'miss', 'offline', 'restart', 'preferred', 'unclean'),
    who: fc.constantFrom(...ids),
    asked: fc.subarray(ids),
  })
  .map((raw) => {
    const within = (list: readonly number[]) => list.filter((id) => raw.replicas.includes(id));
    const removing = within(raw.removing).slice(0, raw.replicas.length - 1);
    const isr = within(raw.inSync).length > 0 ? within(raw.inSync) : raw.replicas.slice(0, 1);
    // A reassignment starts from at least one replica.
    const adding = within(raw.adding)
      .filter((id) => !removing.includes(id))
      .slice(0, raw.replicas.length - 1);
    const minIsr = Math.min(raw.minIsr, raw.replicas.length - adding.length);
    const leader = isr.includes(raw.leader) ? raw.leader : NO_LEADER;
    const partition: PartitionState = {
      replicas: raw.replicas,
      removingReplicas: removing,
      addingReplicas: adding,
      isr,
      leader,
      eligibleLeaderReplicas: isr.length < minIsr ? within(raw.eligible).filter((id) => !isr.includes(id)) : [],
      lastKnownElr: leader === NO_LEADER ? within([raw.lastKnown]) : [],
      offlineReplicas: within(raw.offline).filter((id) => id !== leader && (isr.length === 1 || !isr.includes(id))),
    };
    // Mirror the checks of isr-control.ts: all members are running, and new ones are not shutting down.
    const mayStay = (id: number) => raw.up.includes(id) && (isr.includes(id) || !raw.leaving.includes(id));
    const proposedIsr = raw.up.includes(leader)
      ? [...new Set([leader, ...within(raw.asked).filter(mayStay)])]
      : undefined;
    // A newly registered broker is fenced.
    const up = raw.kind === 'miss' ? raw.up.filter((id) => id !== raw.who) : raw.up;
    // Only a serving replica is chosen in an unclean election.
    const canLead = partition.replicas.includes(raw.who) && up.includes(raw.who) && !raw.leaving.includes(raw.who);
    const kind = raw.kind === 'unclean' && !canLead ? 'nothing' : raw.kind;
    return { partition, event: eventOf(kind, raw.who, proposedIsr), world: { ...raw, up } };
  });

function eventOf(kind: string, brokerId: number, isr: readonly number[] | undefined): PartitionEvent {
  switch (kind) {
    case 'isr':
      return isr === undefined ? {} : { isr };
    case 'miss':
      return { mayMissRecords: brokerId };
    case 'offline':
      return { offline: brokerId };
    case 'restart':
      return { restarted: brokerId };
    case 'preferred':
      return { election: kind };
    case 'unclean':
      return choose(brokerId);
    default:
      return {};
  }
}

test('the partition invariants hold for every state, event and set of brokers', () => {
  fc.assert(
    fc.property(anyCase, ({ partition, event, world }) => {
      const change = after(partition, event, world);
      const { next, newLeaderEpoch } = change;
      const isServing = (id: number) => world.up.includes(id) && !world.leaving.includes(id);
      const minIsr = Math.min(world.minIsr, next.replicas.length - next.addingReplicas.length);
      const usable = (id: number) => isServing(id) && !next.offlineReplicas.includes(id);
      // PC1
      expect(next.isr.length).toBeGreaterThan(0);
      expect(next.isr.every((id) => next.replicas.includes(id))).toBe(true);
      expect(new Set(next.isr).size).toBe(next.isr.length);
      if (next.leader !== NO_LEADER) expect(next.isr).toContain(next.leader);
      // PC2
      const elr = next.eligibleLeaderReplicas;
      expect(elr.every((id) => next.replicas.includes(id) && !next.isr.includes(id))).toBe(true);
      if (next.isr.length >= minIsr) expect(elr).toEqual([]);
      // PC3
      if ([...next.isr, ...elr].some(usable)) expect(next.leader).not.toBe(NO_LEADER);
      // PC4
      if (isReassigning(next)) expect(next.replicas).toEqual(partition.replicas);
      else expect(next.replicas).toEqual(targetOf(partition));
      // The leader is running, and its replica is online.
      if (next.leader !== NO_LEADER) {
        expect(world.up).toContain(next.leader);
        expect(next.offlineReplicas).not.toContain(next.leader);
        if (next.leader !== partition.leader) expect(isServing(next.leader)).toBe(true);
        expect(next.lastKnownElr).toEqual([]);
      }
      // Another replica joins the ISR or the ELR only at the leader's request, or by an unclean election.
      const clean = next.isr.every((id) => partition.isr.includes(id) || partition.eligibleLeaderReplicas.includes(id));
      if (!clean && event.isr === undefined) {
        expect([next.isr, elr]).toEqual([[next.leader], []]);
        expect(event.uncleanLeader?.brokerId).toBe(next.leader);
      }
      const known = new Set([...partition.isr, ...partition.eligibleLeaderReplicas]);
      expect(elr.every((id) => known.has(id) && id !== event.mayMissRecords && id !== event.offline)).toBe(true);
      // The result is stable: deciding again with the same brokers changes nothing.
      const { offline: _, mayMissRecords: __, restarted: ___, isr: ____, ...rest } = event;
      expect(after(next, rest, world)).toEqual({ next, newLeaderEpoch: false });
      // Every leader change bumps the leader epoch.
      if (next.leader !== partition.leader) expect(newLeaderEpoch).toBe(true);
    }),
    { numRuns: 2000 },
  );
});
