/**
 * A producer that follows Kafka's protocol. It sends each partition's batches in order with up to five in flight, and
 * retries them with their original sequence after retriable errors and broken connections. If it must give up, it
 * continues with a new producer id. It is written for the simulator, and also misbehaves by sending duplicate requests
 * and abandoning connections.
 */
import { errorFromProto, isSequenceGap, v1 } from '@barnabas/protocol';
import type { BarnabasError, CompressionType } from '@barnabas/protocol';
import { Violation } from '../kernel/violation.js';
import { checkProduceResponse } from './checks/produce-responses.js';
import type { ProduceLink } from './broker-process.js';
import type { Session } from './history.js';
import { Link } from './link.js';
import { PartitionWriter, describeBatch } from './partition-writer.js';
import type { PendingBatch } from './partition-writer.js';
import type { World } from './world.js';

interface ProducerStyle {
  readonly isIdempotent: boolean;
  readonly acks: v1.Acks;
  readonly window: number;
  readonly maxRecords: number;
  readonly maxPaddingBytes: number;
  readonly compression: CompressionType;
  readonly maxIdleMs: number;
  readonly timeoutMs: number;
  readonly maxPending: number;
}

/** A connection and its requests. */
interface Connection {
  readonly link: ProduceLink;
  /** Everything ever sent on it, by correlation id. */
  readonly requests: Map<number, readonly PendingBatch[]>;
  /** The requests awaiting a response. */
  readonly awaited: Set<number>;
}

export class SimulatedProducer {
  readonly #style: ProducerStyle;
  #session: Session;
  #producerId: number | undefined;
  #writers = new Map<string, PartitionWriter>();
  #connection: Connection | undefined;
  #correlationId = 0;
  #isBackingOff = false;

  constructor(
    private readonly world: World,
    private readonly name: string,
  ) {
    const { rng } = world;
    const isIdempotent = rng.chance(0.7);
    this.#style = {
      isIdempotent,
      acks: isIdempotent ? v1.Acks.ALL : rng.pick([v1.Acks.ALL, v1.Acks.LEADER, v1.Acks.NONE]),
      window: rng.pick([1, 5]),
      maxRecords: rng.between(1, 5),
      maxPaddingBytes: rng.pick([0, 200]),
      compression: rng.chance(0.1) ? 'lz4' : 'none',
      maxIdleMs: rng.between(2, 60),
      timeoutMs: rng.between(200, 3000),
      maxPending: rng.between(1, 12),
    };
    this.#session = this.#begin();
    this.#scheduleSend();
  }

  /** Nothing is left to send. */
  get isDone(): boolean {
    return [...this.#writers.values()].every((writer) => writer.pending.length === 0 || this.#isCorrupt(writer));
  }

  describe(): string {
    const writers = [...this.#writers.values()].map(({ name, pending }) => `${name}: ${pending.length}`);
    return `${this.name} (${writers.join(', ')})`;
  }

  #isCorrupt({ topicId, partition }: PartitionWriter): boolean {
    return this.world.history.partition(topicId, partition)?.isCorrupt === true;
  }

  #begin(): Session {
    const { isIdempotent } = this.#style;
    this.#producerId = isIdempotent ? this.world.metadataController.producerId() : undefined;
    this.#writers = new Map();
    return this.world.history.newSession(isIdempotent);
  }

  /** Abandons the pending batches and continues with a new producer id. */
  #startNewSession(reason: string): void {
    this.world.trace.note(`  ${this.name} starts a new session: ${reason}`);
    this.world.counters.count('producer sessions abandoned');
    this.#session = this.#begin();
  }

  // --- creating batches ---

  #scheduleSend(): void {
    const { scheduler, rng } = this.world;
    scheduler.after(rng.between(1, this.#style.maxIdleMs), `${this.name} wakes up`, () => {
      if (this.world.isWindingDown) return;
      this.#make();
      this.#scheduleSend();
    });
  }

  #make(): void {
    const { rng, plan, metadataController } = this.world;
    const topic = rng.pick(plan.topics);
    const topicId = metadataController.topicId(topic.name);
    if (topicId === undefined) return;
    const partition = rng.below(topic.partitions);
    const writer = this.#writerTo(`${topic.name}-${partition}`, () => {
      return new PartitionWriter(topic, partition, topicId, this.#session, this.#producerId);
    });
    if (writer.pending.length >= this.#style.maxPending) return;
    const { maxRecords, maxPaddingBytes, compression } = this.#style;
    const timestamp = this.world.scheduler.clock().now();
    const records = rng.between(1, maxRecords);
    writer.make({ records, paddingBytes: rng.between(0, maxPaddingBytes), compression, timestamp });
    this.#sendBatches();
  }

  #writerTo(name: string, make: () => PartitionWriter): PartitionWriter {
    const writer = this.#writers.get(name) ?? make();
    this.#writers.set(name, writer);
    return writer;
  }

  // --- sending ---

  #sendBatches(): void {
    const { rng } = this.world;
    const writers = [...this.#writers.values()];
    if (this.#isBackingOff) return;
    if (writers.every((writer) => writer.sendable(this.#style.window).length === 0)) return;
    const connection = this.#connection ?? this.#connect();
    if (connection === undefined) {
      this.#scheduleRetry();
      return;
    }
    for (const writer of writers) {
      for (const batch of writer.sendable(this.#style.window)) {
        this.#send(connection, batch);
        if (rng.chance(0.02)) this.#send(connection, batch);
      }
    }
    // With acks=0, no response triggers the next send.
    if (this.#style.acks === v1.Acks.NONE && !this.isDone) this.#scheduleRetry();
  }

  #scheduleRetry(): void {
    if (this.#isBackingOff) return;
    this.#isBackingOff = true;
    const { scheduler, rng } = this.world;
    scheduler.after(rng.between(5, 100), `${this.name} retries`, () => {
      this.#isBackingOff = false;
      this.#sendBatches();
    });
  }

  #send(connection: Connection, batch: PendingBatch): void {
    const { acks, timeoutMs } = this.#style;
    this.#correlationId += 1;
    const correlationId = this.#correlationId;
    const request = { acks, timeoutMs: this.world.rng.between(20, timeoutMs), entries: [batch.writer.entry(batch)] };
    connection.requests.set(correlationId, [batch]);
    this.world.trace.note(`  ${this.name} sends ${describeBatch(batch)} as ${correlationId}`);
    connection.link.client.write({ correlationId, request, answerEarly: false });
    if (acks === v1.Acks.NONE) {
      batch.writer.done(batch);
      return;
    }
    batch.inFlight = true;
    connection.awaited.add(correlationId);
    this.#watch(connection, correlationId);
  }

  /** Abandons the connection, including its in-flight requests, if a response times out. */
  #watch(connection: Connection, correlationId: number): void {
    this.world.scheduler.after(this.#style.timeoutMs + 200, `${this.name} waits for ${correlationId}`, () => {
      if (this.#connection !== connection || !connection.awaited.has(correlationId)) return;
      this.world.counters.count('requests timed out at the client');
      connection.link.client.abandon();
      this.#onDisconnected(connection);
    });
  }

  #connect(): Connection | undefined {
    const { broker, scheduler, rng, plan } = this.world;
    if (broker === undefined) return undefined;
    const link: ProduceLink = new Link({ scheduler, rng, maxLatencyMs: plan.networkLatencyMs }, this.name);
    const connection: Connection = { link, requests: new Map(), awaited: new Set() };
    this.#connection = connection;
    link.client.handle({
      onMessage: (message) => this.#receive(connection, message),
      onClose: () => this.#onDisconnected(connection),
    });
    // Check each response when the broker writes it, whether or not it arrives.
    broker.produceStream(link, (message) => checkProduceResponse(this.world, broker, connection.requests, message));
    return connection;
  }

  #onDisconnected(connection: Connection): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    for (const id of connection.awaited) for (const batch of connection.requests.get(id) ?? []) batch.inFlight = false;
    this.#scheduleRetry();
  }

  // --- responses ---

  #receive(connection: Connection, { correlationId, response, error }: v1.ProduceStreamResponse): void {
    if (this.#connection !== connection || !connection.awaited.delete(correlationId)) return;
    connection.requests.get(correlationId)?.forEach((batch, index) => {
      if (batch.writer.session !== this.#session) return;
      const rejection = error ?? response?.results[index]?.error;
      if (rejection === undefined) batch.writer.done(batch);
      else this.#onRejected(batch, errorFromProto(rejection));
    });
    this.#sendBatches();
  }

  #onRejected(batch: PendingBatch, error: BarnabasError): void {
    this.world.counters.count(`rejected ${error.errorName}`);
    const { writer } = batch;
    batch.inFlight = false;
    const isRecreated = this.world.metadataController.topicId(writer.topic.name) !== writer.topicId;
    if (isRecreated) this.#startNewSession('the topic was recreated');
    else if (error.retriable || error.errorName === 'KAFKA_STORAGE_ERROR') this.#scheduleRetry();
    // A batch whose predecessor was rejected waits for that one to be retried.
    else if (isSequenceGap(error) && writer.pending[0] !== batch) this.#scheduleRetry();
    else if (isSequenceGap(error)) this.#checkSequenceGap(writer, error);
    else if (error.errorName === 'INVALID_TIMESTAMP')
      this.#startNewSession('the timestamp was rejected because of clock skew');
    else throw unexpectedErrorViolation(writer, error);
  }

  #checkSequenceGap(writer: PartitionWriter, error: BarnabasError): void {
    const history = this.world.history.partition(writer.topicId, writer.partition);
    const excused = writer.topic.isDeletable || history === undefined || history.isUnreliable;
    if (!excused) throw unexpectedErrorViolation(writer, error);
    this.#startNewSession(error.errorName);
  }
}

function unexpectedErrorViolation(writer: PartitionWriter, error: BarnabasError): Violation {
  return new Violation('produce-response', 'a well-behaved producer received a non-retriable error', {
    topicPartition: writer.name,
    session: writer.session.id,
    error: error.errorName,
    message: error.message,
  });
}
