import fc from 'fast-check';
import { positionOf, adjustmentFor } from './log-divergence.js';
import type { Follow } from './log-divergence.js';

/** A log, represented by the leader epoch of each record. Offsets begin at 0. */
type Log = number[];

function endOffsetForEpoch(log: Log, epoch: number) {
  const next = log.findIndex((candidate) => candidate > epoch);
  const endOffset = next === -1 ? log.length : next;
  const last = log[endOffset - 1];
  return last === undefined ? undefined : { leaderEpoch: last, endOffset };
}

function follow(change: Partial<Follow>): Follow {
  return {
    brokerId: 2,
    brokerEpoch: 1,
    leaderEpoch: 9,
    partitionEpoch: 1,
    lastEpoch: -1,
    logStartOffset: 0,
    logEndOffset: 0,
    ...change,
  };
}

describe('log divergence detection on the leader', () => {
  const leader = { logStartOffset: 10, logEndOffset: 50 };
  it.each([
    [
      'a log that ends before the leader’s log start',
      { lastEpoch: 2, logEndOffset: 9 },
      undefined,
      { kind: 'restart', offset: 10 },
    ],
    ['an empty log within the leader’s offsets', { logEndOffset: 20 }, undefined, { kind: 'agreed' }],
    ['an empty log beyond the leader’s log end', { logEndOffset: 51 }, undefined, { kind: 'restart', offset: 10 }],
    [
      'an epoch older than any of the leader’s',
      { lastEpoch: 2, logEndOffset: 20 },
      undefined,
      { kind: 'restart', offset: 10 },
    ],
    ['the same epoch, which ends later on the leader', { lastEpoch: 2, logEndOffset: 20 }, [2, 30], { kind: 'agreed' }],
    [
      'the same epoch, which ends earlier on the leader',
      { lastEpoch: 2, logEndOffset: 31 },
      [2, 30],
      { kind: 'diverging', epoch: 2, endOffset: 30 },
    ],
    [
      'an epoch that the leader does not have',
      { lastEpoch: 3, logEndOffset: 20 },
      [2, 30],
      { kind: 'diverging', epoch: 2, endOffset: 30 },
    ],
  ])('the leader determines where replication resumes for a follower with %s', (_, change, found, expected) => {
    const [leaderEpoch, endOffset] = (found ?? []) as number[];
    const epochEnd = leaderEpoch === undefined || endOffset === undefined ? undefined : { leaderEpoch, endOffset };
    expect(positionOf(leader, follow(change), epochEnd)).toEqual(expected);
  });
});

describe('log truncation on the follower', () => {
  const localLog = { logStartOffset: 0, logEndOffset: 40 };
  const diverging = { kind: 'diverging', epoch: 2, endOffset: 30 } as const;
  it.each([
    [
      'truncates to the leader’s end of the epoch if that is lower',
      { leaderEpoch: 2, endOffset: 35 },
      { kind: 'truncate', to: 30 },
    ],
    [
      'truncates to its own end of the epoch if that is lower',
      { leaderEpoch: 2, endOffset: 25 },
      { kind: 'truncate', to: 25 },
    ],
    [
      'truncates to the end of its previous epoch if it lacks the leader’s epoch',
      { leaderEpoch: 1, endOffset: 20 },
      { kind: 'truncate', to: 20 },
    ],
    ['truncates its whole log if all its epochs are newer', undefined, { kind: 'truncate', to: 0 }],
    [
      'restarts at the leader’s log start if truncation would remove nothing',
      { leaderEpoch: 1, endOffset: 40 },
      { kind: 'restart', at: 5 },
    ],
  ])('a diverging follower %s', (_, found, expected) => {
    expect(adjustmentFor(localLog, diverging, found, 5)).toEqual(expected);
  });
});

describe('a follower whose log start offset is higher than its leader’s', () => {
  const localLog = { logStartOffset: 8, logEndOffset: 18 };
  const diverging = { kind: 'diverging', epoch: 1, endOffset: 8 } as const;

  it('a diverging follower may truncate all of its batches, but never below its log start offset', () => {
    expect(adjustmentFor(localLog, diverging, undefined, 0)).toEqual({ kind: 'truncate', to: 8 });
    const emptied = follow({ logStartOffset: 8, logEndOffset: 8 });
    expect(positionOf({ logStartOffset: 0, logEndOffset: 8 }, emptied, undefined)).toEqual({ kind: 'agreed' });
  });

  it('a follower with an empty log restarts at the leader’s lower log start offset', () => {
    const empty = { logStartOffset: 8, logEndOffset: 8 };
    expect(adjustmentFor(empty, diverging, undefined, 12)).toEqual({ kind: 'restart', at: 12 });
  });
});

/** A history of leader changes. Each leader appends records, and one other replica copies some of them. */
const history = fc.array(fc.record({ leader: fc.nat(2), appended: fc.nat(4), other: fc.nat(2), copied: fc.nat(12) }), {
  maxLength: 8,
});

function logsAfter(steps: readonly { leader: number; appended: number; other: number; copied: number }[]): Log[] {
  const logs: Log[] = [[], [], []];
  for (const [epoch, { leader, appended, other, copied }] of steps.entries()) {
    const leaderLog = logs[leader] ?? [];
    for (let n = 0; n < appended; n++) leaderLog.push(epoch);
    // Find the common prefix. The logs diverge where their epochs differ, because each epoch has one leader.
    const before = logs[other] ?? [];
    let common = 0;
    while (common < Math.min(leaderLog.length, before.length) && leaderLog[common] === before[common]) common += 1;
    if (other !== leader) logs[other] = leaderLog.slice(0, Math.max(common, Math.min(copied, leaderLog.length)));
  }
  return logs;
}

it('a follower truncates to exactly the prefix that it shares with the leader, for any history', () => {
  fc.assert(
    fc.property(history, (steps) => {
      const [leader = [], original = []] = logsAfter(steps);
      const follower = [...original];
      let common = 0;
      while (common < Math.min(leader.length, follower.length) && leader[common] === follower[common]) common += 1;
      for (let round = 0; ; round++) {
        expect(round).toBeLessThanOrEqual(original.length + 1);
        const request = follow({ lastEpoch: follower.at(-1) ?? -1, logEndOffset: follower.length });
        const bounds = { logStartOffset: 0, logEndOffset: leader.length };
        const position = positionOf(bounds, request, endOffsetForEpoch(leader, request.lastEpoch));
        if (position.kind === 'agreed') break;
        const localLog = position.kind === 'diverging' ? endOffsetForEpoch(follower, position.epoch) : undefined;
        const reshape = adjustmentFor({ logStartOffset: 0, logEndOffset: follower.length }, position, localLog, 0);
        const length = reshape.kind === 'truncate' ? reshape.to : 0;
        expect(length < follower.length).toBe(true);
        follower.length = length;
      }
      expect(follower).toEqual(leader.slice(0, common));
    }),
    { numRuns: 3000 },
  );
});
