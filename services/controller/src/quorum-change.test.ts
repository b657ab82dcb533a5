/**
 * Quorum membership changes on real Raft in one process. The quorum grows from one controller to three,
 * and then loses the first one. Clients that were configured with only that controller keep working.
 */
import { systemClock } from '@barnabas/common/node';
import { ControllerClient, ControllerDirectory, MetadataFollower } from '@barnabas/metadata/follower';
import { v1 } from '@barnabas/protocol';
import { createConnector, LocalNetwork } from '@barnabas/rpc';
import type { Connector, Role } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import { until } from '../../../test/support/until.js';
import { controllerConfig, controllerIdentity, createController } from './index.js';
import { environmentFor } from './test-kit/cluster.js';

const HOST = '127.0.0.1';
const environment = environmentFor(systemClock);
const CLUSTER_ID = 'CCCCCCCCQAAAgAAAAAAAAA';
const FIRST = { id: 1, host: HOST, port: 1 };

let local: LocalNetwork;
let connector: Connector;
let store: MemoryStoreFactory;
let running: Map<number, Role>;
/** The port of each controller, which a test may change. */
let ports: Map<number, number>;
const ends: (() => void)[] = [];

const addressOf = (id: number) => `${HOST}:${ports.get(id) ?? id}`;

async function start(id: number, values: Readonly<Record<string, unknown>> = {}, disk = `controller-${id}`) {
  const config = controllerConfig.parse({
    'node.id': id,
    'cluster.id': CLUSTER_ID,
    'controller.quorum.election.timeout.ms': 150,
    'metadata.log.dir': disk,
    ...values,
  });
  const role = createController({ config, environment, connector, store });
  local.register(addressOf(id), role.services);
  running.set(id, role);
  await role.start({ host: HOST, port: ports.get(id) ?? id });
}

async function stop(id: number): Promise<void> {
  await running.get(id)?.stop(0);
  running.delete(id);
  local.unregister(addressOf(id));
}

const JOINING = { 'controller.quorum.bootstrap.servers': `${HOST}:1` };

/** Polls DescribeQuorum until the condition holds. */
const quorumWhen = (client: ControllerClient, holds: (quorum: v1.DescribeQuorumResponse) => boolean) =>
  until(async () => {
    const quorum = await client.describeQuorum({});
    return holds(quorum) && quorum;
  }, holds.toString());

const add = (client: ControllerClient, id: number, change: Partial<v1.AddVoterRequest> = {}) =>
  client.addVoter({ id, directoryId: '', host: '', port: 0, timeoutMs: 20_000, ...change });
const remove = (client: ControllerClient, id: number, directoryId = '') =>
  client.removeVoter({ id, directoryId, timeoutMs: 20_000 });
const idsOf = (replicas: readonly v1.QuorumReplica[]) => replicas.map(({ id }) => id).sort();

function clientOf(controllers = new ControllerDirectory([FIRST])): ControllerClient {
  return new ControllerClient({ connector, controllers, ...environment });
}

beforeEach(async () => {
  local = new LocalNetwork();
  connector = createConnector({ local });
  store = new MemoryStoreFactory();
  running = new Map();
  ports = new Map();
  await start(1);
});

afterEach(async () => {
  for (const end of ends.splice(0)) end();
  await Promise.all([...running.keys()].map(stop));
  connector.close();
});

async function grow(client: ControllerClient): Promise<void> {
  for (const id of [2, 3]) {
    await start(id, JOINING);
    await add(client, id);
  }
}

test('the quorum grows to three, and clients configured with only the first controller survive its removal', async () => {
  const controllers = new ControllerDirectory([FIRST]);
  const client = clientOf(controllers);
  const follower = new MetadataFollower({ connector, controllers, nodeId: -1, ...environment });
  follower.start();
  ends.push(() => follower.stop());
  await follower.ready;

  await grow(client);
  const three = await client.describeQuorum({});
  expect([three.clusterId, three.leaderId, idsOf(three.voters), three.observers]).toEqual([
    CLUSTER_ID,
    1,
    [1, 2, 3],
    [],
  ]);
  expect(new Set(three.voters.map(({ directoryId }) => directoryId)).size).toBe(3);
  expect(three.voters.find(({ id }) => id === 1)).toMatchObject({ host: HOST, port: 1, lag: 0, lastContactMs: 0 });

  expect((await client.transferQuorumLeadership({ to: 2, timeoutMs: 20_000 })).leaderId).toBe(2);
  await remove(client, 1);
  const two = await quorumWhen(client, ({ leaderId }) => leaderId === 2);
  expect(idsOf(two.voters)).toEqual([2, 3]);
  await stop(1);

  // Neither the client nor the follower was configured with controller 2 or 3.
  const update = { resources: [], validateOnly: false };
  expect((await client.incrementalAlterConfigs(update)).results).toEqual([]);
  const key = { resource: { type: v1.ConfigResourceType.BROKER, name: '' }, ops: [] };
  const ops = [{ key: 'log.retention.ms', type: v1.AlterConfigOpType.SET, value: '5' }];
  const { metadataOffset } = await client.incrementalAlterConfigs({ ...update, resources: [{ ...key, ops }] });
  expect(await follower.waitFor((image) => image.offset >= metadataOffset, 20_000)).toBe(true);
  expect(controllers.voters.map(({ id }) => id).sort()).toEqual([2, 3]);
});

test('a controller with a new disk replaces its former self, and can then be removed and added again', async () => {
  const client = clientOf();
  await grow(client);
  const before = await client.describeQuorum({});
  const lost = before.voters.find(({ id }) => id === 3)?.directoryId ?? '';
  await stop(3);
  await start(3, JOINING, 'a-new-disk');
  const fresh = (await client.describeQuorum({})).voters.find(({ id }) => id === 3)?.directoryId ?? lost;
  expect(fresh).not.toBe(lost);
  await remove(client, 3);
  await add(client, 3, { directoryId: fresh });
  const { voters } = await client.describeQuorum({});
  expect(voters.map(({ directoryId }) => directoryId)).toContain(fresh);
  expect(voters.map(({ directoryId }) => directoryId)).not.toContain(lost);
});

test('only the leader handles quorum requests, and it rejects invalid voter changes', async () => {
  const client = clientOf();
  await grow(client);
  const follower = connector.channel(addressOf(3)).client(v1.AdminServiceDefinition);
  for (const request of [
    follower.describeQuorum({}),
    follower.addVoter({ id: 9, directoryId: '', host: '', port: 0, timeoutMs: 0 }),
    follower.removeVoter({ id: 3, directoryId: '', timeoutMs: 0 }),
    follower.transferQuorumLeadership({ to: 3, timeoutMs: 0 }),
  ]) {
    await expect(request).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
  }
  await expect(add(client, 2)).rejects.toMatchObject({ errorName: 'DUPLICATE_VOTER' });
  await expect(add(client, 9)).rejects.toMatchObject({ errorName: 'VOTER_NOT_FOUND' });
  await expect(add(client, 9, { host: 'somewhere' })).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  await expect(remove(client, 9)).rejects.toMatchObject({ errorName: 'VOTER_NOT_FOUND' });
  await remove(client, 3);
  await remove(client, 2);
  await expect(remove(client, 1)).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test('a controller that restarts on another port updates its voter endpoint', async () => {
  const client = clientOf();
  await stop(1);
  ports.set(1, 4711);
  await start(1, { 'controller.quorum.voters': `1@${HOST}:4711` });
  const moved = clientOf(new ControllerDirectory([{ ...FIRST, port: 4711 }]));
  const { voters } = await quorumWhen(moved, (quorum) => quorum.voters[0]?.port === 4711);
  expect(voters).toHaveLength(1);
  await expect(client.describeQuorum({}, { timeoutMs: 1 })).rejects.toThrow();
});

test('rejects a controller from another cluster', async () => {
  const client = clientOf();
  const foreign = start(2, { ...JOINING, 'cluster.id': 'DDDDDDDDQAAAgAAAAAAAAA' });
  const rejected = expect(foreign).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
  await until(() => controllerIdentity(store, 'controller-2'), { what: 'the disk to be formatted', retryErrors: true });
  await expect(add(client, 2)).rejects.toMatchObject({ errorName: 'VOTER_NOT_FOUND' });
  await stop(2);
  await rejected;
  // Its disk cannot be reused for this cluster either.
  await expect(start(2, JOINING)).rejects.toMatchObject({ errorName: 'INCONSISTENT_CLUSTER_ID' });
});
