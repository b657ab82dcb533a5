/**
 * Tracks broker liveness from heartbeats. Sessions are not replicated: a new active controller starts empty and gives
 * every broker a full session timeout to send a heartbeat. Callers pass the time, in monotonic milliseconds.
 *
 * Invariants:
 *   BS1  an unfenced broker is not due for fencing until this controller has listened for a full session timeout since
 *        the broker's last heartbeat, or since becoming active, unless the broker's process is known to be gone
 *   BS2  `isAlive` is true only for a registration that has contacted this active controller
 *   BS3  until a broker's first heartbeat, its session timeout does not start while DNS caches may hide this controller
 */
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { RollbackReports } from './rollback-reports.js';

interface Session {
  readonly epoch: number;
  /** When the broker will be fenced unless a heartbeat arrives first. */
  deadlineMs: number;
  hasHeartbeat: boolean;
  /** The metadata offset that the broker is known to have applied, exclusive. */
  metadataOffset: number;
  /** During controlled shutdown, the offset that the other brokers must apply before this one may stop. */
  shutdownOffset: number | undefined;
}

export class BrokerSessions {
  readonly #sessions = new Map<number, Session>();
  #rollback: RollbackReports;

  constructor(private readonly timeoutMs: number) {
    this.#rollback = new RollbackReports(timeoutMs);
  }

  get rollback(): RollbackReports {
    return this.#rollback;
  }

  /**
   * Called when this controller becomes active. Discards all sessions and starts one for each unfenced broker.
   * `reachableAtMs` is when every broker can resolve this controller's address.
   */
  activate(image: MetadataImage, nowMs: number, reachableAtMs = nowMs): void {
    const startMs = Math.max(nowMs, reachableAtMs);
    this.#sessions.clear();
    this.#rollback = new RollbackReports(this.timeoutMs, reachableAtMs);
    for (const broker of image.brokers.values()) {
      if (!broker.fenced) this.#sessions.set(broker.id, this.#newSession(broker.epoch, startMs));
    }
  }

  /** Records contact from a registered broker and extends its session. */
  recordContact(broker: Pick<BrokerImage, 'id' | 'epoch'>, metadataOffset: number, nowMs: number): void {
    const session = this.#sessions.get(broker.id);
    const current = session?.epoch === broker.epoch ? session : this.#newSession(broker.epoch, nowMs);
    current.hasHeartbeat = true;
    current.deadlineMs = nowMs + this.timeoutMs;
    current.metadataOffset = Math.max(current.metadataOffset, metadataOffset);
    this.#sessions.set(broker.id, current);
  }

  /** Expires the session immediately, because the broker's process is gone. */
  end(broker: Pick<BrokerImage, 'id' | 'epoch'>, nowMs: number): void {
    const session = this.#sessions.get(broker.id);
    if (session?.epoch === broker.epoch) session.deadlineMs = nowMs;
  }

  isAlive(broker: Pick<BrokerImage, 'id' | 'epoch'>, nowMs: number): boolean {
    const session = this.#sessions.get(broker.id);
    return (
      session !== undefined && session.epoch === broker.epoch && session.hasHeartbeat && session.deadlineMs > nowMs
    );
  }

  /** Returns the unfenced brokers whose sessions have expired. */
  expired(image: MetadataImage, nowMs: number): readonly BrokerImage[] {
    return [...image.brokers.values()].filter(
      (broker) => !broker.fenced && this.#sessionOf(broker, nowMs).deadlineMs <= nowMs,
    );
  }

  /** Returns the earliest time at which an unfenced broker's session can expire, or undefined if there is no such broker. */
  nextDeadline(image: MetadataImage, nowMs: number): number | undefined {
    let next: number | undefined;
    for (const broker of image.brokers.values()) {
      if (broker.fenced) continue;
      const { deadlineMs } = this.#sessionOf(broker, nowMs);
      // A first heartbeat can bring a deadline forward (BS3).
      next = Math.min(next ?? nowMs + this.timeoutMs, deadlineMs);
    }
    return next;
  }

  /**
   * Extends every session to at least half a timeout from now. Called after the controller's own process stalled, when
   * missed heartbeats are not the brokers' fault.
   */
  extendSessions(nowMs: number): void {
    for (const session of this.#sessions.values()) {
      session.deadlineMs = Math.max(session.deadlineMs, nowMs + this.timeoutMs / 2);
    }
  }

  /** Records that the broker entered controlled shutdown before this offset. Only the first call has an effect. */
  shutsDownAt(broker: Pick<BrokerImage, 'id' | 'epoch'>, offset: number, nowMs: number): void {
    this.#sessionOf(broker, nowMs).shutdownOffset ??= offset;
  }

  /** Whether all other unfenced brokers have applied the offset at which they take over its leaderships. */
  hasHandedOverLeadership(image: MetadataImage, leaving: BrokerImage, nowMs: number): boolean {
    const { shutdownOffset } = this.#sessionOf(leaving, nowMs);
    if (shutdownOffset === undefined) return false;
    return [...image.brokers.values()]
      .filter((broker) => !broker.fenced && broker.id !== leaving.id)
      .every((broker) => this.#sessionOf(broker, nowMs).metadataOffset >= shutdownOffset);
  }

  #sessionOf({ id, epoch }: Pick<BrokerImage, 'id' | 'epoch'>, nowMs: number): Session {
    const existingSession = this.#sessions.get(id);
    if (existingSession?.epoch === epoch) return existingSession;
    const session = this.#newSession(epoch, nowMs);
    this.#sessions.set(id, session);
    return session;
  }

  #newSession(epoch: number, nowMs: number): Session {
    return {
      epoch,
      deadlineMs: nowMs + this.timeoutMs,
      hasHeartbeat: false,
      metadataOffset: 0,
      shutdownOffset: undefined,
    };
  }
}
