// Renders k8s/manifests from k8s/chart. `--check` lints the chart, compares the manifests, renders the variants of
// test/integration/k8s/variants.mjs, and validates all of them against the Kubernetes schemas.
//
// Alert rules are tested with promtool (test/integration/monitoring).
//
// The schemas come in a Python package.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseAllDocuments } from 'yaml';
import { readObjects, refused, variants } from '../test/integration/k8s/variants.mjs';
import { requireTools } from './tools.cjs';

const VALIDATOR = 'kubernetes-validate==1.37.0';
const KUBERNETES = '1.34';
/** The Kubernetes releases whose schemas the manifests are validated against. */
const VERSIONS = ['1.29', '1.31', KUBERNETES];

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const cache = path.join(root, '.cache', 'k8s');
const check = process.argv.includes('--check');

const manifestModes = { 'cluster.yaml': 'cluster', 'development.yaml': 'development' };

function run(command, args) {
  return spawnSync(command, args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 });
}

function fail(message) {
  console.error(message);
  process.exit(1);
}

function validator() {
  const environment = path.join(cache, 'venv');
  const program = path.join(environment, 'bin', 'kubernetes-validate');
  if (!fs.existsSync(program)) {
    const created = run('python3', ['-m', 'venv', environment]);
    const installed =
      created.status === 0 ? run(path.join(environment, 'bin', 'pip'), ['install', '--quiet', VALIDATOR]) : created;
    if (installed.status !== 0) fail(`Cannot install ${VALIDATOR}: ${installed.stderr}`);
  }
  return program;
}

requireTools('helm', ...(check ? ['promtool', 'python'] : []));
const program = process.env.HELM ?? 'helm';

const lint = run(program, ['lint', '--strict', 'k8s/chart']);
if (lint.status !== 0) fail(lint.stdout + lint.stderr);

const template = (name, ...more) => templateOf('k8s/chart', name, ...more);
const templateOf = (chart, name, ...more) =>
  run(program, [
    ...['template', name, chart, '--namespace', 'barnabas', '--kube-version', `${KUBERNETES}.0`, '--skip-tests'],
    ...more,
  ]);

for (const value of check ? refused : []) {
  if (template('refused', '--set', value).status === 0)
    fail(`The chart accepts ${value}, which is ineffective or harmful`);
}

/** Most objects are the same in many variants, and each is validated once. */
const seen = new Set();

/** Writes the built-in Kubernetes objects to a file for validation. Custom resources have no schema in the validator. */
function writeBuiltInObjects(name, text) {
  const builtIn = text
    // The oldest supported Kubernetes has no such field, and the chart omits it there.
    .replaceAll(/^ {2}trafficDistribution: .*\n/gm, '')
    .split(/^---$/m)
    .filter((document) => /^apiVersion: (v1|[a-z.]+\.k8s\.io\/\w+|apps\/v1|policy\/v1|batch\/v1)$/m.test(document))
    .filter((document) => !/^apiVersion: gateway\.networking\.k8s\.io\//m.test(document))
    // The oldest supported Kubernetes has no such kind, and the chart omits it there.
    .filter((document) => !/^kind: ValidatingAdmissionPolicy/m.test(document))
    .filter((document) => !seen.has(document));
  if (builtIn.length === 0) return [];
  for (const document of builtIn) seen.add(document);
  const file = path.join(cache, name);
  fs.mkdirSync(cache, { recursive: true });
  fs.writeFileSync(file, builtIn.join('---'));
  return [file];
}

/** Returns the first component whose pods change if only the chart version changes. */
function changedByVersion(version) {
  const copy = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-chart-'));
  try {
    fs.cpSync(path.join(root, 'k8s', 'chart'), copy, { recursive: true });
    const file = path.join(copy, 'Chart.yaml');
    fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace(/^version: .*/m, `version: ${version}`));
    const values = ['image.tag=v1', 'connect.enabled=true', 'operator.enabled=true', 'kafka.enabled=true'];
    const podsOf = (chart) => {
      const { stdout } = templateOf(chart, 'variant', ...values.flatMap((value) => ['--set', value]));
      const { all, pods } = readObjects(stdout, parseAllDocuments);
      const invalid = all
        .flatMap(({ metadata }) => Object.values(metadata.labels ?? {}))
        .find((value) => /\+/.test(value));
      if (invalid !== undefined) fail(`Chart version ${version} gives the invalid label value ${invalid}`);
      return pods;
    };
    const [before, after] = ['k8s/chart', copy].map(podsOf);
    const changed = before.find((pod, index) => JSON.stringify(pod) !== JSON.stringify(after[index]));
    return changed?.metadata.labels['app.kubernetes.io/component'];
  } finally {
    fs.rmSync(copy, { recursive: true });
  }
}

const rendered = [];
for (const [name, { values = [], more = [], holds }] of check ? Object.entries(variants) : []) {
  const result = template('variant', ...values.flatMap((value) => ['--set', value]), ...more);
  if (result.status !== 0) fail(`${name}: ${result.stderr}`);
  try {
    holds(readObjects(result.stdout, parseAllDocuments));
  } catch (error) {
    fail(`The chart check failed for ${name} (test/integration/k8s/variants.mjs): ${error.stack}`);
  }
  rendered.push(...writeBuiltInObjects(`variant-${name}.yaml`, result.stdout));
}
// Flux appends a revision to the version.
const restarted = check ? changedByVersion('0.999.0+1a2b3c') : undefined;
if (restarted !== undefined) fail(`Changing only the chart version restarts ${restarted}`);

const stale = [];
for (const [file, mode] of Object.entries(manifestModes)) {
  // kubectl rejects trafficDistribution on the oldest supported Kubernetes.
  const result = template('barnabas', '--no-hooks', '--set', `mode=${mode},gateway.service.trafficDistribution=`);
  if (result.status !== 0) fail(result.stderr);
  // Helm 4 keeps the blank lines at the end of a document, which Helm 3 removes.
  const documents = result.stdout.replace(/\n+(?=\n---\n)/g, '');
  const text = `# Rendered from k8s/chart by node scripts/k8s.mjs (mode=${mode}, namespace barnabas); change it there.\n${documents}`;
  const target = path.join(root, 'k8s', 'manifests', file);
  if (!check) fs.writeFileSync(target, text);
  else if (!fs.existsSync(target) || fs.readFileSync(target, 'utf8') !== text) stale.push(file);
}
if (stale.length > 0)
  fail(
    `Out of date with the chart: k8s/manifests/${stale.join(', ')}. Run node scripts/k8s.mjs and commit the result.`,
  );

if (check) {
  const result = run('promtool', ['test', 'rules', 'test/integration/monitoring/alerts.test.yaml']);
  if (result.status !== 0) fail(result.stdout + result.stderr);
}

if (check) {
  const validate = validator();
  const files = [...Object.keys(manifestModes).map((file) => path.join('k8s', 'manifests', file)), ...rendered];
  for (const example of fs.readdirSync(path.join(root, 'k8s', 'examples'))) {
    const result = template('example', '--values', `k8s/examples/${example}`);
    if (result.status !== 0) fail(`k8s/examples/${example}: ${result.stderr}`);
    files.push(...writeBuiltInObjects(example, result.stdout));
  }
  for (const version of VERSIONS) {
    const result = run(validate, ['--strict', '-k', version, ...files]);
    if (result.status !== 0) fail(result.stdout + result.stderr);
  }
}
