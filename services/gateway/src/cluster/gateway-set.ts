/**
 * One gateway's view of a set of gateways that are interchangeable for clients. It sends GatewayHeartbeat to the active
 * controller twice per second, and the response lists the other live gateways.
 *
 * Any gateway can serve any request, so an incomplete list only affects load balancing, whereas a stale list sends
 * clients to a dead gateway. If the controllers are unreachable for long or do not support the call, the gateway
 * therefore advertises no others.
 */
import { randomUUID } from 'node:crypto';
import type { Timer } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Address } from '@barnabas/common/config';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError, internal } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';

/** A member of a gateway set. */
export interface SetMember {
  /** The name of the set. */
  readonly set: string;
  /** The address advertised to clients. */
  readonly address: Address;
}

const HEARTBEAT_MS = 500;
const TIMEOUT_MS = 1_000;
/** How long the list is kept without a response. Longer than a controller election. */
const LIST_TTL_MS = 10_000;

export class GatewaySet {
  readonly #incarnationId = randomUUID();
  readonly #ended = new AbortController();
  #alive: readonly Address[] = [];
  #lastResponseMs = Number.NEGATIVE_INFINITY;
  #isDisconnected = false;
  #left: Promise<void> | undefined;
  #next: Timer | undefined;

  constructor(
    private readonly member: SetMember,
    private readonly controller: Pick<ControllerClient, 'gatewayHeartbeat'>,
    private readonly environment: Pick<Environment, 'clock' | 'timers' | 'logger'>,
  ) {}

  /**
   * The live gateways, including this one unless it is leaving. Empty if unknown. The array is reused until it changes.
   */
  get alive(): readonly Address[] {
    return this.#alive;
  }

  /** Resolves after the first heartbeat, whether or not it succeeds. */
  async join(): Promise<void> {
    await this.#sendHeartbeat(this.#left !== undefined);
    if (!this.#ended.signal.aborted) this.#next = this.environment.timers.after(HEARTBEAT_MS, () => void this.join());
  }

  /** Stops all gateways from advertising this one. It still receives updates about the others. Never rejects. */
  leave(): Promise<void> {
    this.#left ??= this.#sendHeartbeat(true);
    return this.#left;
  }

  close(): void {
    this.#next?.cancel();
    this.#ended.abort();
  }

  async #sendHeartbeat(leaving: boolean): Promise<void> {
    const { signal } = this.#ended;
    const request = { ...this.member, incarnationId: this.#incarnationId, leaving };
    try {
      this.#onHeartbeatResponse(await this.controller.gatewayHeartbeat(request, { timeoutMs: TIMEOUT_MS, signal }));
    } catch (error) {
      if (!signal.aborted) this.#failed(toBarnabasError(error));
    }
  }

  #onHeartbeatResponse({ alive, leaving, partial }: internal.GatewayHeartbeatResponse): void {
    this.#lastResponseMs = this.environment.clock.monotonic();
    this.#isDisconnected = false;
    const known = new Map([...(partial ? this.#alive : []), ...alive].map((one) => [formatAddress(one), one]));
    for (const one of leaving) known.delete(formatAddress(one));
    if (known.size === this.#alive.length && this.#alive.every((one) => known.has(formatAddress(one)))) return;
    this.#alive = [...known.values()];
    const gateways = [...known.keys()].toSorted().join(',');
    this.environment.logger.info('Gateway set changed', { set: this.member.set, gateways });
  }

  #failed(error: BarnabasError): void {
    const { clock, logger } = this.environment;
    if (this.#isDisconnected || clock.monotonic() - this.#lastResponseMs < LIST_TTL_MS) return;
    this.#isDisconnected = true;
    this.#alive = [];
    const isOlder = error.errorName === 'UNSUPPORTED_VERSION';
    logger.warn('Failed to discover other gateways; advertising only this gateway to clients', {
      action: isOlder
        ? 'upgrade the controllers'
        : 'check that the controllers are running and reachable from this node',
      error,
    });
  }
}
