/** The inputs and the order of this repository's own steps. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repository } from '../support/node-process.js';
import { moduleUrl } from './scratch-repository.js';

const SEEDS = 'packages/tools/sim/injected-bug-seeds.json';
const STYLES = 'packages/front-ends/edge-console/console/console.css';
const REDIS = 'packages/libraries/connectors/src/redis/sink.ts';
const RELEASE = 'scripts/release/main.mjs';

interface Step {
  readonly name: string;
  readonly lane: string;
  readonly command: string;
  readonly isFirst: boolean;
}

let steps: Step[];
/** By file, the steps of `.ci/run --all --resume` that an edit repeats. */
let readers: Record<string, string[]>;

beforeAll(() => {
  const script = `
    import { Repository } from '${moduleUrl('git.mjs')}';
    import { isPage } from '${moduleUrl('inputs.mjs')}';
    import { SourceGraph } from '${moduleUrl('source-graph.mjs')}';
    import { defineSteps } from '${moduleUrl('steps.mjs')}';
    const files = new Repository(process.cwd()).files();
    const steps = defineSteps(new SourceGraph(process.cwd(), files), files);
    const edited = [...files.filter(isPage), ...${JSON.stringify([SEEDS, STYLES, REDIS, RELEASE, 'LICENSE'])}];
    const readers = edited.map((file) => [file, steps.filter((step) => step.reads(file)).map(({ name }) => name)]);
    console.log(JSON.stringify({ steps, readers: Object.fromEntries(readers) }));`;
  const output = execFileSync(process.execPath, ['--input-type=module'], { cwd: repository, input: script });
  ({ steps, readers } = JSON.parse(String(output)) as { steps: Step[]; readers: Record<string, string[]> });
});

test('an edit to any one page repeats the checks, and at most five steps', () => {
  const pages = Object.entries(readers).filter(([file]) => file.endsWith('.md') || file.startsWith('docs/'));
  expect(pages.length).toBeGreaterThan(100);
  // If a Jest test has begun to read a page, add it to PAGE_TESTS in test/support/jest/tiers.cjs.
  expect(pages.filter(([, names]) => names.length > 5 || !names.includes('checks'))).toEqual([]);
});

test.each([
  ['README.md', 'snippets packages packages-full arm64', 'manual'],
  ['docs/operations.md', 'manual manual-full alerts', 'integration'],
  ['docs/security.md', 'manual interop interop-full', 'security'],
  ['docs/protocols/partition-log.md', 'manual', 'unit'],
  ['docs/datacenters.md', 'mirrors', 'recovery'],
  ['docs/proxies.md', 'proxies proxies-full', 'snippets'],
  ['docs/upgrading.md', 'previous-release previous-release-full', 'upgrade'],
  ['examples/outbox/README.md', 'outbox', 'snippets'],
  [SEEDS, 'injected-bugs injected-bugs-full', 'sim-cluster fresh-sim packages'],
  [STYLES, 'console sign-on integration packages', 'chaos sim-cluster conformance'],
  [REDIS, 'connectors connect alerts unit packages', 'chaos conformance'],
  [RELEASE, 'integration', 'chaos sim-cluster packages'],
  ['LICENSE', 'packages arm64', 'chaos sim-cluster'],
])('%s is an input of %s, and not of %s', (file, included, excluded) => {
  const names = `${included} ${excluded}`.split(' ');
  expect(names.filter((name) => readers[file]?.includes(name))).toEqual(included.split(' '));
});

test('fresh seeds and long simulations come first, and simulations run in the background lane', () => {
  const first = steps.filter(({ name }) => /^fresh-|^sim-.*-full$/.test(name));
  expect(steps.filter(({ isFirst }) => isFirst)).toEqual(first);
  expect(steps.slice(0, first.length)).toEqual(first);
  const simulations = steps.filter(({ command }) => /suite\.mjs (sim|injected-bugs) /.test(command));
  expect(new Set(simulations.map(({ lane }) => lane))).toEqual(new Set(['background']));
});

test('the lts steps use the release of Node.js that the image ships', () => {
  const read = (file: string): string => readFileSync(path.join(repository, file), 'utf8');
  const [, major] = /NODE_IMAGE=node:(\d+)/.exec(read('k8s/Dockerfile')) ?? [];
  expect(read('scripts/node-releases.mjs')).toContain(`LTS = ${major};`);
});
