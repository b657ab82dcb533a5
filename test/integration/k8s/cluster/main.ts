/**
 * `npm run suite -- k8s:cluster`: operates the chart on a real Kubernetes cluster under continuous load, with TLS,
 * passwords and ACLs, in its own namespaces at the restricted Pod Security level. See `--help` and README.md.
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { chosen, endWith, withDataDirectory } from '../../../support/suite-helpers.js';
import { RELEASE, createCredentials } from './credentials.js';
import { Load, log } from './load.js';
import { Namespace } from './namespace.js';
import { Release } from './release.js';
import type { Version } from './release.js';
import { backup } from './scenarios/backup.js';
import { eviction, quorum, volumes } from './scenarios/disruptions.js';
import { install } from './scenarios/installation.js';
import { nodeCut, nodeLoss, nodeReplacement, sharedNode } from './scenarios/nodes.js';
import { roll, upgrade } from './scenarios/rollouts.js';
import { certificates, passwords } from './scenarios/rotation.js';
import { controllers, rollback, scale } from './scenarios/scaling.js';
import type { Scenario } from './scenarios/scenario.js';
import { startTokenProducer, TOKEN_VALUES, tokens } from './scenarios/service-accounts.js';

const SCENARIOS = {
  install,
  roll,
  scale,
  rollback,
  controllers,
  eviction,
  volumes,
  quorum,
  passwords,
  certificates,
  backup,
  tokens,
  'shared-node': sharedNode,
  'node-loss': nodeLoss,
  'node-cut': nodeCut,
  'node-replacement': nodeReplacement,
  upgrade,
} satisfies Record<string, Scenario>;
type ScenarioName = keyof typeof SCENARIOS;
const NAMES = Object.keys(SCENARIOS) as ScenarioName[];

type NodeOption = `${'client' | 'stop' | 'start' | 'cut' | 'reconnect'}-node`;
/** The options that the scenarios for several nodes need. */
const NODE_OPTIONS: Partial<Record<ScenarioName, readonly NodeOption[]>> = {
  'node-loss': ['client-node', 'stop-node', 'start-node'],
  'node-cut': ['client-node', 'cut-node', 'reconnect-node'],
  'node-replacement': ['client-node', 'stop-node', 'start-node'],
  'shared-node': ['client-node'],
};

const HELP = `npm run suite -- k8s:cluster --kubeconfig FILE --image NAME:TAG [options]

  --kubeconfig FILE     the cluster; required, because the suite never uses a default kubeconfig
  --image NAME:TAG      the image of this checkout, which the cluster must have or be able to pull
  --old-image NAME:TAG  the image of an earlier release, for the upgrade scenario
  --old-chart DIR       the chart of that release
  --helm PROGRAM        Helm 3 or 4 (default: helm); kubectl must be on the PATH
  --scenarios a,b       run only these, in this order, but upgrade always last (default: all that the options allow)
  --rolls N             number of rolling restarts (default: 10)
  --interval-ms N       time between writes to each of nine partitions, which counts towards a pause (default: 200)
  --namespace NAME      the namespace to create (default: a random name); also uses NAME-upgrade and NAME-other
  --keep                keep the namespace and its release afterwards
  --reuse               upgrade the release that --keep left in --namespace, instead of installing one
  --data-dir DIR        keep the pods' logs here (default: a temporary directory, removed after a successful run)

The scenarios for several nodes need three workers, which they stop and drain. The node's name is appended to each command.

  --client-node NAME        a fourth node for the clients, on which the release is not scheduled, such as the control plane
  --stop-node COMMAND       power a node off, without closing its connections
  --start-node COMMAND      power it on, with its disks; it must register again if its Node was deleted
  --cut-node COMMAND        drop the packets between a node and the other workers
  --reconnect-node COMMAND  end the cut
  --session-timeout-ms N    broker.session.timeout.ms; clients must continue within 4 s more (default: 9000)

scenarios: ${NAMES.join(', ')}`;

const { values: options } = parseArgs({
  options: {
    kubeconfig: { type: 'string' },
    image: { type: 'string' },
    'old-image': { type: 'string' },
    'old-chart': { type: 'string' },
    helm: { type: 'string', default: 'helm' },
    scenarios: { type: 'string' },
    rolls: { type: 'string', default: '10' },
    namespace: { type: 'string', default: `barnabas-${randomUUID().slice(0, 6)}` },
    'interval-ms': { type: 'string', default: '200' },
    keep: { type: 'boolean', default: false },
    reuse: { type: 'boolean', default: false },
    'data-dir': { type: 'string' },
    'client-node': { type: 'string' },
    'stop-node': { type: 'string' },
    'start-node': { type: 'string' },
    'cut-node': { type: 'string' },
    'reconnect-node': { type: 'string' },
    'session-timeout-ms': { type: 'string', default: '9000' },
    help: { type: 'boolean', default: false },
  },
});

type CountOption = 'rolls' | 'interval-ms' | 'session-timeout-ms';

function required(
  name: 'kubeconfig' | 'image' | 'old-image' | 'old-chart' | CountOption | NodeOption,
  format = /./,
): string {
  const value = options[name];
  if (value !== undefined && format.test(value)) return value;
  console.error(`--${name} is ${value === undefined ? 'required' : `not valid: "${value}"`}. Usage:\n\n${HELP}`);
  return process.exit(2);
}

const problems: string[] = [];

function onProblem(problem: string): void {
  log(`FAILED ${problem}`);
  problems.push(problem);
}

/** Runs scenarios on one release, which starts at the `earlier` version if there is one. An exception skips the rest. */
async function run(release: Release, names: readonly ScenarioName[], earlier?: Version): Promise<void> {
  const { namespace } = release;
  const count = (name: CountOption) => Number(required(name, /^[1-9]\d*$/));
  const [rolls, intervalMs, sessionTimeoutMs] = [count('rolls'), count('interval-ms'), count('session-timeout-ms')];
  const values = { ...TOKEN_VALUES, 'controller.config': { 'broker.session.timeout.ms': sessionTimeoutMs } };
  const isReused = options.reuse && earlier === undefined;
  await (isReused ? namespace.reuse() : namespace.create());
  let step = 'setup';
  try {
    log(`preparing the release in namespace ${namespace.name}`);
    if (!isReused) await createCredentials(namespace);
    if (earlier !== undefined) await new Release(namespace, RELEASE, earlier).install();
    else if (isReused) await release.upgrade(values);
    else await release.install(values);
    const nodeCommands = {
      stop: options['stop-node'],
      start: options['start-node'],
      cut: options['cut-node'],
      reconnect: options['reconnect-node'],
    };
    const load = new Load(release, onProblem);
    const context = { namespace, release, load, rolls, sessionTimeoutMs, nodeCommands, onProblem };
    await load.start(intervalMs);
    if (names.includes('tokens')) await startTokenProducer(context);
    for (const name of names) {
      step = name;
      await SCENARIOS[name](context);
    }
  } catch (error) {
    onProblem(
      `${step}, so the remaining scenarios did not run: ${error instanceof Error ? error.stack : String(error)}`,
    );
    console.log(await namespace.kubectl('get', 'pods,pvc'));
  } finally {
    if (options.keep) await namespace.kubectl('delete', 'pod', 'load', 'token-producer', '--ignore-not-found');
    else await namespace.delete();
  }
}

/** By default, a scenario for several nodes runs if all of its options are given. */
function selectedScenarios(): readonly ScenarioName[] {
  const isPossible = (name: ScenarioName) => NODE_OPTIONS[name]?.every((option) => option in options) ?? true;
  const names =
    options.scenarios === undefined ? NAMES.filter(isPossible) : chosen(options.scenarios, NAMES, 'scenario');
  for (const option of names.flatMap((name) => NODE_OPTIONS[name] ?? [])) required(option);
  const omitted = NAMES.filter((name) => !isPossible(name));
  if (options.scenarios === undefined && omitted.length > 0)
    log(`not run without their options: ${omitted.join(', ')}`);
  return names;
}

async function main(): Promise<number> {
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  const tagged = /^[^@]+:[\w.-]+$/;
  const kubeconfig = path.resolve(required('kubeconfig'));
  const current = { chart: 'k8s/chart', image: required('image', tagged) };
  const names = selectedScenarios();
  const earlier = names.includes('upgrade')
    ? { chart: path.resolve(required('old-chart')), image: required('old-image', tagged) }
    : undefined;
  log(`${current.image}, Helm ${execFileSync(options.helm, ['version', '--short'], { encoding: 'utf8' }).trim()}`);
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      console.error(`Interrupted. Uninstall the releases in the namespaces ${options.namespace}*, and delete them.`);
      process.exit(1);
    });
  }
  return withDataDirectory(options['data-dir'], 'kubernetes', async (directory) => {
    const releaseIn = (name: string) =>
      new Release(
        new Namespace(name, { kubeconfig, helm: options.helm, directory, clientNode: options['client-node'] }),
        RELEASE,
        current,
      );
    const others = names.filter((name) => name !== 'upgrade');
    if (others.length > 0 || earlier === undefined) await run(releaseIn(options.namespace), others);
    if (earlier !== undefined) await run(releaseIn(`${options.namespace}-upgrade`), ['upgrade'], earlier);
    log(
      problems.length === 0 ? `passed: ${names.join(', ')}` : `${problems.length} problems; logs are in ${directory}`,
    );
    return problems.length === 0 ? 0 : 1;
  });
}

endWith(main);
