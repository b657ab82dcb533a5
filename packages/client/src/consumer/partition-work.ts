/**
 * What handlers have to do for one partition: queues, in each of which one thing is handled at a time, and how
 * much of the partition is done. A partition is one queue, or each key is one; records without a key wait for no other.
 */
import type { AssignedPartition, PartitionPosition } from './assigned-partition.js';
import { OffsetTracker } from './offset-tracker.js';
import type { Tracked } from './offset-tracker.js';

export interface Task {
  readonly queue: Queue;
  readonly tracked: Tracked;
  readonly handle: () => void | Promise<void>;
}

export interface Queue {
  readonly work: PartitionWork;
  readonly name: string;
  readonly tasks: Task[];
  isRunning: boolean;
}

/** The queue of a partition whose records are handled in their order. */
export const WHOLE_PARTITION = '';

export class PartitionWork {
  readonly era: number;
  readonly #queues = new Map<string, Queue>();
  readonly #tracker = new OffsetTracker();
  #unnamed = 0;
  /** Handed out and not begun. */
  queued = 0;
  running = 0;

  constructor(readonly assigned: AssignedPartition) {
    this.era = assigned.era;
  }

  /** Nothing of it is to be begun any more: it was revoked, lost, or sought away from. */
  get isStale(): boolean {
    return this.assigned.isSuspended || this.assigned.era !== this.era;
  }

  /** Where to go on if nothing more is begun; undefined where all is done. */
  get low(): PartitionPosition | undefined {
    return this.#tracker.low;
  }

  /** Adds what begins at `start`; returns its queue. Undefined for a queue of its own. */
  add(start: PartitionPosition, name: string | undefined, handle: Task['handle']): Queue {
    const queue = this.#queue(name ?? `#${this.#unnamed++}`);
    queue.tasks.push({ queue, tracked: this.#tracker.add(start), handle });
    this.queued++;
    this.#hold();
    return queue;
  }

  /** The next thing of a queue to be begun. */
  begin(queue: Queue): Task | undefined {
    const task = queue.tasks.shift();
    if (task === undefined) return undefined;
    this.queued--;
    this.running++;
    queue.isRunning = true;
    this.assigned.begin();
    return task;
  }

  /** A thing is over. One that has failed is not done. */
  end({ queue, tracked }: Task, isDone: boolean): void {
    this.running--;
    queue.isRunning = false;
    if (queue.tasks.length === 0) this.#queues.delete(queue.name);
    if (isDone) this.#tracker.finish(tracked);
    this.#hold();
    this.assigned.end();
  }

  #queue(name: string): Queue {
    const known = this.#queues.get(name) ?? { work: this, name, tasks: [], isRunning: false };
    this.#queues.set(name, known);
    return known;
  }

  #hold(): void {
    if (this.assigned.era !== this.era) return;
    const { low } = this;
    if (low === undefined) this.assigned.settle();
    else this.assigned.holdAt(low.offset, low.leaderEpoch);
  }
}
