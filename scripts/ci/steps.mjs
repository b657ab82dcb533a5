// @ts-check
// The steps of .ci/run. scheduler.mjs describes the lanes. Within a lane, long steps come first, so that the lanes end
// together.
import { suites, toolsOf } from '../suites.mjs';
import tiers from '../../test/support/jest/tiers.cjs';
import { inputsOfProgram, inputsOfTier, inputsOfWholeProduct } from './inputs.mjs';
import { isInside, isJestTest } from './source-graph.mjs';

/** @import { Step } from './scheduler.mjs' */
/** @import { SourceGraph } from './source-graph.mjs' */
/**
 * @typedef {object} Definition `suite` in a command runs scripts/suite.mjs.
 * @property {string} run
 * @property {string} [full] A deeper form of the command, which the extended lane runs as the step NAME-full.
 * @property {string[]} [feature] The files and folders whose changes make `--quick` run the step.
 * @property {boolean} [readsAll] The suite reads sources as text, so every file except unnamed pages is an input.
 * @property {string} [jestFolder] The folder whose Jest tests the suite runs.
 * @property {Step['lane']} [lane] For a step of the extended lane: the lane whose workers run it.
 * @property {string[]} [tools] What the step needs beyond `toolsOf`. The set-up installs it, so no installers compete.
 *
 * @typedef {Record<string, Definition>} Lane
 */

export const SUITE = 'node scripts/suite.mjs';
export const JEST = 'node --min-semi-space-size=64 --max-semi-space-size=64 node_modules/jest/bin/jest.js';

const CLIENT = 'packages/libraries/client/src';
const BROKER = 'services/broker/src';
const CLI = 'packages/tools/cli/src';
const FRONT_ENDS = 'packages/front-ends';
const CONTROLLER = 'services/controller/src';
const LOG = 'packages/server/log/src';

/** Omits the tests that read the manual from a Jest tier. The step `manual` runs them. */
const NO_PAGES = 'TEST_PAGES=off';
const PAGE_TESTS = `--runTestsByPath ${tiers.PAGE_TESTS.join(' ')}`;

/** @type {Lane} */
const jest = {
  unit: { run: `${NO_PAGES} npm test`, full: `${NO_PAGES} TEST_RUNS=full npm test` },
  integration: { run: `${NO_PAGES} TEST_RUNS=full npm run test:integration` },
  manual: {
    run: `TEST_RUNS=full ${JEST} ${PAGE_TESTS}`,
    full: `TEST_PATCHES=off ${JEST} ${PAGE_TESTS} && ${SUITE} lts ${PAGE_TESTS}`,
  },
  lts: { run: 'suite lts' },
};

const CHAOS = 'suite chaos --seed 1 --faults kill-leader,partition-all,stop-broker,kill-all';

/** @type {Lane} */
const timed = {
  conformance: {
    run: 'suite conformance --short --routes direct',
    full: 'suite conformance',
    feature: ['consumer', 'reading', 'offsets', 'producer', 'batching', 'dispatch'].map((name) => `${CLIENT}/${name}`),
  },
  interop: {
    run: 'suite interop --short',
    full: 'suite interop',
    jestFolder: 'test/compatibility/interop',
    feature: ['examples/clients', 'test/compatibility/interop'],
  },
  'kafka-programs': {
    run: 'suite kafka-programs --only rewinds,queues',
    full: 'suite kafka-programs',
    feature: [`${FRONT_ENDS}/kafka`],
  },
  console: { run: 'suite console --short', full: 'suite console', feature: [`${FRONT_ENDS}/edge-console`] },
  chaos: { run: `${CHAOS} --minutes 0.5`, full: `${CHAOS} --minutes 1`, feature: [`${BROKER}/replication`] },
  'chaos-transactions': {
    run: 'suite chaos:transactions --minutes 0.5 --seed 1 --faults delay-to-broker,move-leaders',
    feature: [`${BROKER}/transaction`, `${FRONT_ENDS}/kafka/src/transactions`],
  },
  groups: {
    run: 'suite groups --minutes 0.5 --seed 1',
    full: 'suite groups --minutes 1 --seed 1',
    feature: [`${BROKER}/group`, 'packages/server/api/src/subscribe'],
  },
  rolling: { run: 'suite rolling --members 4 --partitions 8 --rate 400', feature: [`${CLIENT}/group`] },
  queues: {
    run: 'suite queues --minutes 0.3 --languages typescript --workers 4 --delay-seconds 15',
    feature: [`${BROKER}/share`, `${CLIENT}/queue`],
  },
  'durable-calls': {
    run: 'suite durable-calls --short',
    full: 'suite durable-calls',
    feature: [`${FRONT_ENDS}/edge-calls`, 'examples/durable-calls'],
  },
  streams: { run: 'suite streams --minutes 0.3 --instances 2', feature: ['packages/libraries/streams'] },
  connect: { run: 'suite connect --seconds 15', feature: ['packages/libraries/connect'] },
  'replace-disks': {
    run: 'suite replace-disks --set barnabas.dns.cache.ms=3000',
    full: 'suite replace-disks',
    feature: [`${LOG}/manager`, `${LOG}/checkpoints`, `${LOG}/copies`],
  },
  'hung-disk': {
    run: 'suite hung-disk',
    feature: [`${BROKER}/disks/hung-disks.ts`, `${CONTROLLER}/state-machine/hung-disk-handover.ts`],
  },
  security: {
    run: 'suite security --at-once',
    feature: [
      'packages/server/auth',
      'packages/core/rpc/src/tls',
      'packages/core/rpc/src/sasl',
      'docs/security-rollout.md',
    ],
  },
  proxies: {
    run: 'suite proxies --only nginx,haproxy --idle-seconds 2',
    full: 'suite proxies --only nginx,haproxy,traefik',
    feature: ['docs/proxies.md'],
    tools: ['nginx', 'haproxy'],
  },
  'sign-on': { run: 'suite sign-on', feature: [`${FRONT_ENDS}/edge-console/src/sign-on`], tools: ['nginx', 'haproxy'] },
  quorum: { run: 'suite quorum --kills 3 --pause 3', feature: ['packages/server/raft'] },
};

/** @type {Lane} */
const untimed = {
  'libraries-go': { run: 'suite libraries go', feature: ['clients/go'] },
  'libraries-python': {
    run: 'suite libraries python',
    full: 'suite libraries oldest-python',
    feature: ['clients/python'],
  },
  'previous-release': {
    run: 'suite previous-release --short',
    full: 'suite previous-release',
    readsAll: true,
    feature: [`${CLIENT}/testing`, `${CLI}/commands`, 'docs/upgrading.md'],
    tools: ['python', 'go'],
  },
  recovery: {
    run: 'suite recovery',
    feature: [`${CONTROLLER}/core/quorum-recovery.ts`, `${CLI}/commands/storage/recover.ts`, 'docs/recovery.md'],
  },
  upgrade: {
    run: 'suite upgrade --from last --short',
    full: 'suite upgrade',
    feature: ['proto/barnabas/internal', `${CONTROLLER}/core/feature-control.ts`],
  },
  sql: {
    run: 'suite sql --queries 500 --kills 1 --no-tools',
    full: 'suite sql --queries 500 --kills 1',
    feature: [`${FRONT_ENDS}/sql`, `${FRONT_ENDS}/edge-sql`],
    tools: ['postgresql'],
  },
  mirrors: {
    run: 'suite mirrors --seconds 4',
    feature: [`${BROKER}/mirror`, `${CLI}/commands/mirrors`, 'docs/datacenters.md'],
  },
  snippets: {
    run: 'suite snippets',
    feature: [
      'README.md',
      'docs/tutorial.md',
      'docs/processing.md',
      'docs/client-go.md',
      'docs/typed-values.md',
      'docs/filters.md',
      'docs/csv.md',
      'docs/client-typescript.md',
      'examples/typescript',
    ],
  },
  fuzz: {
    run: 'suite fuzz --seed 1 --cases 100 --max-cpu-ms 8000 --inject-bugs',
    feature: ['packages/core/file-formats'],
  },
  connectors: {
    run: 'suite connectors --minutes 0.3 --only files,tables,web',
    full: 'suite connectors',
    feature: ['packages/libraries/connectors'],
    tools: ['postgresql'],
  },
  outbox: { run: 'suite outbox', feature: ['examples/outbox', 'packages/libraries/connect/src/transforms'] },
  pipeline: { run: 'suite pipeline', feature: ['examples/clients/python/pipeline.py'] },
  loader: { run: 'suite loader', feature: ['examples/clients/python/load.py'], tools: ['postgresql'] },
  containers: { run: 'suite containers', feature: ['compose.yaml', 'k8s/Dockerfile', 'k8s/barnabas.sh'] },
  repair: { run: 'suite repair --megabytes 8', feature: [`${LOG}/repair`, `${BROKER}/repair`] },
  power: { run: 'suite power --cuts 10 --cuts-per-round 5', feature: ['packages/core/store'], tools: ['ext4', 'xfs'] },
  backups: { run: 'suite backups --rounds 1 --inject-bug', feature: ['packages/tools/backup'] },
  crash: { run: 'suite crash --kills 5', feature: [`${LOG}/recovery`, `${LOG}/append`] },
  data: { run: 'suite data --megabytes 20', feature: ['packages/core/protocol/src/compression'] },
  patterns: { run: 'suite patterns --patterns 3000', feature: ['packages/core/common/src/java-regex'] },
};

/** @type {(scenario: string, seeds: number, fullSeeds: number, firstSeed?: number) => Lane} */
function simulation(scenario, seeds, fullSeeds, firstSeed = 1) {
  const command = `suite sim --scenario ${scenario} --seed ${firstSeed}`;
  return {
    [`sim-${scenario}`]: {
      run: `${command} --seeds ${seeds}`,
      full: `${command} --seeds ${fullSeeds} --require-coverage`,
    },
  };
}

/** Jest's timeout for a test that runs at idle priority. */
export const IDLE_TIMEOUT = 'TEST_TIMEOUT_MS=1800000';
const INJECTED_BUGS = `${IDLE_TIMEOUT} suite injected-bugs --runInBand`;

/** @type {Lane} */
const background = {
  checks: { run: 'npm run check', tools: ['actionlint', 'go', 'helm', 'promtool', 'python'] },
  'injected-bugs': {
    // The seeded bugs test the checkers. The scripted scenarios and the comparison of traces also test the product.
    run: `${INJECTED_BUGS} -t 'same trace|scripted scenario|recorded seed'`,
    full: INJECTED_BUGS,
    jestFolder: 'packages/tools/sim',
  },
  packages: {
    run: 'suite packages --short',
    full: 'suite packages',
    feature: ['bin', 'scripts/library.mjs', 'scripts/prepare.mjs'],
  },
  ...simulation('cluster', 40, 200),
  ...simulation('groups', 15, 70),
  ...simulation('transactions', 15, 40),
  ...simulation('queues', 15, 90),
  ...simulation('gateways', 6, 60),
  ...simulation('careless', 8, 50),
  ...simulation('healing', 3, 6),
  ...simulation('stalls', 6, 40),
  ...simulation('repair', 10, 40),
  ...simulation('cleanup', 6, 10),
  ...simulation('mirrors', 6, 60),
  ...simulation('applications', 6, 60),
  ...simulation('calls', 6, 60),
  ...simulation('machines', 5, 40),
  ...simulation('raft', 60, 300, 1001),
  ...simulation('broker', 40, 100),
  model: { run: 'suite model' },
};

/** @type {(names: string) => Lane} Suites with their default options. */
const whole = (names) => Object.fromEntries(names.split(' ').map((name) => [name, { run: `suite ${name}` }]));

/** @type {Lane} */
const extended = {
  ...whole('chaos:transactions exactly-once restarts k8s:server k8s:operator kafka-suites gaps from-kafka schemas'),
  ...whole('typed-values streams:oracle s3 healing overload alerts fuzz:large fake-cluster'),
  kerberos: { run: 'suite kerberos', jestFolder: 'test/compatibility/kerberos' },
  ...whole('ordinary-life canary arm64'),
  certificates: { run: 'suite certificates' },
  ...whole('kafka-faults'),
  bench: { run: 'suite bench --smoke' },
  'bench:scale': { run: 'suite bench:scale' },
  hosts: { run: 'suite hosts' },
  'sim-large': { run: 'suite sim --scenario large --seeds 3', lane: 'background' },
  'go-releases': { run: 'suite libraries oldest-go,newest-go' },
  // The Jest tiers without the patches of module loading, which rely on internals of Jest and Node.js.
  'unpatched-unit': { run: `${NO_PAGES} TEST_PATCHES=off npm test` },
  'unpatched-nodes': { run: `${NO_PAGES} TEST_PATCHES=off npm run test:integration` },
  // The Jest tiers on the release of Node.js that the image ships.
  'lts-unit': { run: `${NO_PAGES} suite lts --config config/jest.quick.config.cjs` },
  'lts-integration': { run: `${NO_PAGES} suite lts --config config/jest.integration.config.cjs` },
  // A new seed in every run.
  'fresh-sim': { run: 'suite sim --seeds 20 --seed $SEED', lane: 'background' },
  'fresh-properties': { run: `${NO_PAGES} TEST_SEED=$SEED npm test`, lane: 'jest' },
  'fresh-fuzz': { run: 'suite fuzz --seed $SEED --cases 100 --max-cpu-ms 8000', lane: 'untimed' },
  'fresh-chaos': { run: 'suite chaos --minutes 3 --seed $SEED', lane: 'timed' },
};

for (const [name, { full, feature: _, ...rest }] of Object.entries({ ...jest, ...timed, ...untimed, ...background })) {
  const isSimulation = /^sim-|^injected-bugs$/.test(name);
  if (full !== undefined)
    extended[`${name}-full`] = { ...rest, run: full, ...(isSimulation && { lane: 'background' }) };
}

/** A fix for what these steps find changes the inputs of nearly all others. */
const FIRST = /^fresh-|^sim-.*-full$/;

/** @type {(graph: SourceGraph, files: readonly string[]) => Step[]} */
export function defineSteps(graph, files) {
  const programs = new Map(Object.values(suites).flatMap((group) => Object.entries(group)));
  const isInTier = (/** @type {string} */ file) =>
    isJestTest(file) &&
    !tiers.PAGE_TESTS.includes(file) &&
    !tiers.LONG.some((pattern) => new RegExp(pattern.replace('<rootDir>/', '^')).test(file));

  /** @type {(name: string, definition: Definition, program: string | undefined) => (file: string) => boolean} */
  function inputsOf(name, { run, readsAll, jestFolder }, program) {
    if (run.includes(PAGE_TESTS)) return inputsOfTier(graph, tiers.PAGE_TESTS);
    if (run.includes(NO_PAGES) || name === 'lts') return inputsOfTier(graph, files.filter(isInTier));
    if (program === undefined) return () => true;
    return jestFolder !== undefined || (program.endsWith('.ts') && !readsAll)
      ? inputsOfProgram(graph, files, program, jestFolder)
      : inputsOfWholeProduct(graph, program, readsAll);
  }

  const all = Object.entries({ jest, timed, untimed, background, extended }).flatMap(([group, steps]) =>
    Object.entries(steps).map(([name, definition]) => {
      const { run: command, feature: features = [], tools = [], lane = group } = definition;
      const suite = /(?:^| )suite (\S+)/.exec(command)?.[1] ?? '';
      const [program] = [...(programs.get(suite)?.[1] ?? [])].flatMap((word) => graph.resolve(word) ?? []);
      const missing = features.find((feature) => !files.some((file) => isInside(file, feature)));
      if (missing !== undefined)
        throw new Error(`Step ${name} names ${missing}, which is gone. Update scripts/ci/steps.mjs.`);
      /** @type {((file: string) => boolean) | undefined} */
      let reads;
      return {
        name,
        lane: /** @type {Step['lane']} */ (lane),
        isExtended: group === 'extended',
        isFirst: FIRST.test(name),
        command: command.replace(/(?<=^| )suite /, `${SUITE} `),
        reads: (/** @type {string} */ file) => (reads ??= inputsOf(name, definition, program))(file),
        tools: group === 'extended' ? [] : [...(toolsOf[suite] ?? []), ...tools],
        features,
        ...(program === undefined ? {} : { program }),
      };
    }),
  );
  return [...all.filter(({ isFirst }) => isFirst), ...all.filter(({ isFirst }) => !isFirst)];
}

/** @type {(steps: readonly Step[]) => Step} Installs dependencies and tools, compiles, and checks the sources' types. */
export function setupFor(steps) {
  const tools = [...new Set(steps.flatMap((step) => step.tools ?? []))].sort();
  const command = `node scripts/tools.cjs ${tools.join(' ')} && node scripts/setup.mjs`;
  return { name: 'setup', lane: 'jest', command, reads: () => false };
}
