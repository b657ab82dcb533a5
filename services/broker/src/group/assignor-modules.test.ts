import path from 'node:path';
import { BarnabasError } from '@barnabas/protocol';
import { uniformAssignor } from './core/index.js';
import type { AssignorInput } from './core/index.js';
import { loadAssignors } from './assignor-modules.js';

const EXAMPLE = path.resolve(__dirname, '../../../../examples/assignors/by-ordinal.cjs');

const logged: string[] = [];
const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  child: () => logger,
  error: (message: string) => void logged.push(message),
};

/** Returns a module loader that bypasses Jest's module registry. */
const load = (module: unknown) => () => Promise.resolve(module);
const example = (): unknown => jest.requireActual(EXAMPLE);

const INPUT: AssignorInput = {
  members: ['worker-1', 'worker-0', 'worker-10'].map((instanceId) => ({
    id: `id of ${instanceId}`,
    instanceId,
    rackId: '',
    topicIds: new Set(['a', 'b']),
    target: new Set<string>(),
  })),
  topics: new Map(['a', 'b'].map((id) => [id, { id, partitions: 4, racksOf: () => new Set<string>() }])),
};

beforeEach(() => {
  logged.length = 0;
});

test('loads a custom assignor alongside the built-in ones, in the configured order', async () => {
  const files: string[] = [];
  const assignors = await loadAssignors(['range', './mine.cjs', 'uniform'], logger, (file) => {
    files.push(file);
    return Promise.resolve(example());
  });
  expect(assignors.map(({ name }) => name)).toEqual(['range', 'by-ordinal', 'uniform']);
  expect(files).toEqual([path.resolve('mine.cjs')]);
  const assignment = assignors[1]?.assign(INPUT);
  expect(assignment?.get('id of worker-0')).toEqual(new Set(['a/0', 'a/3', 'b/0', 'b/3']));
  expect(assignment?.get('id of worker-1')).toEqual(new Set(['a/1', 'b/1']));
  expect(assignment?.get('id of worker-10')).toEqual(new Set(['a/2', 'b/2']));
  expect(logged).toEqual([]);
});

test.each<[string, unknown, RegExp]>([
  ['exports nothing', {}, /does not export an assignor/],
  ['has no name', { assignor: { assign: () => new Map() } }, /does not export an assignor/],
  ['has a duplicate name', { assignor: { ...uniformAssignor } }, /uniform already exists/],
])('rejects an assignor module that %s', async (_what, module, reason) => {
  const loading = loadAssignors(['uniform', '/mine.cjs'], logger, load(module));
  await expect(loading).rejects.toThrow(reason);
  await expect(loading).rejects.toMatchObject({ errorName: 'INVALID_CONFIG' });
});

test('rejects an assignor module that cannot be loaded, and reports the cause', async () => {
  const loading = loadAssignors(['./none.cjs'], logger, () => Promise.reject(new Error('Cannot find module')));
  await expect(loading).rejects.toBeInstanceOf(BarnabasError);
  await expect(loading).rejects.toThrow(/cannot load .*none\.cjs: .*Cannot find module/);
});

test.each<[string, () => unknown]>([
  [
    'throws',
    () => {
      throw new TypeError('undefined is not a function');
    },
  ],
  ['returns nothing', () => undefined],
  ['leaves partitions unassigned', () => new Map(INPUT.members.map(({ id }) => [id, new Set()]))],
])('falls back to the uniform assignor and logs an error if a custom assignor %s', async (_what, assign) => {
  const [assignor] = await loadAssignors(['/mine.cjs'], logger, load({ assignor: { name: 'mine', assign } }));
  expect(assignor?.assign(INPUT)).toEqual(uniformAssignor.assign(INPUT));
  expect(logged).toEqual([expect.stringContaining('using the uniform assignor')]);
});
