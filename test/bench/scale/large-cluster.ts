/**
 * Three controllers and a gateway with stand-in brokers. The cluster is filled with partitions, gets one large topic,
 * loses a zone and then its active controller. Throws if the zone's loss causes an election, or leaves leaders there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '@barnabas/node/free-ports';
import { errorFromProto, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { measureHealthWithoutZone, measureLists } from './large-lists.js';
import type { Gateway } from './large-lists.js';
import type { ProbedNodes } from './probed-nodes.js';
import { rackOf, StandIns } from './stand-ins.js';

const PER_TOPIC = 100;
const PER_REQUEST = 10_000;
const TIMEOUT_MS = 120_000;
const LOST_RACK = rackOf(1);

export interface ClusterSize {
  readonly brokers: number;
  readonly partitions: number;
}

const topicName = (index: number): string => `team.orders.events-${index}`;

export async function measureLargeCluster(nodes: ProbedNodes, size: ClusterSize): Promise<void> {
  const [httpPort = 0, kafkaPort = 0, ...ports] = await freePorts('127.0.0.1', 5);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const quorum = { 'controller.quorum.voters': addresses.map((address, index) => `${index + 1}@${address}`).join() };
  await Promise.all(
    ports.map((port, index) => {
      const args = ['--role', 'controller', '--node-id', `${index + 1}`, '--controller-port', `${port}`];
      return nodes.start(`controller-${index + 1}`, args, quorum);
    }),
  );
  const [standIns, connector] = [new StandIns(addresses), createConnector()];
  const startGateway = async (): Promise<Gateway> => {
    const args = ['--role', 'gateway', '--port', '0', '--http-port', `${httpPort}`, '--kafka-port', `${kafkaPort}`];
    return { address: await nodes.start('gateway', args, quorum), httpPort, kafkaPort };
  };
  try {
    await runSteps({ nodes, standIns, connector, startGateway }, size);
  } finally {
    connector.close();
    await standIns.close();
  }
}

interface Cluster {
  readonly nodes: ProbedNodes;
  readonly standIns: StandIns;
  readonly connector: Connector;
  readonly startGateway: () => Promise<Gateway>;
}

async function runSteps({ nodes, standIns, connector, startGateway }: Cluster, size: ClusterSize): Promise<void> {
  const create = async (names: readonly string[], partitions: number): Promise<void> => {
    const admin = connector.channel((await standIns.quorum()).address).client(v1.AdminServiceDefinition);
    const topics = names.map((name) => ({ name, partitions, replicationFactor: 3 }));
    const request = v1.CreateTopicsRequest.create({ topics, timeoutMs: TIMEOUT_MS });
    const { results } = await admin.createTopics(request, { timeoutMs: TIMEOUT_MS });
    for (const { error } of results) if (error !== undefined) throw errorFromProto(error);
  };
  await standIns.quorum();
  for (let id = 1; id <= size.brokers; id++) await standIns.add(id);
  const topics = Math.ceil(size.partitions / PER_TOPIC);
  await nodes.measure(`creating ${size.partitions} partitions`, 'controller', async () => {
    for (let first = 0; first < topics; first += PER_REQUEST / PER_TOPIC) {
      const length = Math.min(PER_REQUEST / PER_TOPIC, topics - first);
      await create(
        Array.from({ length }, (_, index) => topicName(first + index)),
        PER_TOPIC,
      );
    }
  });
  await nodes.measure('a topic of 10,000 partitions', 'controller', () => create(['large'], PER_REQUEST));
  let gateway: Gateway = { address: '', httpPort: 0, kafkaPort: 0 };
  await nodes.measure('a gateway starts', 'controller', async () => (gateway = await startGateway()));
  await nodes.measure('no change', 'controller', () => sleep(5_000));
  const total = topics * PER_TOPIC + PER_REQUEST;
  await measureLists(nodes, gateway, total);

  const before = await standIns.quorum();
  const metadata = connector.channel(gateway.address).client(v1.MetadataServiceDefinition);
  const names = [...Array.from({ length: topics }, (_, index) => topicName(index)), 'large'];
  let checked = 0;
  await nodes.measure('a zone is lost', 'controller', () => {
    standIns.silentRacks.add(LOST_RACK);
    return nodes.waitFor('all partitions to have leaders in the other zones', async () => {
      for (; checked < names.length; checked += PER_TOPIC) {
        const request = v1.GetMetadataRequest.create({ topics: names.slice(checked, checked + PER_TOPIC) });
        const response = await metadata.getMetadata(request);
        if (response.topics.some(({ error }) => error !== undefined)) throw new Error('The gateway lacks topics.');
        const leaders = response.topics.flatMap(({ partitions }) => partitions.map(({ leader }) => leader));
        if (leaders.some((leader) => leader < 0 || rackOf(leader) === LOST_RACK)) return false;
      }
      return true;
    });
  });
  const after = await standIns.quorum();
  if (after.term !== before.term) throw new Error(`The loss of a zone caused ${after.term - before.term} elections.`);
  await measureHealthWithoutZone(nodes, gateway, total);

  await nodes.kill(`controller-${after.id}`);
  await nodes.measure('the active controller fails', 'controller', async () => {
    let attempt = 0;
    const isCreated = () =>
      create([`after-failover-${attempt++}`], 12).then(
        () => true,
        () => false,
      );
    await nodes.waitFor('the next controller to create a topic', isCreated);
    await sleep(5_000);
  });
}
