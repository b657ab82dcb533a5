/**
 * Checks random histories of a log against a simple model: an array of records and a log start offset.
 * After a crash, the log must hold every durable record, may hold a prefix of the others, and must hold
 * nothing else. Each read also validates every batch.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SeededRandom } from '@barnabas/common';
import { levelStoreFactory } from '@barnabas/store';
import * as fc from 'fast-check';
import { UNLIMITED } from './index.js';
import type { LogConfig, PartitionLog } from './index.js';
import { permitFor, readAll, World } from './test-support.js';
import type { WorldOptions } from './test-support.js';

type Step =
  | { readonly do: 'append'; readonly records: number; readonly idempotent: boolean; readonly wait: boolean }
  | { readonly do: 'resend' }
  | { readonly do: 'newEpoch' }
  | { readonly do: 'truncate'; readonly to: number }
  | { readonly do: 'restart'; readonly at: number }
  | { readonly do: 'deleteRecords'; readonly before: number }
  | { readonly do: 'retain' }
  | { readonly do: 'flush' }
  | { readonly do: 'reopen' }
  | { readonly do: 'crash'; readonly seed: number; readonly holes: boolean };

const fraction = fc.double({ min: 0, max: 1.1, noNaN: true });

function steps(withCrashes: boolean): fc.Arbitrary<Step[]> {
  const append = fc.record({
    do: fc.constant('append' as const),
    records: fc.integer({ min: 1, max: 4 }),
    idempotent: fc.boolean(),
    wait: fc.boolean(),
  });
  const rare = [
    fc.record({ do: fc.constant('resend' as const) }),
    fc.record({ do: fc.constant('newEpoch' as const) }),
    fc.record({ do: fc.constant('truncate' as const), to: fraction }),
    fc.record({ do: fc.constant('restart' as const), at: fc.integer({ min: 0, max: 200 }) }),
    fc.record({ do: fc.constant('deleteRecords' as const), before: fraction }),
    fc.record({ do: fc.constant('retain' as const) }),
    fc.record({ do: fc.constant('flush' as const) }),
    fc.record({ do: fc.constant('reopen' as const) }),
  ];
  const crash = fc.record({ do: fc.constant('crash' as const), seed: fc.integer(), holes: fc.boolean() });
  const step = fc.oneof(
    { arbitrary: append, weight: 8 },
    ...rare.map((arbitrary) => ({ arbitrary, weight: 1 })),
    ...(withCrashes ? [{ arbitrary: crash, weight: 2 }] : []),
  );
  return fc.array(step, { minLength: 1, maxLength: 40, size: 'max' });
}

interface ModelBatch {
  readonly baseOffset: number;
  readonly values: readonly string[];
  readonly leaderEpoch: number;
  /** undefined for a producer that is not idempotent. */
  readonly baseSequence: number | undefined;
}

const end = (batch: ModelBatch): number => batch.baseOffset + batch.values.length;

class Model {
  batches: ModelBatch[] = [];
  logStartOffset = 0;
  /** The offset at which the log ends while it is empty. */
  beginning = 0;
  leaderEpoch = 0;
  /** All offsets below this one were reported as durable. */
  stableTo = 0;
  #named = 0;

  get logEndOffset(): number {
    const last = this.batches.at(-1);
    return last === undefined ? this.beginning : end(last);
  }

  name(): string {
    return `record ${this.#named++}`;
  }

  truncateTo(offset: number): void {
    this.batches = this.batches.filter((batch) => end(batch) <= offset);
    this.stableTo = Math.min(this.stableTo, this.logEndOffset);
  }

  /** The values at and above the log start. */
  values(): string[] {
    return this.batches.flatMap((batch) =>
      batch.values.filter((_value, index) => batch.baseOffset + index >= this.logStartOffset),
    );
  }

  /** The next sequence number of the single idempotent producer. */
  nextSequence(): number {
    const last = this.lastOfProducer();
    return last?.baseSequence === undefined ? 0 : last.baseSequence + last.values.length;
  }

  lastOfProducer(): ModelBatch | undefined {
    return this.batches.findLast((batch) => batch.baseSequence !== undefined);
  }
}

const PRODUCER = { producerId: 11, producerEpoch: 0 };

/** Runs a history against a real log and the model, and compares them. */
class ModelRun {
  readonly model = new Model();
  readonly world: World;
  log: PartitionLog;

  private constructor(
    world: World,
    log: PartitionLog,
    private readonly config: Partial<LogConfig>,
  ) {
    this.world = world;
    this.log = log;
  }

  static async begin(config: Partial<LogConfig>, options: WorldOptions = {}): Promise<ModelRun> {
    const limits = { tailCacheBytes: 1200, maxWriteBytes: 300, ...options.limits };
    const world = new World({ ...options, limits });
    return new ModelRun(world, await world.open(config), config);
  }

  async step(step: Step): Promise<void> {
    switch (step.do) {
      case 'append':
        return this.#append(step.records, step.idempotent, step.wait);
      case 'resend':
        return this.#resend();
      case 'newEpoch':
        this.model.leaderEpoch++;
        return;
      case 'truncate':
        return this.#truncate(Math.floor(step.to * this.model.logEndOffset));
      case 'restart':
        return this.#restart(step.at);
      case 'deleteRecords':
        return this.#deleteRecords(Math.floor(step.before * this.model.logEndOffset));
      case 'retain':
        return this.#retain();
      case 'flush':
        await this.log.flush();
        this.model.stableTo = this.model.logEndOffset;
        return;
      case 'reopen':
        this.log = await this.world.reopen(this.config);
        this.model.stableTo = this.model.logEndOffset;
        return;
      case 'crash':
        return this.#crash(step.seed, step.holes);
    }
  }

  async check(): Promise<void> {
    const { model, log } = this;
    expect([log.logStartOffset, log.logEndOffset]).toEqual([model.logStartOffset, model.logEndOffset]);
    expect(await readAll(log)).toEqual(model.values());
    // An epoch whose every batch is below the log start may be forgotten.
    const live = model.batches.filter((batch) => end(batch) > model.logStartOffset);
    for (const { leaderEpoch } of live) {
      const ends = live.filter((batch) => batch.leaderEpoch === leaderEpoch).map(end);
      expect(log.endOffsetForEpoch(leaderEpoch)).toEqual({ leaderEpoch, endOffset: Math.max(...ends) });
    }
  }

  async #append(records: number, idempotent: boolean, wait: boolean): Promise<void> {
    const { model } = this;
    const values = Array.from({ length: records }, () => model.name());
    const baseSequence = idempotent ? model.nextSequence() : undefined;
    const producer = baseSequence === undefined ? {} : { ...PRODUCER, baseSequence };
    const { leaderEpoch } = model;
    const result = this.world.append(this.log, values, { leaderEpoch, ...producer });
    expect(result).toMatchObject({ baseOffset: model.logEndOffset, duplicate: false });
    model.batches.push({ baseOffset: result.baseOffset, values, leaderEpoch, baseSequence });
    if (!wait) return;
    await result.stable;
    // Synced records must survive a crash. Records that the flush policy leaves unsynced need not.
    if (this.config.flushMessages === 1) model.stableTo = result.lastOffset + 1;
    else model.stableTo = Math.max(model.stableTo, this.log.recoveryPoint);
  }

  async #resend(): Promise<void> {
    const last = this.model.lastOfProducer();
    if (last?.baseSequence === undefined) return;
    const result = this.world.append(this.log, last.values, {
      leaderEpoch: this.model.leaderEpoch,
      ...PRODUCER,
      baseSequence: last.baseSequence,
    });
    expect(result).toMatchObject({ baseOffset: last.baseOffset, duplicate: true });
  }

  async #truncate(to: number): Promise<void> {
    await this.log.whenStable();
    await this.log.truncateTo(to, permitFor(this.log));
    if (to < this.model.logStartOffset) return this.#restarted(to);
    this.model.truncateTo(to);
    if (this.model.logEndOffset < this.model.logStartOffset) this.#restarted(this.model.logStartOffset);
  }

  async #restart(at: number): Promise<void> {
    await this.log.truncateFullyAndStartAt(at, permitFor(this.log));
    this.#restarted(at);
  }

  #restarted(at: number): void {
    this.model.batches = [];
    this.model.beginning = at;
    this.model.logStartOffset = at;
    this.model.stableTo = at;
  }

  async #deleteRecords(before: number): Promise<void> {
    const { model } = this;
    if (before > model.logEndOffset) {
      await expect(this.log.deleteRecordsBefore(before, permitFor(this.log))).rejects.toMatchObject({
        errorName: 'OFFSET_OUT_OF_RANGE',
      });
      return;
    }
    await this.log.whenStable();
    await this.log.flush();
    model.stableTo = model.logEndOffset;
    await this.log.deleteRecordsBefore(before, permitFor(this.log));
    model.logStartOffset = Math.max(model.logStartOffset, before);
  }

  /** Checks only that the log start stays in bounds. partition-log.test.ts checks which segments are deleted. */
  async #retain(): Promise<void> {
    const { model } = this;
    await this.log.flush();
    model.stableTo = model.logEndOffset;
    const highWatermark = Math.floor((model.logStartOffset + model.logEndOffset) / 2);
    const { logStartOffset } = await this.log.applyRetention({ now: this.world.time.now(), highWatermark });
    expect(logStartOffset).toBeGreaterThanOrEqual(model.logStartOffset);
    expect(logStartOffset).toBeLessThanOrEqual(Math.max(highWatermark, model.logStartOffset));
    model.logStartOffset = logStartOffset;
  }

  async #crash(seed: number, holes: boolean): Promise<void> {
    const { model } = this;
    this.world.crash({ random: new SeededRandom(seed), holes });
    this.log = await this.world.open(this.config);
    // All durable records and a prefix of the others are present. check() then compares the records.
    expect(this.log.logEndOffset).toBeGreaterThanOrEqual(model.stableTo);
    expect(model.batches.map(end)).toEqual(
      this.log.logEndOffset === model.beginning ? expect.anything() : expect.arrayContaining([this.log.logEndOffset]),
    );
    model.truncateTo(this.log.logEndOffset);
    model.stableTo = model.logEndOffset;
  }
}

const config = fc.record({
  segmentBytes: fc.constantFrom(200, 600, 1_000_000),
  flushMessages: fc.constantFrom(1, 3, UNLIMITED, UNLIMITED),
  retentionBytes: fc.constant(500),
});

/** No journal, a small journal whose files rotate, or one large enough for everything. */
const journal = fc.record({
  minValueFileBytes: fc.constantFrom(1, 150, 1_000_000),
  journalBytes: fc.constantFrom(0, 2_000, 1_000_000),
  maxJournaledBytes: fc.constantFrom(150, 65_536),
});

/** Without a check after each step, the disk lags further behind the appends. */
async function runHistory(
  history: Step[],
  settings: Partial<LogConfig>,
  checksEachStep: boolean,
  options?: WorldOptions,
): Promise<void> {
  const modelRun = await ModelRun.begin(settings, options);
  try {
    for (const step of history) {
      await modelRun.step(step);
      if (checksEachStep) await modelRun.check();
    }
    await modelRun.check();
    await modelRun.log.whenStable();
    expect(await modelRun.log.verify()).toMatchObject({ corruption: undefined });
    expect(modelRun.world.offline).toEqual([]);
  } finally {
    await modelRun.world.stop();
  }
}

describe('a partition log under random operations', () => {
  it('a log on a memory store matches a reference model under random operations and crashes', async () => {
    await fc.assert(
      fc.asyncProperty(steps(true), config, fc.boolean(), journal, (history, settings, checksEachStep, limits) =>
        runHistory(history, settings, checksEachStep, { limits }),
      ),
      { numRuns: 200 },
    );
  });

  it('a log on LevelDB matches a reference model under random operations', async () => {
    const root = await mkdtemp(join(tmpdir(), 'barnabas-log-'));
    let run = 0;
    try {
      await fc.assert(
        fc.asyncProperty(steps(false), config, journal, (history, settings, limits) =>
          runHistory(history, settings, true, {
            limits,
            factory: levelStoreFactory,
            directory: join(root, String(run++)),
          }),
        ),
        { numRuns: 15 },
      );
    } finally {
      await rm(root, { recursive: true, force: true });
    }
  });
});
