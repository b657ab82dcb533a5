/** A follower and a controller client, while a controller vanishes without resetting its connections. */
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import { HealthDefinition, rejectAll, service } from '@barnabas/rpc';
import type { Channel, Connector, ResponseStream } from '@barnabas/rpc';
import { TestNetwork } from '../testing/test-network.js';
import { ControllerClient } from './controller-client.js';
import { ControllerDirectory } from './controller-directory.js';
import { MetadataFollower } from './metadata-follower.js';

const voters = [1, 2, 3].map((id) => ({ id, host: 'controller', port: id }));

let network: TestNetwork;
let follower: MetadataFollower;
let client: ControllerClient;
let silent: Set<number>;
let streams: { id: number; stream: ResponseStream<internal.FollowMetadataResponse> }[];
let disconnected: string[];

/** A health check of a silent controller times out in virtual time. */
function channelTo(address: string): Channel {
  const channel = network.connector.channel(address);
  const check = (_request: unknown, { timeoutMs }: { timeoutMs: number }) =>
    new Promise((resolve, reject) => {
      if (!silent.has(Number(address.split(':')[1]))) resolve({});
      else network.time.after(timeoutMs, () => reject(new BarnabasError('REQUEST_TIMED_OUT', 'silent')));
    });
  return {
    address,
    client: (definition) =>
      (definition as unknown) === HealthDefinition ? ({ check } as never) : channel.client(definition),
    disconnect: () => void disconnected.push(address),
    close() {},
  };
}

beforeEach(async () => {
  network = new TestNetwork();
  silent = new Set();
  streams = [];
  disconnected = [];
  for (const { id } of voters) {
    network.serve(
      `controller:${id}`,
      service(internal.ControllerServiceDefinition, {
        ...rejectAll(internal.ControllerServiceDefinition),
        followMetadata(_request, stream) {
          stream.handle({ onMessage() {}, onClose() {} });
          streams.push({ id, stream });
        },
      }),
      service(v1.AdminServiceDefinition, {
        ...rejectAll(v1.AdminServiceDefinition),
        createTopics: async () => ({ results: [], metadataOffset: id }),
      }),
    );
  }
  const connector: Connector = { channel: channelTo, close() {} };
  const parts = { connector, controllers: new ControllerDirectory(voters), ...network.environment };
  follower = new MetadataFollower({ ...parts, nodeId: 5 });
  client = new ControllerClient(parts);
  follower.start();
  await network.settle();
});

afterEach(() => {
  follower.stop();
  network.close();
});

const followed = () => streams.at(-1)?.id as number;
const after = (id: number, steps = 1) => ((id + steps - 1) % 3) + 1;

async function advance(ms: number, onStep = () => {}): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    onStep();
    network.time.advance(100);
    await network.settle();
  }
}

function announce(leaderId: number): Promise<void> {
  streams.at(-1)?.stream.write({ clusterId: 'cluster', leaderId, voters: [], part: undefined });
  return network.settle();
}

test('the follower leaves a silent controller for one that responds, within 3 s', async () => {
  const first = followed();
  silent = new Set([first, after(first)]);
  await advance(2_500);
  expect(streams.map(({ id }) => id)).toEqual([first, after(first, 2)]);
  expect(disconnected).toEqual([]);
});

test('the follower stays with a controller that is idle, or silent while all others are', async () => {
  await advance(5_000);
  silent = new Set([1, 2, 3]);
  await advance(10_000);
  expect(streams).toHaveLength(1);
});

test('the follower stays with a controller whose messages delay the probe', async () => {
  silent.add(followed());
  await advance(5_000, () => void announce(1));
  expect(streams).toHaveLength(1);
});

test('the follower settles on a slow link, where every stream delays the probe and messages are 5 s apart', async () => {
  let [count, sinceMs] = [0, 0];
  const onStep = () => {
    silent = new Set([followed()]);
    if (count !== streams.length) [count, sinceMs] = [streams.length, 0];
    if ((sinceMs += 100) % 5_000 === 0) void announce(1);
  };
  await advance(40_000, onStep);
  expect(streams).toHaveLength(3);
});

test.each([true, false])('a former active controller is disconnected only if it is silent (%s)', async (isSilent) => {
  const former = after(followed());
  await announce(former);
  if (isSilent) silent.add(former);
  await advance(3_000);
  expect(disconnected).toEqual([]);
  await announce(followed());
  await advance(1_100);
  expect(disconnected).toEqual(isSilent ? [`controller:${former}`] : []);
});

test('calls go to the active controller that the metadata stream names', async () => {
  const targets = [];
  for (const leaderId of [2, 3, 1]) {
    await announce(leaderId);
    targets.push((await client.createTopics(v1.CreateTopicsRequest.create({}))).metadataOffset);
  }
  expect(targets).toEqual([2, 3, 1]);
});
