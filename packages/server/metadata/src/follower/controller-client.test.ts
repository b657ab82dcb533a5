import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import type { Handlers } from '@barnabas/rpc';
import { TestNetwork } from '../testing/test-network.js';
import { ControllerClient } from './controller-client.js';
import { ControllerDirectory } from './controller-directory.js';

const voters = [1, 2, 3].map((id) => ({ id, host: 'controller', port: id }));

let network: TestNetwork;
let client: ControllerClient;
let controllers: ControllerDirectory;
let leaderId: number;
let calls: string[];
/** Controllers that cannot be reached. */
let down: Set<number>;
/** Delays the responses of controller 2. */
let stall: Promise<void> | undefined;
/** The voters that every controller reports. */
let named: internal.QuorumVoter[];
/** The errors that each controller returns for its next calls. */
let failures: Map<number, BarnabasError[]>;

function guard(id: number, method: string): void {
  if (down.has(id)) throw new BarnabasError('NETWORK_EXCEPTION', 'down');
  calls.push(`${method}@${id}`);
  const failure = failures.get(id)?.shift();
  if (failure !== undefined) throw failure;
  if (id !== leaderId) throw new BarnabasError('NOT_CONTROLLER', 'not me');
}

function controllerAt(id: number): void {
  const admin: Handlers<typeof v1.AdminServiceDefinition> = {
    ...rejectAll(v1.AdminServiceDefinition),
    createTopics: async () => {
      guard(id, 'create');
      return { results: [], metadataOffset: id };
    },
  };
  const controller: Handlers<typeof internal.ControllerServiceDefinition> = {
    ...rejectAll(internal.ControllerServiceDefinition),
    allocateProducerIds: async () => {
      guard(id, 'allocate');
      if (id === 2) await stall;
      return { firstProducerId: id, count: 1 };
    },
    describeQuorum: async () => {
      if (down.has(id)) throw new BarnabasError('NETWORK_EXCEPTION', 'down');
      calls.push(`who@${id}`);
      return { clusterId: 'c', leaderId, term: 1, committedOffset: 0, voters: named, features: [] };
    },
  };
  network.serve(
    `controller:${id}`,
    service(v1.AdminServiceDefinition, admin),
    service(internal.ControllerServiceDefinition, controller),
  );
}

beforeEach(() => {
  network = new TestNetwork();
  leaderId = 2;
  calls = [];
  down = new Set();
  stall = undefined;
  named = [];
  failures = new Map();
  for (const { id } of voters) controllerAt(id);
  controllers = new ControllerDirectory(voters);
  client = new ControllerClient({ connector: network.connector, controllers, ...network.environment });
});
afterEach(() => network.close());

const create = (timeoutMs?: number) =>
  network.until(client.createTopics(v1.CreateTopicsRequest.create({}), timeoutMs === undefined ? {} : { timeoutMs }));
const allocate = (timeoutMs?: number) =>
  network.until(
    client.allocateProducerIds({ brokerId: 1, brokerEpoch: 1 }, timeoutMs === undefined ? {} : { timeoutMs }),
  );

test('the controller client discovers the active controller with at most one lookup, and keeps using it', async () => {
  expect((await create()).metadataOffset).toBe(2);
  const lookups = calls.filter((call) => call.startsWith('who'));
  expect(lookups.length).toBeLessThanOrEqual(1);
  calls = [];
  await create();
  await allocate();
  expect(calls).toEqual(['create@2', 'allocate@2']);
});

test('the controller client finds the new active controller after a leader change', async () => {
  await create();
  leaderId = 3;
  expect((await create()).metadataOffset).toBe(3);
  leaderId = 1;
  expect((await allocate()).firstProducerId).toBe(1);
});

test('the controller client retries until the deadline while there is no active controller', async () => {
  leaderId = -1;
  const waiting = client.createTopics(v1.CreateTopicsRequest.create({}), { timeoutMs: 5_000 });
  await network.settle();
  network.time.advance(100);
  await network.settle();
  leaderId = 3;
  expect((await network.until(waiting)).metadataOffset).toBe(3);
  leaderId = -1;
  await expect(create(2_000)).rejects.toMatchObject({ errorName: 'NOT_CONTROLLER' });
});

test('the controller client tries the other controllers when the active one is unreachable', async () => {
  await create();
  down.add(2);
  leaderId = 3;
  // The first call may have reached a controller, so only the caller can decide whether to retry it.
  await expect(create()).rejects.toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
  expect((await create()).metadataOffset).toBe(3);
  down.add(3);
  leaderId = 1;
  expect((await allocate()).firstProducerId).toBe(1);
});

test('the controller client retries a call with an unknown outcome only if that is safe', async () => {
  await create();
  const timeoutError = () => new BarnabasError('REQUEST_TIMED_OUT', 'who knows');
  failures.set(2, [timeoutError()]);
  await expect(create()).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
  failures.set(2, [timeoutError()]);
  expect((await allocate()).firstProducerId).toBe(2);
});

test('a controller call fails at once on INVALID_REQUEST, and is retried after THROTTLING_QUOTA_EXCEEDED', async () => {
  await create();
  failures.set(2, [new BarnabasError('INVALID_REQUEST', 'bad')]);
  calls = [];
  await expect(create()).rejects.toMatchObject({ errorName: 'INVALID_REQUEST', message: 'bad' });
  expect(calls).toEqual(['create@2']);
  failures.set(2, [new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'later')]);
  expect((await create()).metadataOffset).toBe(2);
});

test('the controller client stops retrying when the caller aborts', async () => {
  leaderId = -1;
  const abort = new AbortController();
  const call = client.createTopics(v1.CreateTopicsRequest.create({}), { signal: abort.signal });
  await network.settle();
  abort.abort();
  await expect(call).rejects.toBeInstanceOf(BarnabasError);
});

test('the controller client finds an active controller that is not configured, and works when all configured ones are down', async () => {
  controllerAt(4);
  leaderId = 4;
  named = [3, 4].map((id) => ({ id, host: 'controller', port: id, logEndOffset: -1, lastContactMs: -1 }));
  expect((await create()).metadataOffset).toBe(4);
  expect(controllers.voters.map(({ id }) => id)).toEqual([3, 4]);
  for (const { id } of voters) down.add(id);
  expect((await allocate()).firstProducerId).toBe(4);
});

test.each([
  ['waits for a slow leader', 2, ['allocate@2']],
  ['leaves a silent controller that has been replaced', 3, ['allocate@2', 'allocate@3']],
])('an idempotent call %s', async (_, nextLeaderId, expected) => {
  await allocate();
  calls = [];
  stall = new Promise((resolve) => void network.time.after(5_000, resolve));
  network.time.after(400, () => (leaderId = nextLeaderId));
  expect((await allocate()).firstProducerId).toBe(nextLeaderId);
  expect(calls.filter((call) => call.startsWith('allocate'))).toEqual(expected);
});
