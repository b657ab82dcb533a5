import { healingMovesOf } from '@barnabas/metadata';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { heal } from './healing.js';
import { HealingHistory } from './healing-history.js';
import { DEFAULT_HEALING, HealingRules } from './healing-rules.js';

const rules = new HealingRules({ ...DEFAULT_HEALING, maxMoves: 1 });
const { delayMs } = DEFAULT_HEALING;
let core: CoreCluster;
let history: HealingHistory;

function stepAfter(ms: number) {
  history.observe(core.image, core.now);
  history.observeOfflineReplicas(core.image, new Set(), core.now);
  core.now += ms;
  const { defaults } = core.settings;
  core.run(heal(core.image, { history, rules, defaults, withFailedDisks: new Set(), nowMs: core.now }));
  history.observe(core.image, core.now);
  return healingMovesOf(core.image).moves;
}

beforeEach(() => {
  core = new CoreCluster();
  history = new HealingHistory();
  for (const id of [1, 2, 3]) core.join(id);
});

test('an offline replica of a running broker is recreated elsewhere after the delay', () => {
  core.writeTopic('orders', [1, 2]);
  core.reportOffline(2, 'orders');
  expect(stepAfter(delayMs)).toEqual([]);
  expect(stepAfter(1)).toMatchObject([{ reason: 'gone', from: [2], to: [3] }]);
});

test('an offline replica that its broker is copying again stays where it is', () => {
  core.writeTopic('orders', [1, 2]);
  core.reportOffline(2, 'orders');
  const replicas = [{ topicId: 'id of orders', partition: 0, sizeBytes: 1 }];
  history.disks.set(2, [{ totalBytes: 100, usableBytes: 99, replicas }]);
  expect(stepAfter(delayMs + 1)).toEqual([]);
});

describe('a balancing move', () => {
  let partition: number;
  beforeEach(() => {
    core.writeTopic('bulk', [1], [1], [2], [2]);
    const [move] = stepAfter(delayMs);
    expect(move).toMatchObject({ reason: 'fill', to: [3] });
    partition = move?.partition ?? -1;
  });

  test('is cancelled for a repair, and is not listed as done', () => {
    core.writeTopic('orders', [1, 2]);
    core.reportOffline(2, 'orders');
    expect(stepAfter(delayMs + 1)).toMatchObject([{ topicId: 'id of orders', reason: 'gone' }]);
    expect([core.partition('bulk', partition).replicas.length, history.ended]).toEqual([1, []]);
  });

  test('is not listed as done if its destination is gone', () => {
    core.heartbeat(3, { wantFence: true });
    stepAfter(delayMs);
    expect([stepAfter(1), history.ended]).toEqual([[], []]);
  });
});
