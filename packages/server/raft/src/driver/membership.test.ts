/** Complete Raft nodes: membership changes, leadership transfer and reads. */
import { TestQuorum, turn } from '../test-kit/test-quorum.js';
import type { QuorumNode } from '../test-kit/test-quorum.js';

const bytes = (...texts: string[]): Buffer[] => texts.map((text) => Buffer.from(text));
const numberedTexts = (count: number, prefix = 'c'): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);
const TIMEOUT = { timeoutMs: 10_000 };

const idsOf = (list: readonly { readonly id: number }[]): number[] => list.map(({ id }) => id).sort();
const votersOf = ({ node }: QuorumNode): number[] => idsOf(node.status.voters);
const observersOf = ({ node }: QuorumNode): number[] => idsOf(node.status.observers);

let quorum: TestQuorum;
afterEach(() => quorum.stop());

async function propose(...commands: string[]): Promise<void> {
  const leader = await quorum.untilLeader();
  await quorum.settled(leader.node.propose(bytes(...commands)));
}

const untilObserved = (id: number): Promise<unknown> =>
  quorum.until(`node ${id} is observed`, () => quorum.leader !== undefined && observersOf(quorum.leader).includes(id));

describe('a node that joins', () => {
  it('a joining node finds the leader through any controller, and replicates as an observer', async () => {
    quorum = await TestQuorum.started(3);
    await propose('a');
    const leader = await quorum.untilLeader();
    const follower = leader.id === 1 ? 2 : 1;
    const joiner = await quorum.join(9, [follower]);
    expect(joiner.node.status).toMatchObject({ voters: [], role: 'follower' });
    await quorum.until('it follows', () => joiner.stateMachine.commands.length === 1);
    expect(observersOf(leader)).toEqual([9]);
    const [observer] = leader.node.status.observers;
    expect(observer).toMatchObject({ endpoint: 'host-9:7800', directoryId: joiner.node.status.directoryId });
    const match = (): number | undefined => leader.node.status.observers[0]?.matchIndex;
    await quorum.until('it is seen to hold the log', () => match() === leader.node.status.lastIndex);
    expect(observer?.lastContactMs).toBeLessThan(1000);
    // The observer has no vote, so the quorum of three continues without it.
    await quorum.crash(9);
    await propose('b');
    await quorum.until('it is forgotten', () => observersOf(leader).length === 0);
  });

  it('a joining node discovers the new leader after a failover', async () => {
    quorum = await TestQuorum.started(3);
    const first = await quorum.untilLeader();
    const joiner = await quorum.join(9, [first.id]);
    await quorum.until('it follows', () => joiner.node.status.leaderId === first.id);
    await quorum.crash(first.id);
    await propose('a');
    await quorum.until('it follows', () => joiner.stateMachine.commands.length === 1);
  });
});

describe('adding a voter', () => {
  it('grows a quorum from one voter to five while it keeps committing', async () => {
    quorum = await TestQuorum.started(1, { snapshotAfterBytes: 2_000, keepBehindSnapshotBytes: 0 });
    await propose(...numberedTexts(100));
    for (const id of [2, 3, 4, 5]) {
      await quorum.join(id, [1]);
      await untilObserved(id);
      const leader = await quorum.untilLeader();
      const adding = quorum.settled(leader.node.addVoter({ id }, TIMEOUT));
      await propose(`while ${id} is added`);
      await adding;
    }
    const leader = await quorum.untilLeader();
    expect(votersOf(leader)).toEqual([1, 2, 3, 4, 5]);
    await quorum.until('all know', () => [...quorum.nodes.values()].every((node) => votersOf(node).length === 5));
    // The quorum now tolerates two failures, including that of the original voter.
    await quorum.crash(1);
    await quorum.crash(leader.id === 1 ? 2 : 3);
    await propose('after');
    const expected = [...numberedTexts(100), ...[2, 3, 4, 5].map((id) => `while ${id} is added`), 'after'];
    for (const { stateMachine } of quorum.nodes.values()) {
      await quorum.until('all agree', () => stateMachine.commands.length === expected.length);
      expect(stateMachine.commands).toEqual(expected);
    }
  });

  it('adding a voter fails if the node is already a voter or unknown, on a follower, or during another membership change', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const other = quorum.get(leader.id === 1 ? 2 : 1);
    const expectRejected = async (call: Promise<unknown>, errorName: string): Promise<void> =>
      expect(await quorum.settled(call.catch((error: unknown) => error))).toMatchObject({ errorName });
    await expectRejected(leader.node.addVoter({ id: other.id }, TIMEOUT), 'DUPLICATE_VOTER');
    await expectRejected(leader.node.addVoter({ id: 9 }, TIMEOUT), 'VOTER_NOT_FOUND');
    await expectRejected(other.node.addVoter({ id: 9 }, TIMEOUT), 'NOT_CONTROLLER');
    await expectRejected(other.node.removeVoter({ id: 1 }, TIMEOUT), 'NOT_CONTROLLER');
    await expectRejected(other.node.transferLeadership(1, TIMEOUT), 'NOT_CONTROLLER');
    await expectRejected(leader.node.removeVoter({ id: 9 }, TIMEOUT), 'VOTER_NOT_FOUND');
    await expectRejected(
      leader.node.removeVoter({ id: other.id, directoryId: 'other-disk' }, TIMEOUT),
      'VOTER_NOT_FOUND',
    );
    await quorum.join(9, [leader.id]);
    await untilObserved(9);
    await expectRejected(leader.node.addVoter({ id: 9, directoryId: 'other-disk' }, TIMEOUT), 'VOTER_NOT_FOUND');
    const adding = leader.node.addVoter({ id: 9 }, TIMEOUT);
    await expectRejected(leader.node.removeVoter({ id: 9 }, TIMEOUT), 'INVALID_REQUEST');
    await expectRejected(leader.node.transferLeadership(other.id, TIMEOUT), 'INVALID_REQUEST');
    await quorum.settled(adding);
    expect(votersOf(leader)).toEqual([1, 2, 3, 9]);
  });

  it('adding a voter times out if the new voter does not catch up, and can be retried', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    await propose(...numberedTexts(10));
    await quorum.join(9, [leader.id]);
    await untilObserved(9);
    quorum.network.cut(9);
    await propose('more');
    const adding = leader.node.addVoter({ id: 9 }, { timeoutMs: 2_000 });
    await expect(quorum.settled(adding)).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
    expect(votersOf(leader)).toEqual([1, 2, 3]);
    expect(observersOf(leader)).toEqual([9]);
    quorum.network.join();
    await quorum.settled(leader.node.addVoter({ id: 9 }, TIMEOUT));
    expect(votersOf(leader)).toEqual([1, 2, 3, 9]);
  });

  it('adding an existing voter with a new endpoint updates its endpoint', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    await quorum.settled(leader.node.addVoter({ id: 2, endpoint: 'elsewhere:1' }, TIMEOUT));
    const { voters } = leader.node.status;
    expect(voters.find(({ id }) => id === 2)).toMatchObject({ endpoint: 'elsewhere:1' });
  });
});

describe('removing a voter', () => {
  it('removing a voter shrinks the quorum, and the removed node causes no election', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const removedId = leader.id === 3 ? 2 : 3;
    await quorum.settled(leader.node.removeVoter({ id: removedId }, TIMEOUT));
    expect(votersOf(leader)).not.toContain(removedId);
    const removed = quorum.get(removedId);
    await quorum.until('it knows', () => !votersOf(removed).includes(removedId));
    const { term } = leader.node.status;
    await quorum.run(10_000);
    expect(leader.node.status).toMatchObject({ role: 'leader', term });
    expect(removed.node.status.role).toBe('follower');
    // The removed node continues as an observer, and can be added again.
    expect(observersOf(leader)).toEqual([removedId]);
    await quorum.settled(leader.node.addVoter({ id: removedId }, TIMEOUT));
    expect(votersOf(leader)).toContain(removedId);
  });

  it('a voter that was removed while it was down learns of its removal when it restarts', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const removedId = leader.id === 3 ? 2 : 3;
    await quorum.crash(removedId);
    await quorum.settled(leader.node.removeVoter({ id: removedId }, TIMEOUT));
    await quorum.run(20_000);
    expect(observersOf(leader)).toEqual([]);
    const restarted = await quorum.start(removedId);
    await quorum.until('it knows', () => !votersOf(restarted).includes(removedId));
    await quorum.until('it follows again', () => restarted.node.status.leaderId === leader.id);
    expect(leader.node.status.role).toBe('leader');
  });

  it('transfers leadership when the leader removes itself', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const committing = leader.node.propose(bytes('a'));
    await quorum.settled(leader.node.removeVoter({ id: leader.id }, TIMEOUT));
    await quorum.settled(committing);
    expect(leader.node.status.role).not.toBe('leader');
    const next = await quorum.until('another one leads', () =>
      [...quorum.nodes.values()].find(
        ({ id, stateMachine }) => id !== leader.id && stateMachine.leaderTerm !== undefined,
      ),
    );
    expect(votersOf(next)).not.toContain(leader.id);
    await quorum.settled(next.node.propose(bytes('b')));
    await quorum.until('it follows as an observer', () => leader.stateMachine.commands.length === 2);
  });

  it('rejects the removal of the last voter', async () => {
    quorum = await TestQuorum.started(1);
    const leader = await quorum.untilLeader();
    const removing = quorum.settled(leader.node.removeVoter({ id: 1 }, TIMEOUT));
    await expect(removing).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  });
});

describe('a node whose disk is lost', () => {
  it('a node that lost its disk rejoins as a new replica, and votes once the old replica is removed', async () => {
    quorum = await TestQuorum.started(3);
    await propose(...numberedTexts(20));
    const leader = await quorum.untilLeader();
    const lost = leader.id === 3 ? 2 : 3;
    const oldDirectory = quorum.get(lost).node.status.directoryId;
    await quorum.crash(lost);
    await quorum.disks.destroy(`node-${lost}`);
    const fresh = await quorum.join(lost, [leader.id]);
    const { directoryId } = fresh.node.status;
    expect(directoryId).not.toBe(oldDirectory);
    // While the old replica is a voter, the new one receives nothing and does not count toward a majority.
    await quorum.until('it is seen', () =>
      leader.node.status.observers.some((observer) => observer.directoryId === directoryId),
    );
    await propose('without it');
    expect(fresh.stateMachine.commands).toEqual([]);
    expect(leader.node.status.observers).toMatchObject([{ id: lost, directoryId, matchIndex: -1 }]);
    const early = leader.node.addVoter({ id: lost, directoryId }, TIMEOUT).catch((error: unknown) => error);
    expect(await quorum.settled(early)).toMatchObject({ errorName: 'DUPLICATE_VOTER' });
    await quorum.settled(leader.node.removeVoter({ id: lost, directoryId: oldDirectory }, TIMEOUT));
    await quorum.until('it is sent the log', () => fresh.stateMachine.commands.length === 21);
    await quorum.settled(leader.node.addVoter({ id: lost, directoryId }, TIMEOUT));
    expect(leader.node.status.voters.find(({ id }) => id === lost)).toMatchObject({ directoryId });
  });
});

describe('leadership transfer', () => {
  it('a leadership transfer moves leadership to the named voter, and holds new proposals meanwhile', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const target = leader.id === 3 ? 1 : leader.id + 1;
    const before = leader.node.propose(bytes('before'));
    const transferring = leader.node.transferLeadership(target, TIMEOUT);
    await turn();
    const { nextIndex } = leader.node;
    const during = leader.node.propose(bytes('during')).catch((error: unknown) => error);
    expect(leader.node.nextIndex).toBe(nextIndex + 1);
    expect(await quorum.settled(transferring)).toBe(target);
    await quorum.settled(before);
    // The held proposal was never appended, so it can be retried at the new leader.
    expect(await quorum.settled(during)).toMatchObject({ errorName: 'NOT_CONTROLLER' });
    await propose('after');
    expect((await quorum.untilLeader()).id).toBe(target);
    await quorum.until('all agree', () =>
      [...quorum.nodes.values()].every((node) => node.stateMachine.commands.length === 2),
    );
    for (const { stateMachine } of quorum.nodes.values()) expect(stateMachine.commands).toEqual(['before', 'after']);
  });

  it('a new leader does not date the failure of a voter from their last contact in an earlier term', async () => {
    quorum = await TestQuorum.started(3);
    const first = await quorum.untilLeader();
    const [second = 0, lost = 0] = quorum.ids.filter((id) => id !== first.id);
    await quorum.settled(first.node.transferLeadership(second, TIMEOUT));
    await quorum.until('the transfer', () => quorum.leader?.id === second);
    await quorum.run(60_000);
    await quorum.crash(lost);
    await quorum.settled(quorum.get(second).node.transferLeadership(first.id, TIMEOUT));
    await quorum.run(1_000);
    expect(first.node.status.voters.find(({ id }) => id === lost)?.lastContactMs).toBe(-1);
  });

  it('a leadership transfer chooses the most up-to-date voter if none is named', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const laggingId = leader.id === 3 ? 2 : 3;
    quorum.network.cut(laggingId);
    await propose('a');
    const next = await quorum.settled(leader.node.transferLeadership(undefined, TIMEOUT));
    expect([leader.id, laggingId]).not.toContain(next);
  });

  it('a leadership transfer times out if the target is down, and then appends the held proposals', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const target = leader.id === 3 ? 2 : 3;
    await quorum.crash(target);
    const transferring = leader.node.transferLeadership(target, TIMEOUT);
    const rejection = expect(quorum.settled(transferring)).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
    await turn();
    const during = leader.node.propose(bytes('during'));
    await rejection;
    expect(await quorum.settled(during)).toMatchObject({ term: leader.node.status.term });
    expect(leader.stateMachine.leadership).toHaveLength(1);
  });

  it('a leadership transfer is rejected for an unknown target, and in a quorum of one', async () => {
    quorum = await TestQuorum.started(1);
    const leader = await quorum.untilLeader();
    const toAnyOther = quorum.settled(leader.node.transferLeadership(undefined, TIMEOUT));
    await expect(toAnyOther).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    const unknownNode = quorum.settled(leader.node.transferLeadership(7, TIMEOUT));
    await expect(unknownNode).rejects.toMatchObject({ errorName: 'VOTER_NOT_FOUND' });
    expect(await quorum.settled(leader.node.transferLeadership(1, TIMEOUT))).toBe(1);
  });
});

describe('reads', () => {
  it('a leader that was paused while another was elected serves no reads', async () => {
    quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    await propose('a');
    await quorum.run(500);
    quorum.network.cut(leader.id);
    // As after SIGSTOP: time has passed without a single tick, and another node is now the leader.
    const frozen = quorum.freeze(leader.id);
    await quorum.run(5_000);
    const next = await quorum.until('another one leads', () =>
      [...quorum.nodes.values()].find(
        ({ id, stateMachine }) => id !== leader.id && stateMachine.leaderTerm !== undefined,
      ),
    );
    await quorum.settled(next.node.propose(bytes('b')));
    expect(leader.node.status.role).toBe('leader');
    let resolved = false;
    const read = leader.node.readBarrier().then(
      () => {
        resolved = true;
      },
      () => undefined,
    );
    await turn();
    expect(resolved).toBe(false);
    frozen();
    await quorum.settled(read);
    expect(resolved).toBe(false);
  });
});
