/**
 * A state that many processes share, kept in a compacted topic of one partition: each follows the topic from the first
 * question on, answers from memory, and appends what requests change. None leads: what is appended must follow right behind
 * what it was decided by (docs/protocols/conditional-append.md), and is decided again where another process came first.
 *
 * Invariant: the records below `#end` are in the state, and nothing is appended elsewhere than at `#end`.
 */
import { BarnabasError, conflictOf, toBarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { Producer } from '../producer/producer.js';
import type { RecordBytes } from '../records.js';
import { Table } from './table.js';

export interface StateOfRecords {
  /** `value` null: the key was deleted. `offset` is the record's. */
  apply(key: Buffer, value: Buffer | null, offset: number): void;
}

/** What a request changes, by what the records say so far. */
export interface StateDecision<T> {
  /** Nothing to append: the answer holds at once. */
  readonly records: readonly { readonly key: RecordBytes; readonly value: RecordBytes | null }[];
  readonly answer: T;
}

export interface SharedStateParts<S extends StateOfRecords> {
  readonly router: ClusterRouter;
  readonly topic: string;
  /** The state without any record. */
  readonly empty: () => S;
  /** Resolves when this process knows of the topic. Called before the first record is appended. */
  readonly makeTopic: () => Promise<void>;
  /** Called after each change, from the first `read` or `change` on. */
  readonly onChange?: (state: S) => void;
}

const CATCH_UP_MS = 2_000;
const TIMEOUT_MS = 30_000;
const PRODUCER_OPTIONS = {
  lingerMs: 0,
  deliveryTimeoutMs: TIMEOUT_MS,
  requestTimeoutMs: TIMEOUT_MS / 2,
  maxBlockMs: TIMEOUT_MS,
};

export class SharedState<S extends StateOfRecords> {
  readonly #parts: SharedStateParts<S>;
  #producer: Producer | undefined;
  #followed: FollowedTopic<S> | undefined;
  #opening: Promise<FollowedTopic<S>> | undefined;
  /** One change at a time, so that this process does not race itself. */
  #changing: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(parts: SharedStateParts<S>) {
    this.#parts = parts;
  }

  /** From memory. What is not found there may be new: it is looked for again once all is read that there is. */
  async read<T>(look: (state: S) => T): Promise<T> {
    const followed = await this.#follow();
    if (followed === undefined) return look(this.#parts.empty());
    try {
      return look(followed.state);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      await followed.current();
      return look(followed.state);
    }
  }

  /**
   * As `change`, for requests that rarely append anything, and therefore need not wait for each other. Every producer
   * registers its schema when it starts, for example. The state is brought up to date first, since another process may just
   * have deleted what is asked for. While the topic's leader is unreachable, the state in memory is used.
   */
  async ensure<T>(decide: (state: S) => StateDecision<T>): Promise<T> {
    const followed = await this.#follow();
    await new Promise<void>((resolve) => {
      const timer = this.#parts.router.environment.timers.after(CATCH_UP_MS, resolve);
      const done = (): void => {
        timer.cancel();
        resolve();
      };
      (followed?.current() ?? Promise.resolve()).then(done, done);
    });
    try {
      const { records, answer } = decide(followed?.state ?? this.#parts.empty());
      if (records.length === 0) return answer;
    } catch (error) {
      // It may be allowed by what another process has just written.
      if (!(error instanceof BarnabasError)) throw error;
    }
    return this.change(decide);
  }

  /** `decide` is called again where another process came first. */
  change<T>(decide: (state: S) => StateDecision<T>): Promise<T> {
    const changed = this.#changing.then(() => this.#change(decide));
    this.#changing = changed.catch(() => undefined);
    return changed;
  }

  async #change<T>(decide: (state: S) => StateDecision<T>): Promise<T> {
    const { router, topic, empty, makeTopic } = this.#parts;
    // What is refused makes no topic.
    if (!this.#isThere()) {
      const { records, answer } = decide(empty());
      if (records.length === 0) return answer;
      await makeTopic();
    }
    const followed = await this.#follow();
    if (followed === undefined) throw new BarnabasError('BROKER_NOT_AVAILABLE', `${topic} is not there: retry`);
    await followed.current();
    const producer = (this.#producer ??= new Producer(router, PRODUCER_OPTIONS));
    const { clock } = router.environment;
    for (const deadline = clock.monotonic() + TIMEOUT_MS; ; ) {
      const { records, answer } = decide(followed.state);
      if (records.length === 0) return answer;
      const sent = records.map((record) => ({ topic, partition: 0, ...record }));
      try {
        const appended = await producer.append(sent, { expectedEndOffset: followed.end });
        const last = appended.at(-1);
        if (last !== undefined) await followed.reached(last.offset + 1);
        return answer;
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        const end = conflictOf(error)?.actualOffset;
        if (end === undefined || clock.monotonic() > deadline) throw error;
        await followed.reached(end);
      }
    }
  }

  #isThere(): boolean {
    return this.#parts.router.view.topic(this.#parts.topic) !== undefined;
  }

  /** undefined: there is no topic, and so no record. */
  async #follow(): Promise<FollowedTopic<S> | undefined> {
    if (this.#isClosed) throw new BarnabasError('BROKER_NOT_AVAILABLE', 'this node is stopping: go on at another');
    if (this.#followed?.works === false) {
      void this.#followed.close();
      this.#followed = undefined;
    }
    if (this.#followed !== undefined || !this.#isThere()) return this.#followed;
    this.#opening ??= this.#open().finally(() => (this.#opening = undefined));
    return this.#opening;
  }

  async #open(): Promise<FollowedTopic<S>> {
    const followed = await FollowedTopic.open(this.#parts);
    if (this.#isClosed) void followed.close();
    return (this.#followed = followed);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#producer?.close(0), this.#followed?.close()]);
  }
}

/** The topic as a table whose changes make the state. */
class FollowedTopic<S extends StateOfRecords> {
  readonly state: S;
  readonly #table: Table;
  #end = 0;

  private constructor({ router, topic, empty, onChange }: SharedStateParts<S>) {
    this.state = empty();
    this.#table = new Table(router, topic, { timeoutMs: TIMEOUT_MS }, () => undefined);
    this.#table.onChange(({ key, value, offset }) => {
      this.state.apply(key, value, offset);
      this.#end = Math.max(this.#end, offset + 1);
      onChange?.(this.state);
    });
  }

  static async open<S extends StateOfRecords>(parts: SharedStateParts<S>): Promise<FollowedTopic<S>> {
    const followed = new FollowedTopic(parts);
    try {
      await followed.#table.open();
    } catch (error) {
      void followed.close();
      throw error;
    }
    return followed;
  }

  /** Where the next record must come for nothing to be between. */
  get end(): number {
    return this.#end;
  }

  get works(): boolean {
    try {
      this.#table.has('');
      return true;
    } catch {
      return false;
    }
  }

  current(): Promise<void> {
    return this.#table.current();
  }

  /** Everything below the log end offset is in the state; what is there and is no record counts too. */
  async reached(end: number): Promise<void> {
    // After an unclean election the log may end before what was read of it, which the table then forgets.
    if (end < this.#end) await this.current();
    else if (end > 0) await this.#table.waitFor({ partition: 0, offset: end - 1 });
    this.#end = end;
  }

  close(): Promise<void> {
    return this.#table.close(0);
  }
}
