/**
 * Tracks live gateways by their heartbeats, so that the gateways of a set can advertise each other to clients. Leases
 * are not replicated: a new active controller learns them within one lease period, and marks its responses as partial
 * until then. That period starts only once DNS caches can no longer hide a restarted controller from some gateways.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';

/** Gateways send a heartbeat twice per second. */
export const GATEWAY_LEASE_MS = 3_000;

interface Lease {
  readonly set: string;
  readonly address: internal.GatewayAddress;
  readonly isLeaving: boolean;
  readonly lastHeartbeatMs: number;
}

export class GatewayLeases {
  /** Keyed by incarnation id. */
  readonly #leases = new Map<string, Lease>();
  #lastHeartbeatMs = Number.NEGATIVE_INFINITY;
  #listeningSinceMs = 0;

  /** `reachableAtMs` is when every gateway can resolve this controller's address. */
  constructor(private readonly reachableAtMs = Number.NEGATIVE_INFINITY) {}

  /** Throws INVALID_REQUEST. */
  recordHeartbeat(request: internal.GatewayHeartbeatRequest, nowMs: number): internal.GatewayHeartbeatResponse {
    const { set, incarnationId, address, leaving } = request;
    if (incarnationId === '' || address === undefined || address.host === '' || address.port < 1) {
      throw new BarnabasError('INVALID_REQUEST', 'A gateway must specify its incarnation, host and port');
    }
    // If all gateways were silent, this controller may have been inactive, stalled or partitioned.
    if (nowMs - this.#lastHeartbeatMs > GATEWAY_LEASE_MS / 2) this.#listeningSinceMs = nowMs;
    this.#lastHeartbeatMs = nowMs;
    // A heartbeat that timed out on the gateway may arrive after its final, leaving heartbeat.
    const isLeaving = leaving || this.#leases.get(incarnationId)?.isLeaving === true;
    this.#leases.set(incarnationId, { set, address, isLeaving, lastHeartbeatMs: nowMs });

    const byAddress = new Map<string, Lease>();
    for (const [id, lease] of this.#leases) {
      const hostPort = `${lease.address.host}:${lease.address.port}`;
      if (nowMs - lease.lastHeartbeatMs > GATEWAY_LEASE_MS) this.#leases.delete(id);
      else if (lease.set === set && byAddress.get(hostPort)?.isLeaving !== false) byAddress.set(hostPort, lease);
    }
    const leases = [...byAddress.values()];
    return {
      alive: leases.filter((lease) => !lease.isLeaving).map((lease) => lease.address),
      leaving: leases.filter((lease) => lease.isLeaving).map((lease) => lease.address),
      partial: nowMs - Math.max(this.#listeningSinceMs, this.reachableAtMs) < GATEWAY_LEASE_MS,
    };
  }
}
