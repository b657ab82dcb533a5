/**
 * Assigns a stream processor's tasks to its members. Pure and deterministic.
 *
 *   1. Stateful active tasks are balanced first, then all active tasks, to within one task per member.
 *   2. Subject to that, a task stays where it is. Otherwise it follows its state: to a standby, then to a process
 *      that has reported state for it. Failing that, it goes to the least loaded process.
 *   3. Standby tasks are placed in other processes than the active task, and are also sticky.
 *
 * A member that is warming up a task (`warmup`) has priority, because it was already chosen to take it over.
 */
import { assert, InvariantError } from '@barnabas/common';
import type { OwnedPartitions } from '../../../coordinator/core/partition-key.js';
import { compareTasks, idOfKey, roleOfKey, taskId, taskKey } from '../state/tasks.js';
import type { Task, TaskKey, TaskRole } from '../state/tasks.js';
import type { ConfiguredSubtopology } from './topology.js';

export interface AssigningMember {
  readonly id: string;
  readonly processId: string;
  /** The member's current target. */
  readonly target: ReadonlySet<TaskKey>;
  /** The member's current tasks. */
  readonly assigned: OwnedPartitions;
  /** How many records of state the member has on disk, by task (`taskId`). */
  readonly offsets: ReadonlyMap<string, number>;
}

interface Worker {
  readonly id: string;
  readonly process: Process;
  readonly tasks: Set<TaskKey>;
  active: number;
}

interface Process {
  readonly workers: Worker[];
  /** The process's tasks, in any role. */
  readonly tasks: Set<string>;
  count: number;
}

/** Returns each member's target tasks. Every member has an entry. */
export function assignTasks(
  subtopologies: readonly ConfiguredSubtopology[],
  members: readonly AssigningMember[],
  standbyReplicas: number,
): ReadonlyMap<string, ReadonlySet<TaskKey>> {
  if (members.length === 0) return new Map();
  const tasksOf = (isStateful: boolean): Task[] =>
    subtopologies
      .filter((subtopology) => subtopology.isStateful === isStateful)
      .flatMap(({ id: subtopologyId, tasks }) =>
        Array.from({ length: tasks }, (_, partition) => ({ subtopologyId, partition })),
      );
  const [stateful, stateless] = [tasksOf(true), tasksOf(false)];
  const distribution = new TaskDistribution(members);
  distribution.assignActive(stateful, stateful.length);
  distribution.assignActive(stateless, stateful.length + stateless.length);
  distribution.assignStandbys(stateful, standbyReplicas);
  return distribution.result();
}

class TaskDistribution {
  readonly #workers: readonly Worker[];
  /** The members that hold a task or have it in their previous target, by role. */
  readonly #before: Readonly<Record<TaskRole, ReadonlyMap<string, readonly Worker[]>>>;
  /** The members that have reported state for a task, most caught-up first. */
  readonly #state: ReadonlyMap<string, readonly Worker[]>;

  constructor(members: readonly AssigningMember[]) {
    const processes = new Map<string, Process>();
    const before = { active: new Map(), standby: new Map(), warmup: new Map() } as const;
    const add = (map: Map<string, Worker[]>, id: string, worker: Worker): void => {
      const existing = map.get(id);
      if (existing === undefined) map.set(id, [worker]);
      else if (!existing.includes(worker)) existing.push(worker);
    };
    const state = new Map<string, { readonly worker: Worker; readonly offset: number }[]>();
    const targets: [Worker, Iterable<TaskKey>][] = [];
    const owned: [Worker, Iterable<TaskKey>][] = [];
    const sorted = [...members].sort((one, other) => (one.id < other.id ? -1 : 1));
    this.#workers = sorted.map(({ id, processId, target, assigned, offsets }) => {
      const process = processes.get(processId) ?? { workers: [], tasks: new Set(), count: 0 };
      processes.set(processId, process);
      const worker: Worker = { id, process, tasks: new Set(), active: 0 };
      process.workers.push(worker);
      targets.push([worker, target]);
      owned.push([worker, [...assigned.keys()].filter((key) => !target.has(key))]);
      for (const [task, offset] of offsets) state.set(task, [...(state.get(task) ?? []), { worker, offset }]);
      return worker;
    });
    // Targets come first, so that a task that is already moving continues to its destination.
    for (const [worker, keys] of [...targets, ...owned]) {
      for (const key of keys) add(before[roleOfKey(key)], idOfKey(key), worker);
    }
    this.#before = before;
    this.#state = new Map(
      [...state].map(([task, holders]) => {
        const byOffset = holders.toSorted((one, other) => other.offset - one.offset);
        return [task, byOffset.map(({ worker }) => worker)];
      }),
    );
  }

  /** `total` is the number of active tasks once these have been assigned. */
  assignActive(tasks: readonly Task[], total: number): void {
    const min = Math.floor(total / this.#workers.length);
    const extras = total % this.#workers.length;
    let above = this.#workers.filter(({ active }) => active > min).length;
    const mayTake = ({ active }: Worker): boolean => active < min || (active === min && above < extras);
    const assign = (task: Task, worker: Worker): void => {
      if (worker.active === min) above += 1;
      worker.active += 1;
      this.#assign(worker, 'active', task);
    };
    // Sort by partition number, so that joined tasks are distributed in the same way.
    let remaining = tasks.toSorted((one, other) => one.partition - other.partition || compareTasks(one, other));
    for (const candidates of [this.#before.warmup, this.#before.active, this.#before.standby, this.#state]) {
      if (candidates.size === 0) continue;
      remaining = remaining.filter((task) => {
        const worker = candidates.get(taskId(task))?.find(mayTake);
        if (worker !== undefined) assign(task, worker);
        return worker === undefined;
      });
    }
    const queue = new WorkerQueue(this.#workers, mayTake);
    for (const task of remaining.toSorted(compareTasks)) {
      const worker = queue.leastLoaded();
      assert(worker !== undefined, 'there is capacity for every task', { task: taskId(task) });
      assign(task, worker);
    }
  }

  /** Assigns as many standbys as there are other processes for, up to `replicas`. */
  assignStandbys(tasks: readonly Task[], replicas: number): void {
    const active = this.#workers.reduce((sum, worker) => sum + worker.active, 0);
    const max = Math.ceil((active + tasks.length * replicas) / this.#workers.length);
    const remaining: Task[] = [];
    for (const task of tasks) {
      const id = taskId(task);
      const known = ROLES_WITH_STATE.flatMap((role) => this.#before[role].get(id) ?? NO_MEMBER);
      for (let copy = 0; copy < replicas; copy++) {
        const worker = known.find(({ process, tasks: own }) => !process.tasks.has(id) && own.size < max);
        if (worker === undefined) remaining.push(task);
        else this.#assign(worker, 'standby', task);
      }
    }
    const queue = new WorkerQueue(this.#workers, () => true);
    for (const task of remaining) {
      const id = taskId(task);
      const worker = queue.leastLoaded(({ process }) => !process.tasks.has(id));
      if (worker !== undefined) this.#assign(worker, 'standby', task);
    }
  }

  result(): ReadonlyMap<string, ReadonlySet<TaskKey>> {
    return new Map(this.#workers.map(({ id, tasks }) => [id, tasks]));
  }

  #assign(worker: Worker, role: TaskRole, task: Task): void {
    const { process } = worker;
    const id = taskId(task);
    if (process.tasks.has(id))
      throw new InvariantError('a process has at most one copy of a task', { task: id, member: worker.id });
    process.tasks.add(id);
    process.count += 1;
    worker.tasks.add(taskKey(role, task));
  }
}

const NO_MEMBER: readonly Worker[] = [];
const ROLES_WITH_STATE: readonly TaskRole[] = ['standby', 'active', 'warmup'];

interface QueuedWorker {
  readonly worker: Worker;
  readonly index: number;
  readonly processLoad: number;
  readonly tasks: number;
}

/** Members by load. Loads only rise, so an entry is corrected when it is next in line. */
class WorkerQueue {
  /** The least loaded member is last. */
  readonly #entries: QueuedWorker[];

  /** A member leaves the queue permanently once `hasCapacity` is false. */
  constructor(
    workers: readonly Worker[],
    private readonly hasCapacity: (worker: Worker) => boolean,
  ) {
    this.#entries = workers.map(queued).sort((one, other) => compareLoads(other, one));
  }

  /** Among the eligible members, picks the least loaded member of the least loaded process. */
  leastLoaded(isEligible: (worker: Worker) => boolean = () => true): Worker | undefined {
    const entries = this.#entries;
    for (let at = entries.length - 1, entry = entries[at]; entry !== undefined; entry = entries[at]) {
      const current = queued(entry.worker, entry.index);
      if (!this.hasCapacity(entry.worker)) entries.splice(at--, 1);
      else if (compareLoads(current, entry) !== 0) this.#demote(at, current);
      else if (isEligible(entry.worker)) return entry.worker;
      else at--;
    }
    return undefined;
  }

  #demote(at: number, entry: QueuedWorker): void {
    let [low, high] = [0, at];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareLoads(this.#entries[middle] ?? entry, entry) > 0) low = middle + 1;
      else high = middle;
    }
    this.#entries.splice(at, 1);
    this.#entries.splice(low, 0, entry);
  }
}

function queued(worker: Worker, index: number): QueuedWorker {
  const { process, tasks } = worker;
  return { worker, index, processLoad: process.count / process.workers.length, tasks: tasks.size };
}

function compareLoads(one: QueuedWorker, other: QueuedWorker): number {
  return one.processLoad - other.processLoad || one.tasks - other.tasks || one.index - other.index;
}
