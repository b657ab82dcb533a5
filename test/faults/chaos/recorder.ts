/** Records the workload's operations, as a history for the checker and as statistics for the report. */
import { toBarnabasError } from '@barnabas/protocol';
import { waitForEnd } from '../../support/until.js';
import type { CommitRequest, Assign, Begin, Operation, Poll, Send } from './history.js';

export class Recorder {
  readonly history: Operation[] = [];
  /** Failures that are not anomalies of the history, such as a reader whose position was rejected. */
  readonly problems: string[] = [];
  /** Errors that clients received, by error name and client. */
  readonly errors = new Map<string, number>();
  readonly acknowledged: number[];
  sent = 0;
  polled = 0;
  #nextValue = 1;
  #nextTransaction = 1;
  readonly #lastAckMs: number[];
  #longestPauseMs = 0;

  constructor(
    readonly partitions: number,
    private readonly onAcknowledged: (send: Send, atMs: number) => void = () => {},
  ) {
    this.acknowledged = new Array<number>(partitions).fill(0);
    this.#lastAckMs = new Array<number>(partitions).fill(performance.now());
  }

  get totalAcknowledged(): number {
    return this.acknowledged.reduce((sum, count) => sum + count, 0);
  }

  /** Starts a send of N new values. */
  send(begun: Pick<Send, 'process' | 'partition' | 'mayDuplicate' | 'isContiguous' | 'transaction'>, count = 1): Send {
    const values = Array.from({ length: count }, () => this.#nextValue++);
    const send: Send = { kind: 'send', ...begun, values, outcome: 'info', offset: undefined };
    this.history.push(send);
    this.sent += count;
    return send;
  }

  /** A negative `offset` means that the send was acknowledged without an offset. */
  acknowledge(send: Send, offset: number): void {
    send.outcome = 'ok';
    send.offset = offset < 0 ? undefined : offset;
    const { partition, values } = send;
    const nowMs = performance.now();
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - (this.#lastAckMs[partition] ?? nowMs));
    this.#lastAckMs[partition] = nowMs;
    this.acknowledged[partition] = (this.acknowledged[partition] ?? 0) + values.length;
    this.onAcknowledged(send, nowMs);
  }

  /** The outcome is unknown, unless the client reports that it never sent the record. */
  fail(send: Send, thrown: unknown): void {
    const error = toBarnabasError(thrown);
    if (error.facts?.['attempts'] === 0) send.outcome = 'fail';
    this.error(send.process, error);
  }

  error(process: string, thrown: unknown): void {
    const { errorName, message, facts, cause } = toBarnabasError(thrown);
    const name = `${process.replace(/[\d.]+/g, '')}: ${errorName}`;
    const before = this.errors.get(name) ?? 0;
    this.errors.set(name, before + 1);
    // Under any fault, a client must receive a named error.
    if (errorName === 'UNKNOWN_SERVER_ERROR' && before === 0) {
      const reason = cause instanceof Error ? `, by ${cause.stack}` : '';
      this.problem(`${process} received an error without a name: ${message} ${JSON.stringify(facts ?? {})}${reason}`);
    }
  }

  begin(process: string): number {
    const transaction = this.#nextTransaction++;
    this.history.push({ kind: 'begin', process, transaction } satisfies Begin);
    return transaction;
  }

  requestCommit(transaction: number): void {
    this.history.push({ kind: 'ask', transaction } satisfies CommitRequest);
  }

  poll(poll: Omit<Poll, 'kind'>): void {
    this.history.push({ kind: 'poll', ...poll });
    this.polled += poll.values.length;
  }

  assign(process: string): void {
    this.history.push({ kind: 'assign', process } satisfies Assign);
  }

  problem(text: string): void {
    this.problems.push(text);
    console.log(`  PROBLEM ${text}`);
  }

  /** Waits for as long as records are acknowledged or read. Records a problem if the work stalls or fails. */
  async waitForEnd(what: string, work: Promise<unknown>): Promise<void> {
    const progress = (): number => this.totalAcknowledged + this.polled;
    await waitForEnd(what, work, { progress }).catch((error: unknown) => this.problem(String(error)));
  }

  /** The longest time without an acknowledgement in any partition since the last call, including an ongoing gap. */
  takeLongestPauseMs(): number {
    const nowMs = performance.now();
    const longest = Math.max(this.#longestPauseMs, ...this.#lastAckMs.map((lastMs) => nowMs - lastMs));
    this.#longestPauseMs = 0;
    return longest;
  }
}
