/**
 * Standby replicas of tasks owned by other instances (num.standby.replicas). A task that moves to this instance resumes
 * from its replica instead of waiting for its state to be restored.
 *
 * The group uses the range assignor, which depends only on the order of the members. An instance can therefore predict
 * which tasks it would receive if others left, and replicates only those.
 */
import type { TopicPartition } from '@barnabas/client';
import { sleep } from '@barnabas/common';
import { StateBuffer } from '../state/state-buffer.js';
import type { StateStore, StoreSpec } from '../state/stores.js';
import type { SubTopology } from '../topology/nodes.js';
import type { LocalStores } from './local-stores.js';
import { DiskState } from './disk-state.js';
import type { CopyPosition, RestoreProgress } from '../options/options.js';
import { needsWholeChangelog, restore } from './restore.js';
import type { Changelogs } from './restore.js';
import type { SourceStores } from './source-stores.js';

/**
 * The partitions that `me` would own after up to `losses` other members leave. `members` must be in assignment order.
 */
export function expectedPartitions(
  members: readonly string[],
  me: string,
  partitions: number,
  losses: number,
): ReadonlySet<number> {
  const index = members.indexOf(me);
  if (index === -1) return new Set();
  const shortest = Math.floor(partitions / members.length);
  const startOf = (at: number) => at * shortest + Math.min(at, partitions % members.length);
  const expected = new Set<number>();
  for (let partition = startOf(index); partition < startOf(index + 1); partition++) expected.add(partition);
  if (losses === 0) return expected;
  for (const lost of members) {
    if (lost === me) continue;
    const others = members.filter((member) => member !== lost);
    for (const partition of expectedPartitions(others, me, partitions, losses - 1)) expected.add(partition);
  }
  return expected;
}

/** A task whose state can be replicated. */
export interface StandbyTask {
  readonly taskId: string;
  readonly subTopology: SubTopology;
  readonly partition: number;
}

export interface StandbysParts {
  readonly stores: LocalStores;
  readonly locationOf: (taskId: string, store: string) => string;
  readonly changelogs: Changelogs;
  readonly changelogOf: (store: string) => string | undefined;
  readonly sources: SourceStores;
  readonly countRecords: (partition: TopicPartition, from: number, to: number) => Promise<number>;
  readonly onRestore: (progress: RestoreProgress) => void;
}

type RestoreOffsets = Pick<RestoreProgress, 'startOffset' | 'offset' | 'endOffset'>;

/** Interval at which the replica of a store without a changelog catches up with its task. */
const FOLLOW_MS = 5_000;

interface StandbyCopy {
  readonly closing: AbortController;
  readonly states: Map<string, DiskState>;
  /** The position of each store. */
  readonly reached: Map<
    string,
    { readonly from: TopicPartition; readonly topics: Changelogs; readonly offset: number }
  >;
  ended: Promise<unknown>;
}

export class Standbys {
  readonly #copies = new Map<string, StandbyCopy>();

  constructor(private readonly parts: StandbysParts) {}

  get taskIds(): readonly string[] {
    return [...this.#copies.keys()];
  }

  /** Starts missing replicas and closes unwanted ones. Must not run while tasks are being added or removed. */
  async update(wanted: readonly StandbyTask[]): Promise<void> {
    const ids = new Set(wanted.map(({ taskId }) => taskId));
    await Promise.all(this.taskIds.filter((id) => !ids.has(id)).map((id) => this.release(id)));
    for (const task of wanted) {
      if (this.#copies.has(task.taskId)) continue;
      const copy: StandbyCopy = {
        closing: new AbortController(),
        states: new Map(),
        reached: new Map(),
        ended: Promise.resolve(),
      };
      this.#copies.set(task.taskId, copy);
      // A failed replica is restarted by the next update.
      copy.ended = this.#copy(task, copy).catch(() => this.#copies.delete(task.taskId));
    }
  }

  /** A replica's lag in records. Undefined if there is no replica or it has only just started. */
  async lagOf({ taskId, subTopology }: StandbyTask): Promise<number | undefined> {
    const positions = await this.positions(taskId);
    if (positions.length === 0 || positions.length < this.#copiedStores(subTopology).length) return undefined;
    return positions.reduce((sum, { lag }) => sum + lag, 0);
  }

  /** A view of a store's replica. Undefined if there is no replica or it has only just started. */
  async storeOf({ taskId, subTopology }: StandbyTask, store: string): Promise<StateStore | undefined> {
    const spec = subTopology.stores.find(({ name }) => name === store);
    const copy = this.#copies.get(taskId);
    const state = copy?.reached.has(store) === true ? copy.states.get(store) : undefined;
    return spec === undefined || state === undefined ? undefined : viewOf(spec, state);
  }

  /** The position of each store's replica. */
  async positions(taskId: string): Promise<readonly CopyPosition[]> {
    const reached = [...(this.#copies.get(taskId)?.reached ?? [])];
    return Promise.all(
      reached.map(async ([store, { from, topics, offset }]) => {
        const endOffset = Math.max(offset, (await topics.describe(from)).endOffset);
        const lag = await this.parts.countRecords(from, offset, endOffset);
        return { store, partition: from.partition, offset, endOffset, lag };
      }),
    );
  }

  /** The stores that can be replicated. */
  #copiedStores({ stores }: SubTopology): SubTopology['stores'] {
    return stores.filter(({ name, source }) => (source?.topic ?? this.parts.changelogOf(name)) !== undefined);
  }

  /** Closes a replica so that the active task can open its stores. */
  async release(taskId: string): Promise<void> {
    const copy = this.#copies.get(taskId);
    if (copy === undefined) return;
    copy.closing.abort();
    await copy.ended;
    this.#copies.delete(taskId);
  }

  async close(): Promise<void> {
    await Promise.all(this.taskIds.map((id) => this.release(id)));
  }

  async #copy({ taskId, subTopology, partition }: StandbyTask, copy: StandbyCopy): Promise<void> {
    const { stores, locationOf, changelogs, changelogOf, onRestore, sources } = this.parts;
    const { signal } = copy.closing;
    const copies = this.#copiedStores(subTopology).map(async (spec) => {
      const { name: store, source } = spec;
      const topic = source?.topic ?? changelogOf(store);
      if (topic === undefined) return;
      const state = await DiskState.open(await stores.open(locationOf(taskId, store)));
      copy.states.set(store, state);
      const from = { topic, partition };
      const topics = source === undefined ? changelogs : sources.topics;
      const restoration = {
        state,
        from,
        onPosition: (offset: number) => void copy.reached.set(store, { from, topics, offset }),
        onProgress: (offsets: RestoreOffsets) => onRestore({ taskId, store, isStandby: true, ...offsets }),
        signal,
        needsAllRecords: needsWholeChangelog(spec),
      };
      try {
        if (source === undefined) await restore(topics, { ...restoration, isStandby: true });
        // The replica must not get ahead of the application's committed offsets.
        else {
          const replay = () => sources.replay(state, subTopology, spec, partition);
          while (!signal.aborted) {
            await restore(topics, { ...restoration, replay, isStandby: false });
            await sleep(topics.timers, FOLLOW_MS, signal);
          }
        }
      } finally {
        copy.states.delete(store);
        await state.close();
      }
    });
    const failed = (await Promise.allSettled(copies)).find(({ status }) => status === 'rejected');
    if (failed !== undefined) throw (failed as PromiseRejectedResult).reason;
  }
}

const SPAN_BYTES = 8;
const AFTER_SPANS = Buffer.alloc(SPAN_BYTES, 0xff);

/**
 * A view of a replica's changing state, valid for one query. Window stores need the latest timestamp, which is in the
 * last time span (see TimeBlocks).
 */
async function viewOf(spec: StoreSpec, state: DiskState): Promise<StateStore> {
  const view = spec.make(new StateBuffer(state));
  if (view.restore === undefined) return view;
  let last: Buffer | undefined;
  for await (const [key, value] of state.read(undefined, undefined, true)) {
    const span = key.subarray(0, SPAN_BYTES);
    if (last !== undefined && !span.equals(last)) break;
    if (!span.equals(AFTER_SPANS)) last = span;
    view.restore(key, value);
  }
  return view;
}
