import { ancestorsOfMirror, checkPosition, endingAt } from './lineage.js';
import type { Lineage } from './lineage.js';

const promoted = (topicId: string, version: number, source: Lineage, offset: number, stable = offset): Lineage => ({
  topicId,
  version,
  ancestors: endingAt(ancestorsOfMirror(source), offset, stable),
});

// West fails at offset 15, of which east has 10. West is truncated, takes over at 30, and fails again at 50.
const west: Lineage = { topicId: 'west', version: 0, ancestors: [] };
const east = promoted('east', 0, west, 10, 8);
const westAgain = promoted('west', 3, east, 30);
const eastAgain = promoted('east', 0, westAgain, 50);

const valid = { kind: 'valid', isStable: true };
const divergedAt = (offset: number) => ({ kind: 'diverged', offset });

test.each([
  ['in its own topic', west, ['west', 0, 15], valid],
  ['in a recreated topic', west, ['deleted', 0, 15], { kind: 'unrelated' }],
  ['before the failover', east, ['west', 0, 8], valid],
  ['inside a transaction that the failover aborted', east, ['west', 0, 10], { kind: 'valid', isStable: false }],
  ['beyond the failover', east, ['west', 0, 15], divergedAt(10)],
  ['of the secondary after the failback', westAgain, ['east', 0, 30], valid],
  ['in records that the failback truncated', westAgain, ['west', 0, 15], divergedAt(10)],
  ['in the records that replaced them', westAgain, ['west', 3, 15], valid],
  ['without a version', westAgain, ['west', undefined, 40], valid],
  ['after a second failover', eastAgain, ['west', 3, 50], valid],
  ['beyond a second failover', eastAgain, ['west', 3, 51], divergedAt(50)],
  ['from before the first of two failovers', eastAgain, ['west', 0, 15], divergedAt(10)],
  ['that a mirror has reached', { ...east, knownTo: 5 }, ['west', 0, 5], valid],
  ['that a mirror has not reached', { ...east, knownTo: 5 }, ['west', 0, 6], { kind: 'pending' }],
] as const)('checks a position %s', (_, lineage, [topicId, version, offset], expected) => {
  expect(checkPosition(lineage, { topicId, version, offset })).toEqual(expected);
});
