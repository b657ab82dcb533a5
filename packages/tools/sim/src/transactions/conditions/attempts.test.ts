import type { Place } from '../ledger.js';
import { Attempts } from './attempts.js';
import type { Attempt } from './attempts.js';

let attempts: Attempts;
beforeEach(() => {
  attempts = new Attempts();
});

const onEnd = (mark: string, expectedEndOffset: number): Attempt => ({
  mark,
  partition: 'p',
  key: 'k',
  expectedEndOffset,
});
const onKey = (mark: string, expectedLastOffset: number): Attempt => ({
  mark,
  partition: 'p',
  key: 'k',
  expectedLastOffset,
});
const broken = (check: string) => expect.objectContaining({ check });

/** `a@0` stands at offset 0. */
function judge(made: readonly Attempt[], ...places: string[]): void {
  for (const attempt of made) attempts.begin(attempt);
  const found = new Map<string, Place[]>(
    places
      .map((place) => place.split('@'))
      .map(([mark = '', offset]) => [mark, [{ partition: 'p', offset: Number(offset) }]]),
  );
  attempts.judge(found);
}

test('appends that stand on their conditions are sound', () =>
  expect(() => judge([onEnd('a', 0), onKey('b', 0), onKey('c', -1)], 'a@0', 'b@1')).not.toThrow());

test.each([
  ['end-condition', [onEnd('a', 0), onEnd('b', 0)]],
  ['key-condition', [onKey('a', -1), onKey('b', -1)]],
])('%s is found', (check, made) => expect(() => judge(made, 'a@0', 'b@1')).toThrow(broken(check)));

test('conflict: a refusal speaks of another offset, and what it refuses is not there', () => {
  const attempt = onEnd('a', 0);
  expect(() => attempts.refused(attempt, 0)).toThrow(broken('conflict'));
  expect(() => judge([attempt], 'a@0')).toThrow(broken('conflict'));
});

test('key-history: all that was acknowledged, in order, and nothing else', () => {
  const first = onKey('a', -1);
  judge([first, onKey('b', 0), { ...first, mark: 'c', key: 'other' }], 'a@0', 'b@1');
  attempts.acknowledged(first, 0);
  const known = attempts.known('p', 'k');
  const history = (...entries: readonly (readonly [number, string])[]) =>
    attempts.history(
      ...(['p', 'k'] as const),
      entries.map(([offset, mark]) => ({ offset, mark })),
      known,
    );
  expect(() => history([0, 'a'], [1, 'b'])).not.toThrow();
  expect(() => history([1, 'b'])).toThrow(broken('key-history'));
  expect(() => history([1, 'b'], [0, 'a'])).toThrow(broken('key-history'));
  expect(() => history([0, 'a'], [2, 'c'])).toThrow(broken('key-history'));
});
