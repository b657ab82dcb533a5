import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { MemoryStoreFactory } from '@barnabas/store';
import { until } from '../../../test/support/until.js';
import { brokerConfig } from './config.js';
import { CLUSTER_ID } from './test-kit/scripted-controller.js';
import { BROKER_ADDRESS, TestBroker } from './test-kit/test-broker.js';
import { credit, errorCodeOf, produceRequest, RecordedStream, recordsEntry, subscribe } from './test-kit/requests.js';

const BOUND = { host: '127.0.0.1', port: 2 };

let broker: TestBroker;

afterEach(() => broker.stop());

describe('broker startup', () => {
  it('a broker registers its address, and serves requests once it is unfenced', async () => {
    broker = new TestBroker({ config: { 'broker.rack': 'r1' } });
    await expect(broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]))).rejects.toMatchObject({
      errorName: 'BROKER_NOT_AVAILABLE',
    });
    await broker.role.start(BOUND);
    const { brokers, clusterId } = await broker.metadata.describeCluster({});
    expect(clusterId).toBe(CLUSTER_ID);
    expect(brokers).toMatchObject([{ id: 1, host: '127.0.0.1', port: 2, rack: 'r1', fenced: false }]);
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
    broker = new TestBroker();
    broker.controller.registrationErrors.push(
      new BarnabasError('DUPLICATE_BROKER_REGISTRATION', 'still alive'),
      new BarnabasError('DUPLICATE_BROKER_REGISTRATION', 'still alive'),
    );
    await broker.role.start(BOUND);
    expect(broker.controller.registrations.get(1)).toMatchObject({ fenced: false });
  });

  it('broker startup fails at once on a fatal registration error, and after the timeout if no controller responds', async () => {
    broker = new TestBroker();
    broker.controller.registrationErrors.push(new BarnabasError('INVALID_REGISTRATION', 'not you'));
    await expect(broker.role.start(BOUND)).rejects.toMatchObject({ errorName: 'INVALID_REGISTRATION' });
    const alone = new TestBroker({ config: { 'initial.broker.registration.timeout.ms': 50 } });
    alone.controller.stop();
    await expect(alone.role.start(BOUND)).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
    await alone.role.stop(100);
  });

  it('a broker can be stopped during startup', async () => {
    broker = new TestBroker();
    broker.controller.stop();
    const starting = broker.role.start(BOUND);
    await broker.role.stop(100);
    await expect(starting).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  });

  it('a broker rejects a log directory that belongs to another node', async () => {
    broker = await TestBroker.start();
    await broker.role.stop(100);
    const other = new TestBroker({ disks: broker.disks, config: { 'node.id': 2 } });
    await expect(other.role.start(BOUND)).rejects.toMatchObject({ errorName: 'INCONSISTENT_CLUSTER_ID' });
    await other.stop();
  });
});

describe('a running broker', () => {
  beforeEach(async () => {
    broker = await TestBroker.start();
  });

  it('a broker registers again when the controller has lost its registration', async () => {
    const first = broker.controller.registrations.get(1)?.epoch ?? 0;
    broker.controller.registrations.set(1, { epoch: -1, fenced: true });
    await until(() => (broker.controller.registrations.get(1)?.epoch ?? 0) > first, 'it registers again');
    await until(() => broker.controller.registrations.get(1)?.fenced === false, 'it is unfenced again');
  });

  it('a broker keeps serving while the controller is unavailable, and resumes heartbeats afterwards', async () => {
    await broker.topic('orders');
    broker.controller.heartbeatError = new BarnabasError('NOT_CONTROLLER', 'elections');
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    expect(results[0]?.error).toBeUndefined();
    const before = broker.controller.heartbeats.length;
    broker.controller.heartbeatError = undefined;
    await until(() => broker.controller.heartbeats.length > before, 'it heartbeats');
    expect(broker.controller.heartbeats.at(-1)).toMatchObject({ brokerId: 1, wantFence: false, wantShutDown: false });
  });

  it('a broker fails and stops serving when an invariant is violated', async () => {
    const topicId = await broker.topic('orders');
    // The leader is not in the ISR, which a real controller would never write.
    broker.controller.changePartition(topicId, 0, { isr: [2] });
    await expect(broker.role.failed).rejects.toThrow('P3');
    await expect(broker.log.listOffsets(v1.ListOffsetsRequest.create({}))).rejects.toMatchObject({
      errorName: 'BROKER_NOT_AVAILABLE',
    });
  });

  it('reports leader, under-replicated and under-min-ISR partition counts as metrics', async () => {
    await broker.topic('orders', 1, { 'min.insync.replicas': '2' });
    const led = { leader: 1, replicas: [1, 2], isr: [1] };
    broker.controller.createTopic('thin', [led, led]);
    broker.controller.setConfig('thin', 'min.insync.replicas', '2');
    broker.controller.createTopic('followed', [{ leader: 2, replicas: [2, 1], isr: [2] }]);
    await broker.caughtUp();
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
    await broker.role.stop(10_000);
    expect(broker.controller.heartbeats.at(-1)).toMatchObject({ wantShutDown: true });
    const other = await TestBroker.start();
    other.controller.mayLeave = false;
    const startedAt = Date.now();
    await other.stop(100);
    expect(Date.now() - startedAt).toBeLessThan(5_000);
    expect(other.controller.heartbeats.filter(({ wantShutDown }) => wantShutDown).length).toBeGreaterThan(0);
  });

  it('a broker completes accepted produce requests during shutdown, and rejects later ones', async () => {
    broker = await TestBroker.start();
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
    broker = await TestBroker.start();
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
    broker = await TestBroker.start();
    const topicId = await broker.topic('orders', 1);
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    broker.controller.mayLeave = false;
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
    const disks = new MemoryStoreFactory();
    broker = await TestBroker.start({ disks });
    const deleted = await broker.topic('gone');
    const kept = await broker.topic('kept');
    for (const topic of ['gone', 'kept']) {
      await broker.log.produce(produceRequest([recordsEntry(topic, ['a'])]));
    }
    const records = broker.controller.records.slice(1).flatMap(({ record }) => record ?? []);
    await broker.stop();
    broker = new TestBroker({ disks });
    broker.controller.append(...records, { $case: 'removeTopic', removeTopic: { topicId: deleted } });
    await broker.role.start(BOUND);
    await broker.log.produce(produceRequest([recordsEntry('kept', ['b'])]));
    const logs = await broker.logs?.storedLogs();
    expect(logs?.map(({ topicId }) => topicId)).toEqual([kept]);
  });

  it('a broker reports a clean shutdown to the controller at the next registration', async () => {
    const disks = new MemoryStoreFactory();
    broker = await TestBroker.start({ disks });
    await broker.topic('orders');
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const epoch = broker.controller.registrations.get(1)?.epoch;
    await broker.stop();
    const epochs = [broker.controller.registerRequests[0]?.previousBrokerEpoch];
    broker = await TestBroker.start({ disks });
    epochs.push(broker.controller.registerRequests[0]?.previousBrokerEpoch);
    expect(epochs).toEqual([-1, epoch]);
  });

  it('a broker applies retention to a log that no client has used since startup', async () => {
    const disks = new MemoryStoreFactory();
    broker = await TestBroker.start({ disks });
    await broker.topic('old', 1, { 'retention.ms': '1000', 'segment.ms': '1' });
    const records = [v1.Record.create({ value: Buffer.from('a'), timestampMs: 1000 })];
    const payload = { $case: 'records' as const, records: { records } };
    for (let count = 0; count < 3; count++) {
      await broker.log.produce(produceRequest([{ topic: 'old', partition: 0, payload }]));
    }
    const metadata = broker.controller.records.slice(1).flatMap(({ record }) => record ?? []);
    await broker.stop();
    broker = new TestBroker({ disks, config: { 'log.retention.check.interval.ms': 10 } });
    broker.controller.append(...metadata);
    await broker.role.start(BOUND);
    await until(() => (broker.logs?.logs()[0]?.logStartOffset ?? 0) > 0, 'retention has dropped records');
    const spec = { $case: 'earliest' as const, earliest: true };
    const request = v1.ListOffsetsRequest.create({ entries: [{ topic: 'old', partition: 0, spec }] });
    expect((await broker.log.listOffsets(request)).results[0]?.offset).toBeGreaterThan(0);
  });

  it('keeps the last record of each key in a compacted topic, and consumers skip the gaps', async () => {
    const disks = new MemoryStoreFactory();
    const config = { 'log.cleaner.backoff.ms': 10, 'log.cleaner.io.max.bytes.per.second': 1_000_000 };
    broker = await TestBroker.start({ disks, config });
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

  it('starts an empty log for a topic that is recreated under the same name', async () => {
    broker = await TestBroker.start();
    const first = await broker.topic('again');
    await broker.log.produce(produceRequest([recordsEntry('again', ['a', 'b'])]));
    broker.controller.deleteTopic(first);
    await broker.caughtUp();
    const missing = await broker.log.produce(produceRequest([recordsEntry('again', ['c'])]));
    expect(errorCodeOf(missing.results[0]?.error)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    await broker.topic('again');
    const { results } = await broker.log.produce(produceRequest([recordsEntry('again', ['d'])]));
    expect(results[0]).toMatchObject({ baseOffset: 0, error: undefined });
  });
});

describe('broker configuration', () => {
  const minimal = { 'node.id': 1, 'log.dir': 'x', 'controller.quorum.voters': `1@${BROKER_ADDRESS}` };

  it('the broker configuration uses Kafka’s defaults, except that flush.messages is 1', () => {
    broker = new TestBroker();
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
