import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import { CLUSTER_ID } from '../../../test/support/memory-cluster.js';
import { until } from '../../../test/support/until.js';
import { brokerConfig } from './config.js';
import { BROKER_ADDRESS, TestBroker, WITHOUT_JOURNAL } from './test-kit/test-broker.js';
import { credit, errorCodeOf, produceRequest, RecordedStream, recordsEntry, subscribe } from './test-kit/requests.js';

const KEEPS_LEADERSHIPS = { 'controlled.shutdown.enable': false };
const CONTROLLER = internal.ControllerServiceDefinition;

let broker: TestBroker;
const registration = () => broker.controller.image.brokers.get(1);

/** Makes the controller withhold its consent to a shutdown. */
function preventLeaving({ controller }: TestBroker): void {
  controller.intercept(CONTROLLER, (next) => ({
    brokerHeartbeat: async (...call) => ({ ...(await next.brokerHeartbeat(...call)), shouldShutDown: false }),
  }));
}

afterEach(() => broker.stop());

describe('broker startup', () => {
  it('a broker registers its address, and serves requests once it is unfenced', async () => {
    broker = await TestBroker.create({ config: { 'broker.rack': 'r1' } });
    await expect(broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]))).rejects.toMatchObject({
      errorName: 'BROKER_NOT_AVAILABLE',
    });
    await broker.node.start();
    const { brokers, clusterId } = await broker.metadata.describeCluster({});
    expect(clusterId).toBe(CLUSTER_ID);
    expect(brokers).toMatchObject([{ id: 1, host: 'broker-1.invalid', port: 7700, rack: 'r1', fenced: false }]);
  });

  it('a broker registers the address from advertised.listeners', async () => {
    const config = { 'advertised.listeners': 'CLIENT://front.example:9000,INTERNAL://back.example:9001' };
    broker = await TestBroker.start({ config });
    const { brokers } = await broker.metadata.describeCluster({});
    expect(brokers[0]).toMatchObject({ host: 'front.example', port: 9000 });
  });

  it.each([
    ['CLIENT', 0],
    ['BACK', 1],
  ])('a broker warns only if the inter-broker listener is not advertised (%s)', async (interBrokerListener, count) => {
    const warnings: string[] = [];
    const warn = (message: string) => void warnings.push(message);
    const logger: Logger = { ...silentLogger, warn, child: () => logger };
    broker = await TestBroker.start({ logger, interBrokerListener });
    expect(warnings.filter((message) => message.includes('listener'))).toHaveLength(count);
  });

  it('a broker retries its registration until the controller has dropped its previous incarnation', async () => {
    broker = await TestBroker.create();
    broker.controller.rejectNext(
      CONTROLLER,
      'registerBroker',
      new BarnabasError('DUPLICATE_BROKER_REGISTRATION', 'still alive'),
      new BarnabasError('DUPLICATE_BROKER_REGISTRATION', 'still alive'),
    );
    await broker.node.start();
    expect(registration()).toMatchObject({ fenced: false });
  });

  it('broker startup fails at once on a fatal registration error, and after the timeout if no controller responds', async () => {
    broker = await TestBroker.create();
    broker.controller.rejectNext(CONTROLLER, 'registerBroker', new BarnabasError('INVALID_REGISTRATION', 'not you'));
    await expect(broker.node.start()).rejects.toMatchObject({ errorName: 'INVALID_REGISTRATION' });
    const alone = await TestBroker.create({ config: { 'initial.broker.registration.timeout.ms': 50 } });
    alone.controller.disconnect();
    await expect(alone.node.start()).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    await alone.stop();
  });

  it('a broker can be stopped during startup', async () => {
    broker = await TestBroker.create();
    broker.controller.disconnect();
    const starting = broker.node.start();
    await broker.role.stop(100);
    await expect(starting).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  });

  it('a broker rejects a log directory that belongs to another node', async () => {
    broker = await TestBroker.start();
    await broker.role.stop(100);
    const other = await TestBroker.create({ disks: broker.disks, config: { 'node.id': 2 } });
    await expect(other.node.start()).rejects.toMatchObject({ errorName: 'INCONSISTENT_CLUSTER_ID' });
    await other.stop();
  });
});

describe('a running broker', () => {
  beforeEach(async () => {
    broker = await TestBroker.start();
  });

  it('a broker registers again when the controller has lost its registration', async () => {
    const first = registration()?.epoch ?? 0;
    await broker.controller.write({ $case: 'unregisterBroker', unregisterBroker: { brokerId: 1, brokerEpoch: first } });
    await until(() => (registration()?.epoch ?? 0) > first, 'it registers again');
    await until(() => registration()?.fenced === false, 'it is unfenced again');
  });

  it('a broker keeps serving while the controller is unavailable, and resumes heartbeats afterwards', async () => {
    await broker.topic('orders');
    broker.controller.disconnect();
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    expect(results[0]?.error).toBeUndefined();
    const heartbeats = broker.controller.record(CONTROLLER, 'brokerHeartbeat');
    broker.controller.connect();
    await until(() => heartbeats.length > 0, 'it heartbeats');
    expect(heartbeats.at(-1)).toMatchObject({ brokerId: 1, wantFence: false, wantShutDown: false });
  });

  it('a broker fails and stops serving when an invariant is violated', async () => {
    const topicId = await broker.topic('orders');
    // The leader is not in the ISR, which the controller never decides.
    const partitionChange = internal.PartitionChangeRecord.create({ topicId, partition: 0, isr: { ids: [2] } });
    await broker.controller.commit({ $case: 'partitionChange', partitionChange });
    await expect(broker.role.failed).rejects.toThrow('P3');
    await expect(broker.log.listOffsets(v1.ListOffsetsRequest.create({}))).rejects.toMatchObject({
      errorName: 'BROKER_NOT_AVAILABLE',
    });
  });

  it('reports leader, under-replicated and under-min-ISR partition counts as metrics', async () => {
    await broker.topic('orders', 1, { 'min.insync.replicas': '2' });
    const led = { leader: 1, replicas: [1, 2], isr: [1] };
    await broker.controller.createTopic('thin', [led, led]);
    await broker.controller.setConfig('thin', 'min.insync.replicas', '2');
    await broker.controller.createTopic('followed', [{ leader: 2, replicas: [2, 1], isr: [2] }]);
    const sample = (name: string) => broker.metrics.sample(`barnabas_${name}`);
    expect([sample('partitions'), sample('leader_partitions')]).toEqual([4, 3]);
    // min.insync.replicas is capped at the replication factor, so "orders" is not under its minimum.
    expect([sample('under_min_isr_partitions'), sample('offline_replicas')]).toEqual([2, 0]);
    expect([sample('under_replicated_partitions'), sample('at_min_isr_partitions')]).toEqual([2, 1]);
  });
});

describe('broker shutdown', () => {
  it('a broker that is stopping requests a controlled shutdown, and waits for it no longer than the grace period', async () => {
    broker = await TestBroker.start();
    const heartbeats = broker.controller.record(CONTROLLER, 'brokerHeartbeat');
    await broker.role.stop(10_000);
    expect(heartbeats.at(-1)).toMatchObject({ wantShutDown: true });
    const other = await TestBroker.start();
    preventLeaving(other);
    const ofOther = other.controller.record(CONTROLLER, 'brokerHeartbeat');
    const startedAt = Date.now();
    await other.role.stop(100);
    expect(Date.now() - startedAt).toBeLessThan(5_000);
    expect(ofOther.filter(({ wantShutDown }) => wantShutDown).length).toBeGreaterThan(0);
    await other.stop();
  });

  it('a broker completes accepted produce requests during shutdown, and rejects later ones', async () => {
    broker = await TestBroker.start({ config: KEEPS_LEADERSHIPS });
    await broker.topic('orders');
    const request = () => broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const taken = Array.from({ length: 5 }, request);
    await until(() => broker.metrics.total('barnabas_messages_in_total') === 5, 'five are appended');
    const stopping = broker.role.stop(5_000);
    for (const response of taken) expect((await response).results[0]?.error).toBeUndefined();
    await stopping;
    await expect(request()).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    expect(broker.disks.store('logs/checkpoints')).toBeUndefined();
  });

  it('a broker closes client streams on shutdown, after responding to their pending requests', async () => {
    broker = await TestBroker.start({ config: KEEPS_LEADERSHIPS });
    await broker.topic('orders');
    const produced = new RecordedStream(broker.log.produceStream());
    const idle = new RecordedStream(broker.log.produceStream());
    const fetched = new RecordedStream(broker.log.fetch());
    fetched.stream.write(subscribe());
    fetched.stream.write(credit(1000));
    const consumed = new RecordedStream(broker.log.consume(v1.ConsumeRequest.create({ topic: 'orders' })));
    const watched = new RecordedStream(broker.metadata.watchMetadata({ topics: [] }));
    await watched.until((messages) => messages.length > 0);
    await fetched.until((messages) => messages.length > 0);
    for (let id = 0; id < 5; id++) {
      produced.stream.write({
        correlationId: id,
        answerEarly: false,
        request: produceRequest([recordsEntry('orders', ['a'])]),
      });
    }
    await until(() => broker.metrics.total('barnabas_messages_in_total') === 5, 'five are appended');
    await broker.role.stop(600_000);
    // The broker has closed all streams itself, so the server does not wait for any.
    expect(await Promise.all([produced.end(), idle.end(), watched.end()])).toEqual([undefined, undefined, undefined]);
    expect(produced.messages.map(({ correlationId }) => correlationId)).toEqual([0, 1, 2, 3, 4]);
    expect(produced.messages.map(({ response }) => response?.results[0]?.error)).toEqual(Array(5).fill(undefined));
    for (const reader of [fetched, consumed]) {
      expect(await reader.end()).toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    }
  });

  it('a broker aborts a stream with pending requests when the shutdown grace period expires', async () => {
    broker = await TestBroker.start({ config: { ...WITHOUT_JOURNAL, ...KEEPS_LEADERSHIPS } });
    const topicId = await broker.topic('orders', 1);
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const release = broker.store(topicId).stallWrites();
    const produced = new RecordedStream(broker.log.produceStream());
    produced.stream.write({
      correlationId: 1,
      answerEarly: false,
      request: produceRequest([recordsEntry('orders', ['b'])]),
    });
    await until(() => broker.metrics.total('barnabas_messages_in_total') === 2, 'it is appended');
    const stopping = broker.role.stop(50);
    expect(await produced.end()).toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    release();
    await stopping;
  });
});

describe('partition logs', () => {
  it('a broker deletes the logs of topics that were deleted while the broker was down, and keeps the others', async () => {
    broker = await TestBroker.start();
    const deleted = await broker.topic('gone');
    const kept = await broker.topic('kept');
    for (const topic of ['gone', 'kept']) {
      await broker.log.produce(produceRequest([recordsEntry(topic, ['a'])]));
    }
    await broker.node.stop();
    await broker.controller.deleteTopic(deleted);
    broker = await broker.restart();
    await broker.log.produce(produceRequest([recordsEntry('kept', ['b'])]));
    const logs = await broker.logs?.storedLogs();
    expect(logs?.map(({ topicId }) => topicId)).toEqual([kept]);
  });

  it('a broker reports a clean shutdown to the controller at the next registration', async () => {
    broker = await TestBroker.create();
    const requests = broker.controller.record(CONTROLLER, 'registerBroker');
    await broker.node.start();
    await broker.topic('orders');
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const epoch = registration()?.epoch;
    broker = await broker.restart();
    expect(requests.map(({ previousBrokerEpoch }) => previousBrokerEpoch)).toEqual([-1, epoch]);
  });

  it('a broker applies retention to a log that no client has used since startup', async () => {
    broker = await TestBroker.start();
    await broker.topic('old', 1, { 'retention.ms': '1000', 'segment.ms': '1' });
    const records = [v1.Record.create({ value: Buffer.from('a'), timestampMs: 1000 })];
    const payload = { $case: 'records' as const, records: { records } };
    for (let count = 0; count < 3; count++) {
      await broker.log.produce(produceRequest([{ topic: 'old', partition: 0, payload }]));
    }
    broker = await broker.restart({ config: { 'log.retention.check.interval.ms': 10 } });
    await until(() => (broker.logs?.logs()[0]?.logStartOffset ?? 0) > 0, 'retention has dropped records');
    const spec = { $case: 'earliest' as const, earliest: true };
    const request = v1.ListOffsetsRequest.create({ entries: [{ topic: 'old', partition: 0, spec }] });
    expect((await broker.log.listOffsets(request)).results[0]?.offset).toBeGreaterThan(0);
  });

  it('keeps the last record of each key in a compacted topic, and consumers skip the gaps', async () => {
    const config = { 'log.cleaner.backoff.ms': 10, 'log.cleaner.io.max.bytes.per.second': 1_000_000 };
    broker = await TestBroker.start({ config });
    const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' };
    await broker.topic('table', 1, compacted);
    for (let count = 0; count < 10; count++) {
      const [key, value] = [Buffer.from(`k${count % 3}`), Buffer.from(`v${count}`.padEnd(1000))];
      const records = [v1.Record.create({ key, value, timestampMs: 1000 + 10 * count })];
      const payload = { $case: 'records' as const, records: { records } };
      const { results } = await broker.log.produce(produceRequest([{ topic: 'table', partition: 0, payload }]));
      expect(results[0]?.error).toBeUndefined();
    }
    const log = broker.logs?.logs()[0];
    // Three of the ten 1 KB records remain, because the cleaner also rolls the active segment after segment.ms.
    await until(() => (log?.sizeInBytes ?? Infinity) < 4_000, 'the log is compacted');
    const start = { position: { $case: 'earliest' as const, earliest: true } };
    const request = v1.ConsumeRequest.create({ topic: 'table', start, stopAtEnd: true });
    const consumed = new RecordedStream(broker.log.consume(request));
    expect(await consumed.end()).toBeUndefined();
    const seen = consumed.messages
      .flatMap(({ records }) => records)
      .map(({ offset, key, value }) => `${offset}:${String(key)}=${String(value).trim()}`);
    expect(seen).toEqual(['7:k1=v7', '8:k2=v8', '9:k0=v9']);
    const keyless = {
      $case: 'records' as const,
      records: { records: [v1.Record.create({ value: Buffer.from('x') })] },
    };
    const { results } = await broker.log.produce(produceRequest([{ topic: 'table', partition: 0, payload: keyless }]));
    expect(errorCodeOf(results[0]?.error)).toBe('INVALID_RECORD');
  });

  it("removes the files of a deleted topic after the topic's own file.delete.delay.ms", async () => {
    broker = await TestBroker.start({ config: { ...WITHOUT_JOURNAL, 'log.segment.delete.delay.ms': 3_600_000 } });
    const topicId = await broker.topic('brief', 1, { 'file.delete.delay.ms': '0' });
    await broker.log.produce(produceRequest([recordsEntry('brief', ['a'])]));
    const hasFiles = () => broker.disks.locations().some((location) => location.includes(topicId));
    expect(hasFiles()).toBe(true);
    await broker.controller.deleteTopic(topicId);
    await until(() => !hasFiles(), 'the files are removed');
  });

  it('starts an empty log for a topic that is recreated under the same name', async () => {
    broker = await TestBroker.start();
    const first = await broker.topic('again');
    await broker.log.produce(produceRequest([recordsEntry('again', ['a', 'b'])]));
    await broker.controller.deleteTopic(first);
    const missing = await broker.log.produce(produceRequest([recordsEntry('again', ['c'])]));
    expect(errorCodeOf(missing.results[0]?.error)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    await broker.topic('again');
    const { results } = await broker.log.produce(produceRequest([recordsEntry('again', ['d'])]));
    expect(results[0]).toMatchObject({ baseOffset: 0, error: undefined });
  });
});

describe('broker configuration', () => {
  const minimal = { 'node.id': 1, 'log.dir': 'x', 'controller.quorum.voters': `1@${BROKER_ADDRESS}` };

  it('the broker configuration uses Kafka’s defaults, except that flush.messages is 1', async () => {
    broker = await TestBroker.create();
    expect(brokerConfig.parse(minimal)).toMatchObject({
      'message.max.bytes': 1_048_588,
      'log.retention.ms': 604_800_000,
      'log.flush.interval.messages': 1,
      'broker.heartbeat.interval.ms': 2000,
    });
  });

  it('rejects an invalid or incomplete configuration', () => {
    expect(() => brokerConfig.parse({ ...minimal, 'log.dirs': 'x,x' })).toThrow('log.dirs');
    expect(() => brokerConfig.parse({ ...minimal, 'node.id': -1 })).toThrow('node.id');
    expect(() => brokerConfig.parse({ 'node.id': 1 })).toThrow('log.dir');
    expect(() => brokerConfig.parse({ ...minimal, 'socket.request.max.bytes': 1000 })).toThrow('message.max.bytes');
  });
});
