/**
 * Which gateways are alive, by their heartbeats, so that those of a set can name each other to clients. Not replicated: a new
 * active controller knows them within a lease, and says until then that its answer is partial.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';

/** Gateways are heard from twice a second. */
export const GATEWAY_LEASE_MS = 3_000;

interface Lease {
  readonly set: string;
  readonly address: internal.GatewayAddress;
  readonly isLeaving: boolean;
  readonly heardAtMs: number;
}

export class GatewayLeases {
  /** By incarnation. */
  readonly #leases = new Map<string, Lease>();
  #heardAtMs = Number.NEGATIVE_INFINITY;
  #listensSinceMs = 0;

  /** Throws INVALID_REQUEST. */
  heard(request: internal.GatewayHeartbeatRequest, nowMs: number): internal.GatewayHeartbeatResponse {
    const { set, incarnationId, address, leaving } = request;
    if (incarnationId === '' || address === undefined || address.host === '' || address.port < 1) {
      throw new BarnabasError('INVALID_REQUEST', 'a gateway names its incarnation, its host and its port');
    }
    // Where all were silent, the fault may be this controller's: it was not active, stalled or cut off.
    if (nowMs - this.#heardAtMs > GATEWAY_LEASE_MS / 2) this.#listensSinceMs = nowMs;
    this.#heardAtMs = nowMs;
    // A heartbeat that its gateway has given up on may arrive after the one with which it leaves.
    const isLeaving = leaving || this.#leases.get(incarnationId)?.isLeaving === true;
    this.#leases.set(incarnationId, { set, address, isLeaving, heardAtMs: nowMs });

    const byAddress = new Map<string, Lease>();
    for (const [id, lease] of this.#leases) {
      const place = `${lease.address.host}:${lease.address.port}`;
      if (nowMs - lease.heardAtMs > GATEWAY_LEASE_MS) this.#leases.delete(id);
      else if (lease.set === set && byAddress.get(place)?.isLeaving !== false) byAddress.set(place, lease);
    }
    const leases = [...byAddress.values()];
    return {
      alive: leases.filter((lease) => !lease.isLeaving).map((lease) => lease.address),
      leaving: leases.filter((lease) => lease.isLeaving).map((lease) => lease.address),
      partial: nowMs - this.#listensSinceMs < GATEWAY_LEASE_MS,
    };
  }
}
