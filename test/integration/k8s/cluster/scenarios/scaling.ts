/** Adds and removes pods, by `helm upgrade` and by `helm rollback`. */
import assert from 'node:assert/strict';
import type { ClusterDescription, TopicDescription } from '@barnabas/client';
import type { Release } from '../release.js';
import type { Context } from './scenario.js';

/** With one replica of each partition, this topic is lost if a broker is removed before it is drained. */
const TOPIC = 'unreplicated';
const PARTITIONS = 4;

async function expectBrokers(release: Release, count: number): Promise<void> {
  assert.equal((await release.pods('broker')).length, count, 'broker pods');
  assert.equal(
    (await release.json<ClusterDescription>('cluster describe')).brokers.length,
    count,
    'registered brokers',
  );
}

async function grow({ release, load }: Context): Promise<void> {
  await release.upgrade({ 'broker.replicas': 4, 'gateway.replicas': 3 });
  await expectBrokers(release, 4);
  await release.cli('rebalance --measure-ms 0');
  await release.cli(`topics create ${TOPIC} --partitions ${PARTITIONS} --replication-factor 1`);
  const [topic] = await release.json<readonly TopicDescription[]>(`topics describe ${TOPIC}`);
  const partition = topic?.partitions.findIndex(({ replicas }) => replicas.includes(3)) ?? -1;
  assert.notEqual(partition, -1, 'The new broker must have a partition');
  await release.cli(`produce ${TOPIC} --partition ${partition}`, 'only copy\n');
  await load.check('scale up and rebalance');
}

async function expectDrained(release: Release): Promise<void> {
  await expectBrokers(release, 3);
  assert.match(await release.cli(`consume ${TOPIC} --from-beginning --max-messages 1 --timeout-ms 60000`), /only copy/);
  await release.cli(`topics delete ${TOPIC}`);
}

export async function scale(context: Context): Promise<void> {
  const { namespace, release, load } = context;
  await release.upgrade({ shrinkPolicy: true });
  await grow(context);
  const unguarded = namespace.kubectl('scale', `statefulset/${release.name}-broker`, '--replicas=3');
  await assert.rejects(unguarded, /First lower the count with helm upgrade/);
  await release.upgrade({ 'broker.replicas': 3, 'gateway.replicas': 2 });
  await expectDrained(release);
  await release.upgrade({ shrinkPolicy: false });
  await load.check('scale down');
}

export async function controllers({ namespace, release, load }: Context): Promise<void> {
  await release.upgrade({ 'controller.replicas': 5 });
  for (const id of [3, 4]) await release.cli(`quorum add-voter ${id}`);
  await load.check('five controllers');
  await assert.rejects(release.upgrade({ 'controller.replicas': 3 }));
  assert.match(await namespace.kubectl('logs', `job/${release.name}-broker-empty`), /remove-voter 3/);
  for (const id of [3, 4]) await release.cli(`quorum remove-voter ${id}`);
  await release.upgrade({ 'controller.replicas': 3 });
  assert.equal((await release.pods('controller')).length, 3, 'controller pods');
  await load.check('three controllers');
}

export async function rollback(context: Context): Promise<void> {
  const { release, load } = context;
  const smaller = await release.revision();
  await release.upgrade({ 'broker.replicas': 4 });
  const larger = await release.revision();
  await release.cli('topics create wide --partitions 1 --replication-factor 4');
  await assert.rejects(release.rollback(smaller));
  await release.rollback(larger);
  const { brokers } = await release.json<ClusterDescription>('cluster describe');
  assert.equal(brokers.filter(({ decommissioning }) => !decommissioning).length, 4, 'The drain must be cancelled');
  await release.cli('topics delete wide');
  await grow(context);
  await release.rollback(smaller);
  await expectDrained(release);
  await load.check('rollback to fewer brokers');
}
