/**
 * Decides whether a disk is hung, from the operations that run on it. Does no I/O itself.
 *
 * Time is counted in timer ticks instead of being read from a clock. A paused or starved process gets few ticks, and
 * handles finished operations between any two of them, so it does not blame its disk for the delay.
 * Protocol: docs/protocols/hung-disks.md.
 */
import type { Logger } from './logger.js';
import type { Timer, Timers } from './time.js';

export const DEFAULT_DISK_TIMEOUT_MS = 5_000;

const HUNG_TICKS = 20;
/** A disk that has synced nothing for this long is probed. */
const PROBE_TICKS = 4;
/** With PROBE_TICKS less than half of HUNG_TICKS, so that a stall is known before half of the timeout has passed. */
const STALLED_TICKS = 5;
/** If a stall makes one disk count as hung, any other disk with the same stall has waited at least this long. */
const LONG_STALL_TICKS = HUNG_TICKS - PROBE_TICKS - 2;
/** The limit for one operation while others complete. */
const STUCK_TICKS = 4 * HUNG_TICKS;
/** The same for a database call, which can wait for the compactions of all databases on a healthy disk. */
const STUCK_DATABASE_TICKS = 120 * HUNG_TICKS;

/** `stalled`: the disk is late, or has just ended a long stall. It keeps its work, but takes over none. */
export type DiskState = 'responsive' | 'stalled' | 'hung';

export interface DiskMonitorOptions {
  readonly directory: string;
  /** The role whose data the directory holds. */
  readonly role: 'broker' | 'controller';
  /** barnabas.disk.timeout.ms. */
  readonly timeoutMs: number;
  /** Writes and syncs a few bytes. Without it, an idle disk counts as responsive. */
  readonly probe?: (() => Promise<unknown>) | undefined;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class DiskMonitor {
  readonly directory: string;
  readonly role: DiskMonitorOptions['role'];
  /** The number of running operations by the tick in which they began, oldest first. */
  readonly #running = new Map<number, number>();
  readonly #runningInDatabases = new Map<number, number>();
  readonly #listeners = new Set<(hasChanged: boolean) => void>();
  #tick = 0;
  #syncedTick = 0;
  #longStallTick = -Infinity;
  #hungTick = -Infinity;
  #state: DiskState = 'responsive';
  #isProbing = false;
  #timer: Timer | undefined;

  constructor(private readonly options: DiskMonitorOptions) {
    this.directory = options.directory;
    this.role = options.role;
  }

  get state(): DiskState {
    return this.#state;
  }

  get isHung(): boolean {
    return this.#state === 'hung';
  }

  /** Whether the disk has been hung within the last timeout. */
  get wasHung(): boolean {
    return this.#tick - this.#hungTick < HUNG_TICKS;
  }

  /** Whether the disk has been hung, or nearly so, within the last timeout. */
  get hadLongStall(): boolean {
    return this.#tick - this.#longStallTick < HUNG_TICKS;
  }

  /** How long the disk has not responded. */
  get stalledMs(): number {
    return Math.round((this.#stalledTicks() * this.options.timeoutMs) / HUNG_TICKS);
  }

  start(): void {
    this.#timer = this.options.timers.after(this.options.timeoutMs / HUNG_TICKS, () => {
      this.start();
      for (const running of [this.#running, this.#runningInDatabases])
        if (running.get(this.#tick) === 0) running.delete(this.#tick);
      this.#tick++;
      if (this.#tick - this.#syncedTick >= PROBE_TICKS) this.#probe();
      this.#update();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  /** Calls the listener when the state changes, and at each tick while it is not responsive. Returns its remover. */
  watch(listener: (hasChanged: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** An operation has been handed to the operating system. Returns the argument for `end`. */
  begin(isDatabaseCall = false): number {
    const running = isDatabaseCall ? this.#runningInDatabases : this.#running;
    running.set(this.#tick, (running.get(this.#tick) ?? 0) + 1);
    return this.#tick;
  }

  /** An error is a response too. Only a synced write shows that the disk works: the page cache can serve the rest. */
  end(beganTick: number, isSyncedWrite: boolean, isDatabaseCall = false): void {
    const running = isDatabaseCall ? this.#runningInDatabases : this.#running;
    const left = (running.get(beganTick) ?? 1) - 1;
    if (left === 0 && beganTick !== this.#tick) running.delete(beganTick);
    else running.set(beganTick, left);
    if (isSyncedWrite) this.#syncedTick = this.#tick;
    if (this.isHung && this.#stalledTicks() < HUNG_TICKS) this.#update();
  }

  /** Runs the work, but resolves with undefined as soon as the disk is hung. The work is not cancelled. */
  unlessHung<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (this.isHung) return Promise.resolve(undefined);
    return new Promise((resolve, reject) => {
      const unwatch = this.watch(() => {
        if (this.isHung) resolve(undefined);
      });
      void work().then(resolve, reject).finally(unwatch);
    });
  }

  #probe(): void {
    const { probe } = this.options;
    if (probe === undefined || this.#isProbing) return;
    this.#isProbing = true;
    const beganTick = this.begin();
    const responded = (): void => {
      this.#isProbing = false;
      this.end(beganTick, true);
    };
    probe().then(responded, responded);
  }

  #stalledTicks(): number {
    return Math.max(
      this.#ticksOf(this.#running, STUCK_TICKS),
      this.#ticksOf(this.#runningInDatabases, STUCK_DATABASE_TICKS),
    );
  }

  #ticksOf(running: ReadonlyMap<number, number>, stuckTicks: number): number {
    const [oldestTick = this.#tick] = running.keys();
    const age = this.#tick - oldestTick;
    return age >= stuckTicks ? age : Math.min(age, this.#tick - this.#syncedTick);
  }

  #update(): void {
    const [before, ticks] = [this.#state, this.#stalledTicks()];
    if (ticks >= LONG_STALL_TICKS) this.#longStallTick = this.#tick;
    if (ticks >= HUNG_TICKS) this.#hungTick = this.#tick;
    const isStalled = ticks >= STALLED_TICKS || this.hadLongStall;
    this.#state = ticks >= HUNG_TICKS ? 'hung' : isStalled ? 'stalled' : 'responsive';
    if (this.isHung !== (before === 'hung')) this.#log();
    if (this.#state === 'responsive' && before === 'responsive') return;
    for (const listener of this.#listeners) listener(this.#state !== before);
  }

  #log(): void {
    const { logger, directory, role } = this.options;
    if (!this.isHung) return logger.info('Disk responds again', { directory, role });
    logger.error('Disk is hung; it counts as failed until it responds again', {
      directory,
      role,
      stalledMs: this.stalledMs,
      action: 'check the disk and the kernel log; other nodes take over where they can, and recovery is automatic',
    });
  }
}
