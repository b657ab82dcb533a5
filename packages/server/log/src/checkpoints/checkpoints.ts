/**
 * The checkpoint database of a log directory. It holds the directory's cluster and node id, the clean shutdown marker,
 * and the values that are updated in place: high watermarks, log start offsets, compaction progress and the logs'
 * states. These would break the append-only key order of a partition's own database.
 *
 * The open database also locks the directory, because LevelDB rejects a second process.
 */
import { ConcurrencyLimit, DISPOSABLE, partitionDataId, toError } from '@barnabas/common';
import type { Clock, ClockHistory, Logger } from '@barnabas/common';
import { BarnabasError, crc32c } from '@barnabas/protocol';
import { deletion, StoreError } from '@barnabas/store';
import type { KeyValueStore, LedgerEntries, StoreErrorKind, StoreFactory, StoreOperation } from '@barnabas/store';
import { decodeCleanerCheckpoint, encodeCleanerCheckpoint } from './cleaner-checkpoint.js';
import type { CleanerCheckpoint } from './cleaner-checkpoint.js';
import { CheckpointDatabase } from './checkpoint-database.js';
import { openCheckpointStore } from './checkpoint-repair.js';
import type { OpenedCheckpoints } from './checkpoint-repair.js';
import { parseDirectoryName } from '../format/directory-names.js';
import type { AcceptedLoss } from '../api/repair.js';
import type { LogId } from '../api/topic-partition.js';

/** Consecutive batches of one leader epoch. `toOffset` is exclusive. */
export interface EpochRun {
  readonly leaderEpoch: number;
  readonly fromOffset: number;
  readonly toOffset: number;
}

export interface Checkpoint {
  readonly highWatermark: number;
  readonly logStartOffset: number;
}

/** The log directories of a broker that has several. Each directory stores a copy. */
export interface DirectorySet {
  /** The id of the whole set. */
  readonly id: string;
  readonly members: readonly string[];
}

/** A mark that the broker stores every few seconds to detect outdated copies of a disk. See disk-identity.ts. */
export interface DiskMark {
  readonly generation: number;
  readonly metadata: {
    readonly metadataOffset: number;
    readonly brokerEpoch: number;
    readonly highestLeaderEpoch: number;
    readonly nextProducerId: number;
    readonly activationId?: string | undefined;
  };
  /** Earlier releases neither store nor read it. */
  readonly clock?: ClockHistory | undefined;
}

/** A log that is being moved here from another directory of the broker. */
export interface Arrival {
  readonly topicId: string;
  readonly partition: number;
  readonly isWhole: boolean;
}

/**
 * Why a log cannot be taken as it is found.
 *
 *   journal  the journal has lost records that may have been the log's last
 *   gap      the journal has lost records that may have been the log's, but not its last
 *   end      after a crash, the log could not be opened because its end was lost
 *   disk     the directory is an outdated copy, or has lost unknown writes
 *
 * A repair's salvage can lose records in the same way as the journal, and sets the first two (repair/closed-repair.ts).
 */
export type Doubt = (typeof DOUBTS)[number];
const DOUBTS = ['journal', 'gap', 'end', 'disk'] as const;

/** Everything that the directory records about a log, outside the log's own files. */
export interface LogCheckpoint extends Checkpoint {
  /** Batches below this offset exist only in remote storage. */
  readonly localStartOffset: number;
  readonly cleaner: CleanerCheckpoint;
  readonly losses: readonly AcceptedLoss[];
  readonly doubt: Doubt | undefined;
  /** A salvage may have brought truncated batches back. See repair/salvage-check.ts. */
  readonly isUnverified?: boolean;
  /** See recovery/truncated-batches.ts. */
  readonly truncated?: readonly EpochRun[];
  /** See recovery/state-checkpoint.ts. */
  readonly state: Buffer | undefined;
}

/** A field that is set to undefined is removed. */
export type CheckpointChange = Partial<Omit<LogCheckpoint, keyof Checkpoint>>;

export interface CheckpointsOptions {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly newDirectoryId?: string;
  readonly mayRecordTruncations?: () => boolean;
  readonly clock: Pick<Clock, 'now'>;
  readonly logger: Logger;
}

interface CleanShutdown {
  readonly brokerEpoch: number;
  readonly syncedLogs: Set<string>;
  /** See `Checkpoints.isCrashed`. */
  readonly crashedLogs: Set<string>;
}

export const CHECKPOINTS = 'checkpoints';

const NOTHING: Checkpoint = { highWatermark: 0, logStartOffset: 0 };
const OWNER_KEY = Buffer.from('owner');
const CLEAN_SHUTDOWN_KEY = Buffer.from('clean-shutdown');
const DIRECTORY_ID_KEY = Buffer.from('directory-id');
const DIRECTORY_SET_KEY = Buffer.from('directory-set');
const MARK_KEY = Buffer.from('mark');
const SCRUB_KEY = Buffer.from('scrub');
/** The key prefixes of a LogCheckpoint. */
const LOG_GROUPS = ['log', 'tier', 'cleaner', 'losses', 'doubt', 'state', 'unverified', 'truncated'] as const;
const WHOLE = 'whole';
const OWNER_VERSION = 1;
const VALUE_BYTES = 20;

export class Checkpoints {
  /** The values on disk, so that only changes are written. */
  readonly #written = new Map<string, Checkpoint>();
  /** Older offsets must never overwrite newer ones. */
  readonly #offsetWrites = new ConcurrencyLimit(1);
  /** `isCrashed` of the logs that were opened or moved here since startup. */
  readonly #crashed = new Map<string, boolean>();

  private constructor(
    private readonly database: CheckpointDatabase,
    private readonly cleanShutdown: CleanShutdown,
    public directoryId: string | undefined,
    /** Whether the directory had no owner before. */
    readonly isNew: boolean,
    readonly markAtOpen: DiskMark | undefined,
    /** Whether the database was damaged, so that any entry may be missing or outdated. */
    readonly isRepaired: boolean,
    private readonly listDirectory: () => Promise<readonly string[]>,
  ) {}

  /**
   * Locks the directory. Throws INCONSISTENT_CLUSTER_ID when it belongs to another cluster or node. Each opening of the
   * database runs within `locking`.
   */
  static async open(
    factory: StoreFactory,
    directory: string,
    options: CheckpointsOptions,
    locking = (open: () => Promise<KeyValueStore>): Promise<KeyValueStore> => open(),
  ): Promise<Checkpoints> {
    const location = `${directory}/${CHECKPOINTS}`;
    let isRepaired = false;
    const report = ({ store, damage }: OpenedCheckpoints): KeyValueStore => {
      if (damage === undefined) return store;
      isRepaired = true;
      options.logger.error('Repaired the checkpoint database of a log directory', {
        directory,
        damage,
        action: 'check the disk, and repeat any recent DeleteRecords call; the partition logs were not changed',
      });
      return store;
    };
    const open = (): Promise<KeyValueStore> =>
      locking(() =>
        openCheckpointStore(factory, location, `${location}.damaged-${Math.floor(options.clock.now())}`).then(report),
      ).catch((error: unknown) => {
        throw directoryFailure(directory, error);
      });
    const store = await open();
    try {
      const isNew = await checkOwner(store, directory, options, isRepaired);
      const directoryId = await directoryIdOf(store, options.newDirectoryId);
      // A corrupt mark is treated as missing, so the directory counts as an older copy.
      const mark = decodeChecked(await store.get(MARK_KEY)) as DiskMark | undefined;
      if (isRepaired || options.mayRecordTruncations?.() === false) await forgetTruncations(store);
      const shutdown = await takeCleanShutdown(store, isRepaired);
      return new Checkpoints(
        new CheckpointDatabase(store, open, directory),
        shutdown,
        directoryId,
        isNew,
        mark,
        isRepaired,
        () => factory.list(directory),
      );
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  /** Why the latest write has failed, if it has. The broker writes its mark every few seconds. */
  get failure(): StoreErrorKind | undefined {
    return this.database.failure;
  }

  /** The broker epoch under which this directory was last closed cleanly; -1 if it was not. */
  get cleanShutdownEpoch(): number {
    return this.cleanShutdown.brokerEpoch;
  }

  /** The logs with a relaxed flush policy that the last clean shutdown synced, and that have not been opened since. */
  get syncedLogs(): Set<string> {
    return this.cleanShutdown.syncedLogs;
  }

  /** Whether the log has not been opened since a crash, so that its checkpoint may be some seconds older than its end. */
  isCrashed(dataId: string): boolean {
    return this.#crashed.get(dataId) ?? (this.cleanShutdownEpoch === -1 || this.cleanShutdown.crashedLogs.has(dataId));
  }

  noteOpened(dataId: string): void {
    this.#crashed.set(dataId, false);
    this.syncedLogs.delete(dataId);
  }

  async readLog(log: LogId): Promise<LogCheckpoint> {
    const values = await Promise.all(LOG_GROUPS.map((group) => this.database.get(keyOf(group, log))));
    const [encodedOffsets, tier, cleaner, losses, doubt, state, unverified, truncated] = values;
    const offsets = encodedOffsets && decode(encodedOffsets);
    if (offsets !== undefined) this.#written.set(partitionDataId(log), offsets);
    return {
      ...(offsets ?? NOTHING),
      localStartOffset: /^\d+$/.test(tier?.toString() ?? '') ? Number(tier?.toString()) : 0,
      cleaner: decodeCleanerCheckpoint(cleaner),
      // A damaged list counts as empty, so the replica is copied again from the first loss that its leader knows.
      losses: (decodeChecked(losses) as AcceptedLoss[] | undefined) ?? [],
      doubt: DOUBTS.find((each) => each === doubt?.toString()),
      ...(unverified !== undefined && { isUnverified: true }),
      ...(truncated !== undefined && { truncated: (decodeChecked(truncated) as EpochRun[] | undefined) ?? [] }),
      // A repaired database may have lost the removal of a state, so it has none that can be trusted.
      state: this.isRepaired ? undefined : state,
    };
  }

  /** The change is ordered before every later write, even if the caller does not wait for it. */
  update(log: LogId, change: CheckpointChange, options = { sync: true }): Promise<void> {
    const { localStartOffset, cleaner, truncated } = change;
    const losses = change.losses?.map(({ leaderEpoch, offset }) => ({ leaderEpoch, offset }));
    const operations: StoreOperation[] = [];
    if (localStartOffset !== undefined) operations.push(changeOf(keyOf('tier', log), `${localStartOffset}`));
    if (cleaner !== undefined) operations.push(changeOf(keyOf('cleaner', log), encodeCleanerCheckpoint(cleaner)));
    if (losses !== undefined) operations.push(changeOf(keyOf('losses', log), encodeChecked(losses)));
    if (truncated !== undefined) operations.push(changeOf(keyOf('truncated', log), encodeChecked(truncated)));
    if ('doubt' in change) operations.push(changeOf(keyOf('doubt', log), change.doubt));
    if ('isUnverified' in change)
      operations.push(changeOf(keyOf('unverified', log), change.isUnverified ? '1' : undefined));
    if ('state' in change) operations.push(changeOf(keyOf('state', log), change.state));
    return this.database.write(operations, options);
  }

  /** Writes the offsets that have changed, as they are at the time of the call, in one write. */
  writeOffsets(logs: readonly (LogId & Checkpoint)[], options = { sync: true }): Promise<void> {
    const entries = logs.map((log) => ({
      id: partitionDataId(log),
      highWatermark: log.highWatermark,
      logStartOffset: log.logStartOffset,
    }));
    return this.#offsetWrites.run(async () => {
      const changed = entries.filter(({ id, highWatermark, logStartOffset }) => {
        const before = this.#written.get(id) ?? NOTHING;
        return before.highWatermark !== highWatermark || before.logStartOffset !== logStartOffset;
      });
      const operations = changed.map((entry) => changeOf(Buffer.from(`log/${entry.id}`), encode(entry)));
      if (operations.length > 0 || options.sync) await this.database.write(operations, options);
      for (const entry of changed) this.#written.set(entry.id, entry);
    });
  }

  sync(): Promise<void> {
    return this.database.write([], { sync: true });
  }

  async readScrubProgress(): Promise<unknown> {
    return decodeChecked(await this.database.get(SCRUB_KEY));
  }

  /** Not synced: after a power cut, a few seconds of the scrub are repeated. */
  writeScrubProgress(progress: object): Promise<void> {
    return this.database.write([{ type: 'put', key: SCRUB_KEY, value: encodeChecked(progress) }], { sync: false });
  }

  async readSet(): Promise<DirectorySet | undefined> {
    const value = await this.database.get(DIRECTORY_SET_KEY);
    const set = parsed(value) as Partial<DirectorySet> | undefined;
    return typeof set?.id === 'string' && Array.isArray(set.members) ? { id: set.id, members: set.members } : undefined;
  }

  /** Synced, because the id is reported to the controllers. */
  async writeSet(set: DirectorySet): Promise<void> {
    const value = Buffer.from(JSON.stringify(set));
    if ((await this.database.get(DIRECTORY_SET_KEY))?.equals(value) === true) return;
    await this.database.write([{ type: 'put', key: DIRECTORY_SET_KEY, value }], { sync: true });
  }

  /** Synced. The controller knows the set's id, or the directory's own id if it was never in a set. */
  async replaceId(id: string): Promise<void> {
    const set = await this.readSet();
    if (set === undefined) return this.replaceDirectoryId(id);
    await this.#doubtAllLogs();
    await this.writeSet({ ...set, id });
  }

  /** Synced. Controllers then no longer rely on the directory's earlier contents. */
  async replaceDirectoryId(id: string): Promise<void> {
    await this.#doubtAllLogs();
    await this.database.write([{ type: 'put', key: DIRECTORY_ID_KEY, value: Buffer.from(id) }], { sync: true });
    this.directoryId = id;
  }

  /** The logs that have a checkpoint, as `topicId/partition`. */
  async readLogIds(): Promise<Iterable<string>> {
    return (await this.database.readGroup('log')).keys();
  }

  /** The logs that may have lost records, which only opening them can tell. */
  async readDoubtedLogIds(): Promise<Iterable<string>> {
    return (await this.database.readGroup('doubt')).keys();
  }

  readJournalLedger(): Promise<LedgerEntries> {
    return this.database.readGroup('journal');
  }

  /** Synced. Undefined removes an entry. */
  async writeJournalLedger(changes: ReadonlyMap<string, string | undefined>): Promise<void> {
    await this.database.write(
      [...changes].map(([key, value]) => changeOf(Buffer.from(`journal/${key}`), value)),
      { sync: true },
    );
  }

  /** Synced, because the generation is reported to the controller next. */
  async writeMark(mark: DiskMark): Promise<void> {
    await this.database.write([{ type: 'put', key: MARK_KEY, value: encodeChecked(mark) }], { sync: true });
  }

  /** The logs whose move to this directory has started, and whether each copy is complete. */
  async readIncomingMoves(): Promise<readonly Arrival[]> {
    return [...(await this.database.readGroup('arrival'))].map(([id, value]) => {
      const [topicId = '', partition] = id.split('/');
      return { topicId, partition: Number(partition), isWhole: value === WHOLE };
    });
  }

  /** Synced. Marks the local copy as invalid until `commitIncomingMove` is called. */
  async beginIncomingMove(log: LogId): Promise<void> {
    const value = Buffer.from('begun');
    await this.database.write([{ type: 'put', key: keyOf('arrival', log), value }], { sync: true });
  }

  /**
   * Marks the copy as complete and imports the log's checkpoints, in one synced write. The source copy is now stale.
   */
  async commitIncomingMove(log: LogId, from: Checkpoints): Promise<void> {
    const operations = [changeOf(keyOf('arrival', log), WHOLE)];
    for (const key of LOG_GROUPS.map((group) => keyOf(group, log)))
      operations.push(changeOf(key, await from.database.get(key)));
    await this.database.write(operations, { sync: true });
    this.#crashed.set(partitionDataId(log), from.isCrashed(partitionDataId(log)));
    await this.readLog(log);
  }

  /** Ends a move, once either the source copy or the incomplete local copy has been removed. */
  async endIncomingMove(log: LogId): Promise<void> {
    await this.database.write([changeOf(keyOf('arrival', log), undefined)], { sync: true });
  }

  async forget(log: LogId): Promise<void> {
    // If a power cut brought the list back, it could name batches of a new copy of the log.
    const sync = (await this.database.get(keyOf('truncated', log))) !== undefined;
    this.#written.delete(partitionDataId(log));
    this.#crashed.delete(partitionDataId(log));
    this.cleanShutdown.crashedLogs.delete(partitionDataId(log));
    await this.database.write(
      LOG_GROUPS.map((group) => changeOf(keyOf(group, log), undefined)),
      { sync },
    );
  }

  /**
   * Records a clean shutdown. Everything must be on disk, and nothing may be written afterwards. The files of
   * `unchangedLogs` were found as their checkpoints describe them, so the last crash has not affected them.
   */
  async recordCleanShutdown(
    brokerEpoch: number,
    syncedLogs: readonly string[],
    unchangedLogs: ReadonlySet<string>,
  ): Promise<void> {
    const atStartup =
      this.cleanShutdownEpoch === -1
        ? (await this.#allLogIds()).filter((id) => !unchangedLogs.has(id))
        : this.cleanShutdown.crashedLogs;
    const crashedLogs = [...new Set([...atStartup, ...this.#crashed.keys()])].filter((id) => this.isCrashed(id));
    const value = Buffer.from(JSON.stringify({ brokerEpoch, syncedLogs, crashedLogs }));
    await this.database.write([{ type: 'put', key: CLEAN_SHUTDOWN_KEY, value }], { sync: true });
  }

  close(): Promise<void> {
    return this.database.close();
  }

  async #allLogIds(): Promise<readonly string[]> {
    // A young log has no checkpoint yet.
    const stored = (await this.listDirectory()).flatMap((name) => parseDirectoryName(name) ?? []);
    const live = stored.filter(({ isDeleted }) => !isDeleted).map(partitionDataId);
    return [...new Set([...(await this.readLogIds()), ...live])];
  }

  async #doubtAllLogs(): Promise<void> {
    const doubted = await this.database.readGroup('doubt');
    const ids = (await this.#allLogIds()).filter((id) => doubted.get(id) !== 'journal');
    await this.database.write(
      ids.map((id) => changeOf(Buffer.from(`doubt/${id}`), 'disk' satisfies Doubt)),
      { sync: true },
    );
  }
}

/** Persists the directory id before it is reported to a controller. */
async function directoryIdOf(store: KeyValueStore, newId: string | undefined): Promise<string | undefined> {
  const known = await store.get(DIRECTORY_ID_KEY);
  if (known !== undefined || newId === undefined) return known?.toString();
  await store.write([{ type: 'put', key: DIRECTORY_ID_KEY, value: Buffer.from(newId) }], { sync: true });
  return newId;
}

/** After damage or a rollback to an earlier release, the lists could name batches that were appended again. */
async function forgetTruncations(store: KeyValueStore): Promise<void> {
  await store.clear({ gte: Buffer.from('truncated/'), lt: Buffer.from('truncated0') }, DISPOSABLE.derived);
  await store.sync();
}

/** Reads and deletes the clean shutdown marker, so that a later crash is detected as one. */
async function takeCleanShutdown(store: KeyValueStore, mayBeOutdated: boolean): Promise<CleanShutdown> {
  const unclean = { brokerEpoch: -1, syncedLogs: new Set<string>(), crashedLogs: new Set<string>() };
  const value = await store.get(CLEAN_SHUTDOWN_KEY);
  if (value === undefined) return unclean;
  await store.write([changeOf(CLEAN_SHUTDOWN_KEY, undefined)], { sync: true });
  if (mayBeOutdated) return unclean;
  try {
    const { brokerEpoch, syncedLogs, crashedLogs } = JSON.parse(value.toString()) as {
      brokerEpoch?: unknown;
      syncedLogs?: string[];
      crashedLogs?: string[];
    };
    if (typeof brokerEpoch !== 'number' || !Number.isSafeInteger(brokerEpoch)) return unclean;
    return { brokerEpoch, syncedLogs: new Set(syncedLogs), crashedLogs: new Set(crashedLogs) };
  } catch {
    return unclean;
  }
}

/** A CRC32C, followed by JSON. */
function encodeChecked(content: object): Buffer {
  const text = Buffer.from(JSON.stringify(content));
  const crc = Buffer.alloc(4);
  crc.writeUInt32BE(crc32c(text));
  return Buffer.concat([crc, text]);
}

function decodeChecked(value: Buffer | undefined): unknown {
  if (value === undefined || value.length < 4 || value.readUInt32BE() !== crc32c(value.subarray(4))) return undefined;
  return JSON.parse(value.subarray(4).toString());
}

function keyOf(group: (typeof LOG_GROUPS)[number] | 'arrival', log: LogId): Buffer {
  return Buffer.from(`${group}/${partitionDataId(log)}`);
}

function changeOf(key: Buffer, value: Buffer | string | undefined): StoreOperation {
  return value === undefined ? deletion(key, DISPOSABLE.derived) : { type: 'put', key, value: Buffer.from(value) };
}

/** Undefined if the value is missing or is not valid JSON. */
function parsed(value: Buffer | undefined): unknown {
  try {
    return value && (JSON.parse(value.toString()) as unknown);
  } catch {
    return undefined;
  }
}

function encode({ highWatermark, logStartOffset }: Checkpoint): Buffer {
  const value = Buffer.allocUnsafe(VALUE_BYTES);
  value.writeBigInt64BE(BigInt(highWatermark), 0);
  value.writeBigInt64BE(BigInt(logStartOffset), 8);
  value.writeUInt32BE(crc32c(value.subarray(0, 16)), 16);
  return value;
}

/** Returns undefined for corrupt bytes. Both offsets then default to 0, which is safe because the log corrects it. */
function decode(value: Buffer): Checkpoint | undefined {
  if (value.length !== VALUE_BYTES || value.readUInt32BE(16) !== crc32c(value.subarray(0, 16))) return undefined;
  return { highWatermark: Number(value.readBigInt64BE(0)), logStartOffset: Number(value.readBigInt64BE(8)) };
}

/** Whether the directory had no owner before. */
async function checkOwner(
  store: KeyValueStore,
  directory: string,
  owner: { readonly clusterId: string; readonly nodeId: number },
  mayBeDamaged: boolean,
): Promise<boolean> {
  const found = await store.get(OWNER_KEY);
  const expectedOwner = JSON.stringify({ version: OWNER_VERSION, clusterId: owner.clusterId, nodeId: owner.nodeId });
  if (found === undefined || (mayBeDamaged && parsed(found) === undefined)) {
    await store.write([{ type: 'put', key: OWNER_KEY, value: Buffer.from(expectedOwner) }], { sync: true });
    return !mayBeDamaged;
  }
  if (found.toString() === expectedOwner) return false;
  throw new BarnabasError(
    'INCONSISTENT_CLUSTER_ID',
    `${directory} belongs to ${found.toString()}, not to cluster ${owner.clusterId}, node ${owner.nodeId}. Check log.dir, cluster.id and node.id.`,
    { directory, clusterId: owner.clusterId, nodeId: owner.nodeId },
  );
}

/** Reads which cluster and node a log directory belongs to, without changing it. Throws StoreError. */
export async function readLogOwner(
  factory: StoreFactory,
  directory: string,
): Promise<{ readonly clusterId: string; readonly nodeId: number } | undefined> {
  const store = await factory.openReadOnly(`${directory}/${CHECKPOINTS}`);
  const found = await store.get(OWNER_KEY).finally(() => store.close());
  const { clusterId, nodeId } = ((found && parsed(found)) ?? {}) as Readonly<Record<string, unknown>>;
  return typeof clusterId === 'string' && typeof nodeId === 'number' ? { clusterId, nodeId } : undefined;
}

function directoryFailure(directory: string, error: unknown): Error {
  if (!(error instanceof StoreError)) return toError(error);
  const reason =
    error.kind === 'locked'
      ? `${directory} is in use by another process. Stop that process, or give each broker its own log.dir.`
      : `Cannot use log directory ${directory}: ${error.message}`;
  return new BarnabasError('KAFKA_STORAGE_ERROR', reason, { directory, kind: error.kind }, { cause: error });
}
