/** Keeps one worker running for each push subscription that may run on this gateway, and reports why others do not. */
import { BarnabasClient } from '@barnabas/client';
import type { Producer } from '@barnabas/client';
import { messageOf, MiB } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { CALLS_TOPIC, isMirror, LOCAL_ADDRESS } from '@barnabas/edge/local-server';
import type { LocalServer, MetadataImage } from '@barnabas/edge/local-server';
import { v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { CallParts } from '../definitions/call-parts.js';
import type { Definitions } from '../definitions/definitions.js';
import type { Target } from '../targets/target.js';
import { parseTargetUrl } from '../targets/target-url.js';
import type { TargetUrl } from '../targets/target-url.js';
import { callerOf, isStoredUser, missingPermission } from './owner-rights.js';
import type { PushMetrics, SubscriptionSample } from './push-metrics.js';
import { PushWorker } from './push-worker.js';
import type { PushStatus } from './subscription-handlers.js';

type Value = internal.PushSubscriptionValue;
type Topic = NonNullable<ReturnType<MetadataImage['topics']['named']>>;

export interface PushRunnerParts extends Pick<CallParts, 'environment' | 'callers' | 'image'> {
  readonly server: LocalServer;
  readonly metrics: PushMetrics;
  readonly openTarget: (url: TargetUrl, service: string) => Target;
}

interface Running {
  readonly worker: PushWorker;
  readonly topicId: string;
  /** Closes the owner's connection. */
  readonly close: () => Promise<void>;
}

interface Entry {
  readonly value: Value;
  running?: Running | undefined;
  /** Why it is not running. */
  obstacle?: PushStatus | undefined;
}

/** How long the deliveries of a replaced or deleted subscription may continue. */
const DRAIN_MS = 30_000;
const STARTING: PushStatus = { state: v1.PushState.UNSPECIFIED, problem: '' };
const REPLY_OPTIONS = {
  lingerMs: 0,
  allowAutoCreateTopics: false,
  maxBlockMs: 5_000,
  requestTimeoutMs: 10_000,
  deliveryTimeoutMs: 30_000,
  maxRequestSize: 8 * MiB,
};

const failed = (problem: string): PushStatus => ({ state: v1.PushState.FAILED, problem });

export class PushRunner {
  readonly #entries = new Map<string, Entry>();
  readonly #stopping = new Map<PushWorker, Promise<void>>();
  #timer: Timer | undefined;
  #services: Definitions['services'] = new Map();
  #isStopped = false;

  constructor(private readonly parts: PushRunnerParts) {}

  samples(): SubscriptionSample[] {
    return [...this.#entries].map(([name, { value, running }]) => ({
      name,
      state: this.statusOf(value).state,
      inFlight: running?.worker.inFlight ?? 0,
      limit: running?.worker.limit.value ?? 0,
    }));
  }

  /** Call it when the metadata has changed: it alone decides whether a subscription may run. */
  reconcileSoon(): void {
    this.#timer ??= this.parts.environment.timers.after(0, () => {
      this.#timer = undefined;
      for (const entry of this.#entries.values()) this.#reconcile(entry);
    });
  }

  update({ subscriptions, services }: Definitions): void {
    if (this.#isStopped) return;
    this.#services = services;
    for (const [name, entry] of this.#entries) {
      if (subscriptions.get(name) === entry.value) continue;
      this.#retire(entry, DRAIN_MS);
      this.#entries.delete(name);
    }
    for (const [name, value] of subscriptions) {
      if (this.#entries.has(name)) continue;
      const entry = { value };
      this.#entries.set(name, entry);
      this.#reconcile(entry);
    }
  }

  statusOf(value: Value): PushStatus {
    const entry = this.#entries.get(value.subscription?.name ?? '');
    return entry?.value === value ? (entry.obstacle ?? entry.running?.worker.status ?? STARTING) : STARTING;
  }

  /** Leaves part of the grace time for the rest of the gateway's shutdown. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    const [drainMs, closeMs] = [graceMs / 2, graceMs / 4];
    for (const worker of this.#stopping.keys()) void worker.stop(drainMs);
    for (const entry of this.#entries.values()) this.#retire(entry, drainMs, closeMs);
    this.#entries.clear();
    await Promise.all(this.#stopping.values());
  }

  #reconcile(entry: Entry): void {
    const { name, topic: topicName } = v1.PushSubscription.create(entry.value.subscription);
    const topic = this.parts.image().topics.named(topicName);
    // The offsets of a deleted topic must not be acknowledged in its successor.
    if (entry.running?.topicId !== topic?.id) this.#retire(entry, 0);
    let obstacle: PushStatus | undefined;
    try {
      obstacle = this.#obstacleOf(entry.value, topicName);
      if (obstacle !== undefined) this.#retire(entry, DRAIN_MS);
      else if (topic !== undefined) entry.running ??= this.#start(entry.value, topic);
    } catch (error) {
      obstacle = failed(`The stored subscription is invalid: ${messageOf(error)} Create it again.`);
    }
    if (obstacle?.state === v1.PushState.FAILED && obstacle.problem !== entry.obstacle?.problem)
      this.parts.environment.logger.warn('Push subscription cannot run', {
        subscription: name,
        action: obstacle.problem,
      });
    entry.obstacle = obstacle;
  }

  #obstacleOf(value: Value, topicName: string): PushStatus | undefined {
    const { callers, server } = this.parts;
    const image = this.parts.image();
    const mirror = [topicName, CALLS_TOPIC].flatMap((name) => image.topics.named(name) ?? []).find(isMirror);
    if (mirror !== undefined)
      return {
        state: v1.PushState.STANDBY,
        problem: `Topic ${mirror.name} is a mirror. Promote it to start delivery.`,
      };
    const { principal } = callerOf(value);
    if (value.ownerIsStored && !server.isOpen && !isStoredUser(image, principal))
      return failed(`Its owner ${principal} does not exist. Create that user, or replace the subscription as another.`);
    const missing = missingPermission(value, callers);
    if (missing !== undefined) {
      const { operation, resourceType, resourceName } = missing;
      return failed(
        `Its owner ${principal} is not authorized to ${operation} ${resourceType.toLowerCase()} ${resourceName}. Grant that permission, or replace the subscription as another user.`,
      );
    }
    if (image.topics.named(topicName) === undefined)
      return failed(`Topic ${topicName} does not exist. Create it, or delete the subscription.`);
    return undefined;
  }

  #start(value: Value, { id: topicId, name: topicName, mirror }: Topic): Running {
    const { environment, server, openTarget } = this.parts;
    const { clock, timers, random } = environment;
    const { name, target } = v1.PushSubscription.create(value.subscription);
    const url = parseTargetUrl(target?.url ?? '');
    const { channel, connector } = server.open({ ...callerOf(value), identity: undefined });
    let client: BarnabasClient | undefined;
    let producer: Producer | undefined;
    const close = async (): Promise<void> => {
      await client?.close(0);
      connector.close();
    };
    try {
      const worker = new PushWorker({
        value,
        origin: { id: mirror?.topicId || topicId, name: mirror?.topic ?? topicName },
        environment,
        metrics: this.parts.metrics.of(name),
        target: openTarget(url, value.service),
        outlivesCaller: (path) =>
          (this.#services.get(value.service)?.service?.methods ?? []).some(
            (method) => method.outlivesCaller && path.endsWith(`/${method.name}`),
          ),
        shares: channel.client(v1.ShareServiceDefinition),
        sendReply: (record) => {
          const options = { bootstrap: LOCAL_ADDRESS, connector, environment: { clock, timers, random } };
          client ??= new BarnabasClient({ ...options, route: 'bootstrap' });
          return (producer ??= client.producer(REPLY_OPTIONS)).send(record);
        },
      });
      return { worker, topicId, close };
    } catch (error) {
      connector.close();
      throw error;
    }
  }

  #retire(entry: Entry, drainMs: number, closeMs?: number): void {
    if (entry.running === undefined) return;
    const { worker, close } = entry.running;
    entry.running = undefined;
    const stopped = worker.stop(drainMs, closeMs).then(close);
    this.#stopping.set(
      worker,
      stopped.finally(() => this.#stopping.delete(worker)),
    );
  }
}
