/** The scenarios that every library must pass. All lanes go through each of them at the same time. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { ClusterNode, ProcessCluster } from '../support/process-cluster.js';
import { Server } from '../support/server.js';
import {
  closing,
  compression,
  concurrentHandlers,
  conditionalAppends,
  patterns,
  requestFailures,
  requestReply,
  slowKey,
} from './capability-scenarios.js';
import { commitRule, commitRuleWithInjectedBug } from './commit-rule.js';
import { batches, filters, manualCommits, oversizedRecord } from './consumer-scenarios.js';
import { waitFor } from './driver.js';
import type { Command } from './driver.js';
import { waitForTimeouts, withFullPipelines } from './full-pipelines.js';
import { follow, PARTITIONS, REQUEST_TIMEOUT_MS } from './library-run.js';
import type { Lane } from './library-run.js';
import { startProxy } from './proxies.js';
import { stylesOf } from './service.js';

export interface Stage {
  readonly cluster: ProcessCluster;
  readonly observer: BarnabasClient;
  readonly lanes: readonly Lane[];
  readonly directory: string;
  /** The number of records that each lane produces around one fault. */
  readonly records: number;
  readonly seeds: readonly number[];
  /** The number of steps for each seed and consumption style. */
  readonly stepCount: number;
}

/** Runs a step in all lanes, and rejects with the failures of all. */
export async function inEach({ lanes }: Pick<Stage, 'lanes'>, step: (lane: Lane) => Promise<void>): Promise<void> {
  const failures: string[] = [];
  await Promise.all(
    lanes.map((lane) => step(lane).catch((error: Error) => failures.push(`${lane.name}: ${error.message}`))),
  );
  if (failures.length > 0) throw new Error(failures.join('\n'));
}

/** Injects the fault while records are in flight, and requires all of them to arrive while it lasts. */
async function underLoad(stage: Stage, fault: () => Promise<unknown>): Promise<void> {
  const before = stage.lanes.map((lane) => lane.written);
  const isFlowing = () => stage.lanes.every((lane, index) => lane.written > (before[index] ?? 0));
  await Promise.all([
    inEach(stage, (lane) => lane.produce(stage.records, { intervalMs: 20 })),
    waitFor('the first records', isFlowing).then(fault),
  ]);
  await inEach(stage, (lane) => lane.settle());
}

/** Each gateway in turn, so that every client loses the one that it uses. */
async function gatewayKilled(stage: Stage): Promise<void> {
  for (const gateway of stage.cluster.of('gateway')) {
    await underLoad(stage, () => stage.cluster.kill(gateway));
    await stage.cluster.startNode(gateway);
  }
}

/** After the kills, every client uses the first gateway. When it thaws, the requests that it held must do no harm. */
async function gatewayFrozen(stage: Stage): Promise<void> {
  const frozen = stage.cluster.of('gateway')[0]?.process;
  await underLoad(stage, async () => frozen?.signal('SIGSTOP'));
  await underLoad(stage, async () => frozen?.signal('SIGCONT'));
}

function firstLeader({ cluster, observer, lanes }: Stage): ClusterNode {
  const broker = cluster.broker(observer.router.view.topic(lanes[0]?.name ?? '')?.partitions[0]?.leader ?? -1);
  assert(broker !== undefined, 'the first partition has no leader');
  return broker;
}

async function leaderChange(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const broker = firstLeader(stage);
  await underLoad(stage, () => cluster.kill(broker));
  assert.notEqual(firstLeader(stage).id, broker.id);
  await cluster.startNode(broker);
}

/** With later requests in flight, an earlier one times out, loses its gateway, or loses its leader. */
async function pipelinedFailures(stage: Stage): Promise<void> {
  const { cluster, lanes } = stage;
  const settle = () => inEach(stage, (lane) => lane.settle());
  await withFullPipelines(lanes, firstLeader(stage), waitForTimeouts);
  await settle();
  for (const gateway of cluster.of('gateway')) {
    await withFullPipelines(lanes, firstLeader(stage), () => cluster.kill(gateway));
    await settle();
    await cluster.startNode(gateway);
  }
  const leader = firstLeader(stage);
  await withFullPipelines(lanes, leader, () => cluster.kill(leader));
  await settle();
  await cluster.startNode(leader);
}

/** A second member joins and leaves. Clean handovers repeat no record. */
async function rebalance(stage: Stage): Promise<void> {
  await inEach(stage, async (lane) => {
    const [first] = lane.members;
    assert(first !== undefined);
    const [repeated, revoked] = [lane.repeated, first.count('revoked')];
    const joined = lane.join(lane.driver);
    const [second] = joined;
    await Promise.all([
      lane.produce(stage.records, { intervalMs: 20 }),
      waitFor('the partitions to be shared', () => first.owned.size === 1 && second.owned.size === 1),
    ]);
    assert(first.count('revoked') > revoked, 'the first member did not report a revocation');
    await Promise.all([lane.produce(stage.records, { intervalMs: 20 }), ...joined.map((run) => lane.driver.stop(run))]);
    await waitFor('the partitions to return', () => first.owned.size === PARTITIONS);
    await lane.settle();
    assert.equal(lane.repeated, repeated, 'the rebalances repeated records');
  });
}

/** A handler outlasts its lock and three heartbeats, and keeps its record. Failed records become dead letters. */
async function slowHandler(stage: Stage): Promise<void> {
  await inEach(stage, async (lane) => {
    const { driver } = lane;
    const [topic, failing] = [`${lane.name}.slow`, `${lane.name}.failing`];
    await lane.createTopics([topic, `${topic}.dead`, failing, `${failing}.dead`], 1);
    const records = { op: 'produce', first: 0, keys: 3, padding: 0, intervalMs: 0 } as const;
    await Promise.all([
      driver.call({ ...records, topic, count: 1 }),
      driver.call({ ...records, topic: failing, count: 3 }),
    ]);
    const work = { op: 'work', concurrency: 2, deliveryLimit: 3 } as const;
    const member = driver.start({ op: 'consume', topic, group: `${topic}-group`, delayMs: 5_000 });
    const slow = driver.start({ ...work, topic, group: topic, delayMs: 5_000, lockMs: 3_000 });
    const fast = driver.start({
      ...work,
      topic: failing,
      group: failing,
      delayMs: 0,
      lockMs: 30_000,
      failOn: 1,
      rejectOn: 2,
    });
    const letters = await follow(stage.observer, `${failing}.dead`, 1);
    await waitFor('the slow records and the dead letters', async () => {
      if ([member, slow, fast].some((run) => run.isDone)) throw new Error('a consumer ended by itself');
      if (member.numbers.length === 0 || slow.numbers.length === 0 || letters.length < 2) return false;
      const [queue] = await stage.observer.admin().shareGroups().describe([topic]);
      return queue?.partitions[0]?.depth === 0;
    });
    await Promise.all([member, slow, fast].map((run) => driver.stop(run)));
    const lag = await driver.call({ op: 'lag', group: `${topic}-group` });
    assert.deepEqual(
      {
        member: member.numbers,
        lost: member.count('lost'),
        lag: lag.events[0]?.total,
        slow: slow.numbers,
        fast: fast.numbers.sort(),
        letters: letters.sort(),
      },
      { member: [0], lost: 0, lag: 0, slow: [0], fast: [0, 1, 1, 1, 2], letters: ['1', '2'] },
    );
  });
}

/** Every operation fails with the authentication error instead of retrying. The right password works. */
async function wrongCredentials(stage: Stage): Promise<void> {
  const server = await Server.start({
    dataDir: path.join(stage.directory, 'secured'),
    set: {
      'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
      'sasl.jaas.config': 'PlainLoginModule required username="admin" password="secret" user_admin="secret";',
    },
  });
  const security = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'admin', 'sasl.password': 'secret' };
  const admin = new BarnabasClient({ bootstrap: server.bootstrap, security });
  await admin.admin().users().setPassword('ann', 'secret');
  await admin.close();
  const proxy = await startProxy('nginx', stage.directory, [server.bootstrap]);
  await inEach(stage, async (lane) => {
    const topic = lane.name;
    const addresses = [lane.options.route === 'nginx' ? proxy.address : server.bootstrap];
    const produce: Command = { op: 'produce', topic, first: 0, count: 1, keys: 1, padding: 0, intervalMs: 0 };
    const commands: Command[] = [
      produce,
      { op: 'ping' },
      { op: 'createTopic', topic, partitions: 1, replicationFactor: 1 },
      { op: 'consume', topic, delayMs: 0 },
      { op: 'consume', topic, group: topic, delayMs: 0 },
      { op: 'work', topic, group: topic, concurrency: 1, delayMs: 0, lockMs: 30_000, deliveryLimit: 1 },
      { op: 'transform', topic, to: 'out', group: topic },
    ];
    for (const password of ['guess', 'secret']) {
      const driver = lane.newDriver();
      await driver.call({
        op: 'connect',
        addresses,
        requestTimeoutMs: REQUEST_TIMEOUT_MS,
        mechanism: 'SCRAM-SHA-512',
        username: 'ann',
        password,
      });
      if (password === 'secret') await Promise.all([driver.call(produce), driver.call({ op: 'ping' })]);
      else {
        const runs = commands.map((command) => driver.start(command));
        await waitFor('the operations to fail', () => runs.every(({ end }) => end !== undefined));
        for (const { command, end } of runs)
          assert.equal(end?.code, 'SASL_AUTHENTICATION_FAILED', `${command.op}: ${JSON.stringify(end)}`);
      }
      driver.signal('SIGKILL');
    }
  });
  proxy.stop();
  await server.stop();
}

/** More bytes than nginx allows for one request: at once, and then on a producer's stream. */
async function largeWrites(stage: Stage): Promise<void> {
  await inEach(stage, async (lane) => {
    await lane.produce(25, { padding: 100_000 });
    await lane.produce(100, { padding: 30_000, intervalMs: 20 });
    await lane.settle();
  });
}

/** More acknowledgements than nginx allows for one stream. Renewing the streams repeats no job. */
async function manyRecords(stage: Stage): Promise<void> {
  await inEach(stage, async (lane) => {
    const jobs = () => lane.workers.reduce((sum, worker) => sum + worker.numbers.length, 0);
    const before = jobs();
    for (let round = 0; round < 5; round++) {
      await lane.produce(5_000);
      await lane.settle();
    }
    assert.equal(jobs() - before, 25_000);
  });
}

/** Longer than nginx's 60 s timeouts. */
async function idle(stage: Stage): Promise<void> {
  await sleep(70_000);
  await underLoad(stage, async () => {});
}

/** A second process gets half of the work and is killed. */
async function clientKilled(stage: Stage): Promise<void> {
  const kills: (() => void)[] = [];
  await inEach(stage, async (lane) => {
    const driver = lane.newDriver();
    await lane.connect(driver);
    const runs = lane.join(driver);
    await waitFor('the second process to get a partition', () => runs[0].owned.size > 0);
    lane.excuse(runs);
    kills.push(() => driver.signal('SIGKILL'));
  });
  await underLoad(stage, async () => kills.forEach((kill) => kill()));
}

/** SIGTERM commits everything and leaves the groups. This ends the lanes, so it comes last. */
export async function sigterm(stage: Stage): Promise<void> {
  await inEach(stage, async (lane) => {
    await lane.produce(5);
    await lane.settle();
    lane.driver.signal('SIGTERM');
    assert.equal(await lane.driver.exited, 0);
    await lane.settle();
    const groups = await stage.observer.admin().groupLag([`${lane.name}-group`, `${lane.name}-transform`]);
    for (const { members, partitions } of groups) {
      assert.deepEqual({ members, lag: partitions.map(({ lag }) => lag) }, { members: [], lag: [0, 0] });
    }
  });
}

/** Runs a scenario that does not depend on the route once for each library. */
function inEachLibrary(step: (lane: Lane, all: readonly Lane[]) => Promise<void>): (stage: Stage) => Promise<void> {
  return (stage) => {
    const lanes = stage.lanes.filter(({ options }) => options.route === stage.lanes[0]?.options.route);
    return inEach({ lanes }, (lane) => step(lane, lanes));
  };
}

async function seededCommitRule(stage: Stage): Promise<void> {
  for (const seed of stage.seeds) {
    const steps: string[] = [];
    await inEachLibrary(
      async (lane) => void steps.push(...(await commitRule(lane, seed, stylesOf(lane), stage.stepCount))),
    )(stage);
    const counts = ['return', 'fail', 'commit', 'outside-commit', 'join', 'close'].map(
      (action) => `${steps.filter((step) => step.startsWith(action)).length} ${action}`,
    );
    console.log(`        seed ${seed}: ${counts.join(', ')}`);
  }
}

export const SHORT_SCENARIOS = {
  ping: (stage: Stage) => inEach(stage, async ({ driver }) => void (await driver.call({ op: 'ping' }))),
  rebalance,
  batches: (stage: Stage) => inEach(stage, batches),
  'manual-commits': (stage: Stage) => inEach(stage, manualCommits),
  filters: (stage: Stage) => inEach(stage, filters),
  'request-reply': inEachLibrary(requestReply),
  'conditional-appends': inEachLibrary(conditionalAppends),
  patterns: inEachLibrary(patterns),
  compression: (stage: Stage) => inEach(stage, compression),
  'concurrent-handlers': inEachLibrary(concurrentHandlers),
  'slow-key': inEachLibrary(slowKey),
  closing: inEachLibrary((lane) => closing(lane)),
  'commit-rule': seededCommitRule,
  'commit-rule-injected-bug': ({ lanes }: Stage) => inEach({ lanes: lanes.slice(-1) }, commitRuleWithInjectedBug),
  'slow-handler': slowHandler,
  'large-writes': largeWrites,
  'wrong-credentials': wrongCredentials,
  'gateway-killed': gatewayKilled,
  'gateway-frozen': gatewayFrozen,
  'leader-change': leaderChange,
};

export const SCENARIOS = {
  'oversized-record': (stage: Stage) =>
    inEach(stage, (lane) => oversizedRecord(lane, stage.cluster.bootstrap[0] ?? '')),
  'many-records': manyRecords,
  idle,
  'pipelined-failures': pipelinedFailures,
  'client-killed': clientKilled,
  'request-failures': inEachLibrary(requestFailures),
  ...SHORT_SCENARIOS,
};
