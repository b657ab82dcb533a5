/**
 * Runs the conformance scenarios with the TypeScript library against FakeCluster, whose gateway is served on two
 * loopback ports. A scenario must pass unless it is listed here. The arguments select scenarios (default: all).
 */
import assert from 'node:assert/strict';
import { BarnabasClient } from '@barnabas/client';
import { FakeCluster, GATEWAY_ID } from '@barnabas/client/testing';
import { silentLogger } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { serve } from '@barnabas/rpc';
import { chosen, endWith, withDataDirectory } from '../support/suite-helpers.js';
import { Lane } from './library-run.js';
import { SCENARIOS, sigterm } from './scenarios.js';
import type { Stage } from './scenarios.js';
import { driverOf } from './toolchains.js';

type Name = keyof typeof SCENARIOS;

/** These must fail with the error for an unsupported feature. */
const NEED_QUEUES: readonly Name[] = ['slow-handler', 'oversized-record', 'request-failures'];
const NOT_APPLICABLE: Partial<Record<Name, string>> = {
  idle: 'tests nginx',
  'request-reply': 'its queue worker is rejected, so its requests would only time out',
  'many-records': 'tests queues behind nginx',
  'wrong-credentials': 'starts its own server',
  'gateway-frozen': 'suspends a server process',
  'pipelined-failures': 'suspends a server process',
  'client-killed': 'a FakeCluster normally ends with its client, and expires no sessions',
};
const BROKERS = 3;

interface FakeProcess {
  readonly id: number;
  stop(): Promise<void>;
  start(): Promise<void>;
}

async function startGateway(fake: FakeCluster): Promise<FakeProcess & { readonly address: string }> {
  const listen = (port: number) =>
    serve({ listen: { host: '127.0.0.1', port }, services: fake.servicesOf(GATEWAY_ID), logger: silentLogger });
  let server = await listen(0);
  const { port } = server;
  return {
    id: GATEWAY_ID,
    address: `127.0.0.1:${port}`,
    stop: () => server.stop(0),
    start: async () => void (server = await listen(port)),
  };
}

/** A fake cluster has no controller that elects leaders, so stopping a broker moves them. */
function brokerOf(fake: FakeCluster, id: number): FakeProcess {
  return {
    id,
    async stop() {
      fake.stopBroker(id);
      for (const { topic, partition, leader } of fake.replicas.describe([])) {
        if (leader === id) fake.moveLeader(topic, partition, (id % BROKERS) + 1);
      }
    },
    start: async () => fake.startBroker(id),
  };
}

async function runScenario(name: Name, stage: Stage): Promise<string> {
  if (name in NOT_APPLICABLE) return `not applicable: ${NOT_APPLICABLE[name]}`;
  if (!NEED_QUEUES.includes(name)) return SCENARIOS[name](stage).then(() => 'ok');
  await assert.rejects(SCENARIOS[name](stage), /FakeCluster does not support queues/);
  return 'rejected as unsupported';
}

async function main(directory: string): Promise<number> {
  const all = Object.keys(SCENARIOS) as Name[];
  const names = chosen(process.argv.slice(2).join() || all.join(), all, 'scenario');
  const fake = new FakeCluster({ brokers: BROKERS, autoCreateTopics: true, timers: systemTimers });
  const gateways = [await startGateway(fake), await startGateway(fake)];
  const addresses = gateways.map(({ address }) => address);
  const { bootstrap, connector } = fake;
  const observer = new BarnabasClient({ bootstrap, connector, environment: { logger: silentLogger } });
  const program = await driverOf('typescript');
  const lane = new Lane({
    library: 'typescript',
    route: 'direct',
    program,
    addresses,
    logs: directory,
    observer,
    lacksQueues: true,
  });
  // The part of ProcessCluster that the applicable scenarios use.
  const cluster = {
    bootstrap: addresses,
    of: () => gateways,
    broker: (id: number) => brokerOf(fake, id),
    kill: (node: FakeProcess) => node.stop(),
    startNode: (node: FakeProcess) => node.start(),
  } as unknown as Stage['cluster'];
  const stage: Stage = { cluster, observer, lanes: [lane], directory, records: 60, seeds: [1], stepCount: 50 };
  let status = 0;
  try {
    await lane.start();
    await lane.produce(20);
    await lane.settle();
    for (const name of names) {
      const result = await runScenario(name, stage).catch((error: Error) => {
        status = 1;
        return `FAILED ${error.message}`;
      });
      console.log(`${name}: ${result}`);
    }
    await sigterm(stage);
    console.log('sigterm: ok');
    return status;
  } finally {
    lane.kill();
    await observer.close(0);
    await Promise.all(gateways.map((gateway) => gateway.stop()));
    fake.close();
  }
}

endWith(() => withDataDirectory(undefined, 'fake-cluster', main));
