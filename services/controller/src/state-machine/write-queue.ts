/**
 * Turns requests into committed records, using group commit. Requests accumulate while a group is in flight in Raft.
 * They are then decided in one event loop turn, each on the state left by the previous one, and proposed together in as
 * few log entries as possible with a single disk sync. Responses, including errors, are sent only after the group
 * commits, because they reveal its state.
 *
 * Only one group is in flight at a time, by design. Each group is decided on committed state, so nothing has to be
 * unwound if Raft rejects one. With 256 requests in flight, half of them share each sync.
 *
 * A group ends when it has used up its turn. Long decisions are cut into slices, each of which is committed before the
 * next is decided: an unfinished request goes back into the queue, and the backlog gets one slice in each group.
 *
 * Invariants:
 *   WQ1  nothing is decided unless this controller leads, and nothing decided in one term is proposed in another
 *   WQ2  no response is sent before all the state that it was based on is committed
 *   WQ3  each request gets exactly one response
 */
import { InvariantError, assert, present, toError } from '@barnabas/common';
import type { Clock, TimeSlicer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { MetadataImage } from '@barnabas/metadata';
import type { Batch, Decision, Timeline, Unit } from '../core/index.js';
import { encodeCommand, packUnits } from './raft-command.js';
import { RecentChanges } from './recent-changes.js';

/** Work that decisions have left, and that no request waits for. */
interface Backlog {
  isPending(): boolean;
  decideSlice(image: MetadataImage): Decision<void>;
  /** Decided slices were not committed. */
  restart(): void;
}

export interface SubmitOptions {
  /** The request overtakes others that have not fitted into a group. */
  readonly isUrgent?: boolean;
}

/** For the requests that keep brokers alive or fence them, which must not wait for a queue of large changes. */
export const URGENT: SubmitOptions = { isUrgent: true };

export interface WriteQueueOptions {
  readonly timeline: Timeline;
  readonly clock: Clock;
  /** Without it, only the number of requests limits a group. */
  readonly slicer?: TimeSlicer | undefined;
  readonly backlog?: Backlog;
  /** Resolves when the commands are committed and applied here. */
  readonly propose: (commands: readonly Uint8Array[], term: number) => Promise<unknown>;
  /** Returns the error for requests that arrive while this controller is not active. */
  readonly notController: () => BarnabasError;
  readonly onFault: (fault: Error) => void;
}

interface Job {
  /** Throws only BarnabasError. The decision's response is a function that completes the request. */
  readonly decide: (image: MetadataImage) => Decision<() => void>;
  readonly fail: (error: BarnabasError) => void;
  readonly isUrgent: boolean;
}

/** A group that is being built. */
interface Draft {
  /** The image after all decisions so far. */
  image: MetadataImage;
  readonly units: Unit[];
}

/** Maximum queued requests. Further requests get a throttling error. */
const MAX_WAITING = 20_000;
/** Maximum requests decided in one turn, so that a burst does not delay heartbeats for long. */
const MAX_GROUP = 1_000;
const BESIDE_SLICE_MS = 10;
/** Urgent requests join a group whose time is up until they have made this many changes. Most heartbeats make none. */
const MAX_LATE_UNITS = 16;

export class WriteQueue {
  #term: number | undefined;
  #running = false;
  #jobs: Job[] = [];
  #decidedAtMs = 0;
  #hasUnstagedRecords = false;
  /** After a rejected proposal, the backlog waits for the next request instead of being retried in a loop. */
  #isBacklogHeld = false;
  /** Commands of the in-flight group, oldest first. */
  readonly #inFlight: Uint8Array[] = [];
  readonly #recent = new RecentChanges();

  constructor(private readonly options: WriteQueueOptions) {}

  /** The term in which this controller makes decisions, or undefined if it is not active. */
  get term(): number | undefined {
    return this.#term;
  }

  /** The monotonic time at which the in-flight group was decided. */
  get decidedAtMs(): number {
    return this.#decidedAtMs;
  }

  /** Whether records were decided that the timeline's latest image does not have yet. */
  get hasUnstagedRecords(): boolean {
    return this.#hasUnstagedRecords;
  }

  activate(term: number): void {
    this.#term = term;
  }

  /** Called on loss of leadership. Rejects queued requests. In-flight requests complete with their proposal. */
  deactivate(): void {
    this.#term = undefined;
    this.#inFlight.length = 0;
    this.#recent.clear();
    for (const job of this.#jobs.splice(0)) job.fail(this.options.notController());
  }

  /**
   * Decides and commits a request. Resolves with the decision's response, or rejects with a BarnabasError. Of the
   * requests with the same `key`, only one makes a change, and the later ones get its response.
   */
  submit<R>(
    decide: (image: MetadataImage) => Decision<R>,
    timeoutMs: number,
    key?: string,
    { isUrgent = false }: SubmitOptions = {},
  ): Promise<R> {
    if (this.#term === undefined) return Promise.reject(this.options.notController());
    if (this.#jobs.length >= MAX_WAITING) {
      const text = `The controller has ${this.#jobs.length} queued requests. Retry later.`;
      return Promise.reject(new BarnabasError('THROTTLING_QUOTA_EXCEEDED', text));
    }
    const term = this.#term;
    const deadlineMs = this.options.clock.monotonic() + timeoutMs;
    return new Promise<R>((resolve, reject) => {
      let hasBegun = false;
      const job: Job = {
        decide: (image) => {
          if (this.options.clock.monotonic() > deadlineMs) throw timedOut(hasBegun);
          hasBegun = true;
          const { response, isUnfinished, ...rest } = this.#recent.decide(key, () => decide(image));
          return { ...rest, response: () => (isUnfinished === true ? this.#requeue(job, term) : resolve(response)) };
        },
        fail: reject,
        isUrgent,
      };
      this.#jobs.push(job);
      this.#isBacklogHeld = false;
      this.#start();
    });
  }

  /** If a committed command is the oldest in-flight one, removes it and returns true. */
  takeInFlight(command: Uint8Array, term: number): boolean {
    const [oldest] = this.#inFlight;
    if (oldest === undefined || term !== this.#term) return false;
    if (Buffer.compare(oldest, command) !== 0) {
      throw new InvariantError("a batch committed in this leader's term is the one that it proposed", { term });
    }
    this.#inFlight.shift();
    return true;
  }

  #requeue(job: Job, term: number): void {
    if (this.#term === term) this.#jobs.push(job);
    else job.fail(this.options.notController());
  }

  get #hasBacklog(): boolean {
    return !this.#isBacklogHeld && this.options.backlog?.isPending() === true;
  }

  get #hasWork(): boolean {
    return this.#jobs.length > 0 || this.#hasBacklog;
  }

  #start(): void {
    if (this.#running) return;
    this.#running = true;
    // Defer the work, so that requests that arrive together are decided together.
    queueMicrotask(() => {
      this.#drain().catch((error: unknown) => this.options.onFault(toError(error)));
    });
  }

  async #drain(): Promise<void> {
    try {
      for (let term = this.#term; term !== undefined && this.#hasWork; term = this.#term) {
        await this.#execute(term);
        // A group without records has not waited for anything.
        if (this.#hasWork) await this.options.slicer?.pause();
      }
    } finally {
      // Reset in the same turn that found the queue empty, so that the next job restarts the loop.
      this.#running = false;
    }
  }

  async #execute(term: number): Promise<void> {
    const group: Job[] = [];
    try {
      await this.#decideAndCommit(group, term);
    } catch (fault) {
      // The role is ending. Rejecting a job that has already completed has no effect.
      const text = 'The controller is shutting down because of an internal error';
      for (const job of [...group, ...this.#jobs]) job.fail(new BarnabasError('UNKNOWN_SERVER_ERROR', text));
      this.deactivate();
      throw fault;
    }
  }

  /** Moves the jobs that it decides from the queue into `group`. */
  async #decideAndCommit(group: Job[], term: number): Promise<void> {
    const { clock, timeline, backlog, slicer } = this.options;
    this.#decidedAtMs = clock.monotonic();
    const draft: Draft = { image: timeline.latest, units: [] };
    const hasSlice = this.#hasBacklog;
    if (hasSlice && backlog !== undefined) addTo(draft, backlog.decideSlice(draft.image));
    const decisions: { readonly job: Job; readonly respond: () => void }[] = [];
    const rest: Job[] = [];
    // A slice uses up the turn, so the requests beside it need time of their own.
    const endMs = clock.monotonic() + BESIDE_SLICE_MS;
    let isOver = false;
    let lateUnits = 0;
    for (const job of this.#jobs) {
      isOver ||= (hasSlice ? clock.monotonic() >= endMs : slicer?.isOver === true) && group.length > 0;
      if (group.length >= MAX_GROUP || (isOver && (!job.isUrgent || lateUnits >= MAX_LATE_UNITS))) {
        rest.push(job);
        continue;
      }
      const before = draft.units.length;
      group.push(job);
      decisions.push({ job, respond: this.#decide(job, draft) });
      if (isOver) lateUnits += draft.units.length - before;
    }
    this.#jobs = [...rest.filter(({ isUrgent }) => isUrgent), ...rest.filter(({ isUrgent }) => !isUrgent)];
    const rejection = draft.units.length === 0 ? undefined : await this.#commit(draft, term);
    for (const { job, respond } of decisions) {
      if (rejection === undefined) respond();
      else job.fail(rejection);
    }
  }

  /** Decides one request on the state left by the previous ones. Returns a function that sends its response. */
  #decide(job: Job, draft: Draft): () => void {
    try {
      return addTo(draft, job.decide(draft.image));
    } catch (error) {
      // An untyped error is a bug. It ends the role, and the caller gets no details.
      if (!(error instanceof BarnabasError)) throw error;
      return () => job.fail(error);
    }
  }

  /** Stages the group's records in as few batches as possible. */
  #stage({ image, units }: Draft, term: number): Batch[] {
    const { timeline } = this.options;
    const batches = packUnits(units).map((records) => timeline.stage(records, term));
    assert(timeline.latest.offset === image.offset, 'the staged image matches the decided image', {
      staged: timeline.latest.offset,
      decided: image.offset,
    });
    return batches;
  }

  /**
   * Stages and proposes the group. Returns the error if it is not known to be committed. A new topic cannot be cut into
   * slices, so deciding, staging and encoding each get their own turn if they need it.
   */
  async #commit(draft: Draft, term: number): Promise<BarnabasError | undefined> {
    const { slicer, notController } = this.options;
    this.#hasUnstagedRecords = true;
    if (slicer?.isOver === true) await slicer.nextTurn();
    this.#hasUnstagedRecords = false;
    if (this.#term !== term) return notController();
    // The first look in a turn starts the slicer's clock.
    const wasOver = slicer?.isOver === true;
    const batches = this.#stage(draft, term);
    if (slicer !== undefined && (wasOver || slicer.isOver)) await slicer.nextTurn();
    if (this.#term !== term) return notController();
    for (const batch of batches) this.#inFlight.push(encodeCommand(batch));
    try {
      await this.options.propose([...this.#inFlight], term);
      return undefined;
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      if (this.#term === term) this.#abandon(error);
      return error;
    }
  }

  /** Handles a group that failed while this controller still considers itself the leader. */
  #abandon(error: BarnabasError): void {
    this.#inFlight.length = 0;
    this.#recent.clear();
    this.options.timeline.dropStaged();
    this.options.backlog?.restart();
    this.#isBacklogHeld = true;
    // The outcome is unknown: part of the group may still commit. Make no more decisions on possibly stale state until
    // Raft reports this controller's role.
    if (error.errorName === 'REQUEST_TIMED_OUT') this.deactivate();
  }
}

function addTo<R>(draft: Draft, { units, image, response }: Decision<R>): R {
  if (units.length > 0) draft.image = present(image, 'the image that results from a decision with records');
  // Avoid spread syntax: there may be more units than the argument limit of a call.
  for (const unit of units) draft.units.push(unit);
  return response;
}

function timedOut(hasBegun: boolean): BarnabasError {
  const outcome = hasBegun ? 'was applied in part. Repeat it to apply the rest.' : 'was not applied';
  return new BarnabasError('REQUEST_TIMED_OUT', `The request timed out in the controller's queue and ${outcome}`);
}
