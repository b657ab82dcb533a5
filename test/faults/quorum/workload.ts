/**
 * A steady load of metadata changes and linearizable queries on three controllers, and a history of all responses. The
 * load creates topics, and writes and reads the retention setting of a few topics.
 *
 * Timestamps come from a single counter in this process. A call's invocation is recorded before it is sent, and its
 * completion after the response arrives, so the order is consistent with real time.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { announcedFeatures } from '@barnabas/metadata';
import { BarnabasError, errorFromProto, internal, v1 } from '@barnabas/protocol';
import type { RegisterOperation } from '@barnabas/sim/linearizability';
import { until, waitFor } from '../../support/until.js';
import type { Controllers } from './controllers.js';

const REGISTERS = ['r0', 'r1', 'r2', 'r3'];
const KEY = 'retention.ms';
const FIRST_VALUE = 1_000_000;
/** Short, so that the client of a stalled leader soon tries the next controller. */
const CALL_TIMEOUT_MS = 2_000;
/** These errors guarantee that the request had no effect. */
const DEFINITE_FAILURES = new Set(['NOT_CONTROLLER', 'THROTTLING_QUOTA_EXCEEDED']);

interface Recorded {
  readonly operation: { -readonly [K in keyof RegisterOperation]: RegisterOperation[K] };
}

const topic = (name: string) => ({ type: v1.ConfigResourceType.TOPIC, name });

export class Workload {
  readonly acknowledgedTopics: string[] = [];
  readonly faults: string[] = [];
  #recorded: Recorded[] = [];
  #moment = 0;
  #createdCount = 0;
  #acknowledged = 0;
  #responded = 0;
  #running = true;
  #leaderId = 1;
  #workers: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly controllers: Controllers,
    private readonly pick: (bound: number) => number,
  ) {}

  /** Changes acknowledged so far. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Queries completed so far. */
  get answered(): number {
    return this.#responded;
  }

  /** Reads without a response are omitted. */
  get history(): readonly RegisterOperation[] {
    return this.#recorded
      .map(({ operation }) => operation)
      .filter(({ action, endedAt }) => action.type === 'write' || endedAt !== undefined);
  }

  /** Registers a dummy broker to host the topics, and creates the topics whose retention is read. */
  async prepare(): Promise<void> {
    await waitFor('the topics to be created', () => this.#prepareOnce().then(() => true), { retryErrors: true });
  }

  /** Can be repeated, because a busy machine may replace the leader at any time. */
  async #prepareOnce(): Promise<void> {
    this.#leaderId = (await this.controllers.leader()).leaderId;
    const channel = this.controllers.connector.channel(this.controllers.address(this.#leaderId));
    const brokers = channel.client(internal.ControllerServiceDefinition);
    const { brokerEpoch } = await brokers.registerBroker(
      internal.RegisterBrokerRequest.create({
        brokerId: 100,
        incarnationId: 'AAAAAAAAQAAAgAAAAAAAAA',
        endpoints: [{ name: 'CLIENT', host: '127.0.0.1', port: 1 }],
        previousBrokerEpoch: -1,
        features: announcedFeatures(),
      }),
    );
    await brokers.brokerHeartbeat(
      internal.BrokerHeartbeatRequest.create({ brokerId: 100, brokerEpoch, metadataOffset: 1_000_000 }),
    );
    const request = v1.CreateTopicsRequest.create({ topics: REGISTERS.map((name) => v1.NewTopic.create({ name })) });
    for (const { error } of (await this.#admin().createTopics(request)).results) {
      if (error !== undefined && errorFromProto(error).errorName !== 'TOPIC_ALREADY_EXISTS')
        throw errorFromProto(error);
    }
    this.acknowledgedTopics.push(...REGISTERS);
  }

  start(workers: { readonly writers: number; readonly readers: number; readonly creators: number }): void {
    const many = (count: number, step: () => Promise<void>) =>
      Array.from({ length: count }, () => this.#runWorker(step));
    this.#workers = Promise.all([
      ...many(workers.writers, () => this.#write()),
      ...many(workers.readers, () => this.#read()),
      ...many(workers.creators, () => this.#create(`t${this.#createdCount++}`)),
    ]);
  }

  async finish(): Promise<void> {
    this.#running = false;
    await this.#workers;
  }

  /** Sends later calls to this leader. A rejected call finds the new leader by itself. */
  setLeader(leaderId: number): void {
    this.#leaderId = leaderId;
  }

  /** Resolves when N more changes have been acknowledged. */
  async progress(changes: number): Promise<void> {
    const targetCount = this.#acknowledged + changes;
    const options = { intervalMs: 5, progress: () => this.#acknowledged };
    await waitFor(`${changes} more changes`, () => this.#acknowledged >= targetCount, options);
  }

  /** Sends one query to one controller, and records it. Returns true if it succeeded. */
  async readAt(id: number, timeoutMs: number): Promise<boolean> {
    const register = REGISTERS[this.pick(REGISTERS.length)] ?? '';
    const recorded = this.#invoke({ type: 'read', register, value: undefined });
    const { results } = await this.controllers
      .admin(id)
      .describeConfigs(v1.DescribeConfigsRequest.create({ resources: [topic(register)], keys: [KEY] }), { timeoutMs });
    const [result] = results;
    const entry = result?.entries.find(({ key }) => key === KEY);
    if (result?.error !== undefined || entry === undefined) throw new Error(`no response for ${register}`);
    const isSet = entry.source === v1.ConfigSource.DYNAMIC_TOPIC_CONFIG;
    recorded.operation.action = { type: 'read', register, value: isSet ? entry.value : undefined };
    recorded.operation.endedAt = this.#moment++;
    this.#responded += 1;
    return true;
  }

  /** Acknowledged topics that are missing. Every controller that responds must know all of them. */
  missingTopics(): Promise<string[]> {
    const options = { what: 'the leader to describe the topics', timeoutMs: 120_000, retryErrors: true };
    return until(() => this.#missingAtLeader(), options);
  }

  async #missingAtLeader(): Promise<string[]> {
    const { leaderId } = await this.controllers.leader();
    const missing: string[] = [];
    for (let position = 0; position < this.acknowledgedTopics.length; position += 1000) {
      const resources = this.acknowledgedTopics.slice(position, position + 1000).map(topic);
      const request = v1.DescribeConfigsRequest.create({ resources, keys: [KEY] });
      const { results } = await this.controllers.admin(leaderId).describeConfigs(request);
      for (const { resource, error } of results) if (error !== undefined) missing.push(resource?.name ?? '');
    }
    return missing;
  }

  async #runWorker(step: () => Promise<void>): Promise<void> {
    while (this.#running) {
      try {
        await step();
      } catch (error) {
        this.#learnFrom(error);
      }
      await sleep(this.pick(10));
    }
  }

  async #write(): Promise<void> {
    const register = REGISTERS[this.pick(REGISTERS.length)] ?? '';
    const value = String(FIRST_VALUE + this.#createdCount++);
    const recorded = this.#invoke({ type: 'write', register, value });
    const resource = { resource: topic(register), ops: [{ key: KEY, value }] };
    await this.#call(recorded, async () => {
      const request = v1.IncrementalAlterConfigsRequest.create({ resources: [resource] });
      const { results } = await this.#admin().incrementalAlterConfigs(request, { timeoutMs: CALL_TIMEOUT_MS });
      if (results[0]?.error !== undefined) throw new Error(results[0].error.message);
    });
    recorded.operation.endedAt = this.#moment++;
    this.#acknowledged += 1;
  }

  async #read(): Promise<void> {
    // Occasionally picks a controller other than the known leader.
    const ids = this.controllers.ids;
    const id = this.pick(5) === 0 ? (ids[this.pick(ids.length)] ?? 1) : this.#leaderId;
    await this.readAt(id, CALL_TIMEOUT_MS);
  }

  async #create(name: string): Promise<void> {
    const request = v1.CreateTopicsRequest.create({ topics: [v1.NewTopic.create({ name })] });
    const { results } = await this.#admin().createTopics(request, { timeoutMs: CALL_TIMEOUT_MS });
    const { error } = results[0] ?? {};
    if (error !== undefined) throw new Error(`topic ${name} was refused: ${error.message}`);
    this.acknowledgedTopics.push(name);
    this.#acknowledged += 1;
  }

  #admin() {
    return this.controllers.admin(this.#leaderId);
  }

  #invoke(action: RegisterOperation['action']): Recorded {
    const recorded = { operation: { invokedAt: this.#moment++, endedAt: undefined, action } };
    this.#recorded.push(recorded);
    return recorded;
  }

  async #call(recorded: Recorded, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      const isRejected = error instanceof BarnabasError && DEFINITE_FAILURES.has(error.errorName);
      if (isRejected) this.#recorded = this.#recorded.filter((item) => item !== recorded);
      throw error;
    }
  }

  /** After a rejection, the next call goes to any controller. An error that no quorum fault explains is a failure. */
  #learnFrom(error: unknown): void {
    if (!(error instanceof BarnabasError)) {
      this.faults.push(String(error));
      return;
    }
    const { ids } = this.controllers;
    this.#leaderId = ids[this.pick(ids.length)] ?? 1;
  }
}
