/**
 * Tracks which brokers have reported what they know, after this active controller has found that its log was rolled
 * back. Not replicated. Protocol: docs/protocols/metadata.md, section 10.
 *
 * The first broker to register may have seen only the start of the forgotten changes. If it led at once, it would assign
 * offsets again before a broker that has seen the rest could report that its replica is incomplete.
 */
import { completeReplicasOf } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';

/** Long enough for a supervisor to restart the brokers, which exit when they meet the older metadata. */
const WAIT_SESSIONS = 3;
/** Half of the default initial.broker.registration.timeout.ms. With the DNS wait, a held broker can reach that timeout. */
const MAX_WAIT_MS = 30_000;

/** A broker that is kept fenced. */
export interface RollbackHold {
  readonly brokerId: number;
  /** The brokers that have not registered since the rollback. */
  readonly waitingFor: readonly number[];
  readonly maxWaitMs: number;
}

function isElectable({ index }: MetadataImage['topics'], brokerId: number): boolean {
  for (const { partition } of index.partitionsOn(brokerId))
    if (completeReplicasOf(partition).includes(brokerId)) return true;
  return false;
}

export class RollbackReports {
  /** By broker id: the end of the forgotten changes that it has seen, or 0 if it registered without any. */
  readonly #seenOffsets = new Map<number, number>();
  /** The brokers whose registrations have slices left, and so have not skipped all leader epochs yet. */
  readonly #unfinished = new Set<number>();
  readonly #served = new Set<number>();
  readonly #held = new Set<number>();
  readonly #newHolds: RollbackHold[] = [];
  #isRolledBack = false;
  #deadlineMs: number | undefined;

  /** `reachableAtMs` is when every broker can resolve this controller's address. */
  constructor(
    private readonly sessionTimeoutMs: number,
    private readonly reachableAtMs = -Infinity,
  ) {}

  recordRollback(): void {
    this.#isRolledBack = true;
  }

  recordRegistration(brokerId: number, seenOffset: number): void {
    this.#seenOffsets.set(brokerId, seenOffset);
    this.#unfinished.delete(brokerId);
  }

  /** The registration that was just recorded is only a slice, so its report is still outstanding. */
  recordUnfinished(brokerId: number): void {
    this.#unfinished.add(brokerId);
  }

  recordServing(brokerId: number): void {
    this.#served.add(brokerId);
  }

  /** Whether a report about `peer` still applies: the peer has neither seen later changes nor served since. */
  isCurrent(reporter: number, peer: number): boolean {
    return !this.#served.has(peer) && (this.#seenOffsets.get(peer) ?? 0) <= (this.#seenOffsets.get(reporter) ?? 0);
  }

  /** Whether the broker must stay fenced, because it could be elected while a report is outstanding. */
  mustWait({ brokers, topics }: MetadataImage, brokerId: number, nowMs: number): boolean {
    if (!this.#isRolledBack) return false;
    const waitingFor = [...brokers.keys()].filter((id) => !this.#seenOffsets.has(id) || this.#unfinished.has(id));
    if (waitingFor.length === 0 || !isElectable(topics, brokerId)) return false;
    // Counted from the first broker that waits, because the brokers may be restarted long after the rollback.
    this.#deadlineMs ??=
      Math.max(nowMs, this.reachableAtMs) + Math.min(WAIT_SESSIONS * this.sessionTimeoutMs, MAX_WAIT_MS);
    if (nowMs >= this.#deadlineMs) return false;
    if (!this.#held.has(brokerId)) {
      this.#held.add(brokerId);
      this.#newHolds.push({ brokerId, waitingFor, maxWaitMs: Math.ceil(this.#deadlineMs - nowMs) });
    }
    return true;
  }

  /** Returns each broker's hold once, for the log. */
  takeNewHolds(): readonly RollbackHold[] {
    return this.#newHolds.splice(0);
  }
}
