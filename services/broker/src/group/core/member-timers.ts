/**
 * When members are given up: sessions and rebalance timeouts. The coordinator's own memory and in no
 * record: a new coordinator gives every member the whole time again.
 *
 * Owns: deadlines. Does not own what expiry means (group-shard.ts).
 *
 * A coordinator that stood still itself (a stopped process, a laptop's lid) finds every deadline passed
 * while the heartbeats may be waiting in its sockets: it forgives half a session before it removes
 * a member.
 */
import { Purgatory } from '@barnabas/common';
import type { GroupImage, MemberImage } from './group-image.js';
import type { HeartbeatRequest } from './heartbeat-request.js';
import { paceOf } from './settings.js';
import type { GroupSettings } from './settings.js';

export type TimerKind = 'session' | 'rebalance';

export interface Expired {
  readonly kind: TimerKind;
  readonly groupId: string;
  readonly memberId: string;
  /** Its session is not over, but it missed a heartbeat while its client seems to have joined again. */
  readonly isReplaced?: boolean;
}

interface Entry extends Expired {
  readonly deadline: number;
  /** Of the assignment that is to be given up; only of rebalance timers. */
  readonly version: number;
  /** When the next heartbeat is due; only for sessions of relayed members. */
  readonly dueAt?: number;
}

/** How long one that was due waits before it is due again, where its member could not be removed. */
const RETRY_MS = 500;
/** How late the heartbeat of a member may be whose client seems to have joined again. */
const REPLACED_GRACE_MS = 3_000;
/** A tick that is later than this means that the coordinator was stalled, and heartbeats may be waiting. */
const STALL_MS = 1_000;

export class MemberTimers {
  readonly #entries = new Map<string, Entry>();
  readonly #purgatory = new Purgatory<Entry>();
  /** By session: what members have asked for themselves. */
  readonly #own = new Map<string, number>();
  /** Sessions of members whose heartbeats a node sends for a Subscribe stream. */
  readonly #relayed = new Set<string>();
  #lastSeen = -Infinity;

  constructor(private readonly settings: GroupSettings) {}

  /** From the next time on that the member is heard from, its session is as long as it asks for. */
  promise({
    groupId,
    memberId,
    sessionTimeoutMs,
    isRelayed,
  }: Pick<HeartbeatRequest, 'groupId' | 'memberId' | 'sessionTimeoutMs' | 'isRelayed'>) {
    const { minSessionTimeoutMs: least, maxSessionTimeoutMs: most } = this.settings;
    const id = idOf('session', groupId, memberId);
    if (isRelayed === true) this.#relayed.add(id);
    if (sessionTimeoutMs === undefined) this.#own.delete(id);
    else this.#own.set(id, Math.min(most, Math.max(least, sessionTimeoutMs)));
  }

  /** The member was heard from. */
  heard(groupId: string, memberId: string, now: number): void {
    const id = idOf('session', groupId, memberId);
    const own = this.#own.get(id);
    const { sessionTimeoutMs, heartbeatIntervalMs } = paceOf(this.settings, groupId);
    const deadline = now + (own ?? sessionTimeoutMs);
    const relayed = this.#relayed.has(id) && { dueAt: now + heartbeatIntervalMs };
    this.#set({ kind: 'session', groupId, memberId, version: 0, deadline, ...relayed });
  }

  /** The client of a relayed member may have joined again. The next heartbeat restores the full session. */
  suspect(groupId: string, memberId: string, now: number): void {
    const entry = this.#entries.get(idOf('session', groupId, memberId));
    if (entry?.dueAt === undefined) return;
    const deadline = Math.max(entry.dueAt, now) + REPLACED_GRACE_MS;
    if (deadline < entry.deadline) this.#set({ ...entry, deadline, isReplaced: true });
  }

  /** The records have spoken of a member: it may have come, gone, or have partitions to give up. */
  follow(group: GroupImage | undefined, groupId: string, memberId: string, now: number): void {
    const member = group?.members.get(memberId);
    if (member === undefined) {
      this.#own.delete(idOf('session', groupId, memberId));
      this.#relayed.delete(idOf('session', groupId, memberId));
      this.#drop(idOf('session', groupId, memberId));
      this.#drop(idOf('rebalance', groupId, memberId));
      return;
    }
    if (!this.#entries.has(idOf('session', groupId, memberId))) this.heard(groupId, memberId, now);
    this.#followRevocation(groupId, member, now);
  }

  /** What is due. It stays, a little later, until its member is gone: an append may be refused. */
  expire(now: number): Expired[] {
    if (now - this.#lastSeen > this.settings.sessionTimeoutMs / 2 && this.#lastSeen !== -Infinity) this.#forgive();
    this.#lastSeen = now;
    const due: Entry[] = [];
    for (const entry of this.#purgatory.expire(now)) {
      const isExcused = entry.isReplaced === true && now - entry.deadline > STALL_MS;
      this.#set({ ...entry, deadline: now + (isExcused ? REPLACED_GRACE_MS : RETRY_MS) });
      if (!isExcused) due.push(entry);
    }
    return due;
  }

  /** When to call expire; undefined when no deadline is set. */
  get nextDeadline(): number | undefined {
    return this.#purgatory.nextDeadline();
  }

  #followRevocation(groupId: string, member: MemberImage, now: number): void {
    const id = idOf('rebalance', groupId, member.id);
    if (member.state !== 'unrevoked') {
      this.#drop(id);
      return;
    }
    const version = member.assignmentVersion;
    if (this.#entries.get(id)?.version === version) return;
    const deadline = now + member.rebalanceTimeoutMs;
    this.#set({ kind: 'rebalance', groupId, memberId: member.id, version, deadline });
  }

  #forgive(): void {
    for (const entry of [...this.#entries.values()]) {
      this.#set({ ...entry, deadline: entry.deadline + this.settings.sessionTimeoutMs / 2 });
    }
  }

  #set(entry: Entry): void {
    const id = idOf(entry.kind, entry.groupId, entry.memberId);
    this.#drop(id);
    this.#entries.set(id, entry);
    this.#purgatory.add(entry);
  }

  #drop(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    this.#purgatory.remove(entry);
  }
}

function idOf(kind: TimerKind, groupId: string, memberId: string): string {
  return `${kind}\n${groupId}\n${memberId}`;
}
