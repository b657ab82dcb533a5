/**
 * Clients call through two gateways while the server is down, and while a gateway and brokers are killed.
 *
 *   Go server -> no server, and the replies' leader is killed -> Python server -> a gateway and the coordinator are killed
 */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { REQUEST_HEADERS, replyTopicOf, SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import { reservePort } from '../../support/ports.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { readLog } from '../../support/read-log.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import { requireTools } from '../../support/tools.js';
import { until, waitFor } from '../../support/until.js';
import { clock } from '../chaos/inject-faults.js';
import { check } from './checker.js';
import { goProgram, javaClient, pythonServer, Running } from './programs.js';
import { depthOf, groupOf, register, report, SERVICE, untilDelivered } from './service.js';

export interface OutageOptions {
  readonly dataDir: string;
  readonly outageMs: number;
  /** Omits Java, grpcurl and the kill during the outage. */
  readonly isShort: boolean;
}

const CUSTOMERS_PER_CLIENT = 16;
const ENDLESS = '1000000000';
const SETTINGS = {
  ...NO_BROKER_TIMEOUTS,
  'num.partitions': 6,
  'default.replication.factor': 3,
  'min.insync.replicas': 2,
  'share.coordinator.state.topic.num.partitions': 3,
};

export async function runOutage({ dataDir, outageMs, isShort }: OutageOptions): Promise<boolean> {
  const [go, python, java] = [goProgram(), pythonServer(), isShort ? undefined : javaClient()];
  if (!isShort) requireTools('grpcurl');
  const startedMs = performance.now();
  const log = (text: string): void => console.log(`${clock(startedMs)} ${text}`);
  const problems: string[] = [];
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 2 },
    dataDir,
    set: SETTINGS,
    logLevel: 'info',
    isDirect: true,
    onUnexpectedExit: (node, how) => problems.push(`${node.name} ${how}`),
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap });
  const acknowledged: string[] = [];
  const arrived: string[] = [];
  const completed = new Map<string, number>();
  const onArrival = (line: string): void => void arrived.push(line);
  const onAcknowledged = (line: string): void => {
    acknowledged.push(line);
    const [, customer = '', number] = line.split(' ');
    completed.set(customer, Number(number));
  };
  const leadersOf = async (topic: string): Promise<number[]> =>
    (await client.admin().describeTopics([topic])).flatMap(({ partitions }) => partitions.map(({ leader }) => leader));
  const kill = async (node: ClusterNode | undefined, role: string): Promise<void> => {
    if (node === undefined) throw new Error(`Cannot find ${role}.`);
    log(`killing ${node.name}, ${role}`);
    await cluster.kill(node);
  };

  try {
    const target = `127.0.0.1:${await reservePort()}`;
    await register(cluster.bootstrap.join(','), target);
    for (const gateway of cluster.bootstrap) await untilServed(gateway);
    let server = new Running([go, 'server', target], onArrival);
    const load = [cluster.bootstrap.join(','), String(CUSTOMERS_PER_CLIENT), ENDLESS];
    const clients = [new Running([go, 'client', ...load, 'go'], onAcknowledged)];
    if (java !== undefined) clients.push(new Running([...java, ...load], onAcknowledged));
    /** Six calls include one with a response, so a call that hangs cannot go unnoticed. */
    const untilAllProgress = (): Promise<void> => {
      const before = new Map(completed);
      const count = () =>
        [...completed].reduce((sum, [key, number]) => sum + Math.min(6, number - (before.get(key) ?? 0)), 0);
      const all = 6 * clients.length * CUSTOMERS_PER_CLIENT;
      return waitFor('every customer to complete more calls', () => count() === all, {
        timeoutMs: 90_000,
        progress: count,
      });
    };
    await untilAllProgress();

    log('killing the Go server');
    await server.kill();
    const outage = sleep(outageMs);
    if (!isShort) {
      await sleep(outageMs / 3);
      const [leader = -1] = await leadersOf(replyTopicOf(SERVICE));
      await kill(cluster.broker(leader), 'the leader of the reply topic');
      await sleep(outageMs / 6);
      await cluster.startAll();
    }
    await outage;
    await waitFor('one-way calls to accumulate', async () => (await depthOf(client)) > 4 * completed.size);
    const depth = await depthOf(client);
    const { coordinatorId } = await groupOf(client);
    if (!(await leadersOf(SERVICE)).includes(coordinatorId)) problems.push('the coordinator leads no partition');
    await until(
      async () =>
        (await client.admin().describeTopics([SERVICE, replyTopicOf(SERVICE), SHARE_GROUP_STATE_TOPIC])).every(
          ({ partitions }) => partitions.every(({ isr }) => isr.length === 3),
        ),
      { what: 'all replicas to be in sync', intervalMs: 200 },
    );
    log(`starting the Python server; ${depth} calls are waiting`);
    const resumedAt = arrived.length;
    server = new Running([...python, target], onArrival);
    await until(() => arrived.length > resumedAt + depth / 4, 'deliveries to resume');
    await kill(cluster.of('gateway')[0], 'a gateway that is delivering');
    await kill(cluster.broker(coordinatorId), 'the coordinator and a leader of the topic');
    await untilAllProgress();
    log('every customer has continued');
    if (!isShort) {
      await cluster.startAll();
      await untilAllProgress();
    }
    await Promise.all(clients.map((one) => one.kill()));
    if (!isShort) acknowledged.push(...(await callByReflection(cluster.bootstrap[0] ?? '')));
    await untilDelivered(client, () => arrived.length);
    log('all calls are delivered');
    await server.kill();

    const stored = (await readLog(client, SERVICE)).flatMap(({ headers }) => headers);
    const storedIds = stored.filter(({ key }) => key === REQUEST_HEADERS.callId).map(({ value }) => String(value));
    if (storedIds.length === 0) problems.push('no stored call has the id of an idempotency key');
    const deadLetters = (await readLog(client, `${SERVICE}.dead`)).map(({ headers }) =>
      headers.map(({ key, value }) => `${key}=${String(value)}`).join(' '),
    );
    const history = { acknowledged, arrived, storedIds, deadLetters };
    const retries = clients.flatMap(({ errors }) => errors.filter((line) => line.startsWith('Retrying')));
    writeFileSync(path.join(dataDir, 'history.json'), JSON.stringify({ ...history, retries }, undefined, 1));
    const { anomalies, duplicates, lateDuplicates } = check(history);
    const quotes = acknowledged.filter((line) => line.startsWith('Quote')).length;
    log(`${acknowledged.length} calls acknowledged, ${quotes} with a response, after ${retries.length} retries`);
    log(`${duplicates} duplicate deliveries, ${lateDuplicates} of them after a later call of the same key`);
    return report([...problems, ...anomalies]);
  } finally {
    await client.close(0);
    await cluster.close();
  }
}

/** A gateway learns of a registration shortly after it has been made on another. */
async function untilServed(bootstrap: string): Promise<void> {
  const client = new BarnabasClient({ bootstrap });
  await until(async () => (await client.admin().calls().listServices()).length > 0).finally(() => client.close(0));
}

/** Calls both methods with grpcurl, which has no .proto file. Returns the lines that a client would print. */
async function callByReflection(gateway: string): Promise<string[]> {
  const call = async (method: string, number: number): Promise<string> => {
    const request = JSON.stringify({ customer_id: 'grpcurl', number });
    const args = ['-plaintext', '-max-time', '90', '-d', request, gateway, `${SERVICE}/${method}`];
    return (await promisify(execFile)('grpcurl', args)).stdout;
  };
  await call('Place', 1);
  const price = JSON.parse(await call('Quote', 2)) as Record<string, unknown>;
  return ['Place grpcurl 1', `Quote grpcurl 2 -> ${Object.values(price).join(' ')}`];
}
