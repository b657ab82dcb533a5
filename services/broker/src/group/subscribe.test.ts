/** The Subscribe RPC over gRPC, on one broker that is both the coordinator and the partition leader. */
import { createConnector } from '@barnabas/rpc';
import type { Connector, MessageStream } from '@barnabas/rpc';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { batchEntry, batchOf, produceRequest } from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';
import { committed } from './test-kit/wire-member.js';

let broker: TestBroker;
let connector: Connector;
let address: string;

beforeEach(async () => {
  broker = await TestBroker.start({ config: { 'offsets.topic.num.partitions': 3 } });
  await broker.topic('orders', 2);
  connector = createConnector();
  address = await broker.serveGrpc();
});
afterEach(async () => {
  connector.close();
  await broker.stop();
});

class Member {
  readonly values: string[] = [];
  /** The position in each owned partition, as last reported by the broker. */
  readonly owned = new Map<number, v1.SubscribePosition>();
  joined: v1.SubscribeJoined | undefined;
  epoch = 0;
  closed: { readonly error: BarnabasError | undefined } | undefined;
  readonly stream: MessageStream<v1.SubscribeResponse, v1.SubscribeRequest>;

  constructor(start: Partial<v1.SubscribeStart> = {}) {
    this.stream = connector.channel(address).client(v1.GroupServiceDefinition).subscribe();
    this.stream.handle({
      onMessage: ({ response }) => this.#onResponse(response),
      onClose: (error) => {
        this.closed = { error };
      },
    });
    const defaults = { groupId: 'g', topics: ['orders'], autoOffsetReset: v1.AutoOffsetReset.EARLIEST };
    this.stream.write({
      request: { $case: 'start', start: v1.SubscribeStart.create({ ...defaults, ...start }) },
    });
  }

  #onResponse(response: v1.SubscribeResponse['response']): void {
    if (response?.$case === 'joined') this.joined = response.joined;
    if (response?.$case === 'assigned') {
      this.epoch = response.assigned.memberEpoch;
      for (const position of response.assigned.positions) this.owned.set(position.partition, position);
    }
    if (response?.$case !== 'records') return;
    const { partition, records, position } = response.records;
    for (const { value } of records) this.values.push(value?.toString() ?? '');
    if (position === undefined) return;
    this.owned.set(partition, position);
    this.stream.write({ request: { $case: 'ack', ack: { positions: [position] } } });
  }
}

test('a member joins, reads, acknowledges, disconnects, resumes and leaves over gRPC', async () => {
  await broker.log.produce(
    produceRequest([batchEntry('orders', batchOf(['a', 'b']), 0), batchEntry('orders', batchOf(['c']), 1)]),
  );
  const firstMember = new Member();
  await until(() => firstMember.values.length === 3, 'one.values.length === 3');
  expect(firstMember.values.sort()).toEqual(['a', 'b', 'c']);
  const { memberId = '', incarnation = 0 } = firstMember.joined ?? {};
  firstMember.stream.cancel();
  const owned = [...firstMember.owned.values()];
  const secondMember = new Member({
    resume: { memberId, memberEpoch: firstMember.epoch, incarnation: incarnation + 1, owned },
  });
  await until(() => secondMember.owned.size === 2, 'two.owned.size === 2');
  expect(secondMember.joined).toMatchObject({ memberId, incarnation: 2 });
  await broker.log.produce(produceRequest([batchEntry('orders', batchOf(['d']), 0)]));
  await until(() => secondMember.values.length === 1, 'two.values.length === 1');
  expect(secondMember.values).toEqual(['d']);
  secondMember.stream.end();
  await until(() => secondMember.closed !== undefined, 'two.closed !== undefined');
  expect(secondMember.closed?.error).toBeUndefined();
  expect(await committed(broker.groups, 'g')).toEqual({ 0: 3, 1: 1 });
  const { groups } = await broker.groups.describeGroups({ groupIds: ['g'] });
  expect(groups[0]).toMatchObject({ state: v1.GroupState.EMPTY, members: [] });
});

test('a client that resumes several epochs behind keeps its current partitions', async () => {
  const firstMember = new Member();
  await until(() => firstMember.owned.size === 2, 'one.owned.size === 2');
  const { memberId = '' } = firstMember.joined ?? {};
  const [memberEpoch, owned] = [firstMember.epoch, [...firstMember.owned.values()]];
  const secondMember = new Member();
  await until(() => secondMember.owned.size === 1, 'two.owned.size === 1');
  const thirdMember = new Member();
  await until(() => firstMember.epoch >= memberEpoch + 2, 'two epochs later');
  firstMember.stream.cancel();
  const rejoined = new Member({ resume: { memberId, memberEpoch, incarnation: 2, owned } });
  await until(() => rejoined.owned.size === 1, 'again.owned.size === 1');
  expect(rejoined.joined).toMatchObject({ memberId, incarnation: 2 });
  expect([...rejoined.owned.keys(), ...secondMember.owned.keys()].sort()).toEqual([0, 1]);
  expect(rejoined.epoch).toBe(firstMember.epoch);
  for (const { stream } of [rejoined, secondMember, thirdMember]) stream.end();
  await until(() => rejoined.closed !== undefined, 'again.closed !== undefined');
});

test('a broker that stops closes its members’ streams with BROKER_NOT_AVAILABLE', async () => {
  const member = new Member();
  await until(() => member.owned.size === 2, 'member.owned.size === 2');
  await broker.role.stop(1_000);
  await until(() => member.closed !== undefined, 'member.closed !== undefined');
  expect(member.closed?.error?.errorName).toBe('BROKER_NOT_AVAILABLE');
});
