/**
 * Enforces the timeout of transactions that only the leaders of partitions and of groups' offsets know about. The
 * leaders' logs show which transactions are open, even after a failover. The coordinators know the timeouts and abort
 * expired transactions, because only they can bump epochs.
 *
 * A leader asks the coordinators once a transaction has been open for a while, and again when its timeout may have
 * expired. If no coordinator knows the transaction, the leader backs off, and an operator has to abort it.
 * Protocol: docs/protocols/transactions.md, section 2.
 */
import { callLeaders } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { TRANSACTION_STATE_TOPIC, internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { GroupCoordinator } from '../group/group-coordinator.js';
import type { ReplicaDriver } from '../runtime/replica-driver.js';
import { leadersMayCommit } from './transaction-coordinator.js';
import type { ProducerInEpoch } from './verified-producers.js';

export interface OpenTransactionsOptions {
  readonly driver: Pick<ReplicaDriver, 'partitions' | 'openedLog'>;
  readonly groups: Pick<GroupCoordinator, 'runners'>;
  readonly router: ClusterRouter;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly onFault: (fault: Error) => void;
}

const CHECK_MS = 1_000;
const REQUEST_TIMEOUT_MS = 5_000;

interface Open {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** In monotonic milliseconds, as is `nextCheckMs`. */
  readonly sinceMs: number;
  nextCheckMs: number;
}

interface CallResult {
  readonly left: readonly internal.TransactionTimeLeft[];
  readonly error?: v1.Error;
}

export class OpenTransactions {
  /** By partition, producer and first offset; or by group, producer and epoch. */
  #open = new Map<string, Open>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(private readonly options: OpenTransactionsOptions) {}

  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.options.timers.after(CHECK_MS, () => {
      this.#check()
        .catch((fault: unknown) => this.options.onFault(fault as Error))
        .finally(() => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    const { clock, image } = this.options;
    if (!leadersMayCommit(image().features)) return;
    this.#scan();
    const now = clock.monotonic();
    const due = [...this.#open.values()].filter(({ nextCheckMs: checkAtMs }) => checkAtMs <= now);
    if (due.length === 0) return;
    const left = await this.#checkWithCoordinator(due, now);
    for (const transaction of due) {
      const openMs = now - transaction.sinceMs;
      transaction.nextCheckMs = now + Math.max(CHECK_MS, left.get(transaction.producerId) ?? openMs);
    }
  }

  /** Refreshes the set of open transactions from the logs that this broker leads. */
  #scan(): void {
    const { driver, groups, clock } = this.options;
    const sinceMs = clock.monotonic();
    const open = new Map<string, Open>();
    const isOpen = (key: string, { producerId, producerEpoch }: ProducerInEpoch): void => {
      const existing = this.#open.get(key);
      open.set(key, existing ?? { producerId, producerEpoch, sinceMs, nextCheckMs: sinceMs + CHECK_MS });
    };
    for (const partition of driver.partitions()) {
      // A mirror's producers belong to another cluster.
      if (partition.isMirror || partition.leaderError() !== undefined) continue;
      const { topicId, partition: number } = partition;
      for (const transaction of driver.openedLog(partition)?.openTransactions() ?? []) {
        isOpen(`${topicId}/${number}/${transaction.producerId}/${transaction.firstOffset}`, transaction);
      }
    }
    for (const shard of groups.runners()) {
      if (shard.kind !== 'active') continue;
      for (const [key, one] of shard.runner.shard.openTransactions) isOpen(`${one.producerEpoch}/${key}`, one);
    }
    this.#open = open;
  }

  /**
   * Returns the milliseconds left until timeout, by producer id. Transactions that no coordinator knows are omitted.
   */
  async #checkWithCoordinator(due: readonly Open[], now: number): Promise<ReadonlyMap<number, number>> {
    const { router, image } = this.options;
    const partitions = image().topics.named(TRANSACTION_STATE_TOPIC)?.partitions ?? [];
    const open = due.map(({ producerId, producerEpoch, sinceMs }) => {
      return { producerId, producerEpoch, openMs: now - sinceMs };
    });
    const responses = await callLeaders<{ topic: string; partition: number }, CallResult>(router, {
      entries: partitions.map((_, partition) => ({ topic: TRANSACTION_STATE_TOPIC, partition })),
      timeoutMs: REQUEST_TIMEOUT_MS,
      send: async (channel, entries, options) => {
        const stub = channel.client(internal.TransactionParticipantServiceDefinition);
        const { left } = await stub.expireTransactions({ open }, options);
        return entries.map(() => ({ left }));
      },
    });
    const left = responses.flatMap((response) => ('left' in response ? response.left : []));
    return new Map(left.map(({ producerId, leftMs }) => [producerId, leftMs]));
  }
}
