/**
 * Runs unclean elections, both requested and automatic: asks the serving brokers what their logs hold, and then submits
 * the decision (core/unclean-choice.ts). Nothing changes before that one write, so an election can be interrupted.
 *
 * Invariant: responses count only if the partition and the registrations of its serving brokers have not changed since.
 */
import { sleep } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { nodeEndpointOf } from '@barnabas/metadata';
import type { BrokerImage, ConfiguredBroker, MetadataImage } from '@barnabas/metadata';
import { internal, v1 } from '@barnabas/protocol';
import type { Connector, Environment } from '@barnabas/rpc';
import {
  dueForUncleanElection,
  electLeaders,
  electionCandidates,
  hasUsableLeader,
  inSlices,
  serves,
} from '../core/index.js';
import type { Decision, FullReplicas, InspectedLogs, PartitionAt } from '../core/index.js';

export interface BrokerRoute {
  readonly connector: Connector;
  /** inter.broker.listener.name, if it is set. */
  readonly listener?: string | undefined;
}

export interface UncleanElectionsOptions {
  readonly defaults: ConfiguredBroker;
  readonly full: FullReplicas;
  readonly environment: Environment;
  /** Without a route, no broker can be asked. */
  readonly brokers: BrokerRoute | undefined;
  readonly image: () => MetadataImage;
  /** The most partitions that one decision changes. */
  readonly sliceSize: () => number;
  readonly checkActive: () => void;
  readonly submit: <R>(decide: (image: MetadataImage) => Decision<R>, timeoutMs: number, key?: string) => Promise<R>;
  /** An automatic election has failed, usually because this controller is no longer active. */
  readonly onError: (error: unknown) => void;
}

type Request = Pick<v1.ElectLeadersRequest, 'type' | 'topics'>;

const CALL_TIMEOUT_MS = 3_000;
const RETRY_MS = 200;
/** A serving broker that fails this many calls counts as one that could not be asked. */
const MAX_FAILED_CALLS = 3;
const AUTOMATIC_TIMEOUT_MS = 20_000;
/** The delay between a metadata change and the search for partitions without a leader. */
const CHECK_MS = 100;
const RECHECK_MS = 1_000;
const MAX_AUTOMATIC_PARTITIONS = 10_000;
/** A replica with a disk error may fail again at once. After this many elections in a row, it is skipped. */
const MAX_REPEATED_ELECTIONS = 3;
/** An election this long after the previous one starts a new count. */
const REPEAT_WINDOW_MS = 10 * 60_000;

export class UncleanElections {
  #stopped = new AbortController();
  #timer: Timer | undefined;
  /** The next automatic check is scheduled, or one is running. */
  #isChecking = false;
  /** The recent elections, by topic id and partition. */
  readonly #recent = new Map<string, { readonly count: number; readonly atMs: number }>();

  constructor(private readonly options: UncleanElectionsOptions) {}

  /** Called on the active controller when its metadata has changed. */
  check(delayMs: number = CHECK_MS): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#timer = this.options.environment.timers.after(delayMs, () => void this.#electDue(this.#stopped.signal));
  }

  stop(): void {
    this.#stopped.abort();
    this.#stopped = new AbortController();
    this.#timer?.cancel();
    this.#isChecking = false;
  }

  /** `key` identifies the attempts of one request. */
  elect(request: Request, timeoutMs: number, key: string | undefined): Promise<v1.ElectLeadersResult[]> {
    return this.#elect(request, false, timeoutMs, key);
  }

  async #electDue(signal: AbortSignal): Promise<void> {
    const { image, defaults, onError } = this.options;
    const topics = dueForUncleanElection(image(), defaults, MAX_AUTOMATIC_PARTITIONS);
    if (topics.length > 0)
      await this.#elect({ type: v1.ElectionType.UNCLEAN, topics }, true, AUTOMATIC_TIMEOUT_MS).catch(onError);
    if (signal.aborted) return;
    this.#isChecking = false;
    if (topics.length > 0) this.check(RECHECK_MS);
  }

  async #elect(
    request: Request,
    isAutomatic: boolean,
    timeoutMs: number,
    key?: string,
  ): Promise<v1.ElectLeadersResult[]> {
    const { defaults, full, environment, submit } = this.options;
    const { clock } = environment;
    const deadline = clock.monotonic() + timeoutMs;
    const inspected = await this.#inspect(request, deadline - timeoutMs / 2);
    for (const [id, { atMs }] of this.#recent) if (clock.monotonic() - atMs > REPEAT_WINDOW_MS) this.#recent.delete(id);
    const unclean = (image: MetadataImage) => ({
      logsOf: (at: PartitionAt) => inspected.get(stateOf(image, at)),
      isAutomatic,
      skipsFailed: ({ topic, number }: PartitionAt) =>
        isAutomatic && (this.#recent.get(`${topic.id}/${number}`)?.count ?? 0) >= MAX_REPEATED_ELECTIONS,
    });
    const decide = inSlices(
      (image) => electionCandidates(image, request),
      this.options.sliceSize(),
      (image, slice) => {
        const decision = electLeaders(image, request, defaults, full, unclean(image), slice);
        if (request.type === v1.ElectionType.UNCLEAN) this.#recordLosses(image, decision.response);
        return decision;
      },
    );
    return submit(decide, deadline - clock.monotonic(), key);
  }

  /** Runs before the decision is written, because another controller may be the one that commits it. */
  #recordLosses({ topics }: MetadataImage, results: readonly v1.ElectLeadersResult[]): void {
    const { clock, logger } = this.options.environment;
    for (const { topic, partition, leader, loss } of results) {
      if (loss === undefined) continue;
      const topicId = topics.named(topic)?.id;
      const id = `${topicId}/${partition}`;
      this.#recent.set(id, { count: (this.#recent.get(id)?.count ?? 0) + 1, atMs: clock.monotonic() });
      logger.warn('Elected a leader that may be missing committed records', {
        action: "check that the election took effect, and tell the topic's owners; replicas set the lost records aside",
        topic,
        topicId,
        partition,
        leader,
        loss,
      });
    }
  }

  /** Returns the complete responses by `stateOf`. Asks again until all partitions have them, or until the deadline. */
  async #inspect(request: Request, deadline: number): Promise<ReadonlyMap<string, InspectedLogs>> {
    const { clock, timers } = this.options.environment;
    const complete = new Map<string, InspectedLogs>();
    const failures = new Map<number, number>();
    const missing = (image: MetadataImage): PartitionAt[] =>
      withoutLeader(image, request).filter((at) => !complete.has(stateOf(image, at)));
    for (;;) {
      this.options.checkActive();
      const image = this.options.image();
      const logs = new Map(missing(image).map((at) => [at, new Map<number, internal.InspectedLog>()]));
      const isAwaited = (id: number): boolean =>
        serves(image.brokers.get(id)) && (failures.get(id) ?? 0) < MAX_FAILED_CALLS;
      const byBroker = new Map([...image.brokers.keys()].map((id) => [id, [] as PartitionAt[]]));
      for (const at of logs.keys()) for (const id of at.partition.replicas) byBroker.get(id)?.push(at);
      const calls = [...image.brokers.values()].map(async (broker) => {
        const own = byBroker.get(broker.id) ?? [];
        if (own.length === 0 || !isAwaited(broker.id)) return;
        const responses = await this.#ask(image.clusterId, broker, own);
        if (responses === undefined) failures.set(broker.id, (failures.get(broker.id) ?? 0) + 1);
        for (const [index, at] of own.entries()) {
          const response = responses?.[index];
          if (response !== undefined) logs.get(at)?.set(broker.id, response);
        }
      });
      await Promise.all(calls);
      for (const [at, responses] of logs) {
        const awaited = at.partition.replicas.filter(isAwaited);
        if (awaited.every((id) => isFinal(at, id, responses.get(id)))) complete.set(stateOf(image, at), responses);
      }
      if (missing(this.options.image()).length === 0 || clock.monotonic() >= deadline) return complete;
      await sleep(timers, RETRY_MS);
    }
  }

  /** Undefined if the broker cannot be reached, or runs a release without InspectLogs. */
  async #ask(
    clusterId: string,
    broker: BrokerImage,
    own: readonly PartitionAt[],
  ): Promise<readonly internal.InspectedLog[] | undefined> {
    const { brokers, environment } = this.options;
    const endpoint = nodeEndpointOf(broker, brokers?.listener);
    if (endpoint === undefined || brokers === undefined) return undefined;
    const partitions = own.map(({ topic, number, partition }) => ({
      topicId: topic.id,
      partition: number,
      leaderEpoch: partition.leaderEpoch,
    }));
    try {
      const client = brokers.connector.channel(formatAddress(endpoint)).client(internal.ReplicationServiceDefinition);
      const options = { timeoutMs: CALL_TIMEOUT_MS, signal: this.#stopped.signal };
      return (await client.inspectLogs({ clusterId, brokerId: broker.id, partitions }, options)).logs;
    } catch (error) {
      environment.logger.info('Failed to ask a broker for its logs before an unclean election', {
        brokerId: broker.id,
        error,
      });
      return undefined;
    }
  }
}

function withoutLeader(image: MetadataImage, request: Request): PartitionAt[] {
  return electionCandidates(image, request).flatMap(({ topic: name, partition: number }) => {
    const topic = image.topics.named(name);
    const partition = topic?.partitions[number];
    return topic === undefined || partition === undefined || hasUsableLeader(partition)
      ? []
      : [{ topic, number, partition }];
  });
}

function stateOf({ brokers }: MetadataImage, { topic, number, partition }: PartitionAt): string {
  const epochs = partition.replicas.map((id) => (serves(brokers.get(id)) ? brokers.get(id)?.epoch : -1));
  return [topic.id, number, partition.partitionEpoch, ...epochs].join('/');
}

/** A broker that has just found damage is about to report it. After the election, that report would undo it. */
function isFinal({ partition }: PartitionAt, brokerId: number, log: internal.InspectedLog | undefined): boolean {
  if (log === undefined || log.condition === internal.LogCondition.PENDING) return false;
  return log.condition !== internal.LogCondition.DAMAGED || partition.offlineReplicas.includes(brokerId);
}
