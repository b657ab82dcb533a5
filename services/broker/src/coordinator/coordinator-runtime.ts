/**
 * Runs one loaded shard on the log of its partition, under the rules of coordinator-shard.ts: decides,
 * appends, replays, and answers when what an answer rests on is committed.
 *
 *   RU1  records are appended and replayed in the turn of their decision; an append that is refused leaves
 *        nothing behind: COORDINATOR_NOT_AVAILABLE. A decision that is cut off between two batches stands as
 *        far as it went, and its answer is the same
 *   RU2  every answer, refusals too, waits for the log end that its decision left behind. When that takes
 *        longer than `commitTimeoutMs`: REQUEST_TIMED_OUT if something was written, which may yet be
 *        committed; else COORDINATOR_NOT_AVAILABLE
 *   RU3  `stop` answers all that wait; nothing is decided afterwards
 *   RU4  ticks come from a timer
 *   RU5  an answer for which nothing was written waits until this broker can know whether it leads still
 *
 * Owns: when the shard is asked. Does not own: what it decides; loading (shard-loader.ts); who leads
 * (coordinator.ts).
 */
import { InvariantError } from '@barnabas/common';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { ImageChanges, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { WhenSure } from '../runtime/lifecycle.js';
import { CommitWaits } from './commit-waits.js';
import type { CoordinatorShard, CoordinatorDecision, Now, RecordCodec } from './core/coordinator-shard.js';
import type { CoordinatorLog } from './coordinator-log.js';
import { notCommitted, notWritten, undecided } from './outcome.js';
import type { Outcome } from './outcome.js';
import { encodeDecision } from './record-batches.js';
import { nowOf } from './shard-loader.js';

/** What the shard's owner does besides answering requests. */
export interface RuntimeHooks<R, Extra> {
  /** These stand in the log, and in the shard. */
  written?(records: readonly R[]): void;
  /** A decision was made, whatever became of its records. */
  decided?(decision: Extra): void;
  /** After a decision that no request has asked for. */
  turnOver?(): void;
}

export interface CoordinatorRuntimeOptions<C extends CoordinatorShard<R, Extra>, R, Extra> {
  readonly shard: C;
  readonly log: CoordinatorLog;
  readonly codec: RecordCodec<R>;
  readonly hooks: RuntimeHooks<R, Extra>;
  readonly commitTimeoutMs: number;
  /** The shard is called at least this often. */
  readonly longestPauseMs: number;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly whenSure: WhenSure;
  readonly onFault: (fault: Error) => void;
}

const SCRATCH_BYTES = 4_096;
/** Before an append that time or metadata asked for is tried again. */
const RETRY_MS = 500;

export class CoordinatorRuntime<C extends CoordinatorShard<R, Extra>, R, Extra = unknown> {
  readonly #waits: CommitWaits;
  /** For one decision after the other (COL3 in coordinator-log.ts): buffers of their own would keep V8 collecting. */
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #stopped: BarnabasError | undefined;
  #tick: { readonly at: number; readonly timer: Timer } | undefined;
  /** Topics whose removal could not be written down yet; undefined: the shard has seen all metadata. */
  #unseen: Map<string, TopicImage> | undefined;

  constructor(private readonly options: CoordinatorRuntimeOptions<C, R, Extra>) {
    const { commitTimeoutMs, clock, timers } = options;
    this.#waits = new CommitWaits({ timeoutMs: commitTimeoutMs, clock, timers });
  }

  get shard(): C {
    return this.options.shard;
  }

  /** Answers that wait for the high watermark. */
  get waiting(): number {
    return this.#waits.size;
  }

  get stopped(): BarnabasError | undefined {
    return this.#stopped;
  }

  /** The shard is loaded: metadata is looked at, and time begins. `removed`: topics whose end was seen meanwhile. */
  start(removed: ReadonlyMap<string, TopicImage>): void {
    this.#unseen = new Map(removed);
    this.#lookAgain();
    this.#arm();
  }

  /** After every change of the metadata, in order. */
  metadataChanged(changes: ImageChanges): void {
    if (this.#stopped !== undefined) return;
    if (this.#unseen !== undefined) {
      for (const [id, topic] of changes.removedTopics) this.#unseen.set(id, topic);
      this.#lookAgain();
      return;
    }
    const outcome = this.decide((shard, _now, image) => shard.metadataChanged(image, changes));
    if (outcome.kind !== 'answer') {
      this.#unseen = new Map(changes.removedTopics);
      this.#arm();
    }
    this.options.hooks.turnOver?.();
  }

  /** The high watermark has moved. Called from inside of the log's turns: decides nothing. */
  advance(): void {
    this.#waits.advance(this.options.log.highWatermark);
  }

  /** Answers all that wait with the error. What was decided may yet be committed. */
  stop(error: BarnabasError): void {
    if (this.#stopped !== undefined) return;
    this.#stopped = error;
    this.#tick?.timer.cancel();
    this.#waits.fail(error);
  }

  // --- deciding ---

  decide<T>(decide: (shard: C, now: Now, image: MetadataImage) => CoordinatorDecision<R, T, Extra>): Outcome<T> {
    if (this.#stopped !== undefined) return { kind: 'failed', error: this.#stopped };
    const { shard, log, hooks } = this.options;
    const now = nowOf(this.options.clock);
    let decision: CoordinatorDecision<R, T, Extra>;
    try {
      decision = decide(shard, now, this.options.image());
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      return { kind: 'refused', error, endOffset: log.logEndOffset };
    }
    const { records, response } = decision;
    const error = records.length === 0 ? undefined : this.#write(records, now);
    hooks.decided?.(decision);
    if (error !== undefined) return { kind: 'failed', error };
    return { kind: 'answer', response, endOffset: log.logEndOffset, wrote: records.length > 0 };
  }

  /** Gives the shard what no record says, and may need one in time. */
  learn(give: (shard: C, now: Now) => void): void {
    if (this.#stopped !== undefined) return;
    give(this.options.shard, nowOf(this.options.clock));
    this.#arm();
  }

  /** Appends and replays; says why if not all of it could be appended. */
  #write(records: readonly R[], now: Now): BarnabasError | undefined {
    const { shard, log, codec, hooks, commitTimeoutMs } = this.options;
    let batches;
    try {
      const { maxBatchBytes } = log;
      batches = encodeDecision(records, { codec, maxBatchBytes, timestamp: now.wallMs, scratch: this.#scratch });
    } catch (error) {
      if (error instanceof BarnabasError) return error;
      throw error;
    }
    let refusal: BarnabasError | undefined;
    let written = 0;
    for (const batch of batches) {
      refusal = log.append(batch.bytes, commitTimeoutMs);
      if (refusal !== undefined) break;
      for (const record of batch.records) shard.replay(record, now);
      written += batch.records.length;
      hooks.written?.(batch.records);
    }
    if (written > 0) {
      shard.check(written === records.length ? records : records.slice(0, written));
      this.#arm();
    }
    return refusal === undefined ? undefined : notWritten(refusal);
  }

  /**
   * Resolves with the answer once it may leave. Rejects with what the shard refuses, and with what RU1 to RU3 say.
   * `isPatient`: it waits for as long as this broker leads.
   */
  async committed<T>(outcome: Outcome<T>, { isPatient = false } = {}): Promise<T> {
    if (outcome.kind === 'failed') throw outcome.error;
    if (this.#stopped !== undefined) throw this.#stopped;
    const { endOffset } = outcome;
    const wrote = outcome.kind === 'answer' && outcome.wrote;
    while (this.options.log.highWatermark < endOffset) {
      await this.#waits.reached(endOffset, wrote ? undecided : notCommitted).catch((error: unknown) => {
        if (!isPatient || this.#stopped !== undefined) throw error;
      });
    }
    // What was written and is committed proves by itself that this broker led.
    const sure = outcome.kind === 'answer' && outcome.wrote ? undefined : this.options.whenSure();
    if (sure !== undefined) {
      await sure;
      // Set when the shard has heard meanwhile that the lead has moved.
      const stopped = this.#stopped as BarnabasError | undefined;
      if (stopped !== undefined) throw stopped;
    }
    if (outcome.kind === 'refused') throw outcome.error;
    return outcome.response;
  }

  // --- time ---

  #arm(): void {
    if (this.#stopped !== undefined) return;
    const { shard, longestPauseMs, clock, timers } = this.options;
    const now = clock.monotonic();
    const latest = now + (this.#unseen === undefined ? longestPauseMs : RETRY_MS);
    const at = Math.min(shard.wakeAt, latest);
    if (this.#tick !== undefined && this.#tick.at <= at) return;
    this.#tick?.timer.cancel();
    const timer = timers.after(Math.max(0, at - now), () => {
      this.#tick = undefined;
      this.guarded(() => this.#onTick());
    });
    this.#tick = { at, timer };
  }

  #onTick(): void {
    if (this.#stopped !== undefined) return;
    const { shard, clock, image, hooks } = this.options;
    const now = nowOf(clock);
    for (const decision of shard.tick(now, image())) {
      // What is refused stays due.
      this.#write(decision.records, now);
      hooks.decided?.(decision);
    }
    if (this.#unseen !== undefined) this.#lookAgain();
    this.#arm();
    hooks.turnOver?.();
  }

  /** Everything that the metadata may mean for the shard, where it is not known what it has seen of it. */
  #lookAgain(): void {
    const removedTopics = this.#unseen ?? new Map<string, TopicImage>();
    const outcome = this.decide((shard, _now, image) =>
      removedTopics.size === 0
        ? shard.metadataChanged(image)
        : shard.metadataChanged(image, { ...NO_CHANGES, base: image, removedTopics }),
    );
    if (outcome.kind === 'answer') this.#unseen = undefined;
    this.options.hooks.turnOver?.();
  }

  /** For what timers run: a fault there is the broker's. */
  guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.options.onFault(error instanceof Error ? error : new InvariantError(String(error)));
    }
  }
}

const NO_CHANGES: Omit<ImageChanges, 'base' | 'removedTopics'> = {
  changedTopics: [],
  changedBrokers: new Set(),
  changedTopicConfigs: new Set(),
  changedBrokerConfigs: new Set(),
};
