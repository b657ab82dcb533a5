import { Ledger } from './ledger.js';

const logOf = (...sequences: number[]) => sequences.map((sequence, offset) => ({ sequence, offset }));

function acknowledged(): Ledger {
  const ledger = new Ledger();
  for (const record of logOf(0, 1, 2)) ledger.acknowledge(record, 100);
  return ledger;
}

describe('the checker of the Kubernetes suite', () => {
  it('accepts a complete log, and ignores records that were sent after the check began', () => {
    expect(acknowledged().checkLog(logOf(0, 1, 2, 3), 3)).toEqual([]);
    expect(acknowledged().checkLog(logOf(0, 1), 2)).toEqual([]);
  });

  it.each([
    ['an empty log', [], '3 acknowledged records are lost'],
    ['a truncated log', [0, 1], 'lost, from offset 2'],
    ['an overwritten record', [0, 1, 3], 'lost, from offset 2'],
    ['a duplicate', [0, 1, 2, 2], 'offset 3 is a duplicate'],
    ['reordering', [0, 1, 2, 4, 3], 'out of order'],
  ])('detects %s', (_, sequences: number[], problem) => {
    expect(acknowledged().checkLog(logOf(...sequences), 3)).toEqual([expect.stringContaining(problem)]);
  });

  it('detects a record that the consumer skipped', () => {
    const ledger = acknowledged();
    expect([0, 2, 2].map((sequence) => ledger.deliver(sequence))).toEqual([true, true, false]);
    expect(ledger.undelivered(3)).toEqual([1]);
  });

  it('measures the pause between acknowledgements', () => {
    expect(acknowledged().acknowledge({ sequence: 3, offset: 3 }, 2_600)).toBe(2_500);
  });
});
