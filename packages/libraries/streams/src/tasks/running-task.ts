/**
 * A task with its runtime state: on-disk stores, their restoration, buffered input records, and commits.
 *
 * All tasks are committed in this order, so that a crash between two steps can repeat work but cannot lose it:
 *   1. asynchronous steps finish, and processors flush their buffered records
 *   2. output and changelog records are acknowledged; with exactly-once, their transaction commits with the offsets
 *   3. stores are written with their changelog positions
 *   4. with at-least-once, the input offsets are committed
 *   5. stores that are restored from an input topic are written with their positions in that topic
 */
import { toError } from '@barnabas/common';
import type { Clock } from '@barnabas/common';
import { StreamsError } from '../records/errors.js';
import type { StateReader } from '../state/state-buffer.js';
import type { StateStore, StoreSpec } from '../state/stores.js';
import type { SubTopology } from '../topology/nodes.js';
import { PartitionGroup } from '../topology/partition-group.js';
import { StreamTask } from '../topology/stream-task.js';
import type { InputRecord, StoreChanges, TaskParts } from '../topology/stream-task.js';
import type { LocalStores } from '../restoration/local-stores.js';
import { DiskState } from '../restoration/disk-state.js';
import type { RestoreProgress } from '../options/options.js';
import type { Outputs } from './outputs.js';
import { needsWholeChangelog, REFRESH_MS, restore } from '../restoration/restore.js';
import type { Changelogs } from '../restoration/restore.js';
import type { SourceStores } from '../restoration/source-stores.js';

/** Sequential tasks yield to the event loop after this long, because those of SQL queries share it with a node. */
const SLICE_MS = 20;

export interface RunningTaskParts {
  readonly subTopology: SubTopology;
  readonly partition: number;
  /** The topics whose partition is assigned to this instance. The task waits for each that has unread records. */
  readonly inputs: readonly string[];
  readonly directory: string;
  readonly stores: LocalStores;
  readonly outputs: Outputs;
  readonly changelogs: Changelogs;
  /** Closes the local standby or warm-up replica of the task's state. */
  readonly release: (taskId: string) => Promise<void>;
  /** Returns a store's changelog topic, or undefined if it has none. */
  readonly changelogOf: (store: string) => string | undefined;
  readonly sources: SourceStores;
  readonly task: Omit<TaskParts, 'subTopology' | 'partition' | 'state'>;
  readonly clock: Clock;
  readonly isSequential?: boolean | undefined;
  readonly onRestore: (progress: RestoreProgress) => void;
}

interface PreparedChanges extends StoreChanges {
  readonly isFromSource: boolean;
  readonly state: DiskState | undefined;
  /** The changelog offset after these changes. */
  nextOffset: number;
}

/** The path of a task's store under the application's directory. */
export const storeLocation = (directory: string, taskId: string, store: string): string =>
  `${directory}/${taskId}/${store}`;

export class RunningTask {
  readonly id: string;
  readonly #parts: RunningTaskParts;
  readonly #states = new Map<string, DiskState>();
  readonly #waiting: PartitionGroup<InputRecord>;
  /** The offset after the last processed record of each input partition, by topic. */
  readonly #positions = new Map<string, number>();
  #committed = new Map<string, number>();
  #task: StreamTask | undefined;
  #starting: Promise<void> = Promise.resolve();
  /** Changes that the current commit has yet to write. */
  #prepared: readonly PreparedChanges[] = [];
  readonly #closing = new AbortController();

  constructor(parts: RunningTaskParts) {
    this.#parts = parts;
    this.id = `${parts.subTopology.id}_${parts.partition}`;
    this.#waiting = new PartitionGroup(parts.inputs);
  }

  get stores(): ReadonlyMap<string, StateStore> {
    return this.#task?.stores ?? new Map();
  }

  get partition(): number {
    return this.#parts.partition;
  }

  get isReady(): boolean {
    return this.#task !== undefined;
  }

  /** Opens the stores and restores them concurrently. */
  start(): Promise<void> {
    this.#starting = this.#start();
    return this.#starting;
  }

  async #start(): Promise<void> {
    const { subTopology, partition, task } = this.#parts;
    await this.#parts.release(this.id);
    let failure: Error | undefined;
    // Wait for all stores even if one fails, because `close` must see every store that was opened.
    await Promise.all(
      subTopology.stores.map(async (store) => {
        try {
          await this.#open(store);
        } catch (error) {
          failure ??= toError(error);
          this.#closing.abort();
        }
      }),
    );
    if (failure !== undefined) throw failure;
    if (this.#closing.signal.aborted) return;
    const state = (name: string): StateReader => {
      const foundState = this.#states.get(name);
      if (foundState === undefined)
        throw new StreamsError('ILLEGAL_STATE', `Task ${this.id} has no store named ${name}`);
      return foundState;
    };
    const created = new StreamTask({ ...task, subTopology, partition, state });
    for (const store of created.stores.values()) {
      if (store.restore === undefined) continue;
      for await (const [key, value] of state(store.name).read()) store.restore(key, value);
    }
    created.init();
    this.#task = created;
  }

  async #open(spec: StoreSpec): Promise<void> {
    const { partition, directory, stores, changelogs, changelogOf, onRestore, sources, subTopology } = this.#parts;
    const { name: store, source } = spec;
    const topic = source?.topic ?? changelogOf(store);
    const location = storeLocation(directory, this.id, store);
    const state = await DiskState.open(await stores.open(location, { isOnlyCopy: topic === undefined }));
    this.#states.set(store, state);
    if (topic === undefined) return;
    await restore(source === undefined ? changelogs : sources.topics, {
      ...(source === undefined ? {} : { replay: () => sources.replay(state, subTopology, spec, partition) }),
      state,
      from: { topic, partition },
      onProgress: (offsets) => onRestore({ taskId: this.id, store, isStandby: false, ...offsets }),
      signal: this.#closing.signal,
      isStandby: false,
      needsAllRecords: needsWholeChangelog(spec),
    });
  }

  add(record: InputRecord): void {
    this.#waiting.add(record.topic, record);
  }

  waiting(topic: string): number {
    return this.#waiting.waiting(topic);
  }

  /**
   * Processes up to `limit` buffered records, stopping early if `isPaused`, and returns the count. For `isExhausted`,
   * see PartitionGroup.
   */
  process(
    limit: number,
    isExhausted: (topic: string) => boolean,
    isPaused = (): boolean => false,
    startedMs = this.#parts.clock.monotonic(),
  ): number {
    const task = this.#task;
    if (task === undefined) return 0;
    let count = 0;
    for (; count < limit && !isPaused(); count++) {
      if (task.pending > 0 && this.#parts.isSequential === true) break;
      if (count > 0 && this.isSliceOver(startedMs)) break;
      const record = this.#waiting.next(isExhausted);
      if (record === undefined) break;
      task.process(record);
      this.#positions.set(record.topic, record.offset + 1);
      task.punctuate('stream-time');
    }
    return count;
  }

  isSliceOver(startedMs: number): boolean {
    return this.#parts.isSequential === true && this.#parts.clock.monotonic() - startedMs >= SLICE_MS;
  }

  /** Flushed records may start asynchronous steps, or reach other processors that buffer them. */
  async flush(): Promise<void> {
    const task = this.#task;
    if (task === undefined) return;
    let startedMs = this.#parts.clock.monotonic();
    const isOver = (): boolean => this.isSliceOver(startedMs);
    do {
      await task.settled();
      if (!isOver()) continue;
      await new Promise(setImmediate);
      startedMs = this.#parts.clock.monotonic();
    } while (task.flush(isOver));
  }

  /** Returns a promise if the task cannot start its next record yet. */
  whenFree(): Promise<void> | undefined {
    return this.#parts.isSequential === true && this.pending > 0 ? this.#task?.settled() : undefined;
  }

  punctuateWallClock(): void {
    this.#task?.punctuate('wall-clock-time');
  }

  get pending(): number {
    return this.#task?.pending ?? 0;
  }

  /** The inputs with processed records that are not committed yet. */
  get uncommitted(): readonly string[] {
    return [...this.#positions]
      .filter(([topic, offset]) => this.#committed.get(topic) !== offset)
      .map(([topic]) => topic);
  }

  /** Performs step 1 of a commit and sends the changelog records of step 2. Returns the positions to commit. */
  async prepareCommit(): Promise<ReadonlyMap<string, number>> {
    const task = this.#task;
    if (task === undefined) return new Map();
    await this.flush();
    const { outputs, changelogOf, partition, subTopology } = this.#parts;
    this.#prepared = task.changes().map((change) => {
      const state = this.#states.get(change.store);
      const source = subTopology.stores.find(({ name }) => name === change.store)?.source;
      const read = source === undefined ? undefined : this.#positions.get(source.topic);
      const nextOffset = read ?? state?.position.nextOffset ?? 0;
      return { ...change, state, nextOffset, isFromSource: source !== undefined };
    });
    const { uncommitted } = this;
    const positions = new Map([...this.#positions].filter(([topic]) => uncommitted.includes(topic)));
    for (const prepared of this.#prepared) {
      const topic = changelogOf(prepared.store);
      if (topic === undefined) continue;
      for (const { key, value } of prepared.changes) {
        if (!outputs.writable) await outputs.drained();
        outputs.send({ topic, partition, key, value }, ({ offset }) => {
          prepared.nextOffset = Math.max(prepared.nextOffset, offset + 1);
        });
      }
    }
    return positions;
  }

  /** Step 3, called once all sent records are durable. */
  store(): Promise<void> {
    return this.#write(false);
  }

  async #write(isFromSource: boolean): Promise<void> {
    const completeAt = this.#parts.task.now();
    for (const prepared of this.#prepared) {
      const { state, changes, nextOffset, expiredBelow } = prepared;
      if (state === undefined || prepared.isFromSource !== isFromSource) continue;
      if (changes.length === 0 && completeAt - state.position.completeAt < REFRESH_MS) continue;
      await state.write(changes, { ...state.position, nextOffset, completeAt });
      if (expiredBelow !== undefined) await state.expire(expiredBelow);
    }
    // Until the last store is written, a failed commit leaves all changes to the next commit.
    if (!isFromSource && this.#prepared.some((changes) => changes.isFromSource)) return;
    this.#prepared = [];
    this.#task?.committed();
  }

  /** Step 5. */
  async committed(positions: ReadonlyMap<string, number>): Promise<void> {
    this.#committed = new Map([...this.#committed, ...positions]);
    if (this.#prepared.length > 0) await this.#write(true);
  }

  /** Discards uncommitted state. The task's next owner recovers from the changelog. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#starting.catch(() => undefined);
    this.#task?.close();
    this.#task = undefined;
    await this.#closeStores();
  }

  async #closeStores(): Promise<void> {
    const states = [...this.#states.values()];
    this.#states.clear();
    await Promise.all(states.map((state) => state.close()));
  }
}
