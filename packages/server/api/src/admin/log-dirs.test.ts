/** Log directories on an in-process network with a gateway, two brokers, and one broker that is down. */
import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { broker, ScriptedSource, TestNetwork, topic } from '@barnabas/metadata/testing';
import type { AdminController } from '@barnabas/metadata/follower';
import { adminForwarder } from './admin-forwarder.js';

let network: TestNetwork;
let source: ScriptedSource;
let moved: string[];

beforeEach(() => {
  network = new TestNetwork();
  source = new ScriptedSource();
  source.write({ $case: 'clusterId', clusterId: { clusterId: 'cluster' } });
  source.write(broker(1, false), broker(2, false), broker(3, false));
  source.write(...topic('a', 2), ...topic('b', 1));
  moved = [];
});
afterEach(() => network.close());

function serve(address: string, brokerId?: number) {
  const logDirs = brokerId !== undefined && {
    brokerId,
    describe: async (topics: readonly string[]) => [
      {
        path: `/disk-of-${brokerId}`,
        isCordoned: brokerId === 2,
        replicas: topics.map((name) => replica(name, brokerId * 100)),
      },
    ],
    move: ({ topic: name, partition, logDir }: v1.ReplicaLogDir) => {
      if (logDir === '/none') throw new BarnabasError('LOG_DIR_NOT_FOUND', 'not here');
      moved.push(`${name}-${partition}@${brokerId} to ${logDir}`);
      return 'requested' as const;
    },
  };
  const controller = {} as AdminController;
  network.serve(
    address,
    adminForwarder({
      memory: MemoryBudget.unlimited(new VirtualTime()),
      source,
      controller,
      connector: network.connector,
      ...(logDirs && { logDirs }),
    }),
  );
  return network.connector.channel(address).client(v1.AdminServiceDefinition);
}

const replica = (name: string, sizeBytes: number) => ({ topic: name, partition: 0, sizeBytes, isFuture: false });
const codeOf = (error?: v1.Error) => error && v1.ErrorCode[error.code];

test.each([
  ['a gateway', 'node:1', undefined],
  ['a broker', 'broker-1:7701', 1],
])(
  '%s collects the log directories of each broker, and reports brokers that do not respond',
  async (_, address, own) => {
    if (own === undefined) serve('broker-1:7701', 1);
    serve('broker-2:7701', 2);
    const client = serve(address, own);
    const { brokers } = await client.describeLogDirs({ brokerIds: [], topics: ['b'] });
    expect(brokers.map(({ brokerId, logDirs, error }) => [brokerId, logDirs, codeOf(error)])).toEqual([
      [1, [{ path: '/disk-of-1', isCordoned: false, replicas: [replica('b', 100)] }], undefined],
      [2, [{ path: '/disk-of-2', isCordoned: true, replicas: [replica('b', 200)] }], undefined],
      [3, [], 'NETWORK_EXCEPTION'],
    ]);
    const some = await client.describeLogDirs({ brokerIds: [2, 9], topics: [] });
    expect(some.brokers.map(({ brokerId, error }) => [brokerId, codeOf(error)])).toEqual([
      [2, undefined],
      [9, 'BROKER_ID_NOT_REGISTERED'],
    ]);
  },
);

test('each replica move between log directories is sent to its broker, and failures are reported separately', async () => {
  serve('broker-1:7701', 1);
  serve('broker-2:7701', 2);
  const wanted = [
    { topic: 'a', partition: 1, brokerId: 1, logDir: '/x' },
    { topic: 'a', partition: 1, brokerId: 2, logDir: '/none' },
    { topic: 'a', partition: 2, brokerId: 1, logDir: '/x' },
    { topic: 'b', partition: 0, brokerId: 2, logDir: '/y' },
  ];
  const { results } = await serve('node:1').alterReplicaLogDirs({ replicas: wanted });
  expect(results.map((result) => result.replica)).toEqual(wanted);
  expect(results.map(({ error }) => codeOf(error))).toEqual([
    undefined,
    'LOG_DIR_NOT_FOUND',
    'UNKNOWN_TOPIC_OR_PARTITION',
    undefined,
  ]);
  expect(moved.sort()).toEqual(['a-1@1 to /x', 'b-0@2 to /y']);
});

test('the call fails once the replicas of several brokers exceed a message, although each broker fits', async () => {
  serve('broker-1:7701', 1);
  serve('broker-2:7701', 2);
  const gateway = serve('node:1');
  const topics = Array<string>(40).fill('t'.repeat(250_000));
  await expect(gateway.describeLogDirs({ brokerIds: [], topics })).rejects.toThrow('Request fewer brokers or topics');
  expect((await gateway.describeLogDirs({ brokerIds: [2], topics })).brokers[0]?.logDirs[0]?.replicas).toHaveLength(40);
});
