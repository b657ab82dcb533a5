/**
 * Tracks which consumer holds each record that one coordinator delivers. Observes the coordinator's requests and
 * decisions, and computes lock expiry independently.
 *
 *   exclusive   a record goes to another consumer only after its lock expires, or its holder releases it or is gone
 *   order       only one record per key is held at a time
 *   counts      each delivery of a record increments its count, unless the record was returned or never started
 */
import type { ShareShard } from '@barnabas/broker/parts';
import { v1 } from '@barnabas/protocol';
import { Violation } from '../kernel/violation.js';
import type { QueueGroupPlan } from './plan.js';

/** A record dispatched to a consumer. */
export interface Dispatch {
  readonly groupId: string;
  readonly partition: number;
  readonly offset: number;
  readonly deliveryCount: number;
  /** By the coordinator's clock. */
  readonly wallMs: number;
}

interface RecordLock extends Dispatch {
  readonly memberId: string;
  readonly keyHash: number;
  lockedUntilMs: number;
  end: 'none' | 'acknowledged' | 'returned' | 'disconnected' | 'timed out';
}

/** A delivery without an acknowledgement counts only if its consumer had started the record. */
const COUNTED_ATTEMPTS: Readonly<Record<RecordLock['end'], readonly number[]>> = {
  acknowledged: [1],
  'timed out': [1],
  returned: [0],
  disconnected: [0, 1],
  none: [0, 1],
};

export interface RecordLockOptions {
  readonly groups: readonly QueueGroupPlan[];
  readonly runCheck: (check: () => void) => void;
  readonly dispatched: (dispatch: Dispatch) => void;
  /** Whether retention deleted the record before the coordinator could read and send it. */
  readonly isUnsendable: (dispatch: Dispatch) => boolean;
}

export class RecordLockChecks {
  readonly #locks = new Map<string, RecordLock>();

  constructor(
    shard: ShareShard,
    private readonly parts: RecordLockOptions,
  ) {
    const { dispatch, acknowledge, expire, leave } = shard;
    const { runCheck } = parts;
    shard.dispatch = (groupId, now) => {
      const decision = dispatch.call(shard, groupId, now);
      for (const { member, entries } of decision.response) {
        for (const { partition, offset, deliveries: deliveryCount, keyHash } of entries) {
          const at = {
            groupId,
            partition: partition.sharePartition.partition,
            offset,
            deliveryCount,
            wallMs: now.wallMs,
          };
          const lockedUntilMs = now.monotonicMs + this.#lockMs(groupId);
          const lock: RecordLock = { ...at, memberId: member.memberId, keyHash, lockedUntilMs, end: 'none' };
          runCheck(() => this.#checkDispatch(lock, now.monotonicMs));
        }
      }
      return decision;
    };
    shard.acknowledge = (groupId, memberId, request, now) => {
      const decision = acknowledge.call(shard, groupId, memberId, request, now);
      for (const offset of request.offsets) {
        const lock = this.#locks.get(`${groupId}/${request.partition}/${offset}`);
        if (lock?.memberId !== memberId || lock.end !== 'none' || decision.response.includes(offset)) continue;
        if (request.type === v1.AcknowledgeType.RENEW) lock.lockedUntilMs = now.monotonicMs + this.#lockMs(groupId);
        else lock.end = 'acknowledged';
      }
      return decision;
    };
    shard.expire = (now) => {
      this.#markTimeouts(shard, now.monotonicMs);
      return expire.call(shard, now);
    };
    shard.leave = (groupId, memberId, isBroken, now) => {
      for (const lock of this.#locks.values()) {
        if (lock.groupId !== groupId || lock.memberId !== memberId || lock.end !== 'none') continue;
        lock.end = isBroken ? 'disconnected' : 'returned';
      }
      const decision = leave.call(shard, groupId, memberId, isBroken, now);
      // A group without consumers is not read, and restarts from its persisted state.
      if (shard.group(groupId)?.members.size === 0) {
        for (const [key, lock] of this.#locks) if (lock.groupId === groupId) this.#locks.delete(key);
      }
      return decision;
    };
  }

  /** Marks the started records whose locks have expired. Each of these deliveries must count. */
  #markTimeouts(shard: ShareShard, nowMs: number): void {
    for (const group of shard.groups()) {
      for (const partition of group.partitions()) {
        for (const entry of partition.endedLocks(nowMs)) {
          if (entry.isAwaitingSend || entry.holder?.backlog.hasStarted(entry) !== true) continue;
          const lock = this.#locks.get(`${group.groupId}/${partition.sharePartition.partition}/${entry.offset}`);
          if (lock?.end === 'none' && lock.lockedUntilMs <= nowMs) lock.end = 'timed out';
        }
      }
    }
  }

  #lockMs(groupId: string): number {
    return this.parts.groups.find((group) => group.groupId === groupId)?.options.recordLockDurationMs ?? 0;
  }

  #checkDispatch(lock: RecordLock, nowMs: number): void {
    const { groupId, partition, offset, deliveryCount, keyHash } = lock;
    const facts = { groupId, partition, offset, deliveryCount };
    const isHeld = (item: RecordLock): boolean => item.end === 'none' && nowMs < item.lockedUntilMs;
    const key = `${groupId}/${partition}/${offset}`;
    const before = this.#locks.get(key);
    if (before !== undefined) {
      if (isHeld(before)) {
        throw new Violation('exclusive', 'a record was delivered to another consumer while it was locked', {
          ...facts,
          holder: before.memberId,
          leftMs: before.lockedUntilMs - nowMs,
        });
      }
      const expected = COUNTED_ATTEMPTS[before.end].map((attempts) => before.deliveryCount + attempts);
      if (!expected.includes(deliveryCount)) {
        throw new Violation('counts', 'a delivery has the wrong delivery count', {
          ...facts,
          expected: expected.join(' or '),
          end: before.end,
        });
      }
    }
    for (const other of this.#locks.values()) {
      const isAlike = other.groupId === groupId && other.partition === partition && other.keyHash === keyHash;
      if (keyHash < 0 || !isAlike || other.offset === offset || !isHeld(other)) continue;
      if (this.parts.isUnsendable(other)) continue;
      throw new Violation('order', 'two records with the same key are in flight at once', {
        ...facts,
        other: other.offset,
      });
    }
    this.#locks.set(key, lock);
    this.parts.dispatched(lock);
  }
}
