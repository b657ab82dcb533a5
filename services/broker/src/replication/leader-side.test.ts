/** A leader on the in-process network, with a scripted follower. */
import { VirtualTime } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import { CLUSTER_ID } from '../../../../test/support/memory-cluster.js';
import { until } from '../../../../test/support/until.js';
import { RecordedStream, batchEntry, batchOf, errorCodeOf, produceRequest } from '../test-kit/requests.js';
import { BROKER_ADDRESS, TestBroker } from '../test-kit/test-broker.js';
import { coalescingLeaderStream, request } from './messages.js';
import { LeaderSide } from './leader-side.js';
import type { LeaderSideOptions } from './leader-side.js';

const CONTROLLER = internal.ControllerServiceDefinition;
const FOLLOWER = 2;
const FOLLOWER_EPOCH = 1000;

let broker: TestBroker;
let topicId: string;
let alterations: internal.AlterPartitionRequest[];
const proposals = () => alterations.flatMap(({ partitions }) => partitions);

beforeEach(async () => {
  broker = await TestBroker.start({ config: { 'replica.lag.time.max.ms': 60_000 } });
  const { controller } = broker;
  alterations = controller.record(CONTROLLER, 'alterPartition');
  await controller.write({
    $case: 'registerBroker',
    registerBroker: internal.RegisterBrokerRecord.create({
      brokerId: FOLLOWER,
      incarnationId: 'i',
      brokerEpoch: FOLLOWER_EPOCH,
      fenced: false,
    }),
  });
  topicId = await controller.createTopic('orders', [{ leader: 1, replicas: [1, FOLLOWER], isr: [1] }]);
});
afterEach(() => broker.stop());

type Follower = RecordedStream<internal.LeaderPart, internal.FollowerPart>;

function connect(): Follower {
  const client = broker.connector.channel(BROKER_ADDRESS).client(internal.ReplicationServiceDefinition);
  return new RecordedStream(coalescingLeaderStream(client.replicate(), new VirtualTime()));
}

const hello = (change: Partial<internal.FollowerHello> = {}) =>
  request({
    $case: 'hello',
    hello: {
      clusterId: CLUSTER_ID,
      followerId: FOLLOWER,
      followerEpoch: FOLLOWER_EPOCH,
      session: 1,
      leaderId: 1,
      ...change,
    },
  });
const follow = (change: Partial<internal.Follow> = {}) =>
  request({ $case: 'follow', follow: internal.Follow.create({ handle: 7, topicId, lastEpoch: -1, ...change }) });
const acknowledge = (stableEndOffset: number, handle = 7) =>
  request({ $case: 'acknowledge', acknowledge: { partitions: [{ handle, stableEndOffset, logStartOffset: 0 }] } });
const credit = (bytes: number) => request({ $case: 'credit', credit: { bytes, throttledBytes: 0 } });

/** Connects a follower and completes the handshake. */
async function startFollower(session = 1): Promise<Follower> {
  const follower = connect();
  follower.stream.write(hello({ session }));
  await follower.find(({ part }) => part?.$case === 'hello');
  return follower;
}

const produce = (...values: string[]) => broker.log.produce(produceRequest([batchEntry('orders', batchOf(values))], 1));

const positionOf = async (follower: Follower, handle = 7) => {
  const message = await follower.find(({ part }) => part?.$case === 'position' && part.position.handle === handle);
  return message.part?.$case === 'position' ? message.part.position.answer : undefined;
};
const endOf = async (follower: Follower, handle = 7) => {
  const message = await follower.find(({ part }) => part?.$case === 'ended' && part.ended.handle === handle);
  return message.part?.$case === 'ended' ? errorCodeOf(message.part.ended.error) : undefined;
};
const batchesOf = (follower: Follower) =>
  follower.messages.flatMap(({ part }) => (part?.$case === 'batches' ? [part.batches] : []));

describe('the replication handshake', () => {
  it.each([
    ['another cluster id', { clusterId: 'b' }, 'INCONSISTENT_CLUSTER_ID'],
    ['another leader id', { leaderId: 3 }, 'INVALID_REQUEST'],
    ['a stale broker epoch', { followerEpoch: FOLLOWER_EPOCH - 1 }, 'STALE_BROKER_EPOCH'],
  ])('rejects a replication handshake with %s', async (_, change, code) => {
    const follower = connect();
    follower.stream.write(hello(change));
    expect(await follower.end()).toMatchObject({ errorName: code });
  });

  it('rejects a replication stream that does not start with a handshake', async () => {
    const follower = connect();
    follower.stream.write(follow());
    expect(await follower.end()).toMatchObject({ errorName: 'INVALID_REQUEST' });
  });

  it('a new session closes the follower’s previous stream, and an older session is rejected', async () => {
    const first = await startFollower(5);
    const second = await startFollower(6);
    expect(await first.end()).toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
    const late = connect();
    late.stream.write(hello({ session: 4 }));
    expect(await late.end()).toMatchObject({ errorName: 'STALE_BROKER_EPOCH' });
    expect(second.closed).toBeUndefined();
  });
});

describe('follow requests', () => {
  it('the leader reports whether and where the follower’s log diverges', async () => {
    await produce('a', 'b');
    const follower = await startFollower();
    follower.stream.write(follow({ handle: 1 }));
    follower.stream.write(follow({ handle: 2, lastEpoch: 0, logEndOffset: 2 }));
    follower.stream.write(follow({ handle: 3, lastEpoch: 0, logEndOffset: 9 }));
    expect(await positionOf(follower, 1)).toMatchObject({ $case: 'agreed' });
    expect(await positionOf(follower, 2)).toMatchObject({ $case: 'agreed' });
    expect(await positionOf(follower, 3)).toEqual({ $case: 'diverging', diverging: { epoch: 0, endOffset: 2 } });
  });

  it('the leader restarts a follower at the batch that contains the log start offset', async () => {
    await produce('a', 'b', 'c');
    const request = { entries: [{ topic: 'orders', partition: 0, beforeOffset: 2 }] };
    // A fenced follower does not hold back the high watermark.
    await broker.controller.write({
      $case: 'brokerRegistrationChange',
      brokerRegistrationChange: {
        brokerId: FOLLOWER,
        brokerEpoch: FOLLOWER_EPOCH,
        fenced: true,
        inControlledShutdown: undefined,
      },
    });
    expect((await broker.log.deleteRecords(request)).results[0]).toMatchObject({ logStartOffset: 2 });
    const follower = await startFollower();
    follower.stream.write(follow({ handle: 1, lastEpoch: 0, logStartOffset: 0, logEndOffset: 1 }));
    expect(await positionOf(follower, 1)).toEqual({ $case: 'restart', restart: { offset: 0 } });
    follower.stream.write(follow({ handle: 2 }));
    expect(await positionOf(follower, 2)).toMatchObject({ $case: 'agreed' });
    follower.stream.write(credit(1000));
    await follower.until(() => batchesOf(follower).length > 0);
    expect(batchesOf(follower)[0]).toMatchObject({ handle: 2, mark: { logStartOffset: 2, logEndOffset: 3 } });
  });

  it.each([
    ['an unknown topic', { topicId: 'nowhere' }, 'UNKNOWN_TOPIC_ID'],
    ['a future leader epoch', { leaderEpoch: 4 }, 'UNKNOWN_LEADER_EPOCH'],
  ])('rejects a replication request for %s, and keeps the stream open', async (_, change, code) => {
    const follower = await startFollower();
    follower.stream.write(follow({ handle: 1, ...change }));
    expect(await endOf(follower, 1)).toBe(code);
    follower.stream.write(follow({ handle: 2 }));
    expect(await positionOf(follower, 2)).toMatchObject({ $case: 'agreed' });
  });

  it('ends a replication request with FENCED_LEADER_EPOCH when the leader epoch changes', async () => {
    const follower = await startFollower();
    follower.stream.write(follow());
    await positionOf(follower);
    await broker.controller.changePartition(topicId, 0, { leader: 1 });
    expect(await endOf(follower)).toBe('FENCED_LEADER_EPOCH');
    follower.stream.write(follow({ handle: 8, leaderEpoch: 0 }));
    expect(await endOf(follower, 8)).toBe('FENCED_LEADER_EPOCH');
    follower.stream.write(follow({ handle: 9, leaderEpoch: 1, partitionEpoch: 1 }));
    expect(await positionOf(follower, 9)).toMatchObject({ $case: 'agreed' });
  });
});

describe('replicated batches', () => {
  it('the leader sends batches unchanged and within credit, as soon as they are appended', async () => {
    await produce('a');
    const follower = await startFollower();
    follower.stream.write(follow());
    await positionOf(follower);
    expect(batchesOf(follower)).toEqual([]);
    follower.stream.write(credit(1));
    await follower.until(() => batchesOf(follower).length === 1);
    // The first batch exceeded the credit, so the second one waits.
    await produce('b');
    follower.stream.write(request({ $case: 'ping', ping: { number: 1 } }));
    await follower.find(({ part }) => part?.$case === 'pong');
    expect(batchesOf(follower)).toHaveLength(1);
    follower.stream.write(credit(1000));
    await follower.until(() => batchesOf(follower).length === 2);
    await produce('c');
    await follower.until(() => batchesOf(follower).length === 3);
    const stored = await broker.logs
      ?.log(topicId, 0)
      ?.read({ offset: 0, maxBytes: 10_000, maxOffset: 3, minOneBatch: true });
    expect(Buffer.concat(batchesOf(follower).map(({ batches }) => batches))).toEqual(
      Buffer.concat(stored?.batches ?? []),
    );
  });
});

it('an in-sync partition does not wait for flow-control credit that a lagging partition has used up', async () => {
  await produce('a');
  const follower = await startFollower();
  follower.stream.write(follow({ handle: 1 }));
  await positionOf(follower, 1);
  follower.stream.write(credit(1));
  await follower.until(() => batchesOf(follower).length === 1);
  await produce('b');
  const inSync = await broker.controller.createTopic('urgent', [
    { leader: 1, replicas: [1, FOLLOWER], isr: [1, FOLLOWER] },
  ]);
  follower.stream.write(follow({ handle: 2, topicId: inSync }));
  await positionOf(follower, 2);
  const produced = broker.log.produce(produceRequest([batchEntry('urgent', batchOf(['now']))]));
  await follower.until(() => batchesOf(follower).length === 2);
  expect(batchesOf(follower)[1]).toMatchObject({ handle: 2 });
  follower.stream.write(acknowledge(1, 2));
  expect((await produced).results[0]?.error).toBeUndefined();
  expect(batchesOf(follower)).toHaveLength(2);
});

describe('follower acknowledgements', () => {
  it('a follower’s acknowledgements add it to the ISR and advance the high watermark, which the leader then sends to it', async () => {
    const follower = await startFollower();
    follower.stream.write(follow());
    await positionOf(follower);
    follower.stream.write(acknowledge(0));
    await until(() => proposals().length === 1, 'the follower is proposed');
    expect(proposals()[0]).toMatchObject({
      isr: [
        { brokerId: 1, brokerEpoch: -1 },
        { brokerId: FOLLOWER, brokerEpoch: FOLLOWER_EPOCH },
      ],
    });
    await until(() => broker.controller.image.topics.partition(topicId, 0)?.isr.length === 2, 'it is in sync');
    await broker.controller.applied();
    const produced = broker.log.produce(produceRequest([batchEntry('orders', batchOf(['a']))]));
    follower.stream.write(credit(1000));
    await follower.until(() => batchesOf(follower).length === 1);
    follower.stream.write(acknowledge(1));
    expect((await produced).results[0]).toMatchObject({ baseOffset: 0, error: undefined });
    await follower.find(({ part }) => part?.$case === 'marks' && part.marks.partitions[0]?.highWatermark === 1);
  });

  it('the leader fails the stream for an acknowledgement beyond the log end, and ignores one for an unknown request', async () => {
    const follower = await startFollower();
    follower.stream.write(acknowledge(5, 99));
    follower.stream.write(follow());
    await positionOf(follower);
    follower.stream.write(acknowledge(1));
    expect(await follower.end()).toMatchObject({ errorName: 'INVALID_REQUEST' });
    expect(proposals()).toEqual([]);
  });

  it('the leader retries a rejected ISR expansion when the follower’s registration changes', async () => {
    // The controller rejects a proposal that names another epoch of the follower.
    broker.controller.intercept(CONTROLLER, (next) => ({
      alterPartition: (request, context) => {
        const partitions = request.partitions.map((entry) => ({
          ...entry,
          isr: entry.isr.map((member) => (member.brokerId === FOLLOWER ? { ...member, brokerEpoch: 1 } : member)),
        }));
        return next.alterPartition(proposals().length === 0 ? { ...request, partitions } : request, context);
      },
    }));
    const follower = await startFollower();
    follower.stream.write(follow());
    await positionOf(follower);
    follower.stream.write(acknowledge(0));
    await until(() => proposals().length === 1, 'the follower is proposed');
    for (const fenced of [true, false]) {
      await broker.controller.write({
        $case: 'brokerRegistrationChange',
        brokerRegistrationChange: {
          brokerId: FOLLOWER,
          brokerEpoch: FOLLOWER_EPOCH,
          fenced,
          inControlledShutdown: undefined,
        },
      });
    }
    await until(() => proposals().length === 2, 'it is proposed again');
  });
});

it('the leader closes the stream of a follower that is silent for replica.socket.timeout.ms', async () => {
  await broker.stop();
  broker = await TestBroker.start({ config: { 'replica.socket.timeout.ms': 30 } });
  const follower = connect();
  follower.stream.write(hello());
  expect(await follower.end()).toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
});

test('a broker epoch that the metadata never confirms blocks the registered follower only until the timeout', () => {
  const time = new VirtualTime();
  const options = { nodeId: 1, clusterId: 'a', brokerEpoch: () => 1, knownEpoch: () => 17, timeoutMs: 1_000 };
  const side = new LeaderSide({
    ...options,
    clock: time,
    timers: time,
    throttle: { forget() {} },
  } as unknown as LeaderSideOptions);
  const errorOf = (followerEpoch: number) => {
    const stream = { handle: jest.fn(), write: () => true, end: jest.fn(), cancel() {} };
    side.replicate(stream as never);
    stream.handle.mock.calls[0][0].onMessage(hello({ clusterId: 'a', leaderId: 1, followerEpoch }));
    return stream.end.mock.calls[0]?.[0].errorName;
  };
  expect([errorOf(20), errorOf(17)]).toEqual([undefined, 'STALE_BROKER_EPOCH']);
  time.advance(1_000);
  expect([errorOf(16), errorOf(17)]).toEqual(['STALE_BROKER_EPOCH', undefined]);
});
