/**
 * Takes a directory's logs out of use, and removes their files later. A stray log is one that the metadata no longer
 * assigns to this broker. It is kept for longer, and restored if its partition is assigned here again. A damaged
 * log is kept until the replica that replaces it is known to have its records. No copy outlives its topic.
 */
import {
  ConcurrencyLimit,
  decideDestruction,
  DISPOSABLE,
  expiryNow,
  formatPartition,
  InvariantError,
  messageOf,
  partitionDataId,
} from '@barnabas/common';
import type {
  DestructionDecision,
  DestructionPermit,
  DestructionReason,
  DestructionRule,
  Permit,
  Timer,
} from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { levelStoreFactory } from '@barnabas/store';
import { rethrowFor } from '../storage/storage-errors.js';
import type { PartitionLog } from '../api/partition-log.js';
import type { DeleteLogOptions, StoredLog } from '../api/manager-options.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';
import type { DirectoryStorage } from '../storage/directory-storage.js';
import { destructionTarget, requestedBelow } from '../storage/log-destruction.js';
import { batchesOfCopy, compareWithReplica } from './damaged-copies.js';
import { SetAsideLogs } from './set-aside-logs.js';
import {
  damagedName,
  deletedName,
  directoryName,
  expiryOfCopy,
  isSetAside,
  isUnfinishedCopy,
  keyIndexName,
  logOfAnyCopy,
  logOfKeyIndex,
  parseDirectoryName,
  strayName,
} from '../format/directory-names.js';
import { unheldBatches } from './unheld-batches.js';

export interface StrayLog extends LogId {
  readonly location: string;
  /** The wall-clock time of its removal. */
  readonly until: number;
}

/** Returns false if the data remains. */
type TryRemove = (reason: DestructionReason) => boolean;

/** Keeps the time in a name a safe integer. */
const MAX_KEEP_MS = 9e14;
const RECHECK_MS = 1000;
const MAX_WAIT_MS = 300_000;
/** Far longer than a controller needs to notice a dead broker. */
const REVIEW_MS = 60_000;

export class DeletedLogs {
  readonly setAside: SetAsideLogs;
  readonly #timers = new Set<Timer>();
  /** Removing all partitions of a topic at once would take the threads and the disk that appends need. */
  readonly #removals = new ConcurrencyLimit(1);
  #isClosed = false;
  /** The locations of stray logs, by log. */
  readonly #strays = new Map<string, Set<string>>();
  /** The sizes of the damaged copies whose replicas are being fetched again, by name. */
  readonly #refetching = new Map<string, number>();
  /** The names of the damaged copies that have been compared with their replicas. */
  readonly #compared = new Set<string>();
  /** The topic id of each stray log and copy that expires. */
  readonly #expiring = new Map<TryRemove, string>();

  constructor(
    private readonly files: DirectoryStorage,
    private readonly rule: DestructionRule,
  ) {
    const { directory, factory = levelStoreFactory } = files.options;
    this.setAside = new SetAsideLogs({
      ...files.options,
      factory: files.unjournaled,
      diskSpace: () => factory.diskNow(directory),
    });
  }

  /** `closed` is the log if it was open until now. `stored` is undefined if it has no directory. */
  async delete(
    id: LogId,
    closed: PartitionLog | undefined,
    stored: StoredLog | undefined,
    options: DeleteLogOptions,
  ): Promise<void> {
    const [{ files }, log] = [this, closed ?? stored];
    const isStray = 'keepMs' in options;
    if (log === undefined) {
      // The checkpoint of a log whose directory is lost would keep it from being created again.
      if (!isStray && !this.strays().includes(partitionDataId(id))) await files.checkpoints.forget(id);
      return;
    }
    const isDamaged = 'isDamaged' in options && stored !== undefined;
    const given = 'permit' in options ? options.permit : undefined;
    const permit = isDamaged ? await this.#permitIfFull(stored, options) : given;
    await files.destroyKeyIndex(log);
    if (isDamaged && permit === undefined) await this.#keepJournaled(stored);
    if (!isStray) {
      // Replaying the journal's records is unnecessary, and impossible if the log is corrupt.
      await files.journal.discard(files.locationOf(log)).catch(rethrowFor(log));
      await files.checkpoints.forget(id);
    }
    if (stored === undefined) return;
    if (isStray) {
      const until = files.options.clock.now() + options.keepMs;
      const location = await this.#rename(stored, strayName(log, until));
      return this.#addStray({ ...id, location, until }, options.keepMs, options.laterReason);
    }
    if (permit === undefined) return this.#moveAside(stored);
    const location = await this.#rename(stored, deletedName(log));
    const remove = async (): Promise<void> => (this.#isClosed ? undefined : this.#destroy(location, permit));
    if (isDamaged) return remove();
    this.#after(closed?.config.fileDeleteDelayMs ?? 0, () => void this.#removals.run(remove));
  }

  /** Undefined if a damaged log fits beside its replacement. Throws if it does not, and may be the last copy. */
  async #permitIfFull(
    log: StoredLog,
    { reasonIfFull, leader = -1 }: Extract<DeleteLogOptions, { isDamaged: true }>,
  ): Promise<DestructionPermit | undefined> {
    const bytes = await this.files.stores.sizeOf(log.directory).catch(() => 0);
    for (const name of this.#refetching.keys()) if (!this.setAside.kept.has(name)) this.#refetching.delete(name);
    const pending = [...this.#refetching.values()].reduce((sum, size) => sum + size, 0);
    if (this.setAside.fits(bytes, bytes + pending)) return undefined;
    const reason = reasonIfFull ?? { kind: 'unknown', detail: 'no other copy is known' };
    const target = destructionTarget('replica', log);
    const partition = formatPartition(log);
    const stayOffline = (objection: string): never => {
      throw new BarnabasError(
        'KAFKA_STORAGE_ERROR',
        `The damaged log of ${partition} stays offline, because the disk has no space for a second copy of ${bytes} bytes, and ${objection}. Free disk space, or reassign the replica to another broker.`,
        { kind: 'no-space' },
      );
    };
    const byMetadata = decideDestruction(target, reason);
    if (byMetadata.verdict === 'set-aside') return stayOffline(byMetadata.objection);
    const holder = await this.#setAsideUnheld(log, leader).catch((error: unknown) => {
      if (error instanceof InvariantError) throw error;
      return stayOffline(`its records are not known to be safe elsewhere: ${messageOf(error)}`);
    });
    const decision = this.rule.decide(target, { kind: 'held-elsewhere', copies: [{ holder, id: target.id }] });
    if (decision.verdict === 'set-aside') return stayOffline(decision.objection);
    this.files.options.logger.warn('Removing a damaged log without keeping a copy, because the disk is too small', {
      partition,
      bytes,
      action: 'none; other replicas have its records, and it is fetched again',
    });
    return decision;
  }

  /** Copies the batches that the leader lacks. Returns the description of what then holds all records. */
  async #setAsideUnheld(log: StoredLog, leader: number): Promise<string> {
    const unheld = unheldBatches(this.files, log, leader);
    const first = await unheld.next();
    if (first.done === true) return `broker ${leader}`;
    const chunks = async function* (): AsyncGenerator<readonly Buffer[], void> {
      yield first.value;
      yield* unheld;
    };
    const location = await this.setAside.write(log, chunks()).finally(() => unheld.return());
    const detail = 'a damaged log had records that its leader lacks';
    const decision = this.rule.decide(destructionTarget('records', log), { kind: 'unknown', detail });
    if (decision.verdict === 'set-aside') this.rule.reportSetAside(decision, location);
    return `${location} together with broker ${leader}`;
  }

  /** Moves this directory's copy of a log aside if it has no entries, and returns whether it did. */
  moveAsideIfEmpty(log: StoredLog): Promise<boolean> {
    return this.files.runSerialized(log, async () => {
      if ((await this.files.checkpoints.readLog(log)).highWatermark > 0) return false;
      const read = this.files.withDatabase(log, (store) =>
        store.readChunk({ keysOnly: true, limit: 1, chunkBytes: 1 }),
      );
      const isEmpty = (await read.catch(() => undefined))?.entries.length === 0;
      if (isEmpty) await this.#moveAside(log);
      return isEmpty;
    });
  }

  async #rename(log: StoredLog, name: string): Promise<string> {
    await this.files.stores.rename(log.directory, this.files.at(name)).catch(rethrowFor(log));
    this.setAside.note(name);
    return this.files.at(name);
  }

  async #moveAside(log: StoredLog): Promise<void> {
    const location = await this.#rename(log, damagedName(log, this.files.options.clock.now()));
    this.#refetching.set(this.#nameAt(location), await this.files.stores.sizeOf(location).catch(() => 0));
    const detail = 'the log is damaged, so it cannot be compared with the copy that replaces it';
    const decision = this.rule.decide(destructionTarget('replica', log), { kind: 'unknown', detail });
    const action = 'none; it is removed once the replica is in sync and has its records';
    if (decision.verdict === 'set-aside') this.rule.reportSetAside(decision, location, action);
  }

  /** See `LogManager.releaseDamagedCopies`. */
  releaseDamaged(log: PartitionLog): void {
    for (const [name, copy] of this.setAside.kept) {
      if (copy.kind !== 'damaged' || partitionDataId(copy) !== partitionDataId(log) || this.#compared.has(name))
        continue;
      this.#compared.add(name);
      this.#refetching.delete(name);
      this.#removals
        .run(() => this.#release(name, log))
        .catch((error: unknown) => {
          if (this.#isClosed || !this.setAside.kept.has(name)) return;
          // The replica has failed, and not the copy, so a later attempt may succeed.
          if (error instanceof BarnabasError) this.#compared.delete(name);
          this.files.options.logger.warn('Keeping a damaged log, because it cannot be compared with its replica', {
            location: this.files.at(name),
            error,
            action: 'inspect it with "barnabas copies dump", and remove it with "barnabas copies remove"',
          });
        });
    }
  }

  async #release(name: string, log: PartitionLog): Promise<void> {
    const { files, rule } = this;
    const location = files.at(name);
    if (this.#isClosed) return;
    const comparison = await compareWithReplica(location, files.unjournaled, log);
    if (comparison === undefined || comparison.rest === 'damaged' || this.#isClosed) return;
    const { heldToOffset, rest } = comparison;
    if (rest === 'intact') {
      const detail = 'a damaged log had records that the replica which replaced it lacks';
      const decision = rule.decide(destructionTarget('records', log, { startOffset: heldToOffset }), {
        kind: 'unknown',
        detail,
      });
      const batches = batchesOfCopy(location, files.unjournaled, heldToOffset);
      const smaller = await files.runSerialized(log, () => this.setAside.write(log, batches));
      if (decision.verdict === 'set-aside') rule.reportSetAside(decision, smaller);
    }
    const held = { id: partitionDataId(log), endOffset: heldToOffset };
    const copies = [{ holder: files.locationOf(log), ...held }];
    await this.#removeKept(
      name,
      rule.decide({ kind: 'records', name: location, ...held }, { kind: 'held-elsewhere', copies }),
    );
  }

  async #removeKept(name: string, decision: DestructionDecision): Promise<void> {
    if (decision.verdict !== 'destroy' || this.#isClosed) return;
    await this.#destroy(this.files.at(name), decision);
    this.setAside.forget(name);
  }

  /**
   * Moves the journal's records into a damaged log that is about to be set aside. If the database cannot take them even
   * after a salvage, they are left to the in-sync leader from which the replica is copied.
   */
  async #keepJournaled(log: StoredLog): Promise<void> {
    const location = log.directory;
    if (this.files.journal.pendingKeyBounds(location).length === 0) return;
    try {
      await this.files.stores.salvage(location, { permit: DISPOSABLE.unreadable });
      await this.files.withDatabase(log, (store) => store.sync());
    } catch (error) {
      this.files.options.logger.warn("Failed to add the journal's records to a damaged log before moving it aside", {
        location,
        error,
        action: "check the disk; the partition's leader has these records",
      });
    }
  }

  /** See `LogManager.copyAside`. */
  async copyAside(log: PartitionLog, fromOffset: number, keepMs: number | undefined): Promise<string> {
    if (keepMs === undefined) return this.setAside.copy(log, fromOffset);
    const until = this.files.options.clock.now() + Math.min(keepMs, MAX_KEEP_MS);
    const location = await this.setAside.copy(log, fromOffset, until);
    this.#expireCopy(log, location, until, keepMs);
    return location;
  }

  #expireCopy(log: LogId, location: string, until: number, keepMs = Infinity): void {
    const id = partitionDataId(log);
    this.#expire(log, { until, keepMs }, (reason) => {
      const decision = this.rule.decide({ kind: 'records', name: location, id }, reason);
      if (decision.verdict !== 'destroy') return false;
      void this.#removals.run(async () => {
        if (this.#isClosed) return;
        await this.#destroy(location, decision);
        this.setAside.forget(this.#nameAt(location));
      });
      return true;
    });
  }

  #nameAt(location: string): string {
    return location.slice(this.files.options.directory.length + 1);
  }

  /** See `LogManager.removeCopiesOf`. */
  removeCopiesOf(topicId: string): void {
    if (this.#isClosed) return;
    const reason = { kind: 'requested', request: 'DeleteTopics', scope: { id: topicId } } as const;
    for (const [tryRemove, owner] of this.#expiring)
      if (owner === topicId && tryRemove(reason)) this.#expiring.delete(tryRemove);
    for (const [name, copy] of this.setAside.kept) {
      if (copy.topicId !== topicId) continue;
      const location = this.files.at(name);
      if (copy.kind === 'stray') this.#tryRemove({ ...copy, location, until: Infinity }, reason);
      else {
        const decision = this.rule.decide({ kind: 'records', name: location, id: partitionDataId(copy) }, reason);
        void this.#removals.run(() => this.#removeKept(name, decision));
      }
      this.setAside.forget(name);
    }
  }

  /** Destroys this directory's unused copy of a log, or sets it aside. */
  async removeCopy(log: TopicPartition, decision: DestructionDecision): Promise<void> {
    const { files, rule, setAside } = this;
    const permit =
      decision.verdict === 'destroy'
        ? decision
        : rule.reportSetAside(decision, await setAside.move(log, files.locationOf(log), files.stores));
    for (const name of [directoryName(log), keyIndexName(log)]) {
      files.keyIndexes.delete(files.at(name));
      await files.stores.destroy(files.at(name), permit);
    }
    await files.checkpoints.forget(log);
  }

  /** Removes the files of logs deleted before the last shutdown, and schedules the removal of stray logs. */
  async sweep(): Promise<void> {
    const names = await this.files.names();
    for (const name of names) {
      const parsed = parseDirectoryName(name);
      const location = this.files.at(name);
      const indexed = logOfKeyIndex(name);
      if (indexed !== undefined) {
        if (names.includes(indexed)) this.files.keyIndexes.add(location);
        else await this.#destroy(location, DISPOSABLE.derived);
      }
      this.setAside.note(name);
      const [copied, until] = [logOfAnyCopy(name), expiryOfCopy(name)];
      if (copied !== undefined && until !== undefined) this.#expireCopy(copied, location, until);
      // The name is the durable form of the permit with which the log was deleted.
      if (parsed?.isDeleted === true)
        await this.#destroy(location, requestedBelow(parsed, 'an interrupted deletion', Infinity));
      else if (isUnfinishedCopy(name)) await this.#destroy(location, DISPOSABLE.temporary);
      if (parsed?.strayUntil !== undefined) this.#addStray({ ...parsed, location, until: parsed.strayUntil });
    }
  }

  /** The stray logs, by topic id and partition. */
  strays(): readonly string[] {
    return [...this.#strays].filter(([, locations]) => locations.size > 0).map(([id]) => id);
  }

  /** Never rejects. */
  async #destroy(location: string, permit: Permit): Promise<void> {
    try {
      await this.files.stores.destroy(location, permit);
    } catch (error) {
      this.files.options.logger.warn('Failed to remove the files of a deleted log', {
        location,
        error,
        action: 'check the disk; the broker retries at the next startup',
      });
    }
  }

  #addStray(stray: StrayLog, keepMs = Infinity, laterReason?: () => DestructionReason): void {
    const locations = this.#strays.get(partitionDataId(stray)) ?? new Set<string>();
    this.#strays.set(partitionDataId(stray), locations.add(stray.location));
    if (!isSetAside(this.#nameAt(stray.location)))
      this.#expire(stray, { until: stray.until, keepMs }, (reason) => this.#tryRemove(stray, reason));
    if (laterReason !== undefined) this.#after(REVIEW_MS, () => this.#tryRemove(stray, laterReason()));
  }

  /** Each timer waits at most MAX_WAIT_MS, because the clock or its settings may change. `keepMs` is not stored. */
  #expire(log: LogId, expiry: { until: number; keepMs: number }, tryRemove: TryRemove, minDelayMs = 0): void {
    const { until, keepMs } = expiry;
    if (this.#isClosed) return;
    this.#expiring.set(tryRemove, log.topicId);
    const { clock } = this.files.options;
    const leftMs = Math.max(minDelayMs, until - clock.now());
    this.#after(Math.min(leftMs, MAX_WAIT_MS), () => {
      if (!this.#expiring.delete(tryRemove)) return;
      const policy = 'barnabas.log.stray.delete.delay.ms';
      const reason = { kind: 'retention-time', policy, expiresAtMs: until, nowMs: expiryNow(clock, keepMs) } as const;
      if (!tryRemove(reason)) this.#expire(log, expiry, tryRemove, Math.max(RECHECK_MS, 2 * minDelayMs));
    });
  }

  /** Returns false if the stray log remains. */
  #tryRemove(stray: StrayLog, reason: DestructionReason): boolean {
    const { files, rule } = this;
    const locations = this.#strays.get(partitionDataId(stray));
    if (locations?.has(stray.location) !== true) return true;
    const decision = rule.decide({ kind: 'replica', name: stray.location, id: partitionDataId(stray) }, reason);
    if (decision.verdict !== 'destroy') return false;
    locations.delete(stray.location);
    files
      .runSerialized(stray, async () => {
        await this.#destroy(stray.location, decision);
        if ((await files.find(stray)) === undefined && locations.size === 0) await files.checkpoints.forget(stray);
      })
      .catch((error: unknown) =>
        files.options.logger.warn('Failed to remove the checkpoint of a stray log', {
          location: stray.location,
          error,
          action: 'check the disk',
        }),
      );
    return true;
  }

  /** Moves the partition's newest stray log to `location`, unless the partition has a log already. */
  async restoreStray(partition: TopicPartition, location: string): Promise<void> {
    const { logger } = this.files.options;
    const locations = this.#strays.get(partitionDataId(partition));
    if (locations === undefined || (await this.files.find(partition).catch(rethrowFor(partition))) !== undefined)
      return;
    // An operator may have removed one.
    const names = new Set(locations.size === 0 ? [] : await this.files.names().catch(rethrowFor(partition)));
    for (const stray of locations) if (!names.has(this.#nameAt(stray))) locations.delete(stray);
    const newest = [...locations].sort().at(-1);
    if (newest === undefined) return;
    await this.files.stores.rename(newest, location).catch(rethrowFor(partition));
    locations.delete(newest);
    this.setAside.forget(this.#nameAt(newest));
    logger.warn('Restored a stray partition log because its partition was assigned to this broker again', {
      partition: formatPartition(partition),
      location,
      action: 'none',
    });
  }

  /** Cancels the pending removals. The next startup resumes them. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
  }

  #after(delayMs: number, run: () => void): void {
    const timer = this.files.options.timers.after(delayMs, () => {
      this.#timers.delete(timer);
      run();
    });
    this.#timers.add(timer);
  }
}
