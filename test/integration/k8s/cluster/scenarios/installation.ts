/** Checks that each part of a newly installed release works. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { Kafka, logLevel } from 'kafkajs';
import { waitFor } from '../../../../support/until.js';
import { POLLING } from '../release.js';
import type { Release } from '../release.js';
import type { Context } from './scenario.js';

export async function helmTest({ namespace, name }: Release): Promise<void> {
  assert.match(await namespace.helm('test', name, '--logs'), /Produced a record and consumed it successfully/);
}

/** Creates a connector that copies a file of the image to a topic of the same name, and returns that name. */
export async function startConnector(release: Release): Promise<string> {
  const name = `lines-${randomUUID().slice(0, 6)}`;
  await release.cli(`topics create ${name} --partitions 1`);
  const settings = `--set connector.class=FileSourceConnector --set files=/app/package.json --set topic=${name}`;
  await release.cli(`connect create ${name} ${settings}`);
  assert.match(await release.cli(`consume ${name} --from-beginning --max-messages 2 --timeout-ms 120000`), /barnabas/);
  return name;
}

export function waitForTask(release: Release, connector: string): Promise<void> {
  const isRunning = async () => {
    const { tasks } = await release.json<{ tasks: readonly { state: string }[] }>(`connect status ${connector}`);
    return tasks[0]?.state === 'RUNNING';
  };
  return waitFor(`the task of ${connector} to run`, isRunning, POLLING);
}

async function checkKafkaListener({ namespace, release }: Context): Promise<void> {
  const pods = await release.pods('broker');
  const ssl = { ca: await namespace.secret('tls', 'ca.crt'), servername: `${pods[0]}.${release.host('broker')}` };
  const password = (await namespace.secret('users', 'users')).slice('admin:'.length).trimEnd();
  const { brokers } = await namespace.withForwardedPort(`${pods[0]}`, 9092, async (port) => {
    const sasl = { mechanism: 'plain' as const, username: 'admin', password };
    const options = { ssl, sasl, connectionTimeout: 30_000, logLevel: logLevel.NOTHING };
    const admin = new Kafka({ brokers: [`127.0.0.1:${port}`], ...options }).admin();
    await admin.connect();
    return admin.describeCluster().finally(() => admin.disconnect());
  });
  const expected = pods.map((pod) => `${pod}.${release.host('broker')}:9092`);
  assert.deepEqual(brokers.map(({ host, port }) => `${host}:${port}`).sort(), expected);
}

export async function install(context: Context): Promise<void> {
  const { namespace, release, load } = context;
  await helmTest(release);
  for (const pod of await release.pods()) {
    const description = await namespace.kubectl('exec', pod, '--', 'barnabas', 'cluster', 'describe');
    assert.match(description, /linux/, "The brokers' rack must be the label of their Kubernetes node");
  }
  await release.cli(`connect delete ${await startConnector(release)}`);
  await checkKafkaListener(context);
  await load.check('helm test, kubectl exec, a connector and a Kafka client');
}
