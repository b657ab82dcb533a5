/**
 * The Raft paper ("In Search of an Understandable Consensus Algorithm", extended version, §5 to §8) and
 * Ongaro's dissertation ("Consensus: Bridging Theory and Practice", chapters 3, 4 and 6), section by
 * section. Each test states a requirement of the text and cites it. Inputs use the transcript commands.
 */
import { EMPTY_STATE, memberOf, RaftCore } from './index.js';
import type { Entry, Message, NodeId, RoleName } from './index.js';
import { TranscriptRun } from './test-kit/transcript.js';
import { bytesOf, memberNamed, votersNamed } from './test-kit/test-node.js';

/** Nodes are 1 to n. The election timeout is 10 ticks for node 1, 12 for node 2, and so on. */
class Scenario {
  readonly run = new TranscriptRun();

  constructor(setting: string) {
    this.run.command(`nodes ${setting}`);
  }

  /** Runs transcript commands, and returns the output of the last one. */
  do(...commands: readonly string[]): string {
    return commands.map((command) => this.run.command(command).join('\n')).at(-1) ?? '';
  }

  /** Elects node 1 and lets all nodes catch up. */
  electFirstLeader(): this {
    this.do('timeout 1', 'settle');
    expect(this.role(1)).toBe('leader');
    return this;
  }

  /** Elects another leader after the other nodes have stopped hearing from the old one. */
  elect(id: NodeId, among: readonly NodeId[]): this {
    for (const other of among) if (other !== id) this.do(`tick ${other} 10`);
    this.do(`timeout ${id}`, `settle ${among.join(' ')}`);
    expect(this.role(id)).toBe('leader');
    return this;
  }

  core(id: NodeId): RaftCore {
    return this.run.core(id);
  }
  role(id: NodeId): RoleName {
    return this.core(id).status.role;
  }
  term(id: NodeId): number {
    return this.core(id).status.term;
  }
  commit(id: NodeId): number {
    return this.core(id).status.commitIndex;
  }
  terms(id: NodeId): number[] {
    const { firstIndex, lastIndex } = this.core(id).status;
    return Array.from(
      { length: lastIndex - firstIndex + 1 },
      (_, index) => this.core(id).termAt(firstIndex + index) ?? -1,
    );
  }
  applied(id: NodeId): string[] {
    const commands = this.run.node(id).applied.filter(({ kind }) => kind === 'command');
    return commands.map(({ command }) => String.fromCharCode(...command));
  }

  /** Starts a node from a disk with entries of these terms. */
  startWithLog(id: NodeId, terms: readonly number[], term: number): void {
    const node = this.run.node(id);
    node.crash();
    node.disk.entries = terms.map((item, index) => entry(index + 1, item, `${index + 1}/${item}`));
    node.disk.hardState = { term, votedFor: undefined };
    node.start();
  }

  /** Delivers a fabricated message. */
  deliver(message: WithoutDirectories<Message>): void {
    this.core(message.to).step(withDirectories(message));
  }
}

type WithoutDirectories<M> = M extends Message ? Omit<M, 'fromDirectory' | 'toDirectory'> : never;

/** Adds the directory IDs of the nodes' original disks to a message. */
function withDirectories(message: WithoutDirectories<Message>): Message {
  const fromDirectory = memberNamed(message.from).directoryId;
  return { ...message, fromDirectory, toDirectory: memberNamed(message.to).directoryId } as Message;
}

const entry = (index: number, term: number, text = 'x'): Entry => ({
  index,
  term,
  kind: 'command',
  command: bytesOf(text),
});
const vote = { lastIndex: 9, lastTerm: 9, force: false };

describe('paper 5.1, Raft basics', () => {
  it('a server adopts a higher term, and a candidate or leader then becomes a follower', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.deliver({ type: 'heartbeatResponse', from: 2, to: 1, term: 9, round: 0 });
    expect([scenario.role(1), scenario.term(1)]).toEqual(['follower', 9]);
    const other = new Scenario('3');
    other.do('timeout 1', 'ready 1');
    other.deliver({ type: 'preVoteResponse', from: 2, to: 1, term: 1, granted: true });
    expect(other.role(1)).toBe('candidate');
    other.deliver({ type: 'append', from: 2, to: 1, term: 4, prevIndex: 0, prevTerm: 0, entries: [], commitIndex: 0 });
    expect([other.role(1), other.term(1), other.core(1).status.leaderId]).toEqual(['follower', 4, 2]);
  });

  it('a request with a stale term is rejected', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.elect(2, [2, 3]);
    scenario.deliver({
      type: 'append',
      from: 1,
      to: 3,
      term: 1,
      prevIndex: 1,
      prevTerm: 1,
      entries: [entry(2, 1)],
      commitIndex: 0,
    });
    expect(scenario.terms(3)).toEqual([1, 2]);
    scenario.deliver({ type: 'vote', from: 1, to: 3, term: 1, ...vote });
    expect(scenario.core(3).status.votedFor).toBe(2);
  });
});

describe('paper 5.2, leader election', () => {
  it('servers start as followers, and remain followers while they receive heartbeats', () => {
    const scenario = new Scenario('3');
    expect([1, 2, 3].map((id) => scenario.role(id))).toEqual(['follower', 'follower', 'follower']);
    scenario.electFirstLeader();
    for (let tick = 0; tick < 50; tick++) scenario.do('tick 1', 'settle', 'tick 2', 'tick 3');
    expect([scenario.role(2), scenario.role(3), scenario.term(1)]).toEqual(['follower', 'follower', 1]);
  });

  it('a leader sends heartbeats to all followers at every interval', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('tick 1');
    const sent = scenario.do('ready 1');
    expect(sent).toContain('1->2 term 1 heartbeat');
    expect(sent).toContain('1->3 term 1 heartbeat');
  });

  it('a candidate increments its term, votes for itself and requests votes from all other servers', () => {
    const scenario = new Scenario('3');
    scenario.do('timeout 1', 'ready 1', 'deliver 1->2', 'ready 2', 'deliver 2->1');
    const stored = scenario.do('ready 1');
    expect(stored).toContain('store  term 1, vote 1');
    expect(stored).toContain('then 1->2 term 1 vote');
    expect(stored).toContain('then 1->3 term 1 vote');
  });

  it.each([
    [1, 0],
    [2, 1],
    [3, 1],
    [4, 2],
    [5, 2],
    [6, 3],
    [7, 3],
  ])('in a cluster of %d, a candidate wins with the votes of %d other servers', (size, needed) => {
    const scenario = new Scenario(String(size));
    if (size > 1) scenario.do('timeout 1');
    for (let id = 2; id < 2 + needed; id++)
      scenario.deliver({ type: 'preVoteResponse', from: id, to: 1, term: 1, granted: true });
    scenario.do('ready 1', 'store 1');
    for (let id = 2; id < 2 + needed; id++) {
      expect(scenario.role(1)).toBe('candidate');
      scenario.deliver({ type: 'voteResponse', from: id, to: 1, term: 1, granted: true });
    }
    expect(scenario.role(1)).toBe('leader');
  });

  it('each server votes for at most one candidate in a term, first come first served', () => {
    const scenario = new Scenario('3');
    scenario.deliver({ type: 'vote', from: 1, to: 3, term: 1, ...vote });
    scenario.deliver({ type: 'vote', from: 2, to: 3, term: 1, ...vote });
    const responses = scenario.do('ready 3');
    expect(responses).toContain('3->1 term 1 voteResponse granted');
    expect(responses).toContain('3->2 term 1 voteResponse rejected');
  });

  it('a split vote elects no leader, and a new election follows in a higher term', () => {
    const scenario = new Scenario('4');
    scenario.do('timeout 1', 'timeout 2', 'ready 1', 'ready 2');
    for (const [id, granted] of [
      [1, [3, 4]],
      [2, [3, 4]],
    ] as const) {
      for (const from of granted) scenario.deliver({ type: 'preVoteResponse', from, to: id, term: 1, granted: true });
    }
    scenario.do(
      'ready 1',
      'store 1',
      'ready 2',
      'store 2',
      'drop 1->2',
      'drop 2->1',
      'drop 1->4',
      'drop 2->3',
      'settle 1 3',
      'settle 2 4',
    );
    expect([scenario.role(1), scenario.role(2)]).toEqual(['candidate', 'candidate']);
    scenario.do('tick 1 10', 'tick 3 10', 'tick 4 10', 'settle');
    expect([scenario.role(1), scenario.term(1)]).toEqual(['leader', 2]);
  });

  it('the election timeout is random in [T, 1.5T), and is redrawn for each election', () => {
    const draws = [0, 3, 4, 2];
    const random = { below: (bound: number) => (bound === 5 ? (draws.shift() ?? 0) : 0), float: () => 0 };
    const { options, disk } = new Scenario('3').run.node(1);
    const core = new RaftCore({ ...options, random }, { ...EMPTY_STATE, configuration: disk.configuration });
    const timeouts: number[] = [];
    for (let ticks = 1; timeouts.length < 3; ticks++) {
      core.tick();
      if (core.ready().messages.filter(({ type }) => type === 'preVote').length === 0) continue;
      if (ticks < 10) continue;
      timeouts.push(ticks);
      ticks = 0;
      // Reject each pre-vote, so that the node returns to follower and draws a new timeout.
      for (const from of [2, 3])
        core.step(withDirectories({ type: 'preVoteResponse', from, to: 1, term: 0, granted: false }));
    }
    expect(timeouts).toEqual([10, 14, 10]);
  });
});

describe('paper 5.3, log replication', () => {
  it('a command is appended, sent to all in parallel, committed by a majority, then applied everywhere', () => {
    const scenario = new Scenario('3').electFirstLeader();
    expect(scenario.do('propose 1 a')).toBe('2 to 2, term 1');
    const sent = scenario.do('ready 1');
    expect(sent).toContain('1->2 term 1 append after 1/1 [2/1 "a"]');
    expect(sent).toContain('1->3 term 1 append after 1/1 [2/1 "a"]');
    scenario.do('store 1');
    expect(scenario.commit(1)).toBe(1);
    scenario.do('deliver 1->2', 'ready 2', 'store 2', 'deliver 2->1');
    expect(scenario.commit(1)).toBe(2);
    scenario.do('settle');
    expect([1, 2, 3].map((id) => scenario.applied(id))).toEqual([['a'], ['a'], ['a']]);
  });

  it('committing an entry also commits all earlier entries, including those of previous leaders', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 2 3', 'propose 1 a', 'settle 1', 'join', 'crash 1', 'start 1');
    scenario.elect(1, [1, 2, 3]);
    expect([scenario.terms(1), scenario.commit(1)]).toEqual([[1, 1, 2], 3]);
    expect(scenario.applied(3)).toEqual(['a']);
  });

  it('a follower appends entries only if its log matches the previous index and term', () => {
    const scenario = new Scenario('3').electFirstLeader();
    const append = (prevIndex: number, prevTerm: number, ...entries: Entry[]): string => {
      scenario.deliver({ type: 'append', from: 1, to: 2, term: 1, prevIndex, prevTerm, entries, commitIndex: 0 });
      return scenario.do('settle 2', 'ready 2');
    };
    append(5, 1, entry(6, 1));
    append(1, 7, entry(2, 7));
    expect(scenario.terms(2)).toEqual([1]);
    append(1, 1, entry(2, 1));
    expect(scenario.terms(2)).toEqual([1, 1]);
  });

  // The leader's log of figure 7, and those of its followers (a) to (f).
  const FIGURE_7_LEADER = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  it.each([
    ['a', [1, 1, 1, 4, 4, 5, 5, 6, 6]],
    ['b', [1, 1, 1, 4]],
    ['c', [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]],
    ['d', [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]],
    ['e', [1, 1, 1, 4, 4, 4, 4]],
    ['f', [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]],
  ])('figure 7: a leader makes the log of follower (%s) match its own', (_, terms) => {
    const scenario = new Scenario('3');
    scenario.startWithLog(1, FIGURE_7_LEADER, 7);
    scenario.startWithLog(2, terms, 7);
    scenario.startWithLog(3, FIGURE_7_LEADER, 7);
    scenario.elect(1, [1, 3]);
    scenario.do('tick 1', 'settle', 'tick 1', 'settle');
    expect(scenario.terms(2)).toEqual([...FIGURE_7_LEADER, 8]);
    expect(scenario.commit(2)).toBe(FIGURE_7_LEADER.length + 1);
  });

  it('a leader never overwrites or deletes entries of its own log', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 2 3', 'propose 1 a b', 'settle 1', 'join', 'crash 1', 'start 1');
    scenario.elect(1, [1, 2, 3]);
    expect(scenario.terms(1)).toEqual([1, 1, 1, 2]);
  });
});

describe('paper 5.4.1, election restriction', () => {
  // Columns: the terms in the voter's log, the candidate's last index and last term, and whether the vote is granted.
  it.each([
    [[1], 1, 1, true],
    [[1], 2, 1, true],
    [[1, 1], 1, 1, false],
    [[1, 1], 1, 2, true],
    [[1, 2], 1, 2, false],
    [[1, 2], 5, 1, false],
    [[2], 2, 1, false],
  ])(
    'a voter with log terms %j gets a request with last index %d and last term %d, and grants it: %s',
    (terms, lastIndex, lastTerm, granted) => {
      const scenario = new Scenario('3');
      scenario.startWithLog(2, terms, 2);
      scenario.deliver({ type: 'vote', from: 1, to: 2, term: 3, lastIndex, lastTerm, force: false });
      expect(scenario.do('ready 2')).toContain(granted ? 'granted' : 'rejected');
    },
  );
});

describe('paper 5.4.2, entries from previous terms', () => {
  it('figure 8: an entry from an earlier term is not committed by counting its replicas', () => {
    const scenario = new Scenario('5');
    // (c) S1 is leader of term 4 and has replicated the entry of term 2 to S3. S5 holds an entry of term 3.
    for (const id of [1, 2]) scenario.startWithLog(id, [1, 2], 3);
    for (const id of [3, 4]) scenario.startWithLog(id, [1], 3);
    scenario.startWithLog(5, [1, 3], 3);
    scenario.do('cut 4 5');
    scenario.do('tick 2 10', 'tick 3 10', 'timeout 1', 'settle 2 3');
    scenario.deliver({ type: 'preVoteResponse', from: 4, to: 1, term: 4, granted: true });
    scenario.do('settle 1 2 3');
    expect([scenario.role(1), scenario.commit(1)]).toEqual(['leader', 3]);
    // Entry 2 of term 2 is committed only together with entry 3 of term 4.
    const counting = new Scenario('3');
    counting.startWithLog(1, [1, 2], 3);
    counting.startWithLog(2, [1, 2], 3);
    counting.startWithLog(3, [1], 3);
    counting.do('tick 2 10', 'timeout 1', 'cut 3', 'settle 1 2');
    expect(counting.terms(1)).toEqual([1, 2, 4]);
    expect(counting.commit(1)).toBe(3);
    // A response that covers only the old entry commits nothing.
    const alone = new Scenario('3');
    alone.startWithLog(1, [1, 2], 3);
    alone.do('timeout 1');
    alone.deliver({ type: 'preVoteResponse', from: 2, to: 1, term: 4, granted: true });
    alone.do('ready 1', 'store 1');
    alone.deliver({ type: 'voteResponse', from: 2, to: 1, term: 4, granted: true });
    alone.deliver({ type: 'appendResponse', from: 2, to: 1, term: 4, result: { ok: true, matchIndex: 2 } });
    expect([alone.role(1), alone.commit(1)]).toEqual(['leader', 0]);
    alone.do('ready 1', 'store 1');
    alone.deliver({ type: 'appendResponse', from: 2, to: 1, term: 4, result: { ok: true, matchIndex: 3 } });
    expect(alone.commit(1)).toBe(3);
  });
});

describe('paper 5.5, follower and candidate crashes', () => {
  it('append requests are idempotent: a duplicate or delayed one changes nothing', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('propose 1 a b', 'settle');
    const old = { type: 'append', from: 1, to: 2, term: 1, prevIndex: 1, prevTerm: 1, commitIndex: 1 } as const;
    scenario.deliver({ ...old, entries: [entry(2, 1, 'a')] });
    scenario.deliver({ ...old, entries: [] });
    expect([scenario.terms(2), scenario.commit(2), scenario.applied(2)]).toEqual([[1, 1, 1], 3, ['a', 'b']]);
  });

  it('a server keeps its term, vote and log across a crash', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('propose 1 a', 'settle', 'crash 2', 'start 2');
    expect(scenario.core(2).status).toMatchObject({ term: 1, votedFor: 1, lastIndex: 2, role: 'follower' });
    scenario.deliver({ type: 'vote', from: 3, to: 2, term: 1, ...vote });
    expect(scenario.do('ready 2')).toContain('2->3 term 1 voteResponse rejected');
  });
});

describe('paper 6 and dissertation 4.2.3, disruptive servers', () => {
  it('a server ignores vote requests within the election timeout after hearing from a leader', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('tick 2 9');
    scenario.deliver({ type: 'vote', from: 3, to: 2, term: 7, ...vote });
    expect(scenario.term(2)).toBe(1);
    scenario.do('tick 2 1');
    scenario.deliver({ type: 'vote', from: 3, to: 2, term: 7, ...vote });
    expect([scenario.term(2), scenario.core(2).status.votedFor]).toEqual([7, 3]);
  });
});

describe('paper 7, log compaction', () => {
  it('a server snapshots its applied state independently, and discards the entries it covers', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('propose 1 a b', 'settle', 'compact 2');
    expect(scenario.core(2).status).toMatchObject({ snapshot: { index: 3, term: 1 }, firstIndex: 4 });
    expect(scenario.core(1).status.snapshot.index).toBe(0);
    scenario.do('propose 1 c', 'settle', 'crash 2', 'start 2', 'tick 1', 'settle');
    expect(scenario.applied(2)).toEqual(['a', 'b', 'c']);
  });

  it('a leader sends its snapshot to a follower that needs entries which the leader has compacted', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 3', 'propose 1 a b', 'settle 1 2', 'compact 1', 'join', 'tick 1', 'settle');
    expect([scenario.core(3).status.snapshot.index, scenario.applied(3)]).toEqual([3, ['a', 'b']]);
  });

  it('a follower keeps the entries after a snapshot that covers only a prefix of its log', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('propose 1 a b c', 'settle 1 2 3');
    const configuration = votersNamed(1, 2, 3);
    scenario.deliver({
      type: 'installSnapshot',
      from: 1,
      to: 2,
      term: 1,
      snapshot: { index: 2, term: 1 },
      configuration,
    });
    expect(scenario.terms(2)).toEqual([1, 1, 1, 1]);
  });
});

describe('paper 8 and dissertation 6.4, client interaction', () => {
  it('a new leader appends a no-op entry to commit the entries of earlier terms', () => {
    const scenario = new Scenario('3').electFirstLeader();
    expect(scenario.terms(1)).toEqual([1]);
    scenario.do('propose 1 a', 'settle 1 2', 'crash 1');
    scenario.elect(2, [2, 3]);
    expect([scenario.terms(2), scenario.commit(2)]).toEqual([[1, 1, 2], 3]);
  });

  it('a read waits for an entry of the leader’s term, and for a majority that confirms the leader', () => {
    const scenario = new Scenario('3');
    scenario.do('timeout 1', 'ready 1', 'deliver 1->2', 'ready 2', 'deliver 2->1', 'ready 1', 'store 1');
    scenario.do('deliver 1->2', 'ready 2', 'store 2', 'deliver 2->1');
    expect(scenario.role(1)).toBe('leader');
    scenario.do('read 1 7');
    expect(scenario.do('ready 1')).not.toContain('heartbeat');
    scenario.do('store 1', 'deliver 1->2', 'ready 2', 'store 2', 'deliver 2->1');
    expect(scenario.do('ready 1')).toContain('heartbeat commit 1, round 1');
    expect(scenario.do('ready 1')).not.toContain('read');
    scenario.do('deliver 1->2', 'ready 2', 'store 2');
    expect(scenario.do('deliver 2->1', 'ready 1')).toContain('read   7 at 1');
  });

  it('a deposed leader cannot confirm a read', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 1');
    scenario.elect(2, [2, 3]);
    scenario.do('read 1 7', 'settle 1');
    scenario.do('tick 1 20');
    expect(scenario.do('ready 1')).toContain('read   7 lost');
  });
});

describe('dissertation 3.10, leadership transfer', () => {
  it('the leader stops accepting proposals, catches the target up, and makes it start an election', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 3', 'propose 1 a', 'settle 1 2', 'join');
    expect(scenario.do('transfer 1 3')).toBe('to 3');
    expect(scenario.do('propose 1 b')).toBe('rejected');
    scenario.do('tick 1', 'settle');
    expect([scenario.role(3), scenario.term(3), scenario.applied(3)]).toEqual(['leader', 2, ['a']]);
  });

  it('a leadership transfer is abandoned after an election timeout', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('crash 3', 'transfer 1 3');
    for (let tick = 0; tick < 10; tick++) scenario.do('tick 1', 'settle');
    expect([scenario.role(1), scenario.do('propose 1 a')]).toEqual(['leader', '2 to 2, term 1']);
  });
});

describe('dissertation 4.1, safety of single-server changes', () => {
  it('a membership configuration takes effect when it is appended, not when it is committed', () => {
    const scenario = new Scenario('4 of 3').electFirstLeader();
    scenario.do('observe 1 4', 'settle', 'cut 2 3', 'remove 1 3');
    expect(scenario.core(1).status).toMatchObject({ configuration: votersNamed(1, 2), commitIndex: 1 });
    scenario.do('settle 1', 'join', 'tick 1', 'settle');
    expect(scenario.core(2).status.configuration).toEqual(votersNamed(1, 2));
  });

  it('a server reverts to the previous configuration when the change is truncated from its log', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 1', 'remove 1 3', 'settle 1');
    scenario.elect(2, [2, 3]);
    scenario.do('join', 'tick 2', 'settle');
    expect(scenario.core(1).status.configuration).toEqual(votersNamed(1, 2, 3));
  });

  it('a membership change is rejected until the previous one is committed', () => {
    const scenario = new Scenario('5').electFirstLeader();
    scenario.do('remove 1 5');
    expect(scenario.do('remove 1 4')).toBe('rejected: busy');
    scenario.do('settle');
    expect(scenario.do('remove 1 4')).toContain('remove {1 2 3}');
  });

  it('a membership change is rejected until the leader commits an entry of its own term', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do(
      'crash 1',
      'tick 3 10',
      'timeout 2',
      'ready 2',
      'deliver 2->3',
      'ready 3',
      'deliver 3->2',
      'ready 2',
      'store 2',
    );
    scenario.do('deliver 2->3', 'ready 3', 'store 3', 'deliver 3->2');
    expect([scenario.role(2), scenario.do('remove 2 1')]).toEqual(['leader', 'rejected: busy']);
    scenario.do('settle');
    expect(scenario.do('remove 2 1')).toContain('remove {2 3}');
  });

  it('servers respond to requests from nodes outside their own configuration', () => {
    const scenario = new Scenario('4 of 3');
    scenario.deliver({ type: 'vote', from: 4, to: 1, term: 1, ...vote });
    expect(scenario.do('ready 1')).toContain('1->4 term 1 voteResponse granted');
    scenario.deliver({
      type: 'append',
      from: 3,
      to: 4,
      term: 1,
      prevIndex: 0,
      prevTerm: 0,
      entries: [entry(1, 1)],
      commitIndex: 0,
    });
    expect(scenario.do('ready 4')).toContain('4->3 term 1 appendResponse match 1');
  });

  it('a server recovers the configuration from its snapshot or log after a crash', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('remove 1 3', 'settle', 'compact 1', 'crash 1', 'start 1', 'crash 2', 'start 2');
    expect([1, 2].map((id) => scenario.core(id).status.configuration)).toEqual([votersNamed(1, 2), votersNamed(1, 2)]);
    expect(memberOf(scenario.core(1).status.configuration, 3)).toBeUndefined();
  });
});

describe('dissertation 4.2.1, catching up new servers', () => {
  it('a new server joins as a learner, and does not count toward a majority', () => {
    const scenario = new Scenario('4 of 3').electFirstLeader();
    scenario.do('observe 1 4', 'settle', 'add 1 4', 'settle', 'cut 2 3', 'propose 1 a', 'settle 1 4');
    // The entry is on two of four disks, but on only one of the three voters.
    expect([scenario.core(4).status.lastIndex, scenario.commit(1)]).toEqual([3, 2]);
    scenario.do('tick 4 50');
    expect(scenario.role(4)).toBe('follower');
  });

  it('a learner is promoted to voter only after it has caught up', () => {
    const scenario = new Scenario('4 of 3').electFirstLeader();
    scenario.do('observe 1 4', 'add 1 4', 'settle 1 2 3');
    expect(scenario.do('promote 1 4')).toBe('rejected: behind');
    scenario.do('settle', 'tick 1', 'settle');
    expect(scenario.do('promote 1 4')).toContain('promote {1 2 3 4}');
  });
});

describe('dissertation 4.2.2, removing the current leader', () => {
  it('a removed leader keeps leading without counting itself, and steps down once the removal commits', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('remove 1 1', 'ready 1', 'store 1', 'deliver 1->2', 'ready 2', 'store 2', 'deliver 2->1');
    expect([scenario.role(1), scenario.commit(1)]).toEqual(['leader', 1]);
    scenario.do('deliver 1->3', 'ready 3', 'store 3', 'deliver 3->1');
    expect([scenario.role(1), scenario.commit(1)]).toEqual(['follower', 2]);
    scenario.do('settle');
    expect(['leader', 'follower']).toEqual([scenario.role(2), scenario.role(3)]);
  });
});

describe('dissertation 9.6, pre-vote', () => {
  it('a partitioned server rejoins without increasing the term', () => {
    const scenario = new Scenario('3').electFirstLeader();
    scenario.do('cut 3', 'tick 3 100', 'join', 'tick 1', 'settle');
    expect([scenario.role(1), scenario.term(1), scenario.role(3)]).toEqual(['leader', 1, 'follower']);
  });
});
