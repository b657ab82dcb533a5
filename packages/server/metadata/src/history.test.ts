import { compareHistories, historyOf, HISTORY_KEY } from './history.js';
import type { HistoryPosition } from './history.js';
import { emptyImage } from './image.js';

function at(branches: string, offset: number): HistoryPosition {
  const controllerState = emptyImage.controllerState.set(HISTORY_KEY, branches);
  return { history: branches === '' ? [] : historyOf({ controllerState }), offset };
}

test.each([
  ['the same position', at('a@0', 10), at('a@0', 10), 'includes'],
  ['a lagging node', at('a@0', 10), at('a@0', 9), 'behind'],
  ['a complete recovery', at('a@0', 10), at('a@0,b@10', 500), 'includes'],
  ['the parent of a recovery', at('a@0,b@10', 500), at('a@0', 10), 'behind'],
  ['a recovery from older metadata', at('a@0', 11), at('a@0,b@10', 500), 'diverged'],
  ['two recoveries from one source', at('a@0,c@10', 500), at('a@0,b@10', 500), 'diverged'],
  ['a cluster that was founded again', at('a@0', 10), at('b@0', 500), 'unrelated'],
  ['a cluster that was founded again by a later release', at('', 10), at('b@0', 500), 'unrelated'],
  ['an upgrade', at('', 10), at('a@10', 20), 'unknown'],
  ['a downgrade', at('a@0', 10), at('', 20), 'unknown'],
  ['a downgrade and an upgrade', at('a@0', 10), at('b@15', 20), 'unknown'],
])('the comparison of histories recognizes %s', (_, known, current, relation) => {
  expect(compareHistories(known, current)).toBe(relation);
});
