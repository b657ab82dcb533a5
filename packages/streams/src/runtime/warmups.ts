/**
 * Warm-up replicas (KIP-441). An instance that is due to receive a task first replicates its state, and takes over once
 * the replica has caught up. The current owner keeps processing until then. This file makes the decisions, and Standbys
 * maintains the replicas.
 */
import { StreamsError } from '../errors.js';

export interface WarmupSettings {
  readonly maxWarmupReplicas: number;
  readonly acceptableRecoveryLag: number;
  readonly probingRebalanceIntervalMs: number;
}

/** A task that is this instance's share, and that another one has. */
export interface ComingTask {
  readonly taskId: string;
  /** Records of its changelogs that are not here; 0 without state. */
  readonly lag: number;
}

const LEAST: Readonly<Record<keyof WarmupSettings, number>> = {
  maxWarmupReplicas: 1,
  acceptableRecoveryLag: 0,
  probingRebalanceIntervalMs: 60_000,
};

export class Warmups {
  /** The newest epoch of the group whose members were looked at. */
  #seenEpoch = -1;
  #seenAt = 0;
  #isWaiting = false;
  #said: ReadonlySet<string> = new Set();
  #saidTo = '';
  #saidAt = 0;

  constructor(private readonly settings: WarmupSettings) {
    for (const [name, least] of Object.entries(LEAST)) {
      const given = settings[name as keyof WarmupSettings];
      if (Number.isSafeInteger(given) && given >= least) continue;
      throw new StreamsError('TOPOLOGY', `${name} must be an integer of at least ${least}, not ${given}`);
    }
  }

  isReady({ lag }: Pick<ComingTask, 'lag'>): boolean {
    return lag <= this.settings.acceptableRecoveryLag;
  }

  /** Whether the group's members must be looked at: they may have changed, or a task is on its way here. */
  isDue(memberEpoch: number, now: number): boolean {
    const isLate = now - this.#seenAt >= this.settings.probingRebalanceIntervalMs;
    return this.#isWaiting || memberEpoch > this.#seenEpoch || isLate;
  }

  /** Takes what was seen in an epoch. Returns the tasks to be copied. */
  seen(epoch: number, coming: readonly ComingTask[], now: number): ReadonlySet<string> {
    this.#seenEpoch = epoch;
    this.#seenAt = now;
    this.#isWaiting = coming.length > 0;
    const cold = coming.filter((task) => !this.isReady(task)).slice(0, this.settings.maxWarmupReplicas);
    // A copy that has caught up follows until the task is here.
    const warm = coming.filter((task) => task.lag > 0 && this.isReady(task));
    return new Set([...cold, ...warm].map(({ taskId }) => taskId));
  }

  /** The group has been told that the instance has what it needs for these tasks. */
  said(tasks: Iterable<string>, members: readonly string[], now: number): void {
    this.#said = new Set(tasks);
    this.#saidTo = members.join();
    this.#saidAt = now;
  }

  /**
   * The tasks that the group is to be told of: those that run here, and those that can be taken over. None if it knows. It
   * is told again of the latter after the interval, and when its members have changed: it may have divided the tasks
   * otherwise when it heard.
   */
  toSay(
    running: readonly string[],
    coming: readonly ComingTask[],
    members: readonly string[],
    now: number,
  ): ReadonlySet<string> {
    const ready = coming.filter((task) => this.isReady(task)).map(({ taskId }) => taskId);
    const all = new Set([...running, ...ready]);
    const isLate = now - this.#saidAt >= this.settings.probingRebalanceIntervalMs;
    const isAgain = ready.length > 0 && (isLate || members.join() !== this.#saidTo);
    if (!isAgain && [...all].every((taskId) => this.#said.has(taskId))) return new Set();
    this.said(all, members, now);
    return all;
  }
}
