/**
 * Decides whether a failed delivery is the fault of its record or of a target that is down. Only the former counts as
 * an attempt; the latter opens the circuit. Pure.
 *
 * A broken connection, or a status that a proxy also returns, can mean either. Then:
 *   CI1  the status counts if the target responds to a probe
 *   CI2  unless many different records in a row have had it, because a proxy may respond to probes itself
 *   CI3  a record that was in flight during two crashes is delivered alone. If the target crashes again while it has
 *        only such a record, that counts.
 */
import { growingPauseMs } from '@barnabas/common';
import type { Outcome, ProbeKind } from '../targets/target.js';

/** The evidence that closes the circuit, weakest first. A trial is the delivery of one record. */
const CHECKS = ['connect', 'request', 'trial'] as const;
export type Check = ProbeKind | 'trial';

const PAUSES = { minMs: 25, maxMs: 1_000 };
const MAX_STREAK = 8;
const CRASHES_BEFORE_ISOLATION = 2;
const MAX_TRIAL_RECORDS = 64;
const MAX_REMEMBERED = 10_000;

export const isAmbiguous = (outcome: Outcome): boolean =>
  outcome === 'unavailable' || outcome === 'stalled' || outcome === 'interrupted';

/** Whether the response comes from a running target. */
export const showsTargetUp = (outcome: Outcome): boolean =>
  outcome === 'ok' || outcome === 'final' || outcome === 'retry' || outcome === 'overloaded';

export interface Ending {
  readonly id: string;
  readonly outcome: Outcome;
  /** For an ambiguous outcome: whether the target responded to a probe afterwards. */
  readonly isProbeUp: boolean;
  /** No other delivery overlapped with this one. */
  readonly wasAlone: boolean;
  readonly isTrial: boolean;
}

export class Circuit {
  /** Undefined while the circuit is closed. It starts open, so a gateway takes records only once it can connect. */
  check: Check | undefined = 'connect';
  #pauses = 0;
  #trials = 0;
  /** Records in a row whose first ambiguous outcome was `unavailable`. */
  #streak = 0;
  readonly #suspects = new Map<string, { failures: number; crashes: number }>();

  /** The time until the next check of an open circuit. */
  nextPauseMs(): number {
    return growingPauseMs(PAUSES, ++this.#pauses);
  }

  /** The number of records among which a trial chooses. */
  get trialRecords(): number {
    return Math.min(MAX_TRIAL_RECORDS, this.#suspects.size + 1);
  }

  /** Alternates between the oldest record and the one that has failed least, so poisonous ones cannot keep it open. */
  chooseTrial(ids: readonly string[]): number {
    const failures = ids.map((id) => this.#suspects.get(id)?.failures ?? 0);
    return this.#trials++ % 2 === 0 ? 0 : failures.indexOf(Math.min(...failures));
  }

  needsIsolation(id: string): boolean {
    return this.#suspects.size > 0 && (this.#suspects.get(id)?.crashes ?? 0) >= CRASHES_BEFORE_ISOLATION;
  }

  onProbe(kind: ProbeKind, outcome: Outcome): void {
    if (this.check === kind && showsTargetUp(outcome)) this.check = undefined;
  }

  /** Returns whether the delivery counts as an attempt. */
  onEnd({ id, outcome, isProbeUp, wasAlone, isTrial }: Ending): boolean {
    if (showsTargetUp(outcome)) {
      if (isTrial) this.check = undefined;
      if (this.check === undefined) this.#pauses = 0;
      this.#streak = 0;
      if (this.#suspects.size > 0) this.#suspects.delete(id);
      return true;
    }
    if (!isAmbiguous(outcome)) {
      this.#open(outcome === 'refused' ? 'request' : 'connect');
      return false;
    }
    const suspect = this.#suspect(id);
    suspect.failures += 1;
    if (isTrial) return false;
    if (!isProbeUp) this.#open('request');
    if (!isProbeUp || outcome === 'interrupted') return ++suspect.crashes >= CRASHES_BEFORE_ISOLATION && wasAlone;
    if (outcome === 'unavailable' && suspect.failures === 1 && ++this.#streak >= MAX_STREAK) this.#open('trial');
    return this.check === undefined;
  }

  #open(check: Check): void {
    if (this.check === undefined || CHECKS.indexOf(check) > CHECKS.indexOf(this.check)) this.check = check;
  }

  #suspect(id: string): { failures: number; crashes: number } {
    const suspect = this.#suspects.get(id) ?? { failures: 0, crashes: 0 };
    this.#suspects.delete(id);
    const [oldest = ''] = this.#suspects.keys();
    if (this.#suspects.size >= MAX_REMEMBERED) this.#suspects.delete(oldest);
    this.#suspects.set(id, suspect);
    return suspect;
  }
}
