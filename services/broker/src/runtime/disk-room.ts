/**
 * Tracks free space on the disks of the log directories. Writes are rejected before a disk is completely full, because
 * a deletion needs space before it frees any. Coordinators may use half of the reserve, so that groups can still commit
 * offsets and transactions can complete. Full replicas are reported to the controller, which moves leadership away from
 * them.
 *
 * Owns: the decision that a directory is full. Independent of the log format and of the writer.
 */
import type { Clock, Logger } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { isInternalTopic } from '@barnabas/metadata';
import type { BarnabasError, internal } from '@barnabas/protocol';
import { refusals } from '../core/index.js';
import type { ProduceOrigin } from '../core/index.js';
import type { ReplicaPartition } from './replica-partition.js';

export interface DiskRoomOptions {
  readonly nodeId: number;
  /** barnabas.log.min.free.bytes; -1 derives the reserve from the disk size. */
  readonly minFreeBytes: number;
  /** Undefined before the logs are open. */
  readonly logs: () => Pick<LogManager, 'directoryOf' | 'diskNow' | 'logs'> | undefined;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Logger;
}

interface Room {
  lookedAt: number;
  /** Size of the reserve. */
  reserveBytes: number;
  /** Space available for records, excluding the reserve. */
  leftBytes: number;
  isFull: boolean;
}

type At = Pick<ReplicaPartition, 'topic' | 'topicId' | 'partition'>;

const MIB = 1024 * 1024;
/** Free space is checked again after this interval, or as soon as the last known amount is used up. */
const LOOK_MS = 1_000;
const LOOK_AGAIN_MS = 100;
/**
 * A full disk accepts writes again once its free space exceeds the reserve by this fraction. The margin prevents
 * flapping.
 */
const RESUME_SHARE = 0.125;
/** Twice the size of a LevelDB write buffer. */
const OPENING_BYTES = 8 * MIB;
/** Maximum number of partitions that are logged by name when a disk is full. */
const NAMED = 5;

/**
 * The default reserve. LevelDB rewrites up to 4 MiB for each partition that it opens, and copies more when a deletion
 * ends inside a table. Measured after a restart with 30 partitions on a 100 MB disk: with a 25 MB reserve all open at
 * once; with 8 or 15 MB some wait for others to finish, but deletions still work. Small disks cannot spare more than a
 * fifth.
 */
export function reserveOf(totalBytes: number): number {
  return Math.min(1024 * MIB, Math.max(totalBytes / 20, Math.min(32 * MIB, totalBytes / 5)));
}

export class DiskRoom {
  readonly #rooms = new Map<string, Room>();
  /** Partitions that have been logged since their disk became full. */
  readonly #named = new Set<string>();

  constructor(private readonly options: DiskRoomOptions) {}

  /** Returns an error if there is no space to append `bytes`. Otherwise deducts them from the free space. */
  refusal(at: At, bytes: number, origin: ProduceOrigin = 'client'): BarnabasError | undefined {
    const directory = this.options.logs()?.directoryOf?.(at.topicId, at.partition);
    const room = directory === undefined ? undefined : this.#roomOf(directory, bytes);
    if (directory === undefined || room === undefined) return undefined;
    if (takes(room, bytes, origin === 'coordinator' || isInternalTopic(at.topic))) {
      room.leftBytes -= bytes;
      return undefined;
    }
    this.#fill(directory, room);
    const error = refusals.diskFull(at, { directory, brokerId: this.options.nodeId, reserveBytes: room.reserveBytes });
    this.#name(at, error);
    return error;
  }

  /** Whether there is space to reopen a log that went offline on a full disk. Opening rewrites part of its database. */
  mayOpen({ topicId, partition }: At): boolean {
    const directory = this.options.logs()?.directoryOf?.(topicId, partition);
    const room = directory === undefined ? undefined : this.#roomOf(directory, 0);
    return room === undefined || room.leftBytes + room.reserveBytes >= Math.min(OPENING_BYTES, room.reserveBytes / 4);
  }

  /** Whether a directory is rejecting writes for lack of space. */
  isFull(directory: string): boolean {
    return this.#roomOf(directory, 0)?.isFull === true;
  }

  /** For the next heartbeat: the partitions that are rejecting writes and that another broker could lead. */
  fullReplicas(partitions: Iterable<At & Pick<ReplicaPartition, 'replicas'>>): internal.FullTopic[] {
    const topics = new Map<string, number[]>();
    for (const at of partitions) {
      if (at.replicas.length === 1) continue;
      const directory = this.options.logs()?.directoryOf?.(at.topicId, at.partition);
      const room = directory === undefined ? undefined : this.#roomOf(directory, 0);
      if (room === undefined || takes(room, 0, isInternalTopic(at.topic))) continue;
      const numbers = topics.get(at.topicId);
      if (numbers === undefined) topics.set(at.topicId, [at.partition]);
      else numbers.push(at.partition);
    }
    return [...topics].map(([topicId, numbers]) => ({ topicId, partitions: numbers }));
  }

  /** Returns undefined if the disk does not report its free space. */
  #roomOf(directory: string, bytes: number): Room | undefined {
    const { logs, clock, minFreeBytes } = this.options;
    const known = this.#rooms.get(directory);
    const now = clock.monotonic();
    const isShort =
      known !== undefined && (known.isFull ? now - known.lookedAt >= LOOK_AGAIN_MS : known.leftBytes < bytes);
    if (known !== undefined && !isShort && now - known.lookedAt < LOOK_MS) return known;
    const manager = logs();
    const disk = manager?.diskNow?.(directory);
    if (disk === undefined) return undefined;
    const reserveBytes = minFreeBytes < 0 ? reserveOf(disk.totalBytes) : minFreeBytes;
    // Count writes in flight as space already used.
    let unstableBytes = 0;
    for (const log of manager?.logs() ?? []) unstableBytes += log.unstableBytes;
    const leftBytes = disk.usableBytes - reserveBytes - unstableBytes;
    const room = known ?? { lookedAt: now, reserveBytes, leftBytes, isFull: false };
    Object.assign(room, { lookedAt: now, reserveBytes, leftBytes });
    this.#rooms.set(directory, room);
    if (!room.isFull && leftBytes <= 0) this.#fill(directory, room);
    else if (room.isFull && leftBytes > reserveBytes * RESUME_SHARE) this.#free(directory, room);
    return room;
  }

  #fill(directory: string, room: Room): void {
    if (room.isFull) return;
    room.isFull = true;
    this.options.logger.error('Disk is full; its partitions reject writes until space is freed', {
      action: refusals.MAKE_ROOM,
      directory,
      heldBackBytes: Math.round(room.reserveBytes),
    });
  }

  #free(directory: string, room: Room): void {
    room.isFull = false;
    this.#named.clear();
    this.options.logger.info('Disk has free space again; its partitions accept writes', { directory });
  }

  #name({ topic, partition }: At, error: BarnabasError): void {
    const name = `${topic}-${partition}`;
    if (this.#named.size >= NAMED || this.#named.has(name)) return;
    this.#named.add(name);
    const action = 'free space on its disk; the partition is still readable';
    this.options.logger.error('Partition is offline', { action, topic, partition, reason: error.message });
  }
}

/** `isNeeded` marks coordinator writes, which may use half of the reserve. */
function takes({ leftBytes, reserveBytes, isFull }: Room, bytes: number, isNeeded: boolean): boolean {
  return isNeeded ? leftBytes + reserveBytes / 2 >= bytes : leftBytes >= bytes && !isFull;
}
