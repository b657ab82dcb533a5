/** The inputs of a step, and the steps of `.ci/run --quick`, in a small repository with this one's layout. */
import { repository } from '../support/node-process.js';
import { moduleUrl, ScratchRepository } from './scratch-repository.js';

const manifest = (name: string, ...dependencies: string[]) =>
  JSON.stringify({
    name: `@barnabas/${name}`,
    exports: { '.': './dist/index.js' },
    dependencies: Object.fromEntries(dependencies.map((other) => [`@barnabas/${other}`, '1'])),
  });
const COMMON = 'packages/core/common/src';
const BROKER = 'services/broker/src';
const SIM = 'packages/tools/sim/src';

let scratch: ScratchRepository;
beforeAll(() => {
  scratch = new ScratchRepository({
    'packages/core/common/package.json': manifest('common'),
    [`${COMMON}/index.ts`]: "export * from './time.js';\nexport { parse as parseSize, type Size } from './sizes.js';",
    [`${COMMON}/time.ts`]: 'export function now() {}',
    [`${COMMON}/sizes.ts`]: "export const parse = () => new Worker('../dist/thread.js');",
    [`${COMMON}/thread.ts`]: '',
    'services/broker/package.json': manifest('broker', 'common'),
    [`${BROKER}/index.ts`]: "export * from './mirror/link.js';",
    [`${BROKER}/mirror/link.ts`]: "import {\n  now,\n  type Size,\n} from '@barnabas/common';\nexport class Link {}",
    [`${BROKER}/mirror/link.test.ts`]: "import { Link } from './link.js';",
    [`${BROKER}/quota.test.ts`]:
      "import { parseSize } from '@barnabas/common';\nimport type { Link } from './index.js';",
    'packages/tools/cli/package.json': manifest('cli', 'broker'),
    'packages/tools/cli/src/bin.ts': '',
    'packages/tools/sim/package.json': manifest('sim', 'broker'),
    [`${SIM}/main.ts`]: '',
    [`${SIM}/cluster/scenario.ts`]: "import { Link } from '@barnabas/broker';",
    [`${SIM}/raft/scenario.ts`]: "import { now } from '@barnabas/common';",
    [`${SIM}/raft/raft-scenario.test.ts`]: '',
    [`${SIM}/cluster/cluster-scenario.test.ts`]: '',
    'test/support/node-process.ts': '',
    'test/faults/mirrors/main.ts': "import { start } from '../../support/node-process.js';\nread('docs/0.md');",
    'test/faults/model/main.ts': "import { now } from '@barnabas/common';",
    'test/integration/main-paths/cluster.test.ts': '',
    'test/integration/mirrors.test.ts': '',
    'test/integration/failback.test.ts': '',
    'test/integration/tenants.test.ts': '',
    ...Object.fromEntries(Array.from({ length: 9 }, (_, index) => [`docs/${index}.md`, ''])),
  });
  scratch.write({
    [`${BROKER}/mirror/link.ts`]: "import { now, type Size } from '@barnabas/common';\nexport class Link {}",
  });
  scratch.commit({ 'test/integration/failback.test.ts': '// A regression test.' });
});
afterAll(() => scratch.remove());

function evaluate(expression: string): unknown {
  const { stdout, stderr } = scratch.run(`
    import { Repository } from '${moduleUrl('git.mjs')}';
    import { inputsOfProgram } from '${moduleUrl('inputs.mjs')}';
    import { quickSteps } from '${moduleUrl('quick.mjs')}';
    import { SourceGraph } from '${moduleUrl('source-graph.mjs')}';
    const repository = new Repository(process.cwd());
    const files = repository.files();
    const graph = new SourceGraph(repository.root, files);
    const suite = (name, program, features) =>
      ({ name, lane: 'untimed', command: '', program, features, reads: inputsOfProgram(graph, files, program) });
    const steps = [
      suite('mirrors', 'test/faults/mirrors/main.ts', ['${BROKER}/mirror']),
      suite('model', 'test/faults/model/main.ts'),
      suite('sim', '${SIM}/main.ts'),
    ];
    console.log(JSON.stringify(${expression}));`);
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

/** Each step's reasons, by its name. */
const quick = (...changed: string[]) =>
  evaluate(`Object.fromEntries(quickSteps({ repository, graph, files, changed: ${JSON.stringify(changed)} }, steps)
    .map(({ step, reasons }) => [step.name, reasons]))`) as Record<string, string[]>;

test('a suite depends on the packages that it loads or starts, on what it names, and on every unknown file', () => {
  const readers = {
    [`${COMMON}/thread.ts`]: ['mirrors', 'model', 'sim'],
    [`${BROKER}/deleted.ts`]: ['mirrors', 'sim'],
    'packages/tools/cli/src/bin.ts': ['mirrors'],
    [`${SIM}/raft/scenario.ts`]: ['sim'],
    'test/faults/model/quorum.pml': ['model'],
    'docs/0.md': ['mirrors'],
    'docs/1.md': [],
    'clients/go/go.mod': [],
    [`${BROKER}/quota.test.ts`]: [],
    'package-lock.json': ['mirrors', 'model', 'sim'],
    'new-folder/file': ['mirrors', 'model', 'sim'],
  };
  const actual = evaluate(`Object.fromEntries(${JSON.stringify(Object.keys(readers))}
    .map((file) => [file, steps.filter((step) => step.reads(file)).map((step) => step.name)]))`);
  expect(actual).toEqual(readers);
});

test("a change runs the tests, simulations and suite of its feature, and no other feature's", () => {
  const file = `${BROKER}/mirror/link.ts`;
  const steps = quick(file);
  expect(Object.keys(steps)).toEqual(['checks', 'lint', 'related-tests', 'sim-cluster', 'mirrors']);
  expect(steps['related-tests']).toEqual([
    `changed together with ${file} in ${scratch.git('rev-parse', '--short', 'HEAD')}: test/integration/failback.test.ts`,
    `named like ${file}: test/integration/mirrors.test.ts`,
    `uses ${file}: ${BROKER}/mirror/link.test.ts`,
    'main paths: test/integration/main-paths/cluster.test.ts',
  ]);
});

test('imports are followed by name through an index, and into the program of a thread', () => {
  const [thread, time] = [`${COMMON}/thread.ts`, `${COMMON}/time.ts`];
  expect(quick(thread)['related-tests']?.[0]).toBe(`uses ${thread}: ${BROKER}/quota.test.ts`);
  expect(quick(time)).toMatchObject({
    'related-tests': expect.arrayContaining([`uses ${time}: ${BROKER}/mirror/link.test.ts`]),
    'sim-cluster': [`it uses ${time}`],
    'sim-raft': [`it uses ${time}`],
  });
});

test("a change of a suite's own files runs that suite, and a change of the manual only the checks", () => {
  expect(Object.keys(quick('test/faults/model/quorum.pml'))).toEqual(['checks', 'model']);
  expect(Object.keys(quick('docs/0.md'))).toEqual(['checks']);
});

test('a change of a scenario runs its injected bugs, and those of no other scenario', () => {
  const names = Object.keys(quick(`${SIM}/raft/scenario.ts`));
  expect(names.filter((name) => name.startsWith('injected-bugs'))).toEqual(['injected-bugs-raft']);
});

test('the graph resolves the imports of this repository', () => {
  const { stdout, stderr } = scratch.run(String.raw`
    import { Repository } from '${moduleUrl('git.mjs')}';
    import { SourceGraph } from '${moduleUrl('source-graph.mjs')}';
    const root = ${JSON.stringify(repository)};
    const files = new Repository(root).files();
    const graph = new SourceGraph(root, files);
    const requests = files.filter((file) => /^(packages|services|test\/(integration|faults|support))\/.*\.ts$/.test(file)).flatMap((file) =>
      [...graph.textOf(file).matchAll(/^(?:import|export|}).* from '((?:\.|@barnabas\/)[^']*)';$/gm)].map(([, request]) => [request, file]));
    console.log(JSON.stringify({ count: requests.length, unresolved: requests.filter((pair) => !graph.resolve(...pair)) }));`);
  expect(stderr).toBe('');
  const { count, unresolved } = JSON.parse(stdout) as { count: number; unresolved: unknown[] };
  expect(unresolved).toEqual([]);
  expect(count).toBeGreaterThan(1_000);
});
