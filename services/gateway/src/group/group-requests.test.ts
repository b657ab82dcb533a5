/** Unary group RPCs through a gateway, with scripted responses of the brokers. */
import { CONSUMER_OFFSETS_TOPIC, errorNameOf, errorToProto, BarnabasError, v1 } from '@barnabas/protocol';
import type { Handlers } from '@barnabas/rpc';
import { TestCluster } from '../test-kit/index.js';

type GroupHandlers = Handlers<typeof v1.GroupServiceDefinition>;

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await TestCluster.start();
});
afterEach(() => cluster.close());

const groups = () => cluster.connector.channel('gateway.invalid:7600').client(v1.GroupServiceDefinition);

/** Replaces GroupService handlers of a broker. */
function serves(id: number, handlers: Partial<GroupHandlers>): void {
  cluster.broker(id).node.intercept(v1.GroupServiceDefinition, () => handlers);
}

const lists = (...groupIds: string[]): Partial<GroupHandlers> => ({
  listGroups: () =>
    Promise.resolve({
      groups: groupIds.map((groupId) => v1.ListedGroup.create({ groupId, members: 1 })),
      errors: [],
    }),
});

const failsWith = (error: BarnabasError): Partial<GroupHandlers> => ({ listGroups: () => Promise.reject(error) });

test('a gateway lists the groups of all brokers, sorted and without duplicates', async () => {
  serves(1, lists('a', 'c'));
  serves(2, lists('b', 'c'));
  const listed = await groups().listGroups({ states: [] });
  expect(listed.groups.map(({ groupId }) => groupId)).toEqual(['a', 'b', 'c']);
  expect(listed.errors).toEqual([]);
});

test('a gateway reports an unreachable broker, and lists the groups of the others', async () => {
  serves(1, lists('a'));
  cluster.broker(2).node.disconnect();
  const listed = await groups().listGroups({ states: [] });
  expect(listed.groups.map(({ groupId }) => groupId)).toEqual(['a']);
  expect(listed.errors).toHaveLength(1);
  expect(listed.errors[0]?.message).toContain('broker 2');
});

test('a gateway reports UNSUPPORTED_VERSION from an older broker without failing ListGroups', async () => {
  serves(1, lists('a'));
  serves(2, failsWith(new BarnabasError('UNSUPPORTED_VERSION', 'an earlier release')));
  const listed = await groups().listGroups({ states: [] });
  expect(listed.errors.map(({ code }) => errorNameOf(code))).toEqual(['UNSUPPORTED_VERSION']);
});

test('fails ListGroups with INVALID_REQUEST for an unknown group state', async () => {
  serves(1, failsWith(new BarnabasError('INVALID_REQUEST', 'no such state')));
  serves(2, lists());
  await expect(groups().listGroups({ states: [17 as v1.GroupState] })).rejects.toMatchObject({
    errorName: 'INVALID_REQUEST',
  });
});

test('a gateway forwards a heartbeat to the coordinator with the client’s host, and returns its error', async () => {
  await cluster.controller.createTopic(CONSUMER_OFFSETS_TOPIC, [2]);
  const received: v1.ConsumerGroupHeartbeatRequest[] = [];
  const error = errorToProto(new BarnabasError('FENCED_MEMBER_EPOCH', 'join again'));
  serves(2, {
    consumerGroupHeartbeat: (request) => {
      received.push(request);
      return Promise.resolve(v1.ConsumerGroupHeartbeatResponse.create({ error }));
    },
  });
  const request = v1.ConsumerGroupHeartbeatRequest.create({ groupId: 'g', memberId: 'm' });
  const response = await groups().consumerGroupHeartbeat(request);
  expect(errorNameOf(response.error?.code ?? 0)).toBe('FENCED_MEMBER_EPOCH');
  expect(received).toMatchObject([{ groupId: 'g', memberId: 'm', clientHost: 'local' }]);
});

test.each(['describeGroups', 'deleteGroups'] as const)(
  'a gateway rejects a %s request that names no groups or too many',
  async (method) => {
    for (const count of [0, 10_001]) {
      const groupIds = Array.from({ length: count }, (_, index) => `g${index}`);
      await expect(groups()[method]({ groupIds })).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    }
  },
);
