/**
 * Applies the rule for destroying data before a leader's entries or snapshot replace entries on this disk.
 *
 * Raft replaces only uncommitted entries, provided that no voter forgets. A voter that was restored from an older copy
 * has forgotten, and can help to elect a leader that lacks committed entries. This log may then be their last copy. So
 * the commit index is stored, shortly after it advances, and the log is set aside before an entry up to it is replaced.
 */
import { decideDestruction } from '@barnabas/common';
import type { DestructionPermit, DestructionRule } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { KeyValueStore } from '@barnabas/store';
import type { PersistGroup } from '../core/index.js';
import * as layout from './layout.js';

export interface OverwriteGuardOptions {
  readonly store: KeyValueStore;
  readonly clusterId: string;
  readonly rule: DestructionRule;
  /** See `RaftOptions.setAside`. */
  readonly setAside: (() => Promise<string>) | undefined;
}

const ADVICE =
  'the quorum has lost committed changes, probably because a controller was restored from an older copy; see docs/recovery.md';

export class OverwriteGuard {
  #commitIndex: number;

  private constructor(
    private readonly options: OverwriteGuardOptions,
    commitIndex: number,
  ) {
    this.#commitIndex = commitIndex;
  }

  static async open(options: OverwriteGuardOptions, lastIndex: number): Promise<OverwriteGuard> {
    const value = await options.store.get(layout.COMMIT_INDEX_KEY);
    const stored = value === undefined ? 0 : layout.decodeCommitIndex(value);
    return new OverwriteGuard(options, typeof stored === 'string' ? lastIndex : Math.min(stored, lastIndex));
  }

  /** The commit index on disk. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  async storeCommitIndex(index: number): Promise<void> {
    const value = layout.encodeCommitIndex(index);
    await this.options.store.write([{ type: 'put', key: layout.COMMIT_INDEX_KEY, value }], { sync: true });
    this.#commitIndex = index;
  }

  /** Resolves once the group may be written to a log that ends at `lastIndex`. */
  async admit({ snapshot, entries }: PersistGroup, lastIndex: number): Promise<DestructionPermit> {
    const { clusterId, rule, setAside } = this.options;
    const startOffset = snapshot?.index ?? entries[0]?.index ?? Infinity;
    const decision = decideDestruction(
      { kind: 'raft-log', name: 'the metadata log', id: clusterId, startOffset, endOffset: lastIndex + 1 },
      { kind: 'never-committed', committedEndOffset: this.#commitIndex + 1 },
    );
    if (startOffset <= lastIndex) rule.record(decision);
    if (decision.verdict === 'destroy') return decision;
    if (setAside === undefined) {
      throw new BarnabasError('KAFKA_STORAGE_ERROR', `The leader lacks committed entry ${startOffset}: ${ADVICE}`);
    }
    const permit = rule.reportSetAside(decision, await setAside(), ADVICE);
    await this.storeCommitIndex(startOffset - 1);
    return permit;
  }
}
