import { applyCorrections, invalidCorrections } from './corrections.js';
import { selectGoTests } from './go-selection.js';
import { selectPythonTests, withCurrentProbes } from './python-selection.js';
import type { Selection } from './selection.js';
import { SourceTree } from './source-tree.js';
import { selectJestTests } from './typescript-selection.js';

const treeOf = (files: Record<string, string>) => new SourceTree(Object.keys(files), (file) => files[file] ?? '');
const titles = ({ tests }: Selection) =>
  tests.map(({ text }) => /(?:test\('|def test_|func Test)(\w+)/.exec(text)?.[1]);

describe('Jest tests', () => {
  const SRC = 'packages/client/src';
  const exports = { '.': './dist/index.js', './internals': './dist/internals.js' };
  const kit = `import { Pool } from '../pool.js';
export const withPool = () => new Pool();
export const plain = () => 1;`;
  const tests = `import { Client as Own, hidden } from './client.js';
import type { Pool } from './pool.js';
import { plain, withPool } from './test-kit/kit.js';
test('public', () => new Own(plain() as Pool).hidden);
test('direct', () => ({ hidden }));
test('helper', () => withPool());
test('dynamic', () => import('./pool.js'));
describe('group', () => {
  beforeEach(() => hidden());
  test('hook', () => {});
});
test('other', () => {});`;
  const old = treeOf({
    'packages/client/package.json': JSON.stringify({ name: '@barnabas/client', exports }),
    [`${SRC}/index.ts`]: `export { Client } from './client.js'; export * from './internals.js';`,
    [`${SRC}/internals.ts`]: `export { Pool } from './pool.js';`,
    [`${SRC}/client.ts`]: 'export class Client {} export function hidden() {}',
    [`${SRC}/pool.ts`]: 'export class Pool {}',
    [`${SRC}/test-kit/kit.ts`]: kit,
    [`${SRC}/a.test.ts`]: tests,
  });
  const selectWith = (current?: string) =>
    selectJestTests(old, old.package('@barnabas/client'), [`${SRC}/a.test.ts`], current);

  test('those that use only public names run, and import them from the package', () => {
    const selection = selectWith();
    expect(titles(selection)).toEqual(['public', 'other']);
    const text = selection.files.get(`${SRC}/a.test.ts`) ?? '';
    expect(text).toContain(`import { Client as Own } from '@barnabas/client';`);
    expect(text).not.toMatch(/client\.js|pool\.js|describe|'helper'/);
    expect(text.split('\n')).toHaveLength(tests.split('\n').length);
    expect(selection.files.get(`${SRC}/test-kit/kit.ts`)?.trim()).toBe('export const plain = () => 1;');
  });

  test('the short form runs a test only if it or one of its helpers has changed', () => {
    expect(titles(selectWith(kit + tests))).toEqual([]);
    expect(titles(selectWith(kit.replace('=> 1', '=> 2') + tests))).toEqual(['public']);
    expect(titles(selectWith(kit + tests.replace("'other', () => {}", "'other', () => 1")))).toEqual(['other']);
  });
});

describe('Python', () => {
  const library = { 'clients/python/src/barnabas/_lane.py': 'class Lane:\n    _core = 1' };

  test('a test is left out if it, its fixture or its child program uses an internal name', () => {
    const selection = selectPythonTests(
      treeOf({
        ...library,
        'clients/python/tests/conftest.py': '@pytest.fixture\ndef core(client):\n    return client._core\n',
        'clients/python/tests/test_a.py': `from barnabas import (
    Client,
    _lane,
)
PROGRAM = """
import barnabas
barnabas._lane
"""

@pytest.mark.parametrize(
    "n", [1]
)
def test_module(n):
    _lane.Lane()

def test_fixture(core):
    pass

def test_program():
    run(PROGRAM)

async def test_public():
    Client()._own
`,
      }),
    );
    expect(titles(selection)).toEqual(['public']);
    expect(selection.files.get('clients/python/tests/test_a.py')?.replace(/\n+/g, '\n')).toBe(
      'from barnabas import Client\nasync def test_public():\n    Client()._own\n',
    );
  });

  test('the old driver takes only the methods that use internal names from the current one', () => {
    const driver = (module: string, result: number) =>
      `from barnabas.${module} import Lane\n\nclass C:\n    def probe(self):\n        Lane.${module}\n\n    def send(self):\n        return ${result}\n`;
    const old = treeOf({ ...library, 'driver.py': driver('_lane', 1) });
    const current = treeOf({ 'clients/python/src/barnabas/_moved.py': '', 'driver.py': driver('_moved', 2) });
    expect(withCurrentProbes('driver.py', old, current)).toBe(driver('_moved', 1));
  });
});

test('a Go test is left out if it uses export_test.go, and so are the imports that only it needs', () => {
  const selection = selectGoTests(
    treeOf({
      'clients/go/lib/lib.go': 'package lib',
      'clients/go/lib/export_test.go': 'package lib\n\nfunc Peek() {}\n',
      'clients/go/lib/a_test.go': `package lib_test

import (
\t"example/lib"
\t"time"
)

type probe struct{}

func (p *probe) look() { lib.Peek() }

func TestMethod(t *T) { time.Now(); new(probe).look() }

func TestPublic(t *T) { lib.Open("Peek") }
`,
    }),
  );
  expect(titles(selection)).toEqual(['Public']);
  expect([...selection.files.keys()]).toEqual(['clients/go/lib/a_test.go']);
  expect(selection.files.get('clients/go/lib/a_test.go')).not.toMatch(/time|probe/);
});

describe('corrections', () => {
  const note = 'The lag no longer counts deleted records.';
  const correction = { part: 'go', test: 'TestLag', note };

  test('an entry needs a note in the section on the last release', () => {
    const check = (entry: typeof correction, notes: string) => invalidCorrections([entry], ['go'], '1.1.0', notes);
    expect(check(correction, `# Upgrading\n## From 1.1.0 to 1.2.0\n### Go\n${note}`)).toEqual([]);
    expect(check(correction, `## From 1.1.0\n## From 1.0.0 to 1.1.0\n${note}`)).toHaveLength(1);
    expect(check({ ...correction, note: 'The' }, `## From 1.1.0\n${note}`)).toHaveLength(1);
    expect(check({ ...correction, part: 'typo' }, `## From 1.1.0\n${note}`)).toHaveLength(1);
  });

  test('an entry excuses only its own failure, and is stale without it', () => {
    const [listed, other] = [
      { test: 'TestLag', detail: '' },
      { test: 'TestLagTime', detail: '' },
    ];
    expect(applyCorrections('go', [listed], [correction])).toEqual({ failed: [], accepted: [correction], stale: [] });
    expect(applyCorrections('go', [other], [correction])).toMatchObject({ failed: [other], stale: [correction] });
    expect(applyCorrections('cli', [listed], [correction])).toMatchObject({ failed: [listed], stale: [] });
  });
});
