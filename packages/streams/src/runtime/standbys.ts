/**
 * Standby replicas of tasks owned by other instances (num.standby.replicas). A task that moves to this instance resumes
 * from its replica instead of waiting for its state to be restored.
 *
 * The group uses the range assignor, which depends only on the order of the members. An instance can therefore predict
 * which tasks it would receive if others left, and replicates only those.
 */
import { setTimeout } from 'node:timers/promises';
import type { TopicPartition } from '@barnabas/client';
import type { StoreFactory } from '@barnabas/store';
import { StateBuffer } from '../state/state-buffer.js';
import type { StateStore } from '../state/stores.js';
import type { StoreSpec, SubTopology } from '../topology/nodes.js';
import { DiskState } from './disk-state.js';
import type { CopyPosition, RestoreProgress } from './options.js';
import { restore } from './restore.js';
import type { Changelogs } from './restore.js';
import type { SourceStores } from './source-stores.js';

/** Partitions of a topic that `me` would have after up to `losses` other members have left. `members` are in the group's order. */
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

/** A task whose state may be copied. */
export interface CopiedTask {
  readonly taskId: string;
  readonly subTopology: SubTopology;
  readonly partition: number;
}

export interface StandbysParts {
  readonly stores: StoreFactory;
  readonly locationOf: (taskId: string, store: string) => string;
  readonly changelogs: Changelogs;
  readonly changelogOf: (store: string) => string | undefined;
  readonly sources: SourceStores;
  readonly onRestore: (progress: RestoreProgress) => void;
}

type RestoreOffsets = Pick<RestoreProgress, 'startOffset' | 'offset' | 'endOffset'>;

/** How often the copy of a store without a changelog catches up with its task. */
const FOLLOW_MS = 5_000;

interface Copy {
  readonly closing: AbortController;
  readonly states: Map<string, DiskState>;
  /** How far each store is. */
  readonly reached: Map<
    string,
    { readonly from: TopicPartition; readonly topics: Changelogs; readonly offset: number }
  >;
  ended: Promise<unknown>;
}

export class Standbys {
  readonly #copies = new Map<string, Copy>();

  constructor(private readonly parts: StandbysParts) {}

  get taskIds(): readonly string[] {
    return [...this.#copies.keys()];
  }

  /** Begins copies that are missing, and ends those that are not wanted any more. Must not meet tasks that come or go. */
  async update(wanted: readonly CopiedTask[]): Promise<void> {
    const ids = new Set(wanted.map(({ taskId }) => taskId));
    await Promise.all(this.taskIds.filter((id) => !ids.has(id)).map((id) => this.release(id)));
    for (const task of wanted) {
      if (this.#copies.has(task.taskId)) continue;
      const copy: Copy = {
        closing: new AbortController(),
        states: new Map(),
        reached: new Map(),
        ended: Promise.resolve(),
      };
      this.#copies.set(task.taskId, copy);
      // One that fails begins again with the next update.
      copy.ended = this.#copy(task, copy).catch(() => this.#copies.delete(task.taskId));
    }
  }

  /** Records that a copy lacks; undefined if there is none, or it has just begun. */
  async lagOf({ taskId, subTopology }: CopiedTask): Promise<number | undefined> {
    const positions = await this.positions(taskId);
    if (positions.length === 0 || positions.length < this.#copied(subTopology).length) return undefined;
    return positions.reduce((sum, { offset, endOffset }) => sum + endOffset - offset, 0);
  }

  /** A store as far as its copy has it; undefined if there is no copy, or it has just begun. */
  async storeOf({ taskId, subTopology }: CopiedTask, store: string): Promise<StateStore | undefined> {
    const spec = subTopology.stores.find(({ name }) => name === store);
    const copy = this.#copies.get(taskId);
    const state = copy?.reached.has(store) === true ? copy.states.get(store) : undefined;
    return spec === undefined || state === undefined ? undefined : viewOf(spec, state);
  }

  /** How far the copy of each store is. */
  async positions(taskId: string): Promise<readonly CopyPosition[]> {
    const reached = [...(this.#copies.get(taskId)?.reached ?? [])];
    return Promise.all(
      reached.map(async ([store, { from, topics, offset }]) => {
        const endOffset = Math.max(offset, (await topics.facts(from)).endOffset);
        return { store, partition: from.partition, offset, endOffset };
      }),
    );
  }

  /** Stores of which there can be a copy. */
  #copied({ stores }: SubTopology): SubTopology['stores'] {
    return stores.filter(({ name, source }) => (source?.topic ?? this.parts.changelogOf(name)) !== undefined);
  }

  /** Closes a copy, so that the task itself can open its stores. */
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

  async #copy({ taskId, subTopology, partition }: CopiedTask, copy: Copy): Promise<void> {
    const { stores, locationOf, changelogs, changelogOf, onRestore, sources } = this.parts;
    const { signal } = copy.closing;
    const copies = this.#copied(subTopology).map(async (spec) => {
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
      };
      try {
        if (source === undefined) await restore(topics, { ...restoration, isStandby: true });
        // The copy must not run ahead of what the application has committed.
        else {
          const replay = () => sources.replay(state, subTopology, spec, partition);
          while (!signal.aborted) {
            await restore(topics, { ...restoration, replay, isStandby: false });
            await setTimeout(FOLLOW_MS, undefined, { signal }).catch(() => undefined);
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
const BEHIND_SPANS = Buffer.alloc(SPAN_BYTES, 0xff);

/**
 * A store over a state that a copy goes on changing, good for one query. Stores with windows must know the newest time,
 * which is in the last span of time (see TimeBlocks).
 */
async function viewOf(spec: StoreSpec, state: DiskState): Promise<StateStore> {
  const view = spec.make(new StateBuffer(state));
  if (view.restore === undefined) return view;
  let last: Buffer | undefined;
  for await (const [key, value] of state.read(undefined, undefined, true)) {
    const span = key.subarray(0, SPAN_BYTES);
    if (last !== undefined && !span.equals(last)) break;
    if (!span.equals(BEHIND_SPANS)) last = span;
    view.restore(key, value);
  }
  return view;
}
