/**
 * Session and rebalance timeouts of members. They are kept only in memory, so a new coordinator gives every member the
 * full timeout again.
 *
 * Owns: deadlines. Does not own: handling their expiry (group-shard.ts).
 *
 * If the coordinator itself was paused (a stopped process, a suspended laptop), every deadline has passed while
 * heartbeats may be waiting in its sockets. It then grants half a session timeout before removing members.
 */
import { Purgatory } from '@barnabas/common';
import type { GroupImage, MemberImage } from '../state/group-image.js';
import type { HeartbeatRequest } from './heartbeat-request.js';
import { timeoutsFor } from '../settings.js';
import type { GroupSettings } from '../settings.js';

type TimerKind = 'session' | 'rebalance';

export interface Expired {
  readonly kind: TimerKind;
  readonly groupId: string;
  readonly memberId: string;
  /** The session has not expired, but the member missed a heartbeat and its client appears to have rejoined. */
  readonly isReplaced?: boolean;
}

interface Entry extends Expired {
  readonly deadline: number;
  /** For rebalance timers, the version of the assignment being revoked. */
  readonly version: number;
  /** When the next heartbeat is due; only for sessions of relayed members. */
  readonly dueAt?: number;
}

/** Delay before an expired timer fires again, if its member could not be removed. */
const RETRY_MS = 500;
/** Grace period for the heartbeat of a member whose client appears to have rejoined. */
const REPLACED_GRACE_MS = 3_000;
/** A tick that is later than this means that the coordinator was stalled, and heartbeats may be waiting. */
const STALL_MS = 1_000;

export class MemberTimers {
  readonly #entries = new Map<string, Entry>();
  readonly #purgatory = new Purgatory<Entry>();
  /** The session timeouts that members have requested, by session. */
  readonly #requestedTimeouts = new Map<string, number>();
  /** Sessions of members whose heartbeats a node sends for a Subscribe stream. */
  readonly #relayed = new Set<string>();
  /** The client of each dynamic member (`clientOf`), by session. */
  readonly #clients = new Map<string, string>();
  /** The relayed dynamic members of each client that have not been suspected since their last heartbeat. */
  readonly #unsuspected = new Map<string, Set<string>>();
  #lastSeen = -Infinity;

  constructor(private readonly settings: GroupSettings) {}

  /** Records the member's requested session timeout, which applies from its next `renewSession`. */
  promise({
    groupId,
    memberId,
    sessionTimeoutMs,
    isRelayed,
  }: Pick<HeartbeatRequest, 'groupId' | 'memberId' | 'sessionTimeoutMs' | 'isRelayed'>) {
    const { minSessionTimeoutMs: min, maxSessionTimeoutMs: max } = this.settings;
    const id = idOf('session', groupId, memberId);
    if (isRelayed === true) this.#relayed.add(id);
    if (sessionTimeoutMs === undefined) this.#requestedTimeouts.delete(id);
    else this.#requestedTimeouts.set(id, Math.min(max, Math.max(min, sessionTimeoutMs)));
  }

  /** Renews the member's session. */
  renewSession(groupId: string, memberId: string, now: number): void {
    const id = idOf('session', groupId, memberId);
    const requested = this.#requestedTimeouts.get(id);
    const { sessionTimeoutMs, heartbeatIntervalMs } = timeoutsFor(this.settings, groupId);
    const deadline = now + (requested ?? sessionTimeoutMs);
    const relayed = this.#relayed.has(id) && { dueAt: now + heartbeatIntervalMs };
    this.#set({ kind: 'session', groupId, memberId, version: 0, deadline, ...relayed });
    const client = this.#clients.get(id);
    if (relayed === false || client === undefined) return;
    this.#unsuspected.set(client, (this.#unsuspected.get(client) ?? new Set<string>()).add(memberId));
  }

  /** The dynamic members with this client id and host whose sessions `suspect` may shorten. */
  unsuspected(groupId: string, client: Client): string[] {
    return [...(this.#unsuspected.get(clientOf(groupId, client)) ?? [])];
  }

  /** The client of a relayed member may have rejoined. The next heartbeat restores the full session. */
  suspect(groupId: string, memberId: string, now: number): void {
    const entry = this.#entries.get(idOf('session', groupId, memberId));
    if (entry?.dueAt === undefined) return;
    this.#unlist(groupId, memberId);
    const deadline = Math.max(entry.dueAt, now) + REPLACED_GRACE_MS;
    if (deadline < entry.deadline) this.#set({ ...entry, deadline, isReplaced: true });
  }

  /**
   * Updates the timers after a member's records have changed: it may have joined, left, or have partitions to revoke.
   */
  follow(group: GroupImage | undefined, groupId: string, memberId: string, now: number): void {
    const member = group?.members.get(memberId);
    const id = idOf('session', groupId, memberId);
    const client = member?.instanceId === '' ? clientOf(groupId, member) : undefined;
    const isNewClient = client !== this.#clients.get(id);
    if (isNewClient) this.#unlist(groupId, memberId);
    if (client === undefined) this.#clients.delete(id);
    else this.#clients.set(id, client);
    if (member === undefined) {
      this.#requestedTimeouts.delete(id);
      this.#relayed.delete(id);
      this.#drop(id);
      this.#drop(idOf('rebalance', groupId, memberId));
      return;
    }
    // Only the member's own heartbeat can change its client.
    if (isNewClient || !this.#entries.has(id)) this.renewSession(groupId, memberId, now);
    this.#followRevocation(groupId, member, now);
  }

  /** Returns the expired timers. They keep firing until their member is removed, because the append may be rejected. */
  expire(now: number): Expired[] {
    if (now - this.#lastSeen > this.settings.sessionTimeoutMs / 2 && this.#lastSeen !== -Infinity)
      this.#extendDeadlines();
    this.#lastSeen = now;
    const due: Entry[] = [];
    for (const entry of this.#purgatory.expire(now)) {
      const wasStalled = entry.isReplaced === true && now - entry.deadline > STALL_MS;
      this.#set({ ...entry, deadline: now + (wasStalled ? REPLACED_GRACE_MS : RETRY_MS) });
      if (!wasStalled) due.push(entry);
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

  #unlist(groupId: string, memberId: string): void {
    const client = this.#clients.get(idOf('session', groupId, memberId)) ?? '';
    const members = this.#unsuspected.get(client);
    if (members?.delete(memberId) === true && members.size === 0) this.#unsuspected.delete(client);
  }

  #extendDeadlines(): void {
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

type Client = Pick<MemberImage, 'clientId' | 'clientHost'>;

function clientOf(groupId: string, { clientId, clientHost }: Client): string {
  return JSON.stringify([groupId, clientId, clientHost]);
}
