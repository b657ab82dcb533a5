import type { RecordLocation } from '../ledger.js';
import { Attempts } from './append-checker.js';
import type { Attempt } from './append-checker.js';

let attempts: Attempts;
beforeEach(() => {
  attempts = new Attempts();
});

const onEnd = (tag: string, expectedEndOffset: number): Attempt => ({
  tag,
  partition: 'p',
  key: 'k',
  expectedEndOffset,
});
const onKey = (tag: string, expectedLastOffset: number): Attempt => ({
  tag,
  partition: 'p',
  key: 'k',
  expectedLastOffset,
});
const violationOf = (check: string) => expect.objectContaining({ check });

/** `a@0` means that record a is at offset 0. */
function verify(created: readonly Attempt[], ...places: string[]): void {
  for (const attempt of created) attempts.begin(attempt);
  const found = new Map<string, RecordLocation[]>(
    places
      .map((place) => place.split('@'))
      .map(([tag = '', offset]) => [tag, [{ partition: 'p', offset: Number(offset) }]]),
  );
  attempts.verify(found);
}

test('the checker accepts conditional appends whose conditions held', () =>
  expect(() => verify([onEnd('a', 0), onKey('b', 0), onKey('c', -1)], 'a@0', 'b@1')).not.toThrow());

test.each([
  ['end-condition', [onEnd('a', 0), onEnd('b', 0)]],
  ['key-condition', [onKey('a', -1), onKey('b', -1)]],
])('the conditional append checker detects a violation of the %s check', (check, created) =>
  expect(() => verify(created, 'a@0', 'b@1')).toThrow(violationOf(check)),
);

test('the checker detects a conflict error for an append whose condition held, and a rejected append that is in the log', () => {
  const attempt = onEnd('a', 0);
  expect(() => attempts.rejected(attempt, 0)).toThrow(violationOf('conflict'));
  expect(() => verify([attempt], 'a@0')).toThrow(violationOf('conflict'));
});

test('the checker detects a key’s history with missing, reordered or foreign records', () => {
  const first = onKey('a', -1);
  verify([first, onKey('b', 0), { ...first, tag: 'c', key: 'other' }], 'a@0', 'b@1');
  attempts.acknowledged(first, 0);
  const existing = attempts.known('p', 'k');
  const history = (...entries: readonly (readonly [number, string])[]) =>
    attempts.history(
      ...(['p', 'k'] as const),
      entries.map(([offset, tag]) => ({ offset, tag })),
      existing,
    );
  expect(() => history([0, 'a'], [1, 'b'])).not.toThrow();
  expect(() => history([1, 'b'])).toThrow(violationOf('key-history'));
  expect(() => history([1, 'b'], [0, 'a'])).toThrow(violationOf('key-history'));
  expect(() => history([0, 'a'], [2, 'c'])).toThrow(violationOf('key-history'));
});
