import { Ledger } from './ledger.js';
import type { RecordLocation, Transaction } from './ledger.js';

let ledger: Ledger;
beforeEach(() => {
  ledger = new Ledger();
});

function committed(writer: number, ...marks: string[]): Transaction {
  const transaction = ledger.begin(writer);
  for (const mark of marks) ledger.wrote(transaction, mark);
  ledger.ended(transaction, 'committed');
  return transaction;
}

/** `a@0` stands at offset 0 of the partition p. */
function found(...places: string[]): Map<string, RecordLocation[]> {
  const all = new Map<string, RecordLocation[]>();
  for (const [mark = '', offset] of places.map((place) => place.split('@'))) {
    all.set(mark, [...(all.get(mark) ?? []), { partition: 'p', offset: Number(offset) }]);
  }
  return all;
}

const violationOf = (check: string) => expect.objectContaining({ check });

test('what is whole and in order is sound', () => {
  committed(0, 'a', 'b');
  committed(0, 'c');
  expect(() => ledger.verify(found('a@0', 'b@1', 'c@3'))).not.toThrow();
});

test.each([
  ['torn', ['a@0', 'c@3']],
  ['lost', ['a@0', 'b@1']],
  ['duplicate', ['a@0', 'b@1', 'a@2', 'c@3']],
  ['G0', ['c@0', 'a@1', 'b@2']],
])('%s is found', (check, places) => {
  committed(0, 'a', 'b');
  committed(0, 'c');
  expect(() => ledger.verify(found(...places))).toThrow(violationOf(check));
});

test('G1c: what was read before a transaction began stands before it', () => {
  committed(0, 'a');
  ledger.read('a', { partition: 'p', offset: 5 });
  committed(1, 'b');
  expect(() => ledger.verify(found('b@0', 'a@5'))).toThrow(violationOf('G1c'));
});

test('G1a and precommitted: what is aborted or open is not read', () => {
  const open = ledger.begin(0);
  ledger.wrote(open, 'a');
  const where = { partition: 'p', offset: 0 };
  expect(() => ledger.read('a', where)).toThrow(violationOf('precommitted'));
  ledger.ended(open, 'aborted');
  expect(() => ledger.read('a', where)).toThrow(violationOf('G1a'));
  expect(() => ledger.verify(found('a@0'))).toThrow(violationOf('G1a'));
});

test('late: a transaction came when another producer had its id', () => {
  const fenced = ledger.begin(0, ledger.producerStarted(0, [], new Map()));
  ledger.wrote(fenced, 'a');
  // It asked at the same time, and need not be the later one.
  ledger.producerStarted(0, [], new Map([['p', 0]]));
  ledger.producerStarted(0, ledger.producersOf(0), new Map([['p', 3]]));
  ledger.ended(fenced, 'unknown');
  expect(() => ledger.verify(found('a@2'))).not.toThrow();
  expect(() => ledger.verify(found('a@3'))).toThrow(violationOf('late'));
});
