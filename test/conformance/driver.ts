/**
 * Runs the driver program of a client library, and collects its events.
 *
 * A driver reads one JSON command per line and prints one JSON event per line. Commands have `id` and `op`, and run
 * concurrently. Each ends with the event `done`, or `failed` with `code` and `message`. On SIGTERM the driver stops
 * all commands cleanly and exits with status 0. Record n has the key `k${n % keys}` and the value n plus `padding`
 * spaces. The type Command lists the operations and their events.
 */
import { spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { createWriteStream } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Program } from '../support/examples.js';
import { until } from '../support/until.js';

/** `run` has handlers in key order. The last three exist only in TypeScript, and `poll` does not exist in Go. */
export type Style =
  | 'records'
  | 'batches'
  | 'run'
  | 'queue'
  | 'poll'
  | 'stored-batches'
  | 'run-partitions'
  | 'run-batches';

/** How a handler ends. With `commit` it commits first, and with `send` it sends to TOPIC.out without waiting. */
export type Outcome = 'return' | 'fail' | 'commit' | 'send';

/**
 * Consumes with its own client, in the group that has the topic's name. Prints `started`. Each handler or loop body prints
 * `delivered` and waits for `finish`. After a failure, the service prints `interrupted` and reads again. `stop` closes
 * the client from outside the loop, between `closing` and `closed`.
 */
export interface ServiceCommand {
  readonly op: 'service';
  readonly topic: string;
  readonly style: Style;
  readonly autoCommit: boolean;
  /** The concurrency, or the size of a batch. */
  readonly limit: number;
  readonly maxWaitMs: number;
  readonly keyPrefix?: string;
  readonly commitInCallbacks?: boolean;
  readonly commitAfterFailure?: boolean;
}

export type Command =
  /** The first command. It creates the client, without TLS. */
  | {
      op: 'connect';
      addresses: readonly string[];
      requestTimeoutMs: number;
      mechanism?: string;
      username?: string;
      password?: string;
    }
  /** The library's check for readiness probes, with a timeout of a minute. */
  | { op: 'ping' }
  | { op: 'createTopic'; topic: string; partitions: number; replicationFactor: number }
  /** Sends the records without waiting for each, and ends when all are acknowledged. */
  | {
      op: 'produce';
      topic: string;
      first: number;
      count: number;
      keys: number;
      padding: number;
      intervalMs: number;
      compression?: string;
    }
  /**
   * Produces until it is stopped. It then prints `sent` with the final total, and sends a burst of `count` records. Go
   * and Python print `pipeline` with the number of requests in flight on the stream, and `retried` when they repeat one.
   * TypeScript prints `backlog` with its unacknowledged records, and `overdue` if the burst outlasts the request timeout.
   */
  | {
      op: 'stream';
      topic: string;
      first: number;
      count: number;
      keys: number;
      intervalMs: number;
      batchBytes: number;
      requestTimeoutMs: number;
    }
  /**
   * From the earliest offset. Prints `record` after the delay, and in a group `assigned`, `revoked` and `lost`. With
   * `keyPrefix`, the server filters. With `commitOn`, automatic commits are off, and only that record is committed.
   */
  | {
      op: 'consume';
      topic: string;
      group?: string;
      delayMs: number;
      keyPrefix?: string;
      commitOn?: number;
      pattern?: string;
    }
  /** Prints `record` for each record of a batch, and then `batch`. A batch with record `failOn` fails the command. */
  | { op: 'batches'; topic: string; group: string; maxRecords: number; maxWaitMs: number; failOn?: number }
  /** Prints `job` before the delay. The handler throws for record `failOn`, and rejects record `rejectOn`. */
  | {
      op: 'work';
      topic: string;
      group: string;
      concurrency: number;
      delayMs: number;
      lockMs: number;
      deliveryLimit: number;
      failOn?: number;
      rejectOn?: number;
    }
  /** Copies keys and values exactly once. */
  | { op: 'transform'; topic: string; to: string; group: string }
  | ServiceCommand
  | { op: 'finish'; target: number; delivery: number; outcome: Outcome }
  /** Commits for a service, which prints `commitFailed` for any commit that fails. */
  | { op: 'commit'; target: number }
  /**
   * Prints `job`, and replies to request n with -n.
   * It rejects 404 with NOT_FOUND, retries 503 with BUSY after 10 ms instead of its backoff of ten minutes, and returns
   * 2 MB for 413. `keyPrefix` sets the group's filter and a rate limit.
   */
  | { op: 'serve'; topic: string; keyPrefix?: string }
  /** Prints the reply as `record`. */
  | {
      op: 'request';
      topic: string;
      n: number;
      timeoutMs: number;
      requireWorker?: boolean;
      headers?: Record<string, string>;
    }
  /** Prints `written` with the last offset, or `conflict` with the actual one. */
  | { op: 'append'; topic: string; key: string; numbers: number[]; lastOffset?: number; endOffset?: number }
  /** Prints `record` for each record of the key. */
  | { op: 'history'; topic: string; key: string }
  /** Stops the command with the id `target`, and ends after it. */
  | { op: 'stop'; target: number }
  /** Prints `lag`. */
  | { op: 'lag'; group: string };

export interface DriverEvent {
  readonly id: number;
  readonly event:
    | 'done'
    | 'failed'
    | 'record'
    | 'batch'
    | 'job'
    | 'assigned'
    | 'revoked'
    | 'lost'
    | 'lag'
    | 'sent'
    | 'pipeline'
    | 'retried'
    | 'backlog'
    | 'overdue'
    | 'started'
    | 'delivered'
    | 'interrupted'
    | 'commitFailed'
    | 'closing'
    | 'closed'
    | 'written'
    | 'conflict';
  /** When this process read the event. */
  readonly atMs?: number;
  readonly delivery?: number;
  readonly numbers?: readonly number[];
  readonly offset?: number;
  readonly n?: number;
  readonly deliveryCount?: number;
  readonly partitions?: readonly number[];
  readonly total?: number;
  readonly code?: string;
  readonly message?: string;
}

/** A command that has been sent, and its events so far. */
export class Run {
  readonly events: DriverEvent[] = [];
  /** The numbers of its records or jobs, in the order of their events. */
  readonly numbers: number[] = [];
  end: DriverEvent | undefined;

  constructor(
    readonly id: number,
    readonly command: Command,
  ) {}

  /** Throws if the command has failed. */
  get isDone(): boolean {
    if (this.end?.event === 'failed') throw new Error(`${this.command.op} failed: ${this.end.message}`);
    return this.end !== undefined;
  }

  /** The partitions that a member of a group owns now. */
  get owned(): ReadonlySet<number> {
    const owned = new Set<number>();
    for (const { event, partitions = [] } of this.events) {
      for (const partition of partitions) {
        if (event === 'assigned') owned.add(partition);
        else owned.delete(partition);
      }
    }
    return owned;
  }

  count(kind: DriverEvent['event']): number {
    return this.events.filter(({ event }) => event === kind).length;
  }
}

const TIMEOUT_MS = 120_000;

/** Polls until the condition holds. `progress` restarts the timeout whenever its value changes. */
export async function waitFor(
  what: string,
  holds: () => boolean | Promise<boolean>,
  progress?: () => number,
): Promise<void> {
  await until(holds, { what, timeoutMs: TIMEOUT_MS, intervalMs: 50, ...(progress && { progress }) });
}

export class Driver {
  /** The exit status, or the signal. */
  readonly exited: Promise<number | string | null>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #runs: Run[] = [];

  constructor({ command, args, environment }: Program, logFile: string) {
    this.#child = spawn(command, args, { env: { ...process.env, ...environment } });
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.pipe(createWriteStream(logFile, { flags: 'a' }));
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const event = { ...(JSON.parse(line) as DriverEvent), atMs: performance.now() };
      const run = this.#runs[event.id];
      if (run === undefined) throw new Error(`the driver printed an event with an unknown id: ${line}`);
      run.events.push(event);
      if (event.n !== undefined) run.numbers.push(event.n);
      if (event.event === 'done' || event.event === 'failed') run.end = event;
    });
    this.exited = new Promise((resolve) => {
      this.#child.once('close', (status, signal) => {
        const message = `the driver exited with ${signal ?? status}; see ${logFile}`;
        for (const run of this.#runs) run.end ??= { id: run.id, event: 'failed', message };
        resolve(signal ?? status);
      });
    });
  }

  start(command: Command): Run {
    const run = new Run(this.#runs.length, command);
    this.#runs.push(run);
    this.#child.stdin.write(`${JSON.stringify({ id: run.id, ...command })}\n`);
    return run;
  }

  /** Runs a command to its end, and rejects if it fails. */
  async call(command: Command, progress?: () => number): Promise<Run> {
    const run = this.start(command);
    await waitFor(command.op, () => run.isDone, progress);
    return run;
  }

  async stop(run: Run): Promise<void> {
    await this.call({ op: 'stop', target: run.id });
    await waitFor(`${run.command.op} to stop`, () => run.isDone);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}
