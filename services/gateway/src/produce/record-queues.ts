/**
 * Queues thin clients' records for delivery to leaders. Each caller has its own queues and batches, so that its
 * failures do not affect other callers. Batches from different callers share requests to a leader (BatchForwarder).
 *
 * A caller's records for one partition are appended in arrival order. A record goes to the partition that its entry
 * specifies, or else to the one given by Kafka's hash of its key, or else to a sticky partition. Empty queues are
 * reused for the next caller, so brokers see no more producer ids than there are concurrent callers. Memory use is
 * bounded when records arrive (write-budget.ts in log-service).
 */
import { LingerQueue } from '@barnabas/client/internals';
import type { BatchForwarder, ClusterRouter, TopicMetadata } from '@barnabas/client/internals';
import { InvariantError, runSliced } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { endOfStep, toBatchRecord } from '@barnabas/api/log';
import type { Receipt, WriteTerms } from '@barnabas/api/log';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { Caller, ServerEnvironment } from '@barnabas/rpc';
import { BatchBuffers } from './batch-buffers.js';
import { CallerQueues, makeDue, MAX_HOLD_MS } from './caller-queues.js';
import type { BatchSettings } from './caller-queues.js';
import type { RecordBatch } from './record-batch.js';
import { RecordOutcomes } from './record-outcomes.js';
import { recordRules } from './record-rules.js';
import { StickyTopics } from './sticky-topics.js';

export interface RecordQueuesParts {
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly forwarder: BatchForwarder;
  /** Returns the topic-level configuration overrides. */
  readonly configOf: (topic: string) => ReadonlyMap<string, string>;
  readonly settings: BatchSettings;
  /** message.max.bytes. */
  readonly messageMaxBytes: number;
}

/** Records for one topic. If the client specifies no partition, one is chosen for each record. */
export interface RecordsToAppend {
  readonly topic: TopicMetadata;
  readonly partition: number | undefined;
  readonly records: readonly v1.Record[];
}

/** The maximum number of partitions in idle queues, per acks level. */
const MAX_IDLE_PARTITIONS = 10_000;

export class RecordQueues {
  readonly #parts: RecordQueuesParts;
  readonly #sticky: StickyTopics;
  readonly #buffers = new BatchBuffers();
  readonly #pools = new Map<v1.Acks, QueuePool>();
  #closedWith: BarnabasError | undefined;

  constructor(parts: RecordQueuesParts) {
    this.#parts = parts;
    const { router, settings } = parts;
    this.#sticky = new StickyTopics(router.environment.random, settings.batchSize);
  }

  /**
   * Queues the records in order. Responds when every record has an outcome, or when the client's timeout expires.
   */
  append(caller: Caller, entry: RecordsToAppend, terms: WriteTerms, receipt: Receipt): void {
    const { partition, records } = entry;
    const { clock, timers } = this.#parts.router.environment;
    const timeoutMs = terms.deadlineMs - clock.monotonic();
    const outcomes = new RecordOutcomes(records.length, partition ?? -1, receipt, timers, timeoutMs, terms.traceparent);
    // Only an invariant violation rejects, and it must end the process.
    void runSliced(timers, this.#queue(caller, entry, terms.acks, outcomes), caller);
  }

  *#queue(
    caller: Caller,
    { topic, partition, records }: RecordsToAppend,
    acks: v1.Acks,
    outcomes: RecordOutcomes,
  ): Steps {
    const { router, configOf, messageMaxBytes } = this.#parts;
    const now = router.environment.clock.now();
    const rules = recordRules(topic.name, configOf(topic.name), messageMaxBytes);
    for (let start = 0, end = 0; start < records.length; start = end) {
      if (start > 0) yield;
      end = endOfStep(records, start);
      const queues = this.#pool(acks).of(caller);
      queues.keepWhile(() => {
        for (let index = start; index < end; index++) {
          try {
            const record = toBatchRecord(records[index] as v1.Record, now);
            const rejection = this.#closedWith ?? rules.refusal(record, now);
            if (rejection === undefined) queues.append(topic, partition, record, rules, outcomes, index);
            else outcomes.failed(index, rejection);
          } catch (error) {
            if (error instanceof InvariantError) throw error;
            outcomes.failed(index, toBarnabasError(error));
          }
        }
      });
    }
  }

  /** Fails all unacknowledged batches. */
  close(error: BarnabasError): void {
    this.#closedWith = error;
    for (const pool of this.#pools.values()) for (const queues of pool.inUse()) queues.abort(error);
  }

  #pool(acks: v1.Acks): QueuePool {
    let pool = this.#pools.get(acks);
    if (pool === undefined) {
      const { router, forwarder, settings } = this.#parts;
      const dispatcher = forwarder.dispatcher(acks);
      const shared = {
        router,
        dispatcher,
        settings,
        sticky: this.#sticky,
        isIdempotent: acks === v1.Acks.ALL,
        buffers: this.#buffers,
        isCopiedOnSuccess: acks !== v1.Acks.NONE,
        linger: new LingerQueue<RecordBatch>(settings.lingerMs || MAX_HOLD_MS, router.environment, (queue) =>
          makeDue(queue, dispatcher),
        ),
      };
      pool = new QueuePool((onIdle) => new CallerQueues({ ...shared, onIdle }));
      this.#pools.set(acks, pool);
    }
    return pool;
  }
}

/** The queues of all callers with the same acks. */
class QueuePool {
  readonly #make: (onIdle: (queues: CallerQueues) => void) => CallerQueues;
  readonly #byCaller = new Map<Caller, CallerQueues>();
  readonly #callers = new Map<CallerQueues, Caller>();
  /** A stack: the most recently used queues are reused first, which keeps the working set small. */
  readonly #idle: CallerQueues[] = [];
  #idlePartitions = 0;

  constructor(make: (onIdle: (queues: CallerQueues) => void) => CallerQueues) {
    this.#make = make;
  }

  /** The queues that have unsettled batches. */
  inUse(): CallerQueues[] {
    return [...this.#callers.keys()];
  }

  of(caller: Caller): CallerQueues {
    const known = this.#byCaller.get(caller);
    if (known !== undefined) return known;
    const idle = this.#idle.pop();
    if (idle !== undefined) this.#idlePartitions -= idle.size;
    const queues = idle ?? this.#make((done) => this.#release(done));
    this.#byCaller.set(caller, queues);
    this.#callers.set(queues, caller);
    return queues;
  }

  #release(queues: CallerQueues): void {
    const caller = this.#callers.get(queues);
    if (caller !== undefined) this.#byCaller.delete(caller);
    this.#callers.delete(queues);
    if (queues.isStuck) return;
    this.#idle.push(queues);
    this.#idlePartitions += queues.size;
    while (this.#idlePartitions > MAX_IDLE_PARTITIONS && this.#idle.length > 1) {
      this.#idlePartitions -= this.#idle.shift()?.size ?? 0;
    }
  }
}
