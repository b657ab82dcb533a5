/** The state that all `Queue` objects of a client share, so that an application may create one for each call. */
import { deferred } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { Producer } from '../producer/producer.js';
import type { WithdrawableSend } from '../producer/producer.js';
import type { ProducerRecord, RecordMetadata } from '../records/records.js';
import { ClusterTime } from './cluster-time.js';
import { ConnectedWorkers } from './connected-workers.js';
import { Replies } from './replies.js';

/** Work in progress that can be given up. */
export interface Operation<T> {
  readonly result: Promise<T>;
  /** Rejects `result` with the error, unless it is settled. */
  readonly cancel: (error: BarnabasError) => void;
}

interface BusyQueue {
  stopConsuming(timeoutMs?: number): Promise<void>;
  close(timeoutMs?: number): Promise<void>;
}

const MAX_IDLE_PRODUCERS = 64;

export class QueueResources {
  readonly time: ClusterTime;
  readonly workers: ConnectedWorkers;
  /** The queues that have workers, consumers or calls in progress. */
  readonly busyQueues = new Set<BusyQueue>();
  isStopping = false;
  isClosed = false;
  /** Each topic has its own, so that one that is unavailable cannot take the buffer of the others. */
  readonly #producers = new Map<string, Producer>();
  /** The producers that have written to their topics, and so no longer look them up. */
  readonly #established = new WeakSet<Producer>();
  readonly #replies = new Map<string, Replies>();

  constructor(readonly router: ClusterRouter) {
    this.time = new ClusterTime(router);
    this.workers = new ConnectedWorkers(router);
  }

  replies(topic: string): Replies {
    let replies = this.#replies.get(topic);
    if (replies === undefined) {
      replies = new Replies(this.router, topic, { onIdle: () => this.#replies.delete(topic) });
      this.#replies.set(topic, replies);
    }
    return replies;
  }

  /** Builds and sends a record once `ready` has resolved. A record that is cancelled before it was sent is never sent. */
  send(
    ready: Promise<unknown> | undefined,
    build: () => ProducerRecord,
    mayCreate: boolean,
  ): Operation<RecordMetadata> {
    const { promise: result, resolve, reject } = deferred<RecordMetadata>();
    let sending: WithdrawableSend | undefined;
    let isPending = true;
    Promise.resolve(ready)
      .then(async () => {
        if (!isPending) return;
        const record = build();
        const producer = this.#producer(record.topic, mayCreate);
        if (mayCreate) this.#recreateIfDeleted(record.topic, producer);
        sending = producer.sendWithdrawable(record);
        resolve(await sending.sent);
        isPending = false;
        this.#established.add(producer);
      })
      .catch(reject);
    const cancel = (error: BarnabasError): void => {
      if (!isPending) return;
      isPending = false;
      sending?.withdraw(error);
      reject(error);
    };
    return { result, cancel };
  }

  /** Closes all workers and consumers. Sending remains possible until `close`. */
  async stopConsuming(timeoutMs?: number): Promise<void> {
    this.isStopping = true;
    await Promise.all([...this.busyQueues].map((queue) => queue.stopConsuming(timeoutMs)));
  }

  async close(timeoutMs?: number): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.busyQueues].map((queue) => queue.close(timeoutMs)));
    for (const replies of this.#replies.values()) replies.close();
    // Only withdrawn records can be left.
    await Promise.all([...this.#producers.values()].map((producer) => producer.close(0)));
  }

  /** A producer creates a topic only on first use, and a shared one can outlive the topic. */
  #recreateIfDeleted(topic: string, producer: Producer): void {
    const { view, options } = this.router;
    if (view.topic(topic) !== undefined || !this.#established.delete(producer)) return;
    // If this fails, so does the send, and the next one tries again.
    view
      .ensureTopic(topic, { timeoutMs: options.requestTimeoutMs, allowAutoTopicCreation: true })
      .catch(() => this.#established.add(producer));
  }

  #producer(topic: string, allowAutoCreateTopics: boolean): Producer {
    const key = `${allowAutoCreateTopics} ${topic}`;
    let producer = this.#producers.get(key);
    if (producer !== undefined) return producer;
    if (this.#producers.size >= MAX_IDLE_PRODUCERS) {
      for (const [name, other] of this.#producers) if (other.suspend(() => undefined)) this.#producers.delete(name);
    }
    producer = new Producer(this.router, { allowAutoCreateTopics, lingerMs: 0 });
    this.#producers.set(key, producer);
    return producer;
  }
}

const byRouter = new WeakMap<ClusterRouter, QueueResources>();

/** Returns the resources of the client that owns the router. */
export function queueResourcesOf(router: ClusterRouter): QueueResources {
  let resources = byRouter.get(router);
  if (resources === undefined) {
    resources = new QueueResources(router);
    byRouter.set(router, resources);
  }
  return resources;
}
