/**
 * Directed scenarios for queues: one worker receives two records and treats their first deliveries in a fixed way. It
 * accepts every later delivery. No fault occurs, and the checks are those of a random run.
 */
import type { AcknowledgeType, QueueRecord } from '@barnabas/client';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { Events, Play } from '../kernel/play.js';
import { DEAD_LETTERS, QUEUE } from './plan.js';
import type { QueueGroupPlan } from './plan.js';
import type { QueuePlant } from './plants.js';
import { QueuesWorld } from './world.js';

/** What the worker does with the first delivery of each offset. `hold` lets its lock expire. */
export type FirstDeliveries = readonly (AcknowledgeType | 'hold')[];

/** By the name of the injected bug that each exposes. */
export const DIRECTED_QUEUE_SCENARIOS: ReadonlyMap<string, FirstDeliveries> = new Map<string, FirstDeliveries>([
  ['accept-neighbours', ['ACCEPT', 'hold']],
  ['drop-rejected', ['REJECT', 'ACCEPT']],
  ['short-locks', ['hold', 'hold']],
  ['uncounted-time-outs', ['hold', 'ACCEPT']],
]);

/** The time between the records. When the first lock expires, the second has this long left. */
const GAP_MS = 300;
const GROUP: QueueGroupPlan = {
  groupId: 'directed',
  workers: 1,
  options: {
    retryBackoffMs: 0,
    retryBackoffMaxMs: 100,
    deliveryCountLimit: 5,
    recordLockDurationMs: 2_000,
    deadLetterTopic: DEAD_LETTERS,
    order: 'none',
  },
};

export class DirectedQueuesRun implements Play {
  readonly stage: QueuesWorld;
  /** The first delivery of each offset. */
  readonly #first: QueueRecord[] = [];

  constructor(
    seed: number,
    plant: QueuePlant,
    private readonly firstDeliveries: FirstDeliveries,
  ) {
    this.stage = new QueuesWorld(seed, plant, {
      groups: [GROUP],
      sendEveryMs: 0,
      keys: 1,
      coordinatorEveryMs: Infinity,
    });
    this.stage.network.links.calm();
  }

  check(): void {
    this.stage.look();
  }

  async act(events: Events): Promise<void> {
    const { stage } = this;
    const admin = new ClusterAdmin(stage);
    await events.until(
      'the topics exist',
      () => admin.isDone && stage.whatIsMissing().length === 0,
      () => stage.whatIsMissing().join('; '),
    );
    const process = new ClientProcess(stage, 'worker');
    this.#work(process).catch((error: unknown) => stage.fail(error));
    await events.until(
      'the worker has every record',
      () => this.#first.length === this.firstDeliveries.length,
      () => 'the worker',
    );
    await events.until(
      'every record is finished',
      () => stage.unfinished().length === 0,
      () => stage.unfinished().join('; '),
    );
    stage.ledger.judge([GROUP]);
  }

  async #work({ client, scope }: ClientProcess): Promise<void> {
    const { stage, firstDeliveries } = this;
    const producer = client.producer();
    const send = () => producer.send({ topic: QUEUE, partition: 0, value: ` ${this.#first.length}` });
    await send();
    const queue = client.queue(QUEUE, { groupId: GROUP.groupId, allowAutoCreateTopics: false, ...GROUP.options });
    const consumer = queue.consumer({ maxRecords: firstDeliveries.length });
    const finish = async (record: QueueRecord, action: FirstDeliveries[number] = 'ACCEPT'): Promise<void> => {
      if (action === 'hold') return;
      stage.ledger.asked(GROUP, record, action);
      await consumer.acknowledge(record, action);
      stage.judge(() => stage.ledger.answered(GROUP, record, action));
    };
    for await (const record of consumer) {
      stage.judge(() => stage.ledger.received(GROUP, record));
      if (record.offset < this.#first.length) await finish(record);
      else if (this.#first.push(record) < firstDeliveries.length) await scope.delay(GAP_MS, 'waits').then(send);
      else for (const first of this.#first) await finish(first, firstDeliveries[first.offset]);
    }
  }
}
