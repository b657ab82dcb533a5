/**
 * `npm run suite -- streams --minutes N --seed S`: instances of a streams application count words and join two streams
 * with exactly-once semantics, while instances and brokers are killed. Their output is then compared with a batch
 * computation, and the instances are restarted one at a time, which must not move any state. Exits with status 0 on
 * success. Otherwise exits with status 1, and keeps the data and logs.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { isMetInTime } from '../../support/until.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import { Pace } from '../chaos/pace.js';
import { describe, planFaults } from '../chaos/plan.js';
import { chosenFaults, endWith, positive } from '../../support/suite-helpers.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import { compare } from './checker.js';
import type { Anomaly } from './checker.js';
import { injectFault, KILL_KINDS, KILLS } from './faults.js';
import { Instance } from './instance.js';
import { readCommitted, write } from './load.js';
import { APPLICATION, INPUTS, OUTPUTS, PARTITIONS, WINDOW_MS } from './topology.js';

const HELP = `npm run suite -- streams [options]

  --minutes N           how long faults are injected (default 5)
  --seed S              the seed of the fault plan (default 1)
  --faults a,b,c        only these (default all); --faults none disables faults
  --instances N         (default 3)
  --threads N           of each instance (default 1)
  --standbys N          copies of each task's state (default 0)
  --rate N              records per second (default 300)
  --guarantee G         exactly_once_v2 (default), or at_least_once, whose duplicates the comparison must detect
  --data-dir DIR        keep data and logs here (default: a temporary directory, removed after a successful run)

faults:
${KILL_KINDS.map((kind) => `  ${kind.padEnd(22)}${KILLS[kind]}`).join('\n')}
`;
/** Short, so that the tasks of a killed or paused instance move. The checks hold if a busy machine expires further sessions. */
const SESSION_MS = 10_000;
/** While static members restart, no session may expire. */
const STATIC_SESSION_MS = 3_600_000;
const SETTINGS = {
  ...NO_BROKER_TIMEOUTS,
  'min.insync.replicas': 2,
  'default.replication.factor': 3,
  'offsets.topic.num.partitions': 4,
  'transaction.state.log.num.partitions': 4,
  'group.consumer.session.timeout.ms': SESSION_MS,
  'group.consumer.heartbeat.interval.ms': 2_000,
};
const MAX_SHOWN = 20;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string', default: '1' },
    faults: { type: 'string', default: KILL_KINDS.join(',') },
    instances: { type: 'string', default: '3' },
    threads: { type: 'string', default: '1' },
    standbys: { type: 'string', default: '0' },
    rate: { type: 'string', default: '300' },
    guarantee: { type: 'string', default: 'exactly_once_v2' },
    'data-dir': { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
const startedMs = performance.now();
const log = (text: string) =>
  console.log(`${((performance.now() - startedMs) / 1_000).toFixed(1).padStart(7)} s  ${text}`);
const problems: string[] = [];
function reportProblem(text: string): void {
  problems.push(text);
  log(`PROBLEM: ${text}`);
}

async function run(directory: string): Promise<void> {
  const random = new SeededRandom(Number(values.seed));
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 1 },
    dataDir: directory,
    set: SETTINGS,
    logLevel: 'info',
    isDirect: true,
    onUnexpectedExit: ({ name }, how) => reportProblem(`${name} ${how}`),
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'kills' });
  const instances = Array.from(
    { length: Number(values.instances) },
    (_, index) =>
      new Instance({
        name: `instance-${index + 1}`,
        bootstrap: cluster.bootstrap,
        directory,
        guarantee: values.guarantee,
        threads: Number(values.threads),
        standbys: Number(values.standbys),
        onUnexpectedExit: reportProblem,
      }),
  );
  try {
    await client.admin().createTopics([...INPUTS, ...OUTPUTS].map((name) => ({ name, partitions: PARTITIONS })));
    for (const instance of instances) instance.start(false);
    await waitUntilStable(instances);
    const pacer = new Pace(Number(values.rate));
    const writing = write(client, pacer, random);
    await injectFaults(instances, cluster, random);
    await waitUntilStable(instances);
    await restartOneByOne(instances, client);
    pacer.stop();
    log(`${await writing} records are written`);
    for (const { kind, detail } of await finalAnomalies(client)) reportProblem(`${kind}: ${detail}`);
  } finally {
    await Promise.all(instances.map((instance) => instance.end('SIGKILL')));
    await client.close(1_000);
    await cluster.close();
  }
}

async function injectFaults(
  instances: readonly Instance[],
  cluster: ProcessCluster,
  random: SeededRandom,
): Promise<void> {
  const kinds = chosenFaults(values.faults, KILL_KINDS);
  const totalMs = positive(values.minutes, 'minutes') * 60_000;
  const plan = kinds.length === 0 ? [] : planFaults({ random, totalMs, kinds });
  const startMs = performance.now();
  for (const fault of plan) {
    await sleep(Math.max(0, startMs + fault.atMs - performance.now()));
    log(describe(fault));
    await injectFault(fault, instances, cluster);
  }
  await sleep(Math.max(0, startMs + totalMs - performance.now()));
  log(`${plan.length} faults are over`);
}

async function waitUntilStable(instances: readonly Instance[]): Promise<void> {
  if (await isMetInTime(async () => instances.every(({ state }) => state === 'RUNNING'))) return;
  reportProblem(`not all instances run: ${instances.map(({ name, state }) => `${name} ${state}`).join(', ')}`);
}

/** Static members that restart keep their tasks and state, and the others see no rebalance. */
async function restartOneByOne(instances: readonly Instance[], client: BarnabasClient): Promise<void> {
  log('restarting all instances as static members');
  for (const instance of instances) await instance.end('SIGTERM');
  for (const instance of instances) instance.start(true);
  log('waiting for a balanced assignment');
  const members = instances.length * Number(values.threads);
  await division(client, members);
  const ops = [{ key: 'consumer.session.timeout.ms', value: String(STATIC_SESSION_MS) }];
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'group', name: APPLICATION }, ops }]);
  // The instances may still be restoring their state.
  const restoredCount = () => new Set(instances.flatMap((instance) => [...instance.restored.keys()])).size;
  if (
    !(await isMetInTime(
      () => restoredCount() === 2 * PARTITIONS && instances.every(({ state }) => state === 'RUNNING'),
    ))
  ) {
    const states = instances.map(
      ({ name, state, restored: tasks }) => `${name} ${state} [${[...tasks.keys()].join()}]`,
    );
    log(`WARNING: timed out waiting for all tasks to be restored: ${states.join(', ')}`);
  }
  const before = await division(client, members);
  for (const instance of instances) {
    const wasMs = performance.now();
    await instance.end('SIGTERM');
    instance.start(true);
    if (!(await isMetInTime(async () => instance.state === 'RUNNING' && instance.restored.size > 0))) {
      reportProblem(`${instance.name} does not run after a restart`);
    }
    const elapsedMs = Math.round(performance.now() - wasMs);
    // The last change is followed by its transaction marker.
    const read = [...instance.restored].filter(([, offsets]) => offsets > 2);
    log(`${instance.name} was restarted in ${elapsedMs} ms and had to restore ${read.length} tasks`);
    if (read.length > 0) {
      reportProblem(`${instance.name} had to restore ${read.map(([task, n]) => `${task}: ${n}`).join(', ')}`);
    }
  }
  const after = await division(client, members);
  if (after !== before) reportProblem(`partitions have moved: ${before}; now ${after}`);
  else log(`no partition has moved: ${after}`);
}

/** Returns the partitions by instance, once the assignment is balanced. */
async function division(client: BarnabasClient, members: number): Promise<string> {
  let found = '';
  let groupState: string | undefined;
  const isBalanced = await isMetInTime(async () => {
    const [group] = await client.admin().describeGroups([APPLICATION]);
    groupState = group?.state;
    const shares = (group?.members ?? []).map(({ instanceId, assignment }) => {
      const partitions = [...new Set(assignment.map(({ partition }) => partition))].sort();
      return { text: `${instanceId} ${partitions.join(' ')}`, size: partitions.length };
    });
    found = shares
      .map(({ text }) => text)
      .sort()
      .join(', ');
    // Tasks whose state is still being restored stay with their old owner.
    const sizes = shares.map(({ size }) => size);
    return group?.state === 'Stable' && sizes.length === members && Math.max(...sizes) - Math.min(...sizes) <= 1;
  });
  if (!isBalanced) log(`WARNING: timed out waiting for a balanced assignment; the group is ${groupState}: ${found}`);
  return found;
}

/** Waits until the output is correct or has stopped changing. */
async function finalAnomalies(client: BarnabasClient): Promise<readonly Anomaly[]> {
  let anomalies: readonly Anomaly[] = [];
  let outputs = -1;
  const isCorrect = async (): Promise<boolean> => {
    const written = await readCommitted(client);
    anomalies = compare(written, WINDOW_MS);
    outputs = written.counts.length + written.pairs.length;
    if (anomalies.length === 0)
      log(`${written.counts.length} updates of counts and ${written.pairs.length} pairs are right`);
    return anomalies.length === 0;
  };
  if (!(await isMetInTime(isCorrect, { timeoutMs: 90_000, intervalMs: 1_000, progress: () => outputs }))) {
    reportProblem('the output has stopped changing, and is not correct');
  }
  if (anomalies.length > MAX_SHOWN) reportProblem(`${anomalies.length} anomalies; the first are`);
  return anomalies.slice(0, MAX_SHOWN);
}

async function main(): Promise<number> {
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const directory = values['data-dir'] ?? mkdtempSync(path.join(os.tmpdir(), 'barnabas-streams-'));
  mkdirSync(directory, { recursive: true });
  log(`seed ${values.seed}, ${values.minutes} minutes, ${values.guarantee}, data in ${directory}`);
  await run(directory);
  if (problems.length === 0 && values['data-dir'] === undefined) rmSync(directory, { recursive: true, force: true });
  log(problems.length === 0 ? 'GOOD' : `BAD: ${problems.length} problems; data and logs are in ${directory}`);
  return problems.length === 0 ? 0 : 1;
}

endWith(main);
