/** DescribeConfigs on the active controller, with a Raft read barrier that the test controls. */
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { RaftNode } from '@barnabas/raft';
import { createConnector, LocalNetwork } from '@barnabas/rpc';
import { controllerConfig, settingsOf } from '../config.js';
import { ControllerRuntime } from '../state-machine/controller-runtime.js';
import { environmentFor } from '../test-kit/cluster.js';
import { adminService } from './admin-service.js';

const ADDRESS = '127.0.0.1:7800';
const BROKER = { type: v1.ConfigResourceType.BROKER, name: '' };
const STATUS: RaftNode['status'] = {
  nodeId: 1,
  role: 'leader',
  term: 1,
  leaderId: 1,
  voters: [],
  observers: [],
  directoryId: '',
  commitIndex: 0,
  appliedIndex: 0,
  lastIndex: 0,
  snapshotIndex: 0,
};

let readBarrier: Deferred<number>;
let runtime: ControllerRuntime;
let faults: Error[];
let connector: ReturnType<typeof createConnector>;

beforeEach(async () => {
  readBarrier = deferred();
  faults = [];
  let index = 0;
  const raft: Partial<RaftNode> = {
    status: STATUS,
    readBarrier: () => readBarrier.promise,
    propose: (commands) => {
      const firstIndex = index + 1;
      runtime.apply(commands.map((command) => ({ index: ++index, term: 1, command: Buffer.from(command) })));
      return Promise.resolve({ firstIndex, lastIndex: index, term: 1 });
    },
  };
  const config = controllerConfig.parse({ 'node.id': 1, 'metadata.log.dir': 'metadata' });
  runtime = new ControllerRuntime({
    settings: settingsOf(config),
    environment: environmentFor(),
    onFault: (fault) => faults.push(fault),
  });
  runtime.attach(raft as RaftNode, { clusterId: 'CCCCCCCCQAAAgAAAAAAAAA' });
  runtime.onLeadership(1);
  await runtime.active;
  const local = new LocalNetwork();
  connector = createConnector({ local });
  local.register(ADDRESS, [
    adminService(
      runtime,
      connector,
      {
        local: { handle: () => ({ disks: [] }) },
        controllers: connector,
        brokers: { connector },
      },
      environmentFor().timers,
    ),
  ]);
});

afterEach(() => {
  runtime.stop();
  connector.close();
  expect(faults).toEqual([]);
});

const admin = () => connector.channel(ADDRESS).client(v1.AdminServiceDefinition);
const describeConfigs = () => admin().describeConfigs(v1.DescribeConfigsRequest.create({ resources: [BROKER] }));
const retention = ({ results }: v1.DescribeConfigsResponse) =>
  results[0]?.entries.find(({ key }) => key === 'log.retention.ms')?.value;

test('a linearizable query waits for the Raft read barrier, and includes writes acknowledged in the meantime', async () => {
  const response = describeConfigs();
  const ops = [{ key: 'log.retention.ms', value: '4711' }];
  const { results } = await admin().incrementalAlterConfigs(
    v1.IncrementalAlterConfigsRequest.create({ resources: [{ resource: BROKER, ops }] }),
  );
  expect(results[0]?.error).toBeUndefined();
  readBarrier.resolve(2);
  expect(retention(await response)).toBe('4711');
});

test('a linearizable query returns NOT_CONTROLLER if the read barrier fails', async () => {
  const rejected = expect(describeConfigs()).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
  readBarrier.reject(new BarnabasError('NOT_CONTROLLER', 'another one leads'));
  await rejected;
});

test('a change that Raft commits after the runtime has stopped is applied without a fault', async () => {
  const raft = runtime.raft as RaftNode;
  const propose = raft.propose.bind(raft);
  raft.propose = (...args) => {
    runtime.stop();
    return propose(...args);
  };
  const { offset } = runtime.timeline.committed;
  const resources = [{ resource: BROKER, ops: [{ key: 'log.retention.ms', value: '4711' }] }];
  await admin().incrementalAlterConfigs(v1.IncrementalAlterConfigsRequest.create({ resources }));
  expect(runtime.timeline.committed.offset).toBeGreaterThan(offset);
});
