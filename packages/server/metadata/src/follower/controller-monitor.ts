/**
 * Detects silent controllers for a node that follows the metadata log. No record reports a lost controller, and an idle
 * metadata stream carries nothing, so the node probes.
 *
 * Invariants:
 *   CTM1  a followed controller that does not respond is left only for one that does
 *   CTM2  connections are dropped only after another controller has become active, because a call to a busy active
 *        controller can still succeed
 *   CTM3  each switch doubles the silence that is tolerated, until a probe succeeds. Otherwise a snapshot whose chunks
 *         are slower than the probes would never finish
 */
import type { Timer, Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import { HealthDefinition } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import type { ControllerAddress, ControllerDirectory } from './controller-directory.js';

export interface ControllerMonitorOptions {
  readonly connector: Connector;
  readonly controllers: ControllerDirectory;
  readonly timers: Timers;
}

/** Together, they are shorter than a session timeout of 3 s. */
const PROBE_INTERVAL_MS = 1_000;
const PROBE_TIMEOUT_MS = 1_000;

interface Watch {
  readonly followed: ControllerAddress;
  readonly onSilent: (responsive: ControllerAddress) => void;
  timer: Timer | undefined;
  silentChecks: number;
}

export class ControllerMonitor {
  #watch: Watch | undefined;
  #maxSilentChecks = 1;
  #isStopped = false;

  constructor(private readonly options: ControllerMonitorOptions) {}

  /** Watches the followed controller until `unwatch`, or until `onSilent` is called. */
  watch(followed: ControllerAddress, onSilent: Watch['onSilent']): void {
    this.unwatch();
    this.#watch = { followed, onSilent, timer: undefined, silentChecks: 0 };
    this.#arm(this.#watch);
  }

  unwatch(): void {
    this.#watch?.timer?.cancel();
    this.#watch = undefined;
  }

  stop(): void {
    this.#isStopped = true;
    this.unwatch();
  }

  /** Records a message of the followed controller, and the active controller that it names (-1 for none). */
  received(leaderId: number): void {
    const { controllers } = this.options;
    if (this.#watch !== undefined) this.#watch.silentChecks = 0;
    if (leaderId === -1 || leaderId === controllers.activeId) return;
    const isFailover = controllers.activeId !== undefined;
    controllers.activeId = leaderId;
    if (isFailover) for (const controller of controllers.addresses) void this.#disconnectIfSilent(controller, leaderId);
  }

  #arm(watch: Watch): void {
    watch.timer = this.options.timers.after(PROBE_INTERVAL_MS, () => void this.#check(watch));
  }

  async #check(watch: Watch): Promise<void> {
    const { followed } = watch;
    const others = this.options.controllers.addresses.filter((one) => formatAddress(one) !== formatAddress(followed));
    // A message resets the count too, because the probe's response may be waiting behind a snapshot.
    watch.silentChecks++;
    const responds = others.length === 0 || (await this.#responds(followed));
    if (responds) [watch.silentChecks, this.#maxSilentChecks] = [0, 1];
    const isSilent = (): boolean => watch.silentChecks >= this.#maxSilentChecks;
    const responsive = isSilent() && this.#watch === watch ? await this.#firstResponsive(others) : undefined;
    if (this.#watch !== watch) return;
    if (responsive === undefined || !isSilent()) return this.#arm(watch);
    this.#maxSilentChecks *= 2;
    watch.onSilent(responsive);
  }

  #firstResponsive(controllers: readonly ControllerAddress[]): Promise<ControllerAddress | undefined> {
    return new Promise((resolve) => {
      const probes = controllers.map(async (controller) => {
        if (await this.#responds(controller)) resolve(controller);
      });
      void Promise.all(probes).then(() => resolve(undefined));
    });
  }

  async #disconnectIfSilent(controller: ControllerAddress, leaderId: number): Promise<void> {
    const { connector, controllers } = this.options;
    if (controller.id === leaderId || (await this.#responds(controller))) return;
    if (this.#isStopped || controllers.activeId !== leaderId) return;
    const address = formatAddress(controller);
    const message = `Disconnected from the controller at ${address}, which does not respond; controller ${leaderId} is now active. The call may have taken effect. Retry it.`;
    connector.channel(address).disconnect?.(new BarnabasError('NETWORK_EXCEPTION', message));
  }

  async #responds(controller: ControllerAddress): Promise<boolean> {
    const health = this.options.connector.channel(formatAddress(controller)).client(HealthDefinition);
    try {
      await health.check({ service: '' }, { timeoutMs: PROBE_TIMEOUT_MS });
      return true;
    } catch (error) {
      const { errorName } = toBarnabasError(error);
      return errorName !== 'REQUEST_TIMED_OUT' && errorName !== 'NETWORK_EXCEPTION';
    }
  }
}
