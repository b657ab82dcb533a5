/**
 * The commit rule of docs/processing.md under a seeded mix of failing handlers, commits, rebalances and closes.
 *
 * The scenario decides how each handler ends, so it knows which records are processed. After every step, it checks that
 * the group's offsets cover no other record. At the end they must cover all. The seed fixes the sequence of choices, but
 * not the timing of the processes, so a failure prints its steps.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Producer } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { isMetInTime } from '../support/until.js';
import { range } from './consumer-scenarios.js';
import { waitFor } from './driver.js';
import type { Outcome, Style } from './driver.js';
import { PARTITIONS } from './library-run.js';
import type { Lane } from './library-run.js';
import { inStyles, Service, stylesOf } from './service.js';
import type { Delivery } from './service.js';

const STEPS = 50;
/** The default of all three libraries. */
const CLOSE_TIMEOUT_MS = 30_000;
/** How much later than its event `closing` may have been read. */
const EVENT_DELAY_MS = 5_000;
const LOOPS: readonly Style[] = ['records', 'batches', 'stored-batches'];
/** A commit may fail because its partition has moved, or because its consumer is closed or between loops. */
const COMMIT_ERRORS = ['STALE_MEMBER_EPOCH', 'FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID', 'INVALID_REQUEST'];

/** Returns the steps of all styles. */
export async function commitRule(
  lane: Lane,
  seed: number,
  styles = stylesOf(lane),
  stepCount = STEPS,
): Promise<string[]> {
  const steps: string[] = [];
  await inStyles(styles, async (style) => {
    steps.push(...(await new RandomizedRun(lane, style, seed).run(stepCount)));
  });
  return steps;
}

/** The checker must catch a consumer that treats a failed record as processed. */
export async function commitRuleWithInjectedBug(lane: Lane): Promise<void> {
  await inStyles(lane.options.lacksQueues ? ['run'] : ['run', 'queue'], (style) =>
    assert.rejects(new RandomizedRun(lane, style, 0, true).run(STEPS), /committed but not processed: 0\b/),
  );
}

/** Record n is at offset n / PARTITIONS of partition n % PARTITIONS. */
class RandomizedRun {
  readonly #random: SeededRandom;
  readonly #topic: string;
  readonly #producer: Producer;
  readonly #isFiltered: boolean;
  readonly #services: Service[] = [];
  /** The records that no commit may cover yet. */
  readonly #unprocessed = new Set<number>();
  readonly #steps: string[] = [];
  #sent = 0;

  constructor(
    private readonly lane: Lane,
    private readonly style: Style,
    private readonly seed: number,
    private readonly hidesFailureOfFirstRecord = false,
  ) {
    this.#random = new SeededRandom(seed * 16 + stylesOf(lane).indexOf(style));
    this.#topic = `${lane.name}.${style}-${hidesFailureOfFirstRecord ? 'bug' : seed}`;
    this.#producer = lane.options.observer.producer();
    this.#isFiltered = style !== 'queue' && this.#chance(0.4);
  }

  async run(stepCount: number): Promise<string[]> {
    await this.lane.createTopics([this.#topic], PARTITIONS);
    try {
      await this.#produce(8);
      await this.#join();
      for (let step = 0; step < stepCount; step++) {
        await this.#step();
        // A closing service waits for its handlers during a few steps, but not until its timeout.
        const overdue = this.#services.filter(({ isClosing }) => isClosing && step % 4 === 0);
        this.#finishAll(() => this.#outcome(), overdue);
        await this.#check();
      }
      await this.#closeAll(() => this.#outcome());
      await this.#check();
      await this.#catchUp();
      for (const service of this.#services) checkCommitErrors(service, this.style);
      return this.#steps;
    } catch (error) {
      throw new Error(`seed ${this.seed}: ${(error as Error).message}\n  ${this.#steps.join('; ')}`, { cause: error });
    } finally {
      await this.#closeAll(() => 'return');
      await this.#producer.close();
      await this.lane.options.observer.admin().deleteTopics([this.#topic]);
    }
  }

  async #step(): Promise<void> {
    const open = this.#services.filter(({ isClosing }) => !isClosing);
    const service = open[this.#random.below(open.length)];
    const [action, choice, outcome] = [this.#random.float(), this.#random.float(), this.#outcome()];
    if (service === undefined || (action < 0.1 && open.length < 3)) return this.#join();
    if (action < 0.16) {
      this.#note('close', service);
      return service.beginClosing();
    }
    if (action < 0.3 && this.style !== 'queue') return this.#commit(service);
    const held = (): (readonly [Service, Delivery])[] =>
      this.#services.flatMap((one) => one.held.map((delivery) => [one, delivery] as const));
    await briefly(() => held().length > 0, 200);
    const chosen = held()[Math.floor(choice * held().length)];
    return chosen === undefined || action < 0.38 ? this.#produce(4) : this.#finish(...chosen, outcome);
  }

  async #produce(count: number): Promise<void> {
    const numbers = range(this.#sent, this.#sent + count);
    this.#sent += count;
    this.#steps.push(`produce ${numbers.join()}`);
    await Promise.all(
      numbers.map((n) => {
        const isSkipped = this.#isFiltered && n > 0 && this.#chance(0.3);
        if (!isSkipped) this.#unprocessed.add(n);
        const key = isSkipped ? 'skipped' : `k${this.#random.below(3)}`;
        return this.#producer.send({ topic: this.#topic, partition: n % PARTITIONS, key, value: `${n}` });
      }),
    );
  }

  async #join(): Promise<void> {
    const autoCommit = this.#chance(0.5);
    // The documented exception: here, commit() after a loop confirms its last item.
    const confirmsLastItem =
      this.lane.options.library === 'typescript' && autoCommit && ['records', 'stored-batches'].includes(this.style);
    await this.#start({
      autoCommit,
      commitInCallbacks: this.#chance(0.6),
      commitAfterFailure: this.#chance(0.7) && !confirmsLastItem,
      limit: 2 + this.#random.below(4),
      maxWaitMs: this.#chance(0.5) ? 20 : 60_000,
    });
  }

  async #start(options: object): Promise<void> {
    const filter = this.#isFiltered ? { keyPrefix: 'k' } : {};
    const service = await Service.start(this.lane, { topic: this.#topic, style: this.style, ...filter, ...options });
    this.#services.push(service);
    this.#note('join', service, JSON.stringify(options));
  }

  #outcome(): Outcome {
    const value = this.#random.float();
    if (value < 0.25 && this.style !== 'poll') return 'fail';
    return value < 0.5 && this.style !== 'queue' ? 'commit' : 'return';
  }

  #finish(service: Service, delivery: Delivery, outcome: Outcome): void {
    if (this.hidesFailureOfFirstRecord && delivery.numbers.includes(0)) return service.finish(delivery, 'return');
    this.#note(outcome, service, delivery.numbers.join());
    if (outcome !== 'fail') for (const n of delivery.numbers) this.#unprocessed.delete(n);
    service.finish(delivery, outcome);
  }

  /** A requested commit may also cover the records of a running loop body. */
  async #commit(service: Service): Promise<void> {
    // A body that was told to fail holds its record until it has thrown, which the checker could not tell from a bug.
    if (LOOPS.includes(this.style)) await service.failuresThrown();
    this.#note('outside-commit', service);
    await service.commit();
    if (LOOPS.includes(this.style)) await this.#check([service]);
  }

  /** Returns whether all records are committed. The offsets may cover what the `holders` have received. */
  async #check(holders = this.style === 'poll' ? this.#services : []): Promise<boolean> {
    const offsets = await this.#offsets();
    const isCommitted = (n: number): boolean => Math.floor(n / PARTITIONS) < (offsets.get(n % PARTITIONS) ?? 0);
    const covered = [...this.#unprocessed].filter(isCommitted);
    const wrong = (): number[] =>
      covered.filter((n) => !holders.some(({ held }) => held.some(({ numbers }) => numbers.includes(n))));
    // The event of a delivery can arrive after that of a commit on another thread.
    if (holders.length > 0) await isMetInTime(() => wrong().length === 0, { timeoutMs: 30_000, intervalMs: 20 });
    assert(wrong().length === 0, `committed but not processed: ${wrong().join(', ')}`);
    for (const n of covered) this.#unprocessed.delete(n);
    return range(0, this.#sent).every(isCommitted);
  }

  async #offsets(): Promise<ReadonlyMap<number, number | undefined>> {
    const admin = this.lane.options.observer.admin();
    if (this.style !== 'queue') {
      return new Map((await admin.listGroupOffsets(this.#topic)).map(({ partition, offset }) => [partition, offset]));
    }
    // The group does not exist until a worker has joined.
    if (this.#services.every(({ run }) => run.count('delivered') === 0)) return new Map();
    const [queue] = await admin.shareGroups().describe([this.#topic]);
    return new Map(queue?.partitions.map(({ partition, startOffset }) => [partition, startOffset]));
  }

  async #closeAll(outcome: () => Outcome): Promise<void> {
    for (const service of this.#services) service.beginClosing();
    await waitFor('the services to close', () => {
      this.#finishAll(outcome);
      return this.#services.every(({ run }) => run.isDone);
    });
  }

  async #catchUp(): Promise<void> {
    await this.#start({ limit: 50 });
    await waitFor('all records to be committed', () => {
      this.#finishAll(() => 'return');
      return this.#check();
    });
  }

  #finishAll(outcome: () => Outcome, services = this.#services): void {
    for (const service of services) for (const one of service.held) this.#finish(service, one, outcome());
  }

  #chance(probability: number): boolean {
    return this.#random.float() < probability;
  }

  #note(action: string, service: Service, details = ''): void {
    this.#steps.push(`${action} #${this.#services.indexOf(service)} ${details}`.trim());
  }
}

function checkCommitErrors({ run: { events } }: Service, style: Style): void {
  const kinds = events.map(({ event }) => event);
  const closingAtMs = events.find(({ event }) => event === 'closing')?.atMs ?? Infinity;
  for (const [index, { event, code = '', message, atMs = 0 }] of events.entries()) {
    // Closing does not wait for the code after a poll or a failed loop, so its commit may lose its connection.
    const racesWithClose =
      kinds.slice(0, index).includes('closing') && (style === 'poll' || kinds.includes('interrupted', index));
    // On a busy machine, the scenario can hold a handler until closing stops waiting for it.
    const outlastsClose = atMs - closingAtMs > CLOSE_TIMEOUT_MS - EVENT_DELAY_MS;
    assert(
      event !== 'commitFailed' || racesWithClose || outlastsClose || COMMIT_ERRORS.includes(code),
      `a commit failed: ${message}`,
    );
  }
}

/** Waits for a condition that may never hold. */
async function briefly(holds: () => boolean, timeoutMs: number): Promise<void> {
  for (let waitedMs = 0; waitedMs < timeoutMs && !holds(); waitedMs += 20) await sleep(20);
}
