import type { RecordLocation } from '../ledger.js';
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
const violationOf = (check: string) => expect.objectContaining({ check });

/** `a@0` stands at offset 0. */
function verify(made: readonly Attempt[], ...places: string[]): void {
  for (const attempt of made) attempts.begin(attempt);
  const found = new Map<string, RecordLocation[]>(
    places
      .map((place) => place.split('@'))
      .map(([mark = '', offset]) => [mark, [{ partition: 'p', offset: Number(offset) }]]),
  );
  attempts.verify(found);
}

test('appends that stand on their conditions are sound', () =>
  expect(() => verify([onEnd('a', 0), onKey('b', 0), onKey('c', -1)], 'a@0', 'b@1')).not.toThrow());

test.each([
  ['end-condition', [onEnd('a', 0), onEnd('b', 0)]],
  ['key-condition', [onKey('a', -1), onKey('b', -1)]],
])('%s is found', (check, made) => expect(() => verify(made, 'a@0', 'b@1')).toThrow(violationOf(check)));

test('conflict: a refusal speaks of another offset, and what it refuses is not there', () => {
  const attempt = onEnd('a', 0);
  expect(() => attempts.rejected(attempt, 0)).toThrow(violationOf('conflict'));
  expect(() => verify([attempt], 'a@0')).toThrow(violationOf('conflict'));
});

test('key-history: all that was acknowledged, in order, and nothing else', () => {
  const first = onKey('a', -1);
  verify([first, onKey('b', 0), { ...first, mark: 'c', key: 'other' }], 'a@0', 'b@1');
  attempts.acknowledged(first, 0);
  const known = attempts.known('p', 'k');
  const history = (...entries: readonly (readonly [number, string])[]) =>
    attempts.history(
      ...(['p', 'k'] as const),
      entries.map(([offset, mark]) => ({ offset, mark })),
      known,
    );
  expect(() => history([0, 'a'], [1, 'b'])).not.toThrow();
  expect(() => history([1, 'b'])).toThrow(violationOf('key-history'));
  expect(() => history([1, 'b'], [0, 'a'])).toThrow(violationOf('key-history'));
  expect(() => history([0, 'a'], [2, 'c'])).toThrow(violationOf('key-history'));
});
