import { RecordingStateMachine } from '../test-kit/recording-state-machine.js';
import { TestQuorum, turn } from '../test-kit/test-quorum.js';

const bytes = (...texts: string[]): Buffer[] => texts.map((text) => Buffer.from(text));
const numberedTexts = (count: number, prefix = 'c'): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

describe('a quorum of one', () => {
  it('a single voter elects itself, commits, confirms reads, and recovers its log after a crash', async () => {
    const quorum = await TestQuorum.started(1);
    const { node, stateMachine } = await quorum.untilLeader();
    expect(node.nextIndex).toBe(2);
    const proposal = await node.propose(bytes('x', 'y'), { term: 1 });
    expect(proposal).toEqual({ firstIndex: 2, lastIndex: 3, term: 1 });
    expect(stateMachine.commands).toEqual(['x', 'y']);
    expect(await node.readBarrier()).toBe(3);
    expect(node.status).toMatchObject({
      role: 'leader',
      leaderId: 1,
      term: 1,
      commitIndex: 3,
      appliedIndex: 3,
      lastIndex: 3,
      snapshotIndex: 0,
      voters: [
        { id: 1, directoryId: node.status.directoryId, endpoint: 'host-1:7800', matchIndex: 3, lastContactMs: 0 },
      ],
      observers: [],
    });
    await quorum.crash(1, { loseAll: true });
    const restarted = await quorum.start(1);
    await quorum.untilLeader();
    expect(restarted.stateMachine.leadership).toEqual([2]);
    expect(restarted.stateMachine.commands).toEqual(['x', 'y']);
    await quorum.stop();
  });

  it('the Raft driver does not call the state machine until the event loop turn after startRaft resolves', async () => {
    const quorum = new TestQuorum(1);
    const { stateMachine } = await quorum.start(1);
    await turn();
    expect(stateMachine.leadership).toEqual([]);
    await quorum.stop();
  });

  it('the Raft driver batches the proposals that arrive during a write into one next write', async () => {
    const quorum = await TestQuorum.started(1);
    const { node, store, stateMachine } = await quorum.untilLeader();
    let writes = 0;
    const write = store.write.bind(store);
    store.write = (operations, options) => {
      writes++;
      expect(options.sync).toBe(true);
      return write(operations, options);
    };
    const release = store.stallWrites();
    const first = node.propose(bytes('first'));
    await turn();
    expect(writes).toBe(1);
    const others: Promise<unknown>[] = [];
    for (const text of numberedTexts(200)) {
      others.push(node.propose(bytes(text)));
      if (others.length % 50 === 0) await turn();
    }
    expect(stateMachine.commands).toEqual([]);
    release();
    await Promise.all([first, ...others]);
    expect(writes).toBe(2);
    expect(stateMachine.commands).toEqual(['first', ...numberedTexts(200)]);
    await quorum.stop();
  });

  it('the Raft driver immediately rejects a proposal that is empty, too large, for another term or over the backlog limit', async () => {
    const quorum = await TestQuorum.started(1, { maxCommandBytes: 10, maxUncommittedBytes: 20 });
    const earlyProposal = quorum.get(1).node.propose(bytes('x'));
    await expect(earlyProposal).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    await expect(quorum.get(1).node.readBarrier()).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    const { node, stateMachine, store } = await quorum.untilLeader();
    await expect(node.propose([])).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    await expect(node.propose(bytes('x'.repeat(11)))).rejects.toMatchObject({ errorName: 'MESSAGE_TOO_LARGE' });
    await expect(node.propose(bytes('x'), { term: 7 })).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    const release = store.stallWrites();
    const taken = [node.propose(bytes('1234567890')), node.propose(bytes('1234567890'))];
    await expect(node.propose(bytes('x'))).rejects.toMatchObject({ errorName: 'THROTTLING_QUOTA_EXCEEDED' });
    release();
    await Promise.all(taken);
    await node.propose(bytes('x'));
    expect(stateMachine.commands).toEqual(['1234567890', '1234567890', 'x']);
    await quorum.stop();
  });

  it('the Raft driver stops with a fatal error when the disk fails, and acknowledges nothing', async () => {
    const quorum = await TestQuorum.started(1);
    const { node, store, stateMachine } = await quorum.untilLeader();
    store.failNextWrite({ applied: true });
    const proposal = node.propose(bytes('x'));
    const barrierAfter = proposal.catch(() => node.readBarrier());
    await expect(node.failed).rejects.toMatchObject({ name: 'StoreError' });
    await expect(proposal).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
    await expect(barrierAfter).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    await expect(node.propose(bytes('y'))).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    expect(stateMachine.commands).toEqual([]);
    await quorum.stop();
  });

  it('the Raft driver stops with a fatal error when the state machine throws', async () => {
    const quorum = await TestQuorum.started(1);
    const { node, stateMachine } = await quorum.untilLeader();
    stateMachine.poison = 'bad';
    const proposals = [node.propose(bytes('good')), node.propose(bytes('bad'))];
    await expect(node.failed).rejects.toThrow('cannot apply bad');
    for (const proposal of proposals) await expect(proposal).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
    await quorum.stop();
  });

  it('the Raft driver rejects pending proposals and resigns when stopped, and can be restarted', async () => {
    const quorum = await TestQuorum.started(1);
    const { node, stateMachine, store } = await quorum.untilLeader();
    const release = store.stallWrites();
    const proposal = node.propose(bytes('x'));
    await turn();
    const stopping = node.stop();
    await expect(proposal).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
    expect(stateMachine.leadership).toEqual([1, undefined]);
    release();
    await stopping;
    await store.close();
    // The caller saw an unknown outcome, but the write succeeded.
    await quorum.start(1);
    await quorum.untilLeader();
    expect(quorum.get(1).stateMachine.commands).toEqual(['x']);
    await quorum.stop();
  });
});

describe('local snapshots', () => {
  const small = { snapshotAfterBytes: 5_000, keepBehindSnapshotBytes: 0, snapshotChunkBytes: 200 };

  it('snapshots keep the log short, and are restored on restart', async () => {
    const quorum = await TestQuorum.started(1, small);
    const { node, stateMachine, store } = await quorum.untilLeader();
    for (const text of numberedTexts(300)) await node.propose(bytes(text));
    await quorum.until('a snapshot', () => node.status.snapshotIndex > 200);
    await turn();
    const { entries } = await store.readChunk({ gte: Buffer.from('e'), lt: Buffer.from('f'), chunkBytes: 1e9 });
    expect(entries.length).toBeLessThan(100);
    await quorum.crash(1, { loseAll: true });
    const restarted = await quorum.start(1);
    expect(restarted.stateMachine.restores).toBe(1);
    await quorum.untilLeader();
    expect(restarted.stateMachine.commands).toEqual(stateMachine.commands);
    expect(restarted.stateMachine.commands).toEqual(numberedTexts(300));
    await quorum.stop();
  });

  it('a crash during a snapshot loses no acknowledged entry', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const quorum = await TestQuorum.started(1, small, seed);
      const { node } = await quorum.untilLeader();
      const acknowledged: string[] = [];
      const crashAt = 40 + quorum.random.below(150);
      for (const text of numberedTexts(200)) {
        await node.propose(bytes(text));
        acknowledged.push(text);
        if (acknowledged.length === crashAt) break;
      }
      for (let ticksLeft = quorum.random.below(6); ticksLeft > 0; ticksLeft--) await Promise.resolve();
      await quorum.crash(1);
      const restarted = await quorum.start(1);
      await quorum.untilLeader();
      expect(restarted.stateMachine.commands).toEqual(acknowledged);
      await quorum.stop();
    }
  });
});

describe('a quorum of three', () => {
  it('a quorum of three commits on a majority, and followers redirect proposals to the leader', async () => {
    const quorum = await TestQuorum.started(3);
    const leader = await quorum.untilLeader();
    const done = leader.node.propose(bytes('a', 'b'));
    await quorum.until('all have applied', () =>
      [...quorum.nodes.values()].every((n) => n.stateMachine.commands.length === 2),
    );
    await done;
    const follower = quorum.get(leader.id === 1 ? 2 : 1);
    expect(follower.stateMachine.commands).toEqual(['a', 'b']);
    const rejection = follower.node.propose(bytes('c'));
    await expect(rejection).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER', facts: { leaderId: leader.id } });
    await expect(rejection).rejects.toThrow(`host-${leader.id}:7800`);
    await expect(follower.node.readBarrier()).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
    expect(await quorum.settled(leader.node.readBarrier())).toBe(3);
    expect(leader.node.status.voters.map(({ matchIndex }) => matchIndex)).toEqual([3, 3, 3]);
    expect(leader.node.status.voters.every(({ lastContactMs }) => lastContactMs < 200)).toBe(true);
    await quorum.stop();
  });

  it('a partitioned leader steps down, and fails pending proposals with an unknown outcome', async () => {
    const quorum = await TestQuorum.started(3);
    const old = await quorum.untilLeader();
    quorum.network.cut(old.id);
    const lost = old.node.propose(bytes('lost'));
    const read = old.node.readBarrier();
    const outcomes = Promise.allSettled([lost, read]);
    await quorum.until('the old leader gives up', () => old.stateMachine.leaderTerm === undefined);
    expect(await outcomes).toMatchObject([
      { reason: { errorName: 'REQUEST_TIMED_OUT' } },
      { reason: { errorName: 'NOT_CONTROLLER' } },
    ]);
    const next = await quorum.untilLeader();
    expect(next.id).not.toBe(old.id);
    await quorum.settled(next.node.propose(bytes('kept')));
    quorum.network.join();
    await quorum.until('all agree', () =>
      [...quorum.nodes.values()].every((n) => n.stateMachine.commands.length === 1),
    );
    expect(old.stateMachine.commands).toEqual(['kept']);
    expect(old.stateMachine.leadership).toHaveLength(2);
    await quorum.stop();
  });

  it('the Raft leader sends a snapshot in chunks to a node that has fallen too far behind', async () => {
    const config = { snapshotAfterBytes: 3_000, keepBehindSnapshotBytes: 500, snapshotChunkBytes: 100 };
    const quorum = await TestQuorum.started(3, config);
    const leader = await quorum.untilLeader();
    const laggingId = leader.id === 3 ? 2 : 3;
    await quorum.crash(laggingId);
    for (const text of numberedTexts(200)) {
      await quorum.settled(leader.node.propose(bytes(text)));
    }
    const restarted = await quorum.start(laggingId);
    await quorum.until('the node has caught up', () => restarted.stateMachine.commands.length === 200);
    expect(restarted.stateMachine.restores).toBe(1);
    expect(restarted.stateMachine.commands).toEqual(numberedTexts(200));
    expect(quorum.network.delivered.get('snapshotChunk')).toBeGreaterThan(3);
    // After a crash, the node starts from the received snapshot as it would from a local one.
    await quorum.crash(laggingId, { loseAll: true });
    const again = await quorum.start(laggingId);
    expect(again.stateMachine.restores).toBe(1);
    await quorum.until('the node has caught up', () => again.stateMachine.commands.length === 200);
    await quorum.stop();
  });

  it('transfers a snapshot over a lossy network', async () => {
    const config = { snapshotAfterBytes: 2_000, keepBehindSnapshotBytes: 0, snapshotChunkBytes: 200 };
    const quorum = await TestQuorum.started(3, config);
    const leader = await quorum.untilLeader();
    const laggingId = leader.id === 3 ? 2 : 3;
    await quorum.crash(laggingId);
    for (const text of numberedTexts(100)) {
      await quorum.settled(leader.node.propose(bytes(text)));
    }
    const restarted = await quorum.start(laggingId);
    quorum.network.lossOneIn = 8;
    await quorum.until('the node has caught up', () => restarted.stateMachine.commands.length === 100, 120_000);
    expect(restarted.stateMachine.commands).toEqual(numberedTexts(100));
    await quorum.stop();
  });
});

describe('restoring the state machine', () => {
  it('the Raft driver delays applying entries that are committed while a snapshot is being restored', async () => {
    const config = { snapshotAfterBytes: 2_000, keepBehindSnapshotBytes: 0, snapshotChunkBytes: 200 };
    const quorum = await TestQuorum.started(3, config);
    const leader = await quorum.untilLeader();
    const laggingId = leader.id === 3 ? 2 : 3;
    await quorum.crash(laggingId);
    for (const text of numberedTexts(100)) {
      await quorum.settled(leader.node.propose(bytes(text)));
    }
    const restore = RecordingStateMachine.prototype.restore;
    let release: (() => void) | undefined;
    jest.spyOn(RecordingStateMachine.prototype, 'restore').mockImplementation(async function (
      this: RecordingStateMachine,
      snapshot,
    ) {
      await new Promise<void>((resolve) => {
        release = resolve;
      });
      await restore.call(this, snapshot);
    });
    const restarted = await quorum.start(laggingId);
    await quorum.until('the restore begins', () => release);
    await quorum.settled(leader.node.propose(bytes('more')));
    await quorum.run(500);
    expect(restarted.stateMachine.commands).toEqual([]);
    expect(restarted.node.status.appliedIndex).toBeLessThan(restarted.node.status.commitIndex);
    release?.();
    jest.restoreAllMocks();
    await quorum.until('the node has caught up', () => restarted.stateMachine.commands.length === 101);
    expect(restarted.stateMachine.commands).toEqual([...numberedTexts(100), 'more']);
    await quorum.stop();
  });
});

describe('a leader whose event loop is busy', () => {
  /** Runs turns of this length, each of which fires the timers that are due. */
  async function leadThrough(turnMs: number, turns: number): Promise<void> {
    const quorum = await TestQuorum.started(3);
    const { id, node } = await quorum.untilLeader();
    const { term } = node.status;
    for (let count = 0; count < turns; count++) {
      const resume = quorum.freeze(id);
      await quorum.run(turnMs);
      resume();
    }
    await quorum.run(2_000);
    const after = node.status;
    await quorum.stop();
    expect(after).toMatchObject({ role: 'leader', term });
  }

  it('keeps its leadership through one stall below the election timeout', () => leadThrough(800, 1));

  it.each([300, 800])('keeps its leadership through many turns of %d ms', (turnMs) => leadThrough(turnMs, 45));
});
