import { Ledger } from './ledger.js';
import type { RecordLocation, Transaction } from './ledger.js';

let ledger: Ledger;
beforeEach(() => {
  ledger = new Ledger();
});

function commitTransaction(writer: number, ...tags: string[]): Transaction {
  const transaction = ledger.begin(writer);
  for (const tag of tags) ledger.wrote(transaction, tag);
  ledger.ended(transaction, 'committed');
  return transaction;
}

/** `a@0` means that record a is at offset 0 of partition p. */
function locationsOf(...places: string[]): Map<string, RecordLocation[]> {
  const all = new Map<string, RecordLocation[]>();
  for (const [tag = '', offset] of places.map((place) => place.split('@'))) {
    all.set(tag, [...(all.get(tag) ?? []), { partition: 'p', offset: Number(offset) }]);
  }
  return all;
}

const violationOf = (check: string) => expect.objectContaining({ check });

test('the checker accepts committed transactions that are complete and in order', () => {
  commitTransaction(0, 'a', 'b');
  commitTransaction(0, 'c');
  expect(() => ledger.verify(locationsOf('a@0', 'b@1', 'c@3'))).not.toThrow();
});

test.each([
  ['torn', ['a@0', 'c@3']],
  ['lost', ['a@0', 'b@1']],
  ['duplicate', ['a@0', 'b@1', 'a@2', 'c@3']],
  ['G0', ['c@0', 'a@1', 'b@2']],
])('the transaction checker detects a violation of the %s check', (check, places) => {
  commitTransaction(0, 'a', 'b');
  commitTransaction(0, 'c');
  expect(() => ledger.verify(locationsOf(...places))).toThrow(violationOf(check));
});

test('the checker detects a dependency cycle (G1c): a transaction is ordered before one that was read before it began', () => {
  commitTransaction(0, 'a');
  ledger.read('a', { partition: 'p', offset: 5 });
  commitTransaction(1, 'b');
  expect(() => ledger.verify(locationsOf('b@0', 'a@5'))).toThrow(violationOf('G1c'));
});

test('the checker detects reads of open (precommitted) and aborted (G1a) transactions', () => {
  const transaction = ledger.begin(0);
  ledger.wrote(transaction, 'a');
  const where = { partition: 'p', offset: 0 };
  expect(() => ledger.read('a', where)).toThrow(violationOf('precommitted'));
  ledger.ended(transaction, 'aborted');
  expect(() => ledger.read('a', where)).toThrow(violationOf('G1a'));
  expect(() => ledger.verify(locationsOf('a@0'))).toThrow(violationOf('G1a'));
});

test('the checker detects a transaction written after its producer was fenced', () => {
  const fenced = ledger.begin(0, ledger.producerStarted(0, [], new Map()));
  ledger.wrote(fenced, 'a');
  // This producer initialized concurrently, so it does not necessarily fence the first.
  ledger.producerStarted(0, [], new Map([['p', 0]]));
  ledger.producerStarted(0, ledger.producersOf(0), new Map([['p', 3]]));
  ledger.ended(fenced, 'unknown');
  expect(() => ledger.verify(locationsOf('a@2'))).not.toThrow();
  expect(() => ledger.verify(locationsOf('a@3'))).toThrow(violationOf('late'));
});
