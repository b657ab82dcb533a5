/**
 * Worker group membership and leader election. All workers subscribe to the single-partition connector topic, and the
 * worker that is assigned the partition becomes the leader. The leader assigns tasks to workers; see leader.ts.
 */
import { Membership } from '@barnabas/client';
import type { BarnabasClient, GroupTopicPartition } from '@barnabas/client';
import type { Logger } from '@barnabas/common';

export interface Members {
  /** This worker: see workerName. */
  readonly worker: string;
  readonly isLeader: boolean;
  /** Lists the current workers. */
  list(): Promise<readonly string[]>;
  leave(): Promise<void>;
}

/** The membership of a standalone worker. */
export const standaloneMembers = (worker: string): Members => ({
  worker,
  isLeader: true,
  list: () => Promise.resolve([worker]),
  leave: () => Promise.resolve(),
});

export interface GroupMembersOptions {
  readonly client: BarnabasClient;
  readonly groupId: string;
  readonly topic: string;
  readonly worker: string;
  readonly logger: Logger;
  readonly onLeader: () => void;
}

const LEAVE_MS = 1_000;
const REBALANCE_MS = 60_000;
const RETRY_DELAY_MS = 5_000;

/** Someone may add partitions to the connector topic while workers run. */
const hasFirst = (partitions: readonly GroupTopicPartition[]): boolean =>
  partitions.some(({ partition }) => partition === 0);

export class GroupMembers implements Members {
  readonly worker: string;
  #isLeader = false;
  #isEnded = false;
  #membership: Membership;

  constructor(private readonly options: GroupMembersOptions) {
    this.worker = options.worker;
    this.#membership = this.#join();
  }

  get isLeader(): boolean {
    return this.#isLeader && this.#membership.isSure;
  }

  async list(): Promise<readonly string[]> {
    const [group] = await this.options.client.admin().describeGroups([this.options.groupId]);
    return (group?.members ?? []).map(({ clientId }) => clientId).sort();
  }

  async leave(): Promise<void> {
    this.#isEnded = true;
    this.#isLeader = false;
    await this.#membership.leave(LEAVE_MS);
  }

  #join(): Membership {
    const { client, groupId, topic, worker, logger } = this.options;
    const membership: Membership = new Membership(
      client.router,
      {
        groupId,
        topics: [topic],
        pattern: '',
        instanceId: '',
        rackId: '',
        // Group descriptions include client ids, so workers can discover each other without extra records.
        clientId: worker,
        assignor: '',
        rebalanceTimeoutMs: REBALANCE_MS,
      },
      {
        onJoined: () => undefined,
        onAssigned: (partitions: readonly GroupTopicPartition[]) => {
          if (hasFirst(partitions)) this.#lead(true);
        },
        onRevoked: (partitions: readonly GroupTopicPartition[]) => {
          if (hasFirst(partitions)) this.#lead(false);
          membership.released(partitions);
        },
        onLost: () => this.#lead(false),
        onRefused: (error) =>
          logger.error('The group rejected this worker', { error, action: 'fix the cause given in the error' }),
        onFatal: (error) => {
          this.#lead(false);
          if (this.#isEnded) return;
          logger.warn('This worker lost its group membership', {
            error: error.message,
            action: 'none: the worker rejoins automatically',
          });
          client.router.environment.timers.after(RETRY_DELAY_MS, () => {
            if (!this.#isEnded) this.#membership = this.#join();
          });
        },
      },
    );
    membership.start();
    return membership;
  }

  #lead(leads: boolean): void {
    this.#isLeader = leads;
    if (leads) this.options.onLeader();
  }
}
