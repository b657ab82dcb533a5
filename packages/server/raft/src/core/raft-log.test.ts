import { encodeConfiguration, NO_MEMBERS } from './configuration.js';
import { RaftLog } from './raft-log.js';
import { votersNamed } from './test-kit/test-node.js';
import type { Entry } from './types.js';

const START = { index: 0, term: 0 };
const entry = (index: number, term: number, bytes = 0): Entry => ({
  index,
  term,
  kind: 'command',
  command: new Uint8Array(bytes),
});
/** Entries of the given terms, from index 1 on. */
const entries = (...terms: number[]): Entry[] => terms.map((term, index) => entry(index + 1, term));
const indexes = (list: readonly Entry[]): number[] => list.map(({ index }) => index);

describe('RaftLog', () => {
  it('the Raft log treats recovered entries as persisted, and the snapshot as committed and applied', () => {
    const log = new RaftLog({ index: 5, term: 2 }, [entry(6, 2), entry(7, 3)]);
    expect([log.firstIndex, log.lastIndex, log.lastTerm]).toEqual([6, 7, 3]);
    expect([log.stableIndex, log.commitIndex, log.takenIndex]).toEqual([7, 5, 5]);
    expect([4, 5, 6, 7, 8].map((index) => log.termAt(index))).toEqual([undefined, 2, 2, 3, undefined]);
  });

  it('the Raft log rejects an index gap and a decreasing term', () => {
    const log = new RaftLog(START, entries(1, 2));
    expect(() => log.append(entry(4, 2))).toThrow('RL3');
    expect(() => log.append(entry(3, 1))).toThrow('RL3');
  });

  it.each([
    ['a later last term, however short', 1, 3, true],
    ['the same last term and as long', 3, 2, true],
    ['the same last term and longer', 4, 2, true],
    ['the same last term and shorter', 2, 2, false],
    ['an earlier last term, however long', 9, 1, false],
  ])('decides whether a candidate’s log is up to date (paper 5.4.1): %s', (_, lastIndex, lastTerm, upToDate) => {
    expect(new RaftLog(START, entries(1, 1, 2)).isUpToDate(lastIndex, lastTerm)).toBe(upToDate);
  });

  it('the Raft log finds the last index at which two logs can match', () => {
    const log = new RaftLog(START, entries(1, 1, 4, 4, 5, 5));
    expect(log.lastIndexWithTermUpTo(6, 4)).toEqual({ index: 4, term: 4 });
    expect(log.lastIndexWithTermUpTo(5, 3)).toEqual({ index: 2, term: 1 });
    expect(log.lastIndexWithTermUpTo(9, 9)).toEqual({ index: 6, term: 5 });
    expect(log.lastIndexWithTermUpTo(2, 0)).toEqual({ index: 0, term: 0 });
  });

  it('the Raft log keeps matching entries, and replaces the log from the first conflict', () => {
    const log = new RaftLog(START, entries(1, 1, 2, 2));
    expect(log.accept(1, [entry(2, 1), entry(3, 2)])).toBe(3);
    expect([log.lastIndex, log.stableIndex]).toEqual([4, 4]);
    expect(log.accept(2, [entry(3, 3)])).toBe(3);
    expect([log.lastIndex, log.lastTerm, log.stableIndex]).toEqual([3, 3, 2]);
    expect(indexes(log.takeUnstable())).toEqual([3]);
  });

  it('the Raft log never replaces a committed entry', () => {
    const log = new RaftLog(START, entries(1, 1));
    log.commitTo(2);
    expect(() => log.accept(0, [entry(1, 2)])).toThrow('committed entry must not be replaced');
  });

  it('the Raft log does not mark entries as persisted that were replaced while they were being written', () => {
    const log = new RaftLog(START, []);
    log.accept(0, entries(1, 1, 1));
    expect(indexes(log.takeUnstable())).toEqual([1, 2, 3]);
    log.accept(1, [entry(2, 2)]);
    log.stored();
    expect(log.stableIndex).toBe(1);
    expect(indexes(log.takeUnstable())).toEqual([2]);
    log.stored();
    expect(log.stableIndex).toBe(2);
  });

  it('the Raft log returns committed entries once, and only after they are on disk', () => {
    const log = new RaftLog(START, []);
    log.accept(0, entries(1, 1, 1));
    log.commitTo(2);
    expect(log.takeCommitted()).toEqual([]);
    log.takeUnstable();
    log.stored();
    expect(indexes(log.takeCommitted())).toEqual([1, 2]);
    expect(log.takeCommitted()).toEqual([]);
    log.commitTo(1);
    expect(log.commitIndex).toBe(2);
  });

  it('the Raft log throws if the commit index is beyond the end of the log', () => {
    expect(() => new RaftLog(START, entries(1)).commitTo(2)).toThrow('has lost entries');
  });

  it('the Raft log limits a slice by bytes, but returns at least one entry', () => {
    const log = new RaftLog(START, [entry(1, 1, 10), entry(2, 1, 500), entry(3, 1, 10), entry(4, 1, 10)]);
    expect(indexes(log.slice(1, 100))).toEqual([1]);
    expect(indexes(log.slice(2, 100))).toEqual([2]);
    expect(indexes(log.slice(3, 200))).toEqual([3, 4]);
    expect(indexes(log.slice(5, 200))).toEqual([]);
  });

  it('the Raft log compacts up to a snapshot, and retains some entries for lagging followers', () => {
    const log = new RaftLog(START, entries(1, 1, 1, 2, 2, 2));
    log.commitTo(6);
    log.takeCommitted();
    log.compact({ index: 4, term: 2 }, 100);
    expect([log.firstIndex, log.snapshot.index, log.lastIndex]).toEqual([3, 4, 6]);
    expect(log.termAt(2)).toBe(1);
    log.compact({ index: 3, term: 1 }, 0);
    expect(log.snapshot.index).toBe(4);
    log.compact({ index: 6, term: 2 }, 0);
    expect([log.firstIndex, log.lastIndex, log.lastTerm]).toEqual([7, 6, 2]);
    log.checkInvariants();
  });

  it('the Raft log rejects a snapshot of unapplied entries, and a restore at or below the commit index', () => {
    const log = new RaftLog(START, entries(1, 1, 1));
    log.commitTo(3);
    expect(() => log.compact({ index: 3, term: 1 }, 0)).toThrow('only applied entries');
    expect(() => log.restore({ index: 3, term: 1 }, NO_MEMBERS)).toThrow('ahead of the commit index');
  });

  it('the leader’s snapshot replaces the log, which continues after it', () => {
    const log = new RaftLog(START, entries(1, 1, 1));
    log.takeUnstable();
    log.restore({ index: 9, term: 4 }, NO_MEMBERS);
    log.stored();
    expect([log.firstIndex, log.lastIndex, log.stableIndex, log.commitIndex, log.takenIndex]).toEqual([10, 9, 9, 9, 9]);
    log.checkInvariants();
  });

  describe('configuration tracking', () => {
    const change = (index: number, term: number, ...voters: number[]): Entry => ({
      index,
      term,
      kind: 'promote',
      command: encodeConfiguration(votersNamed(...voters)),
    });
    const state = (log: RaftLog) => [log.configurationIndex, log.configuration.voters.map(({ id }) => id)];

    it('a quorum membership takes effect as soon as its entry is appended, and is reverted when that entry is truncated', () => {
      const log = new RaftLog(START, [entry(1, 1), change(2, 1, 1, 2)], votersNamed(1));
      expect(state(log)).toEqual([2, [1, 2]]);
      log.append(change(3, 1, 1, 2, 3));
      expect(state(log)).toEqual([3, [1, 2, 3]]);
      log.accept(2, [entry(3, 2)]);
      expect(state(log)).toEqual([2, [1, 2]]);
      log.accept(0, entries(3, 3));
      expect(state(log)).toEqual([0, [1]]);
    });

    it('after compaction, the Raft log returns the quorum membership at any index from the snapshot on', () => {
      const log = new RaftLog(
        START,
        [entry(1, 1), change(2, 1, 1, 2), change(3, 1, 1, 2, 3), entry(4, 1)],
        votersNamed(1),
      );
      log.commitTo(4);
      log.takeCommitted();
      log.compact({ index: 3, term: 1 }, 0);
      expect(log.configurationAt(3)).toEqual(votersNamed(1, 2, 3));
      expect(() => log.configurationAt(2)).toThrow('configuration at an entry');
      expect(state(log)).toEqual([3, [1, 2, 3]]);
      log.checkInvariants();
    });

    it('the Raft log takes the quorum membership from a restored snapshot', () => {
      const log = new RaftLog(START, [entry(1, 1), change(2, 1, 1, 2)], votersNamed(1));
      log.restore({ index: 9, term: 4 }, votersNamed(7));
      expect(state(log)).toEqual([9, [7]]);
    });
  });
});
