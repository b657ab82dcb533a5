/**
 * A node's wall clock, checked against its monotonic clock and against the clocks of other machines. Does no I/O: the
 * node passes in the others' readings.
 *
 *   unverified   no comparison has been conclusive yet          own time for timestamps; nothing expires
 *   trusted      most machines agree, or there are no others    own time
 *   suspect      other machines disagree                        reference time for timestamps; nothing expires
 *   unconfirmed  it has jumped, and so has every other clock    own time for timestamps; the earlier one for expiry
 *
 * Invariants:
 *   CK1  every reading checks for a jump first, and a clock that has jumped counts as suspect until it is compared
 *   CK2  a clock that has jumped confirms and outvotes no clock, and does not count towards its own majority
 * Protocol: docs/protocols/destruction.md
 */
import type { Logger } from './logger.js';
import type { Clock } from './time.js';

/** Far more than synchronized clocks and slow heartbeats differ by, and little compared with a retention time. */
export const MAX_CLOCK_SKEW_MS = 60_000;

export interface OtherClocks {
  /** One for each other machine. */
  readonly readings: readonly {
    readonly nodeId: number;
    readonly timeMs: number;
    readonly hasJumped?: boolean | undefined;
  }[];
  /** The number of machines whose readings are expected soon. */
  readonly awaited: number;
}

export interface ClusterClockOptions {
  readonly clock: Clock;
  readonly logger: Logger;
}

type State =
  | { readonly kind: 'unverified' }
  | { readonly kind: 'trusted'; readonly hadMajority: boolean }
  | { readonly kind: 'suspect' | 'unconfirmed'; readonly sinceMs: number };

/** How long an operator has to correct a clock that no other machine can confirm. */
const UNCONFIRMED_MS = 3_600_000;
const ACTION = 'correct the system time, and check its synchronization (NTP); no restart is needed';

export class ClusterClock implements Clock {
  #state: State = { kind: 'unverified' };
  /** The reference time, which is the best known one, minus the monotonic time. */
  #origin: number;
  /** The nodes in the last warning about other clocks. */
  #reported = '';
  #hasWarned = false;

  constructor(private readonly options: ClusterClockOptions) {
    this.#origin = options.clock.now() - options.clock.monotonic();
  }

  monotonic(): number {
    return this.options.clock.monotonic();
  }

  now(): number {
    const own = this.options.clock.now();
    return this.#hasJumped(own) && this.#state.kind !== 'unconfirmed' ? this.#reference() : own;
  }

  /** The uncorrected time, which other nodes compare with theirs. */
  reading(): { readonly timeMs: number; readonly hasJumped: boolean } {
    const own = this.options.clock.now();
    return { timeMs: Math.round(own), hasJumped: this.#hasJumped(own) };
  }

  expiryNow(): number {
    const own = this.options.clock.now();
    const hasJumped = this.#hasJumped(own);
    if (this.#state.kind === 'unconfirmed') return Math.min(own, this.#reference());
    return this.#state.kind === 'trusted' && !hasJumped ? own : 0;
  }

  /** Whether the system time is known or likely to be wrong. */
  get isSuspect(): boolean {
    return this.#hasJumped(this.options.clock.now()) || this.#state.kind === 'suspect';
  }

  /** `requestedAtMs` is the monotonic time at which the readings were requested. */
  compare({ readings, awaited }: OtherClocks, requestedAtMs: number): void {
    const own = this.options.clock.now();
    const hasJumped = this.#hasJumped(own);
    if (this.monotonic() - requestedAtMs > MAX_CLOCK_SKEW_MS / 2) return;
    const differing = readings.filter(({ timeMs }) => Math.abs(timeMs - own) > MAX_CLOCK_SKEW_MS);
    const voters = readings.filter((reading) => reading.hasJumped !== true);
    const against = voters.filter((reading) => differing.includes(reading)).length;
    const othersLead = voters.length - 2 * against;
    const lead = othersLead + Number(!hasJumped);
    if (othersLead + 1 < 0) {
      const times = voters.map(({ timeMs }) => timeMs).sort((a, b) => a - b);
      const median = times[Math.floor(times.length / 2)] ?? own;
      this.#origin = median - this.monotonic();
      this.#suspect(own - median);
    } else if (awaited > 0 && lead <= awaited) {
      // The missing readings could still change the outcome.
    } else if (voters.length === 0 && differing.length === 0) {
      this.#continueAlone(own, hasJumped, readings.length > 0);
    } else if (voters.length > 0 && lead > 0) {
      this.#trust(own, true);
      this.#reportOthers(differing, own);
    } else if (hasJumped) {
      this.#suspect(own - this.#reference());
    } else {
      this.#breakTie(differing, own);
    }
  }

  /** A clock that was confirmed and has not jumped since is right. An earlier one may be wrong, but deletes no more. */
  #breakTie(differing: OtherClocks['readings'], own: number): void {
    const isTrusted = this.#state.kind === 'trusted';
    const rivals = differing.filter(({ hasJumped }) => !(isTrusted && hasJumped === true));
    const earliest = Math.min(...rivals.map(({ timeMs }) => timeMs));
    if (this.#state.kind !== 'trusted' || !this.#state.hadMajority) {
      if (earliest < own) return this.#suspect(own - earliest);
      this.#trust(own, false);
    }
    this.#reportOthers(differing, own);
  }

  /** A jump may be real: the monotonic clock stops while a machine sleeps, and an operator may correct all clocks. */
  #continueAlone(own: number, hasJumped: boolean, haveOthersJumped: boolean): void {
    const state = this.#state;
    if (state.kind === 'suspect' && !(hasJumped && haveOthersJumped)) {
      // The machines that disagreed have left, which does not make this clock right.
      if (this.monotonic() - state.sinceMs >= UNCONFIRMED_MS) this.#trust(own, false);
    } else if (!hasJumped) this.#trust(own, state.kind === 'trusted' && state.hadMajority);
    else if (state.kind !== 'unconfirmed') this.#state = { kind: 'unconfirmed', sinceMs: this.monotonic() };
    else if (this.monotonic() - state.sinceMs >= UNCONFIRMED_MS) this.#trust(own, false);
  }

  #reference(): number {
    return Math.floor(this.#origin + this.monotonic());
  }

  #hasJumped(own: number): boolean {
    const aheadMs = own - this.#reference();
    if (Math.abs(aheadMs) <= MAX_CLOCK_SKEW_MS) return false;
    this.#warn('System clock has jumped; suspending time-based deletion by that clock', aheadMs);
    return true;
  }

  #suspect(aheadMs: number): void {
    this.#state = { kind: 'suspect', sinceMs: this.monotonic() };
    this.#warn("System clock differs from the cluster's; suspending time-based deletion", aheadMs);
  }

  #warn(message: string, aheadMs: number): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.options.logger.warn(message, { aheadMs: Math.round(aheadMs), action: ACTION });
  }

  #trust(own: number, hadMajority: boolean): void {
    this.#state = { kind: 'trusted', hadMajority };
    this.#origin = own - this.monotonic();
    if (this.#hasWarned) this.options.logger.info('System clock is trusted again; resuming time-based deletion');
    this.#hasWarned = false;
  }

  #reportOthers(differing: OtherClocks['readings'], own: number): void {
    const nodes = differing.map(({ nodeId }) => nodeId).join(',');
    if (nodes === this.#reported) return;
    this.#reported = nodes;
    if (nodes === '') return;
    this.options.logger.warn("System clocks of other nodes differ from this node's", {
      nodes,
      aheadMs: differing.map(({ timeMs }) => Math.round(timeMs - own)),
      action: ACTION,
    });
  }
}
