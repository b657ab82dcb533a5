/** The offsets that members commit, and their order. The Subscribe tests and the simulator check complete runs. */
import { BarnabasError } from '@barnabas/protocol';
import { MemberCommits } from './member-commits.js';
import type { PlannedCommit } from './member-commits.js';
import { PartitionProgress } from './partition-progress.js';

interface Partition {
  readonly name: string;
  readonly progress: PartitionProgress;
}

function partition(name: string, rewindsBefore?: number): Partition {
  const progress = new PartitionProgress();
  progress.rewindsBefore = rewindsBefore;
  return { name, progress };
}

function offsetAt(offset: number, metadata = '') {
  return { offset, leaderEpoch: -1, metadata };
}

function sent(commit: PlannedCommit<Partition> | undefined): string {
  const items = commit?.items.map(
    ({ partition: { name }, position, rewinds }) => `${name}@${position.offset}/${rewinds}`,
  );
  return items?.join(' ') ?? 'nothing';
}

const LOST = new BarnabasError('UNKNOWN_MEMBER_ID', 'lost');
const RETRIABLE_ERROR = new BarnabasError('COORDINATOR_NOT_AVAILABLE', 'away');

test('a group member coalesces offset commits while one is in flight, and notifies each caller once', () => {
  const commits = new MemberCommits<Partition>();
  const [a, b] = [partition('a', 0), partition('b', 0)];
  const results: string[] = [];
  const requestCommit = (partition: Partition, offset: number): void =>
    commits.ask(partition, offsetAt(offset), (error) =>
      results.push(`${partition.name}@${offset} ${error?.errorName ?? 'done'}`),
    );
  requestCommit(a, 1);
  const first = commits.next(0);
  for (const offset of [2, 3, 4]) requestCommit(a, offset);
  requestCommit(b, 9);
  expect([sent(first), sent(commits.next(0))]).toEqual(['a@1/0', 'nothing']);
  commits.settled(first?.commitId ?? 0, [undefined], 0);
  const second = commits.next(0);
  expect(sent(second)).toBe('a@4/0 b@9/0');
  commits.settled(second?.commitId ?? 0, [undefined, LOST], 0);
  commits.settled(second?.commitId ?? 0, [LOST, LOST], 0);
  expect(results).toEqual(['a@1 done', 'a@2 done', 'a@3 done', 'a@4 done', 'b@9 UNKNOWN_MEMBER_ID']);
  expect(commits.isIdle).toBe(true);
});

test('a commit of a lower offset increments the rewind counter, so that a delayed earlier commit cannot overwrite it', () => {
  const commits = new MemberCommits<Partition>();
  const a = partition('a', 5);
  commits.want(a, offsetAt(10));
  const first = commits.next(0);
  a.progress.stepBack();
  commits.want(a, offsetAt(3));
  commits.want(a, offsetAt(2));
  commits.settled(first?.commitId ?? 0, [undefined], 0);
  expect(a.progress.isNews(offsetAt(3))).toBe(true);
  const second = commits.next(0);
  expect([sent(first), sent(second)]).toEqual(['a@10/5', 'a@3/6']);
  commits.settled(second?.commitId ?? 0, [undefined], 0);
  expect([a.progress.committed?.offset, a.progress.isNews(offsetAt(3)), a.progress.isNews(offsetAt(4))]).toEqual([
    3,
    false,
    true,
  ]);
});

test('the offset of a cancelled commit request is not sent, unless another commit request still needs it', () => {
  const commits = new MemberCommits<Partition>();
  const [a, b] = [partition('a'), partition('b')];
  commits.want(b, offsetAt(1));
  const first = commits.next(0);
  const requester = (): void => {
    throw new Error('it has withdrawn');
  };
  commits.ask(a, offsetAt(5), requester);
  commits.ask(b, offsetAt(6), requester);
  commits.want(b, offsetAt(7));
  expect([commits.withdraw(a, requester), commits.withdraw(b, requester)]).toEqual([true, true]);
  commits.settled(first?.commitId ?? 0, [undefined], 0);
  const second = commits.next(0);
  expect(sent(second)).toBe('b@7/undefined');
  expect(commits.withdraw(b, requester)).toBe(false);
});

test('a group member retries a failed auto-commit after a backoff', () => {
  const commits = new MemberCommits<Partition>();
  const a = partition('a');
  commits.want(a, offsetAt(1));
  commits.settled(commits.next(0)?.commitId ?? 0, RETRIABLE_ERROR, 100);
  commits.want(a, offsetAt(1));
  expect([sent(commits.next(1_099)), commits.dueMs]).toEqual(['nothing', 1_100]);
  commits.ask(a, offsetAt(1), () => undefined);
  expect(sent(commits.next(1_099))).toBe('a@1/undefined');
});

test('a group member does not commit a lost partition, and ignores a late commit response from a lost membership', () => {
  const commits = new MemberCommits<Partition>();
  const [a, b] = [partition('a'), partition('b')];
  const results: (string | undefined)[] = [];
  commits.ask(a, offsetAt(1), (error) => results.push(error?.errorName));
  const first = commits.next(0);
  commits.ask(b, offsetAt(1), (error) => results.push(error?.errorName));
  commits.abandon(LOST);
  commits.settled(first?.commitId ?? 0, [undefined], 0);
  expect([results, a.progress.committed, sent(commits.next(0))]).toEqual([
    ['UNKNOWN_MEMBER_ID', 'UNKNOWN_MEMBER_ID'],
    undefined,
    'nothing',
  ]);
});

test('a position needs a commit unless it was already committed with the same metadata, or its commit was rejected', () => {
  const { progress } = partition('a');
  progress.begin(offsetAt(5, 'half'));
  const rejected = offsetAt(9);
  expect(
    [offsetAt(4), offsetAt(5, 'half'), offsetAt(5, 'whole'), rejected].map((item) => progress.isNews(item)),
  ).toEqual([...[false, false, true, true]]);
  progress.refuse(rejected);
  expect([rejected, offsetAt(9)].map((item) => progress.isNews(item))).toEqual([false, true]);
  progress.forgive();
  expect(progress.isNews(rejected)).toBe(true);
});
