/**
 * A queue whose operator redrives, discards and pauses while leaders and coordinators fail. The violations:
 *
 *   duplicate        a record is in the queue's topic twice, although retention was not about to delete it
 *   redriven         a confirmed redrive is not followed by a delivery
 *   discarded        a record that is only ever discarded is delivered from its dead letter, or a closed letter is listed
 *   paused           a record that was sent during a pause is delivered before the group is resumed
 *   failure-replies  an abandoned request has no failure reply, or another record has one
 */
import {
  discardDeadLetters,
  listDeadLetters,
  pauseShareGroup,
  QUEUE_HEADERS,
  redriveDeadLetters,
  RejectRecord,
  resumeShareGroup,
} from '@barnabas/client';
import type { Admin, DeadLetter, QueueRecord } from '@barnabas/client';
import { BarnabasError, REQUEST_HEADERS } from '@barnabas/protocol';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import type { RunOptions } from '../kernel/report.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';
import { headerOf, SUBSTITUTE_OFFSETS } from './committed-state.js';
import type { QueueBug } from './injected-bugs.js';
import { DEAD_LETTERS, QUEUE, REPLIES } from './plan.js';
import { QueuesWorld } from './world.js';

/** Only a rejection abandons a record. */
const OPTIONS = {
  allowAutoCreateTopics: false,
  deadLetterTopic: DEAD_LETTERS,
  deliveryCountLimit: 10_000,
  recordLockDurationMs: 2_000,
};

/** A record's value is its number. */
const numberOf = ({ value }: { readonly value?: Uint8Array | null | undefined }): number =>
  Number(Buffer.from(value ?? []).toString());
const isRequest = (number: number): boolean => number % 2 === 0;
const isDiscardable = (number: number): boolean => number % 3 === 0;

export class OperatedQueuesRun implements ScenarioRun {
  readonly sim: QueuesWorld;
  readonly #nemesis: ClusterNemesis;
  /** By record: the event at which its last confirmed redrive began, and that of its last delivery. */
  readonly #redrivenAt = new Map<number, number>();
  readonly #deliveredAt = new Map<number, number>();
  /** A redrive supersedes a failure reply that has not been written yet. */
  readonly #mayBeRedriven = new Set<number>();
  readonly #accepted = new Set<number>();
  readonly #closedLetters = new Set<number>();
  #created = 0;
  #sending = 0;
  /** The first record that was sent during the current pause. */
  #pausedFrom = Infinity;
  #isDone = false;

  constructor(
    private readonly options: RunOptions,
    bug: QueueBug,
  ) {
    const world = new QueuesWorld(options.seed, bug, undefined, true);
    this.sim = world;
    const admin = new ClusterAdmin(world);
    this.#nemesis = new ClusterNemesis(world, admin);
    new Operator(world, admin);
    this.#repeat('sender', 200, (process) => {
      const queue = process.client.queue(QUEUE, OPTIONS);
      return async () => {
        if (world.isWindingDown) return;
        const number = this.#created++;
        const { replyTo, correlationId, acceptsFailure } = REQUEST_HEADERS;
        const headers = isRequest(number)
          ? { [replyTo]: REPLIES, [correlationId]: String(number), [acceptsFailure]: '1' }
          : {};
        this.#sending += 1;
        // Record tags end at the first space, so these records have no tag.
        await queue
          .send({ value: ` ${number}`, key: `key ${number % 5}`, headers })
          .finally(() => (this.#sending -= 1));
      };
    });
    for (const name of ['worker-0', 'worker-1']) {
      this.#repeat(name, 300, ({ client }) => {
        const queue = client.queue(QUEUE, OPTIONS);
        return () => queue.process((record) => this.#handle(record)).done;
      });
    }
    this.#repeat('queue-operator', 600, (process) => {
      const client = process.client.admin();
      return () => this.#operate(process, client);
    });
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'the queue is resumed and empty',
      () => this.#isDone && this.sim.unmetConditions().length === 0,
      () => this.sim.unmetConditions().join('; '),
    );
    this.#verify();
  }

  /** Runs a step of a client program again and again. Failed calls are expected. */
  #repeat(name: string, pauseMs: number, start: (process: ClientProcess) => () => Promise<void>): void {
    const { sim } = this;
    const process = new ClientProcess(sim, name);
    const step = start(process);
    const loop = async (): Promise<void> => {
      while (!this.#isDone) {
        await process.scope.delay(sim.rng.between(1, pauseMs), 'waits');
        if (!sim.isReady) continue;
        await step().catch((error: unknown) => {
          if (!(error instanceof BarnabasError)) throw error;
          sim.counters.count(`queue calls failed with ${error.errorName}`);
        });
      }
    };
    loop().catch((error: unknown) => sim.fail(error));
  }

  #handle(record: QueueRecord): void {
    const { sim } = this;
    const number = numberOf(record);
    this.#deliveredAt.set(number, sim.scheduler.events);
    sim.runCheck(() => {
      if (number >= this.#pausedFrom) throw new Violation('paused', 'a paused group got a new record', { number });
      // A redriven record has the time of its redrive.
      const original = sim.committed.records.get(record.partition)?.[record.offset % SUBSTITUTE_OFFSETS];
      if (isDiscardable(number) && original !== undefined && original.timestampMs !== record.timestamp)
        throw new Violation('discarded', 'a discarded record was delivered', { number });
    });
    if (sim.isWindingDown || sim.rng.chance(0.5)) return void this.#accepted.add(number);
    const error = new RejectRecord('it is wrong');
    sim.applicationErrors.add(error);
    throw error;
  }

  async #operate(process: ClientProcess, admin: Admin): Promise<void> {
    const { sim } = this;
    this.#pausedFrom = Infinity;
    await resumeShareGroup(admin, QUEUE);
    if (sim.isWindingDown) {
      const isSent = this.#sending === 0;
      const [group] = await admin.shareGroups().describe([QUEUE]);
      this.#isDone = isSent && group?.paused !== true && group?.partitions.every(({ depth }) => depth === 0) === true;
    } else if (sim.rng.chance(0.2)) {
      await pauseShareGroup(admin, QUEUE);
      this.#pausedFrom = this.#created;
      sim.counters.count('queues paused');
      await process.scope.delay(sim.rng.between(100, 800), 'pauses');
    } else {
      const letters: DeadLetter[] = [];
      for await (const letter of listDeadLetters(admin, QUEUE)) letters.push(letter);
      const closed = letters.find(({ position }) => this.#closedLetters.has(position.offset));
      if (closed !== undefined)
        throw new Violation('discarded', 'a closed dead letter is listed', { ...closed.position });
      await Promise.all(letters.slice(0, 5).map((letter) => this.#close(admin, letter)));
    }
  }

  async #close(admin: Admin, letter: DeadLetter): Promise<void> {
    const number = numberOf(letter);
    const beganAt = this.sim.scheduler.events;
    if (!isDiscardable(number)) this.#mayBeRedriven.add(number);
    const { count } = await (isDiscardable(number)
      ? discardDeadLetters(admin, QUEUE, [letter.position])
      : redriveDeadLetters(admin, QUEUE, [letter.position], { includeRequests: true }));
    if (count === 0) return;
    this.#closedLetters.add(letter.position.offset);
    this.sim.counters.count(isDiscardable(number) ? 'dead letters discarded' : 'dead letters redriven');
    if (!isDiscardable(number)) this.#redrivenAt.set(number, beganAt);
  }

  #verify(): void {
    const { records, deadLetters, replies } = this.sim.committed;
    const { retention } = this.sim;
    const storedAtMs = new Map<number, number>();
    const overtaken = new Set<number>();
    // A dead letter and a failure reply are each built from the stored record.
    const deletedUnfinished = new Set<number>();
    for (const [partition, all] of records) {
      for (const record of all) {
        const [number, { offset, timestampMs }] = [numberOf(record), record];
        const firstMs = storedAtMs.get(number);
        const isRewrite =
          headerOf(record, QUEUE_HEADERS.groupId) !== undefined &&
          timestampMs - (firstMs ?? 0) >= retention.earliestRewriteMs;
        if (firstMs === undefined) storedAtMs.set(number, timestampMs);
        else if (!isRewrite) throw new Violation('duplicate', "a record is in the queue's topic twice", { number });
        if (retention.hasOvertakenRedrive(QUEUE, partition, offset)) overtaken.add(number);
        if (!retention.hasOvertaken(QUEUE, partition, offset)) continue;
        deletedUnfinished.add(number);
        if (isRewrite) overtaken.add(number);
      }
    }
    for (const [number, at] of this.#redrivenAt) {
      // A late ACCEPT of an earlier delivery also finishes a redriven record.
      if ((this.#deliveredAt.get(number) ?? 0) < at && !this.#accepted.has(number) && !overtaken.has(number))
        throw new Violation('redriven', 'a redriven record was not delivered', { number });
    }
    const abandoned = new Set(deadLetters.map(numberOf).filter(isRequest));
    const replied = new Set(
      replies.map(({ headers }) => numberOf(headers.find(({ key }) => key === REQUEST_HEADERS.correlationId) ?? {})),
    );
    for (const number of [...abandoned, ...replied]) {
      if (abandoned.has(number) && (replied.has(number) || this.#mayBeRedriven.has(number))) continue;
      if (deletedUnfinished.has(number)) continue;
      throw new Violation('failure-replies', 'failure replies and abandoned requests differ', {
        number,
        hasReply: replied.has(number),
      });
    }
  }
}
