/** Rules of the core that the transcripts do not cover: ignored messages and invariant violations. */
import type { Random } from '@barnabas/common';
import { EMPTY_STATE, RaftCore } from './index.js';
import type { CoreOptions, Entry, Message, RecoveredState } from './index.js';
import { memberNamed, votersNamed } from './test-kit/test-node.js';

const ELECTION_TICKS = 10;
const shortest: Random = { below: () => 0, float: () => 0 };

function makeCore(overrides: Partial<CoreOptions> = {}, recovered: Partial<RecoveredState> = {}): RaftCore {
  const options = {
    id: 1,
    directoryId: memberNamed(1).directoryId,
    electionTicks: ELECTION_TICKS,
    heartbeatTicks: 1,
    maxAppendBytes: 1000,
    maxInflightAppends: 4,
    maxInflightBytes: 4000,
    keepBehindSnapshotBytes: 0,
    random: shortest,
    ...overrides,
  };
  return new RaftCore(options, { ...EMPTY_STATE, configuration: votersNamed(1, 2, 3), ...recovered });
}

type WithoutDirectories<M> = M extends Message ? Omit<M, 'fromDirectory' | 'toDirectory'> : never;

/** Adds the directory IDs of the nodes' original disks to a message. */
const withDirectories = (message: WithoutDirectories<Message>): Message =>
  ({
    ...message,
    fromDirectory: memberNamed(message.from).directoryId,
    toDirectory: memberNamed(message.to).directoryId,
  }) as Message;

const entries = (...terms: number[]): Entry[] =>
  terms.map((term, index) => ({ index: index + 1, term, kind: 'command', command: new Uint8Array(1) }));

/** Processes all pending work, and returns the messages sent. */
function settle(core: RaftCore): Message[] {
  const sent: Message[] = [];
  for (;;) {
    const ready = core.ready();
    sent.push(...ready.messages, ...(ready.persist?.messages ?? []));
    if (ready.persist === undefined) return sent;
    core.advance();
  }
}

const heartbeat = (term: number, from = 2, commitIndex = 0): Message =>
  withDirectories({ type: 'heartbeat', from, to: 1, term, commitIndex, round: 0 });
const vote = (term: number, from = 3): Message =>
  withDirectories({ type: 'vote', from, to: 1, term, lastIndex: 99, lastTerm: 99, force: false });

function makeLeader(core: RaftCore): void {
  while (core.status.role === 'follower') core.tick();
  const term = core.status.term + 1;
  core.step(withDirectories({ type: 'preVoteResponse', from: 2, to: 1, term, granted: true }));
  settle(core);
  core.step(withDirectories({ type: 'voteResponse', from: 2, to: 1, term, granted: true }));
  settle(core);
  expect(core.status).toMatchObject({ role: 'leader', term });
}

describe('a follower with a live leader', () => {
  it('a follower ignores vote requests from higher terms until the leader has been silent for an election timeout', () => {
    const core = makeCore();
    core.step(heartbeat(1));
    settle(core);
    core.step(vote(5));
    core.step(withDirectories({ type: 'preVote', from: 3, to: 1, term: 5, lastIndex: 99, lastTerm: 99 }));
    expect(settle(core)).toEqual([]);
    expect(core.status).toMatchObject({ term: 1, leaderId: 2 });
    for (let tick = 1; tick <= ELECTION_TICKS; tick++) core.tick();
    core.step(vote(5));
    expect(settle(core)).toContainEqual(
      withDirectories({ type: 'voteResponse', from: 1, to: 3, term: 5, granted: true }),
    );
  });

  it('a follower throws if a second leader appears in the same term', () => {
    const core = makeCore();
    core.step(heartbeat(1, 2));
    expect(() => core.step(heartbeat(1, 3))).toThrow('at most one leader');
  });

  it.each([
    ['is shorter', 1, entries(1)],
    ['has entries of an earlier term there', 2, entries(1, 1, 1)],
  ])(
    'a follower commits nothing and asks the leader to probe its log again if its restored log %s',
    (_, term, restored) => {
      const core = makeCore({}, { hardState: { term, votedFor: 2 }, entries: restored });
      core.step(heartbeat(term, 2, 2));
      expect(settle(core)).toEqual([expect.objectContaining({ type: 'heartbeatResponse', lacksEntries: true })]);
      expect(core.status.commitIndex).toBe(0);
    },
  );
});

describe('a leader', () => {
  it('a leader ignores vote requests while a majority follows it', () => {
    const core = makeCore();
    makeLeader(core);
    core.step(vote(9));
    expect(core.status).toMatchObject({ role: 'leader', term: 1 });
  });

  it('a leader steps down when a response has a higher term', () => {
    const core = makeCore();
    makeLeader(core);
    core.step(withDirectories({ type: 'heartbeatResponse', from: 3, to: 1, term: 7, round: 0 }));
    expect(core.status).toMatchObject({ role: 'follower', term: 7, leaderId: undefined });
    expect(core.propose([new Uint8Array(1)])).toBeUndefined();
    expect(core.read(1)).toBe(false);
  });

  it('a leader throws if another node claims to lead its term', () => {
    const core = makeCore();
    makeLeader(core);
    expect(() => core.step(heartbeat(1))).toThrow('at most one leader');
  });

  it('a leader ignores append responses from an earlier term', () => {
    const core = makeCore({}, { hardState: { term: 4, votedFor: undefined }, entries: entries(1, 4) });
    makeLeader(core);
    core.step(
      withDirectories({ type: 'appendResponse', from: 2, to: 1, term: 4, result: { ok: true, matchIndex: 3 } }),
    );
    expect(core.status.commitIndex).toBe(0);
    core.step(
      withDirectories({ type: 'appendResponse', from: 2, to: 1, term: 5, result: { ok: true, matchIndex: 3 } }),
    );
    expect(core.status.commitIndex).toBe(3);
  });

  it('a leader never sends a follower a commit index beyond that follower’s match index', () => {
    const core = makeCore();
    makeLeader(core);
    core.step(
      withDirectories({ type: 'appendResponse', from: 2, to: 1, term: 1, result: { ok: true, matchIndex: 1 } }),
    );
    core.tick();
    const commits = settle(core).flatMap((message) =>
      message.type === 'heartbeat' ? [[message.to, message.commitIndex]] : [],
    );
    expect(commits).toEqual([
      [2, 1],
      [3, 0],
    ]);
  });

  it('a leader stays in office while any majority responds, even a different majority in each period', () => {
    const core = makeCore();
    makeLeader(core);
    for (let period = 0; period < 10; period++) {
      const from = period % 2 === 0 ? 2 : 3;
      core.step(withDirectories({ type: 'heartbeatResponse', from, to: 1, term: 1, round: 0 }));
      for (let tick = 0; tick < ELECTION_TICKS; tick++) core.tick();
    }
    expect(core.status.role).toBe('leader');
  });
});

describe('any node', () => {
  it('a Raft node ignores messages addressed to another node or directory ID', () => {
    const core = makeCore();
    core.step({ ...heartbeat(1), to: 2 });
    core.step({ ...heartbeat(1), toDirectory: memberNamed(1, 2).directoryId });
    expect(core.status).toMatchObject({ term: 0, leaderId: undefined });
  });

  it('a Raft node does not count a vote that comes from a different directory ID than the voter’s', () => {
    const core = makeCore();
    while (core.status.role === 'follower') core.tick();
    const granted = withDirectories({ type: 'preVoteResponse', from: 2, to: 1, term: 1, granted: true });
    core.step({ ...granted, fromDirectory: memberNamed(2, 2).directoryId });
    expect(core.status.role).toBe('preCandidate');
    core.step(granted);
    expect(core.status.role).toBe('candidate');
  });

  it('a Raft node sends no vote before it has persisted it', () => {
    const core = makeCore();
    core.step(vote(3));
    const first = core.ready();
    expect(first.messages).toEqual([]);
    expect(first.persist).toMatchObject({ hardState: { term: 3, votedFor: 3 }, messages: [{ type: 'voteResponse' }] });
    // The next response waits for the next write group, which waits for the first.
    core.step(withDirectories({ type: 'heartbeat', from: 3, to: 1, term: 3, commitIndex: 0, round: 0 }));
    expect(core.ready()).toMatchObject({ messages: [], persist: undefined });
    core.advance();
    expect(core.ready().persist?.messages).toMatchObject([{ type: 'heartbeatResponse' }]);
  });

  it('a Raft node drops an unsent vote response when it moves to a higher term', () => {
    const core = makeCore();
    core.step(vote(3));
    core.step(vote(4, 2));
    expect(core.ready().persist?.messages).toMatchObject([{ type: 'voteResponse', to: 2, term: 4, granted: true }]);
  });

  it('a Raft node fails to start if its log has a higher term than its stored term', () => {
    expect(() => makeCore({}, { entries: entries(3) })).toThrow('later term than the stored term');
  });

  it('a non-voter never starts an election, however long there is no leader', () => {
    const core = makeCore({ id: 9 });
    for (let tick = 0; tick < 100; tick++) core.tick();
    expect([core.status.role, settle(core)]).toEqual(['follower', []]);
  });
});

describe('a snapshot from the leader', () => {
  const configuration = votersNamed(1, 2, 3);
  const install = (index: number, term: number): Message =>
    withDirectories({ type: 'installSnapshot', from: 2, to: 1, term: 5, snapshot: { index, term }, configuration });
  const recovered = { hardState: { term: 5, votedFor: undefined }, entries: entries(1, 1, 2) };
  const appendResponse = (matchIndex: number) => ({ type: 'appendResponse', result: { ok: true, matchIndex } });

  it('a snapshot that the log already contains advances the commit index and keeps the log', () => {
    const core = makeCore({}, recovered);
    core.step(install(2, 1));
    expect(core.status).toMatchObject({ lastIndex: 3, commitIndex: 2, snapshot: { index: 0 } });
    expect(settle(core)).toMatchObject([appendResponse(2)]);
  });

  it('a snapshot replaces a conflicting log, and is applied only once it is on disk', () => {
    const core = makeCore({}, recovered);
    core.step(install(3, 4));
    const first = core.ready();
    expect(first).toMatchObject({ restore: undefined, persist: { snapshot: { index: 3, term: 4 }, entries: [] } });
    core.advance();
    expect(core.ready().restore).toEqual({ index: 3, term: 4 });
    expect(core.status).toMatchObject({ firstIndex: 4, lastIndex: 3, commitIndex: 3 });
  });

  it('a follower ignores a snapshot that is older than the commit index', () => {
    const core = makeCore({}, recovered);
    core.step(install(2, 1));
    settle(core);
    core.step(install(1, 1));
    expect(settle(core)).toMatchObject([appendResponse(2)]);
    expect(core.status.snapshot.index).toBe(0);
  });
});
