// @ts-check
// The steps of .ci/run. scheduler.mjs describes the lanes. Within a lane, long steps come first, so that the lanes end
// together. The list after a command names the code of the suite's feature: a change there makes `--quick` run the step.
import { suites, toolsOf } from '../suites.mjs';
import { inputsOfProgram } from './inputs.mjs';
import { isInside } from './source-graph.mjs';

/** @import { Step } from './scheduler.mjs' */
/** @import { SourceGraph } from './source-graph.mjs' */
/** @typedef {Record<string, [command: string, features?: string[]]>} Lane `suite` in a command runs scripts/suite.mjs. */

export const SUITE = 'node scripts/suite.mjs';
export const JEST = 'node --min-semi-space-size=64 --max-semi-space-size=64 node_modules/jest/bin/jest.js';

const CLIENT = 'packages/libraries/client/src';
const BROKER = 'services/broker/src';
const CLI = 'packages/tools/cli/src';
const FRONT_ENDS = 'packages/front-ends';

/** @type {Lane} */
const jest = {
  unit: ['TEST_RUNS=full npm test'],
  integration: ['TEST_RUNS=full npm run test:integration'],
  lts: ['suite lts'],
};

/** @type {Lane} */
const timed = {
  chaos: [
    'suite chaos --minutes 1 --seed 1 --faults kill-leader,partition-all,stop-broker,kill-all',
    [`${BROKER}/replication`],
  ],
  'chaos-transactions': [
    'suite chaos:transactions --minutes 0.5 --seed 1 --faults delay-to-broker,move-leaders',
    [`${BROKER}/transaction`, `${FRONT_ENDS}/kafka/src/transactions`],
  ],
  groups: ['suite groups --minutes 1 --seed 1', [`${BROKER}/group`, 'packages/server/api/src/subscribe']],
  rolling: ['suite rolling --members 4 --partitions 8 --rate 400', [`${CLIENT}/group`]],
  queues: [
    'suite queues --minutes 0.3 --languages typescript --workers 4 --delay-seconds 15',
    [`${BROKER}/share`, `${CLIENT}/queue`],
  ],
  streams: ['suite streams --minutes 0.3 --instances 2', ['packages/libraries/streams']],
  connect: ['suite connect --seconds 15', ['packages/libraries/connect']],
  quorum: ['suite quorum --kills 3 --pause 3', ['packages/server/raft']],
  'replace-disks': ['suite replace-disks --set barnabas.dns.cache.ms=3000', ['packages/server/log/src/directories']],
  'hung-disk': [
    'suite hung-disk',
    [`${BROKER}/runtime/hung-disks.ts`, 'services/controller/src/runtime/hung-disk-handover.ts'],
  ],
  security: [
    'suite security --at-once',
    ['packages/server/auth', 'packages/core/rpc/src/tls', 'packages/core/rpc/src/sasl', 'docs/security-rollout.md'],
  ],
  conformance: ['suite conformance --short', [`${CLIENT}/consumer`, `${CLIENT}/producer`]],
  proxies: ['suite proxies --only nginx,haproxy --idle-seconds 2', ['docs/proxies.md']],
  interop: ['suite interop --short', ['examples/clients', 'test/compatibility/interop']],
  'kafka-programs': ['suite kafka-programs --only rewinds,queues', [`${FRONT_ENDS}/kafka`]],
  console: ['suite console --short', [`${FRONT_ENDS}/edge-console`]],
  'sign-on': ['suite sign-on', [`${FRONT_ENDS}/edge-console/src/sign-on`]],
};

/** @type {Lane} */
const untimed = {
  mirrors: ['suite mirrors --seconds 4', [`${BROKER}/mirror`, `${CLI}/mirrors`, 'docs/datacenters.md']],
  'libraries-python': ['suite libraries python,oldest-python', ['clients/python']],
  'libraries-go': ['suite libraries go', ['clients/go']],
  pipeline: ['suite pipeline', ['examples/clients/python/pipeline.py']],
  loader: ['suite loader', ['examples/clients/python/load.py']],
  snippets: ['suite snippets', ['README.md', 'docs/tutorial.md', 'docs/client-typescript.md', 'examples/typescript']],
  containers: ['suite containers', ['compose.yaml', 'k8s/Dockerfile', 'k8s/barnabas.sh']],
  crash: ['suite crash --kills 5', ['packages/server/log/src/recovery', 'packages/server/log/src/append']],
  repair: ['suite repair --megabytes 8', ['packages/server/log/src/repair', `${BROKER}/repair`]],
  power: ['suite power --cuts 10 --cuts-per-round 5', ['packages/core/store']],
  data: ['suite data --megabytes 20', ['packages/core/protocol/src/compression']],
  bench: ['suite bench --smoke'],
  sql: ['suite sql --queries 500 --kills 1', [`${FRONT_ENDS}/sql`, `${FRONT_ENDS}/edge-sql`]],
  fuzz: ['suite fuzz --seed 1 --cases 100 --max-cpu-ms 8000 --inject-bugs', ['packages/core/file-formats']],
  patterns: ['suite patterns --patterns 3000', ['packages/core/common/src/java-regex']],
  connectors: ['suite connectors --minutes 0.3 --only files,tables,web', ['packages/libraries/connectors']],
  backups: ['suite backups --rounds 1 --inject-bug', [`${CLI}/backup`]],
  upgrade: ['suite upgrade', ['proto/barnabas/internal', 'services/controller/src/core/feature-control.ts']],
  recovery: [
    'suite recovery',
    ['services/controller/src/core/quorum-recovery.ts', `${CLI}/actions/storage-recover.ts`, 'docs/recovery.md'],
  ],
};

/** @type {(scenario: string, seeds: number, firstSeed?: number) => Lane} The simulator checks coverage from 40 seeds on. */
const simulation = (scenario, seeds, firstSeed = 1) => ({
  [`sim-${scenario}`]: [`suite sim --scenario ${scenario} --seeds ${seeds} --seed ${firstSeed} --require-coverage`],
});

/** @type {Lane} */
const background = {
  checks: ['npm run check'],
  model: ['suite model'],
  packages: ['suite packages', ['bin', 'scripts/library.mjs', 'scripts/prepare.mjs']],
  'injected-bugs': ['TEST_TIMEOUT_MS=1800000 suite injected-bugs --runInBand'],
  ...simulation('cluster', 200),
  ...simulation('groups', 70),
  ...simulation('transactions', 40),
  ...simulation('queues', 70),
  ...simulation('raft', 300, 1001),
  ...simulation('cleanup', 10),
  ...simulation('careless', 40),
  ...simulation('healing', 6),
  ...simulation('stalls', 40),
  ...simulation('repair', 40),
  ...simulation('broker', 100),
};

/** @type {(names: string, suffix?: string) => Lane} Suites with their default options. */
const whole = (names, suffix = '') =>
  Object.fromEntries(names.split(' ').map((name) => [name + suffix, [`suite ${name}`]]));

/** @type {Lane} */
const extended = {
  ...whole('chaos:transactions exactly-once restarts k8s:server k8s:operator kafka-suites gaps from-kafka schemas'),
  ...whole('typed-values streams:oracle kerberos s3 healing overload alerts fuzz:large fake-cluster'),
  'go-releases': ['suite libraries oldest-go,newest-go'],
  // What the short forms omit: scenarios, languages, settings or seeds.
  ...whole('conformance connectors console interop kafka-programs replace-disks', '-full'),
  'proxies-full': ['suite proxies --only nginx,haproxy,traefik'],
  // The Jest tiers without the patches of module loading, which rely on internals of Jest and Node.js.
  'unpatched-unit': ['TEST_PATCHES=off npm test'],
  'unpatched-nodes': ['TEST_PATCHES=off npm run test:integration'],
  // A new seed in every run.
  'fresh-sim': ['suite sim --seeds 20 --seed $SEED'],
  'fresh-properties': ['TEST_SEED=$SEED npm test'],
  'fresh-fuzz': ['suite fuzz --seed $SEED --cases 100 --max-cpu-ms 8000'],
  'fresh-chaos': ['suite chaos --minutes 3 --seed $SEED'],
};

/**
 * Each suite installs its own tools. These steps need more than `toolsOf` lists, and run beside others, so the set-up
 * installs them beforehand to keep installers from competing.
 * @type {Record<string, string[]>}
 */
const MORE_TOOLS = {
  checks: ['actionlint', 'go', 'helm', 'promtool', 'python'],
  connectors: ['postgresql'],
  loader: ['postgresql'],
  packages: ['python', 'go'],
  power: ['ext4', 'xfs'],
  proxies: ['nginx', 'haproxy'],
  'sign-on': ['nginx', 'haproxy'],
  sql: ['postgresql'],
};

/** @type {(graph: SourceGraph, files: readonly string[]) => Step[]} */
export function defineSteps(graph, files) {
  const programs = new Map(Object.values(suites).flatMap((group) => Object.entries(group)));
  return Object.entries({ jest, timed, untimed, background, extended }).flatMap(([lane, steps]) =>
    Object.entries(steps).map(([name, [command, features = []]]) => {
      const suite = /(?:^| )suite (\S+)/.exec(command)?.[1] ?? '';
      const program = graph.resolve(programs.get(suite)?.[1]?.at(-1) ?? '');
      const missing = features.find((feature) => !files.some((file) => isInside(file, feature)));
      if (missing !== undefined)
        throw new Error(`Step ${name} names ${missing}, which is gone. Update scripts/ci/steps.mjs.`);
      /** @type {((file: string) => boolean) | undefined} */
      let reads;
      // The import graph cannot tell what Jest or a script will open.
      const derive = () => (program?.endsWith('.ts') ? inputsOfProgram(graph, files, program) : () => true);
      return {
        name,
        lane: /** @type {Step['lane']} */ (lane),
        command: command.replace(/(?<=^| )suite /, `${SUITE} `),
        reads: (/** @type {string} */ file) => (reads ??= derive())(file),
        tools: lane === 'extended' ? [] : [...(toolsOf[suite] ?? []), ...(MORE_TOOLS[name] ?? [])],
        features,
        ...(program === undefined ? {} : { program }),
      };
    }),
  );
}

/** @type {(steps: readonly Step[]) => Step} Installs dependencies and tools, compiles, and checks the sources' types. */
export function setupFor(steps) {
  const tools = [...new Set(steps.flatMap((step) => step.tools ?? []))].sort();
  const command = `node scripts/tools.cjs ${tools.join(' ')} && node scripts/setup.mjs`;
  return { name: 'setup', lane: 'jest', command, reads: () => false };
}
