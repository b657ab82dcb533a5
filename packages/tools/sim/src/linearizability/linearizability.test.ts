/** Tests the checker on histories with known verdicts, and against a brute-force search on small ones. */
import { SeededRandom } from '@barnabas/common';
import { runs } from '../../../../../test/support/run-count.js';
import { checkLinearizable } from './checker.js';
import { registersProblem } from './registers.js';
import type { RegisterOperation } from './registers.js';

type DiagramRow = readonly [line: string, what: 'w' | 'r', value: string];

/**
 * Builds a history from a diagram with one operation per row, from `|` to `|`. An operation that
 * does not end in `|` has an unknown outcome. Columns are points in time.
 */
function history(...rows: readonly DiagramRow[]): RegisterOperation[] {
  return rows.map(([line, what, value], row) => {
    // Timestamps are unique: within a column, invocations come first, in row order.
    const invokedAt = line.indexOf('|') * 100 + row;
    const endedAt = line.lastIndexOf('|') > line.indexOf('|') ? line.lastIndexOf('|') * 100 + 50 + row : undefined;
    const register = 'x';
    if (what === 'w') return { invokedAt, endedAt, action: { type: 'write', register, value } };
    return { invokedAt, endedAt, action: { type: 'read', register, value: value === '-' ? undefined : value } };
  });
}

describe('linearizable histories', () => {
  it.each<[string, readonly DiagramRow[]]>([
    ['an empty history', []],
    ['a read of an unwritten register', [['|--|', 'r', '-']]],
    [
      'sequential operations',
      [
        ['|-|      ', 'w', 'a'],
        ['    |-|  ', 'r', 'a'],
        ['       |-|', 'r', 'a'],
      ],
    ],
    [
      'reads that overlap a write and see either value',
      [
        ['|--------|', 'w', 'a'],
        [' |-|      ', 'r', '-'],
        ['     |-|  ', 'r', 'a'],
      ],
    ],
    [
      'concurrent writes that take effect in the reverse of their invocation order',
      [
        ['|------|      ', 'w', 'a'],
        [' |------|     ', 'w', 'b'],
        ['          |-| ', 'r', 'a'],
      ],
    ],
    [
      'a history whose order is found only by backtracking',
      [
        ['|----------|       ', 'w', 'a'],
        ['|----------|       ', 'w', 'b'],
        ['|----------|       ', 'w', 'c'],
        ['             |-|   ', 'r', 'b'],
        [' |-|               ', 'r', 'c'],
        ['     |-|           ', 'r', 'a'],
      ],
    ],
    [
      'a write of unknown outcome that took effect late',
      [
        ['|              ', 'w', 'a'],
        ['  |-|          ', 'r', '-'],
        ['      |-|      ', 'w', 'b'],
        ['          |-|  ', 'r', 'b'],
        ['              |-|', 'r', 'a'],
      ],
    ],
    [
      'a write of unknown outcome that never took effect',
      [
        ['|              ', 'w', 'a'],
        ['  |-|          ', 'w', 'b'],
        ['      |-|      ', 'r', 'b'],
      ],
    ],
  ])('the linearizability checker accepts %s', (_, rows) => {
    expect(registersProblem(history(...rows))).toBeUndefined();
  });
});

describe('non-linearizable histories', () => {
  it.each<[string, readonly DiagramRow[], string]>([
    ['a read of a value that was never written', [['|--|', 'r', 'a']], 'read of a'],
    [
      'a stale read',
      [
        ['|-|          ', 'w', 'a'],
        ['    |-|      ', 'w', 'b'],
        ['        |-|  ', 'r', 'a'],
      ],
      'read of a',
    ],
    [
      'a lost acknowledged write',
      [
        ['|-|      ', 'w', 'a'],
        ['    |-|  ', 'r', '-'],
      ],
      'read of nothing',
    ],
    [
      'a read of the old value after a read of the new one',
      [
        ['|-------------|', 'w', 'a'],
        ['  |-|          ', 'r', 'a'],
        ['       |-|     ', 'r', '-'],
      ],
      'read of nothing',
    ],
    [
      'readers that disagree on the order of two writes',
      [
        ['|---|             ', 'w', 'a'],
        ['|---|             ', 'w', 'b'],
        ['      |-|         ', 'r', 'a'],
        ['          |-|     ', 'r', 'b'],
        ['              |-| ', 'r', 'a'],
      ],
      'read of',
    ],
    [
      'a write of unknown outcome that was seen before it was invoked',
      [
        ['|-|        ', 'r', 'a'],
        ['     |     ', 'w', 'a'],
      ],
      'read of a',
    ],
    [
      'a write of unknown outcome that took effect twice',
      [
        ['|                 ', 'w', 'a'],
        ['  |-|             ', 'r', 'a'],
        ['      |-|         ', 'w', 'b'],
        ['          |-|     ', 'r', 'b'],
        ['              |-| ', 'r', 'a'],
      ],
      'read of a',
    ],
  ])('the linearizability checker rejects %s', (_, rows, text) => {
    expect(registersProblem(history(...rows))).toContain(text);
  });
});

test('the linearizability checker checks each register independently, and names the register with the violation', () => {
  const good = history(['|-|    ', 'w', 'a'], ['    |-|', 'r', 'a']);
  const bad = history(['|-|    ', 'w', 'a'], ['    |-|', 'r', '-']).map((operation) => ({
    ...operation,
    action: { ...operation.action, register: 'y' },
  }));
  expect(registersProblem(good)).toBeUndefined();
  expect(registersProblem([...good, ...bad])).toContain('register y');
});

test('the linearizability checker returns "undecided" when the search exceeds its state limit', () => {
  // Any subset of the writes may have taken effect, and none of them explains the read.
  const writes = Array.from({ length: 30 }, (_, n): DiagramRow => ['|    ', 'w', `${n}`]);
  const operations = history(...writes, ['   |-|', 'r', 'other']);
  const model = {
    initial: '',
    apply: (state: string, { type, value }: RegisterOperation['action']) => {
      if (type === 'write') return { state: [...state, value].sort().join('') };
      return state === value ? { state } : undefined;
    },
    key: (state: string) => state,
  };
  expect(checkLinearizable(operations, model, 1000)).toEqual({ linearizable: 'undecided' });
});

/** True if some order of all completed operations, and any of the others, explains the history. */
function bruteForceCheck(operations: readonly RegisterOperation[], state?: string): boolean {
  if (operations.every(({ endedAt }) => endedAt === undefined)) return true;
  const firstEnd = Math.min(...operations.map(({ endedAt }) => endedAt ?? Number.POSITIVE_INFINITY));
  return operations.some((operation) => {
    const { invokedAt, action } = operation;
    if (invokedAt > firstEnd || (action.type === 'read' && action.value !== state)) return false;
    const rest = operations.filter((item) => item !== operation);
    return bruteForceCheck(rest, action.value);
  });
}

test('the linearizability checker agrees with a brute-force search on thousands of small histories', () => {
  const random = new SeededRandom(1);
  const verdicts = { good: 0, bad: 0 };
  for (let run = 0; run < runs(4000); run++) {
    const moments = Array.from({ length: 12 }, (_, index) => index).sort(() => random.below(3) - 1);
    const operations = Array.from({ length: 6 }, (_, n): RegisterOperation => {
      const [item = 0, other = 0] = moments.slice(2 * n, 2 * n + 2);
      const [invokedAt, end] = [Math.min(item, other), Math.max(item, other)];
      const endedAt = random.below(5) === 0 ? undefined : end;
      if (n < 3) return { invokedAt, endedAt, action: { type: 'write', register: 'x', value: `${n}` } };
      const value = [undefined, '0', '1', '2'][random.below(4)];
      return { invokedAt, endedAt: end, action: { type: 'read', register: 'x', value } };
    });
    const good = bruteForceCheck(operations);
    expect({ operations, good: registersProblem(operations) === undefined }).toEqual({ operations, good });
    verdicts[good ? 'good' : 'bad'] += 1;
  }
  // The sample must contain many histories of each kind.
  expect(verdicts.good).toBeGreaterThan(runs(400, 20));
  expect(verdicts.bad).toBeGreaterThan(runs(400, 20));
});
