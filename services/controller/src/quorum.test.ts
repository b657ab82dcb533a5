/** Three controllers over real Raft in one process: followers and callers find the leader. */
import { BUILD_VERSION } from '@barnabas/common/build-info';
import { systemClock } from '@barnabas/common/node';
import { announcedFeatures } from '@barnabas/metadata';
import { ControllerClient, ControllerDirectory, MetadataFollower } from '@barnabas/metadata/follower';
import { internal, v1 } from '@barnabas/protocol';
import { createConnector, LocalNetwork } from '@barnabas/rpc';
import type { Connector, Role } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import { controllerConfig, createController } from './index.js';
import { environmentFor } from './test-kit/cluster.js';

// No server listens on these ports, so calls to a controller that is stopped fail at once.
const HOST = '127.0.0.1';
const voters = [1, 2, 3].map((id) => ({ id, host: HOST, port: id }));
const environment = environmentFor(systemClock);
const CLUSTER_ID = 'CCCCCCCCQAAAgAAAAAAAAA';
const UUID = 'AAAAAAAAQAAAgAAAAAAAAA';

let local: LocalNetwork;
let connector: Connector;
let store: MemoryStoreFactory;
let running: Map<number, Role>;
const ends: (() => void)[] = [];

const addressOf = (id: number) => `${HOST}:${id}`;

async function start(id: number): Promise<void> {
  const config = controllerConfig.parse({
    'node.id': id,
    'cluster.id': CLUSTER_ID,
    'controller.quorum.voters': voters.map((voter) => `${voter.id}@${voter.host}:${voter.port}`).join(','),
    'controller.quorum.election.timeout.ms': 150,
    'metadata.log.dir': `controller-${id}`,
  });
  const role = createController({ config, environment, connector, store });
  local.register(addressOf(id), role.services);
  await role.start({ host: HOST, port: id });
  running.set(id, role);
}

async function stop(id: number): Promise<void> {
  await running.get(id)?.stop(0);
  running.delete(id);
  local.unregister(addressOf(id));
}

async function follow(...ids: number[]): Promise<MetadataFollower> {
  const known = voters.filter((voter) => ids.length === 0 || ids.includes(voter.id));
  const follower = new MetadataFollower({
    connector,
    controllers: new ControllerDirectory(known),
    nodeId: -1,
    ...environment,
  });
  follower.start();
  ends.push(() => follower.stop());
  await follower.ready;
  return follower;
}

function create(client: ControllerClient, name: string): Promise<v1.CreateTopicsResponse> {
  return client.createTopics(v1.CreateTopicsRequest.create({ topics: [v1.NewTopic.create({ name })] }));
}

beforeEach(async () => {
  local = new LocalNetwork();
  connector = createConnector({ local });
  store = new MemoryStoreFactory();
  running = new Map();
  await Promise.all(voters.map(({ id }) => start(id)));
});

afterEach(async () => {
  for (const end of ends.splice(0)) end();
  await Promise.all([...running.keys()].map(stop));
  connector.close();
});

test('metadata survives a leader failover and reaches every controller', async () => {
  const client = new ControllerClient({ connector, controllers: new ControllerDirectory(voters), ...environment });
  const endpoints = [{ name: 'CLIENT', host: 'broker', port: 7700 }];
  const { brokerEpoch } = await client.registerBroker({
    brokerId: 1,
    clusterId: '',
    incarnationId: UUID,
    endpoints,
    rack: '',
    previousBrokerEpoch: -1,
    features: announcedFeatures(),
    flushIntervalMessages: 1,
  });
  const heartbeat = { brokerId: 1, brokerEpoch, metadataOffset: 100, wantFence: false, wantShutDown: false };
  expect(await client.brokerHeartbeat(heartbeat)).toMatchObject({ fenced: false });
  expect((await create(client, 'before')).results[0]?.error).toBeUndefined();

  const follower = await follow();
  const { leaderId } = await client.describeQuorum({});
  await stop(leaderId);
  // The broker continues with the new leader, under the same registration.
  expect(await client.brokerHeartbeat(heartbeat)).toMatchObject({ fenced: false });
  const { metadataOffset, results } = await create(client, 'after');
  expect(results[0]?.error).toBeUndefined();
  expect((await client.describeQuorum({})).leaderId).not.toBe(leaderId);
  expect(await follower.waitFor((image) => image.offset >= metadataOffset, 10_000)).toBe(true);
  expect([...follower.image.topics.idsByName.keys()].sort()).toEqual(['after', 'before']);

  await start(leaderId);
  const images = await Promise.all(
    voters.map(async ({ id }) => {
      const replica = await follow(id);
      expect(await replica.waitFor((image) => image.offset >= metadataOffset, 10_000)).toBe(true);
      return replica.image;
    }),
  );
  for (const image of images) {
    expect(image.clusterId).toBe(CLUSTER_ID);
    expect(image.topics.named('after')).toEqual(follower.image.topics.named('after'));
  }
});

test('a standby controller returns NOT_CONTROLLER with the active controller’s address', async () => {
  const { leaderId } = await new ControllerClient({
    connector,
    controllers: new ControllerDirectory(voters),
    ...environment,
  }).describeQuorum({});
  const leader = await follow().then(async (follower) => {
    await follower.waitFor(() => follower.controllerId !== -1, 10_000);
    return follower.controllerId;
  });
  expect(leaderId === -1 || leaderId === leader).toBe(true);
  const other = voters.find(({ id }) => id !== leader);
  const channel = connector.channel(addressOf(other?.id ?? 0));
  const rejected = expect(channel.client(v1.AdminServiceDefinition).createTopics(v1.CreateTopicsRequest.create({})));
  await rejected.rejects.toMatchObject({
    errorName: 'NOT_CONTROLLER',
    message: expect.stringContaining(`active controller is ${leader} at ${addressOf(leader)}`) as string,
  });
  const quorum = await channel.client(internal.ControllerServiceDefinition).describeQuorum({});
  expect(quorum).toMatchObject({ leaderId: leader, clusterId: CLUSTER_ID });
});

test('DescribeNodes lists the followers of every controller, and no version for a controller that is down', async () => {
  const client = new ControllerClient({ connector, controllers: new ControllerDirectory(voters), ...environment });
  const gateways = voters.map(({ id }) => ({
    role: v1.NodeRole.GATEWAY,
    id: -1,
    address: `g:${id}`,
    version: `${id}`,
  }));
  for (const [index, gateway] of gateways.entries()) {
    const controllers = new ControllerDirectory(voters.slice(index, index + 1));
    const follower = new MetadataFollower({ connector, controllers, nodeId: -1, ...environment });
    follower.start(gateway);
    ends.push(() => follower.stop());
    await follower.ready;
  }
  await follow(1);
  const earlier = { role: v1.NodeRole.GATEWAY, id: -1, address: '', version: '' };
  expect((await client.describeNodes({})).nodes.slice(3)).toEqual([earlier, ...gateways]);

  await stop(3);
  const { nodes } = await client.describeNodes({});
  expect(nodes.slice(0, 3).map(({ version }) => version)).toEqual([BUILD_VERSION, BUILD_VERSION, '']);
});

test('a restarted controller gives a starting gateway or broker no metadata until it has caught up with the quorum', async () => {
  const client = new ControllerClient({ connector, controllers: new ControllerDirectory(voters), ...environment });
  const { metadataOffset } = await create(client, 'before');
  await (await follow(1)).waitFor((image) => image.offset >= metadataOffset, 30_000);
  for (const { id } of voters) await stop(id);
  await start(1);
  const node = { role: v1.NodeRole.GATEWAY, id: -1, address: 'g:1', version: '' };
  const controller = connector.channel(addressOf(1)).client(internal.ControllerServiceDefinition);
  const broker = { ...node, role: v1.NodeRole.BROKER, id: 7 };
  const follows = (node: v1.NodeVersion) =>
    new Promise((resolve) => {
      const stream = controller.followMetadata({ nodeId: node.id, fromOffset: 0, clusterId: '', node });
      stream.handle({ onMessage: resolve, onClose: resolve });
      ends.push(() => stream.cancel());
    });
  for (const outcome of [await follows(node), await follows(broker)])
    expect(outcome).toMatchObject({ errorName: 'NOT_CONTROLLER', message: expect.stringContaining('not caught up') });

  const controllers = new ControllerDirectory(voters.slice(0, 1));
  const gateway = new MetadataFollower({ connector, controllers, nodeId: -1, ...environment });
  gateway.start(node);
  ends.push(() => gateway.stop());
  const first = gateway.ready.then(() => gateway.image);
  await start(2);
  expect((await first).offset).toBeGreaterThanOrEqual(metadataOffset);
});
