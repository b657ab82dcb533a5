/**
 * The gateways that stand in for each other before clients, as one of them knows them: it tells the active controller twice a
 * second that it is alive, and hears who else is (GatewayHeartbeat).
 *
 * Every gateway serves every request, so a list that is too short costs nothing but balance. One that is too long sends
 * clients to a gateway that is gone. So where controllers are away for long, or do not know the call, a gateway knows no other.
 */
import { randomUUID } from 'node:crypto';
import type { Timer } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Address } from '@barnabas/common/config';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError, internal } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';

/** A gateway in its set. */
export interface SetMember {
  /** Gateways with the same text are of one set. */
  readonly set: string;
  /** Where its clients reach it. */
  readonly address: Address;
}

const HEARTBEAT_MS = 500;
const TIMEOUT_MS = 1_000;
/** Longer than controllers take to elect another. */
const KEPT_MS = 10_000;

export class GatewaySet {
  readonly #incarnationId = randomUUID();
  readonly #ended = new AbortController();
  #alive: readonly Address[] = [];
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #isCutOff = false;
  #left: Promise<void> | undefined;
  #next: Timer | undefined;

  constructor(
    private readonly member: SetMember,
    private readonly controller: Pick<ControllerClient, 'gatewayHeartbeat'>,
    private readonly environment: Pick<Environment, 'clock' | 'timers' | 'logger'>,
  ) {}

  /** This one too, unless it leaves; empty while nothing is known. The same array until there is a change. */
  get alive(): readonly Address[] {
    return this.#alive;
  }

  /** Resolves after the first heartbeat, answered or not. */
  async join(): Promise<void> {
    await this.#beat(this.#left !== undefined);
    if (!this.#ended.signal.aborted) this.#next = this.environment.timers.after(HEARTBEAT_MS, () => void this.join());
  }

  /** No gateway is to name this one any more. It goes on hearing of the others. Never rejects. */
  leave(): Promise<void> {
    this.#left ??= this.#beat(true);
    return this.#left;
  }

  close(): void {
    this.#next?.cancel();
    this.#ended.abort();
  }

  async #beat(leaving: boolean): Promise<void> {
    const { signal } = this.#ended;
    const request = { ...this.member, incarnationId: this.#incarnationId, leaving };
    try {
      this.#answered(await this.controller.gatewayHeartbeat(request, { timeoutMs: TIMEOUT_MS, signal }));
    } catch (error) {
      if (!signal.aborted) this.#failed(toBarnabasError(error));
    }
  }

  #answered({ alive, leaving, partial }: internal.GatewayHeartbeatResponse): void {
    this.#answeredAtMs = this.environment.clock.monotonic();
    this.#isCutOff = false;
    const known = new Map([...(partial ? this.#alive : []), ...alive].map((one) => [formatAddress(one), one]));
    for (const one of leaving) known.delete(formatAddress(one));
    if (known.size === this.#alive.length && this.#alive.every((one) => known.has(formatAddress(one)))) return;
    this.#alive = [...known.values()];
    const gateways = [...known.keys()].toSorted().join(',');
    this.environment.logger.info('These gateways stand in for each other', { set: this.member.set, gateways });
  }

  #failed(error: BarnabasError): void {
    const { clock, logger } = this.environment;
    if (this.#isCutOff || clock.monotonic() - this.#answeredAtMs < KEPT_MS) return;
    this.#isCutOff = true;
    this.#alive = [];
    const isOlder = error.errorName === 'UNSUPPORTED_VERSION';
    logger.warn('The gateway does not hear of other gateways, and names itself alone to clients', {
      action: isOlder ? 'upgrade the controllers' : 'see that the controllers run, and that this node reaches them',
      error,
    });
  }
}
