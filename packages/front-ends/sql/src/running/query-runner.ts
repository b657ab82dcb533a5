/**
 * Runs the queries stored in `_sql`. Each is a streams application whose tasks are shared among all nodes that run
 * queries. A failed query is restarted with increasing backoff.
 *
 * A paused query leaves its group, so that its offsets can be reset. They do not expire (retained-offsets.ts).
 */
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { messageOf, sleep } from '@barnabas/common';
import type { Logger, Timer, Timers } from '@barnabas/common';
import { DISPOSABLE, removePath } from '@barnabas/common/file-removal';
import { BarnabasError, isRetainedOffset, RETAINED_OFFSET, toBarnabasError } from '@barnabas/protocol';
import { PartitionCountError, Streams, StreamsBuilder } from '@barnabas/streams';
import type { StreamsOptions } from '@barnabas/streams';
import { parseStatements } from '../language/parser.js';
import { textOfQuery } from '../definitions/definitions.js';
import type { Definition, Definitions } from '../definitions/definitions.js';
import { revokedRight } from '../definitions/ownership.js';
import type { Ownership } from '../definitions/ownership.js';
import { encoderOf } from '../definitions/value-schemas.js';
import type { RowEncoder, SchemaDecoder } from '../planning/formats.js';
import { rowsOf, writeTo } from '../planning/sink.js';
import { plan } from '../planning/union.js';

export interface QueryRunnerParts {
  /** The node's own client, which is not subject to ACLs. */
  readonly client: BarnabasClient;
  /** Options with which each query creates an equivalent client. */
  readonly clientOptions: StreamsOptions['client'];
  readonly schemas: SchemaDecoder;
  /** Undefined if ACLs are disabled. */
  readonly ownership?: Ownership | undefined;
  /** Whether a query's output topic is mirrored from another cluster, or is about to be. Default: none is. */
  readonly isMirrored?: (topic: string) => boolean;
  readonly stateDirectory: string;
  /** Replaces LevelDB and the file system, in the simulator. */
  readonly disk?: QueryDisk;
  readonly timers: Timers;
  readonly logger: Logger;
}

interface QueryDisk extends Pick<StreamsOptions, 'stores' | 'processId'> {
  readonly removeDirectory: (directory: string) => Promise<void>;
}

/** A query's status on this node. */
export interface QueryState {
  readonly state: 'RUNNING' | 'STARTING' | 'PAUSED' | 'FAILED';
  readonly skipped: number;
  /** The last failure, or the reason why the first record was skipped. */
  readonly problem: string | undefined;
}

const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 60_000;
const COMMIT_MS = 500;
/** The commit interval while a query catches up. Each commit writes a table row only once, however often it changed. */
const BUSY_COMMIT_MS = 2_500;
/** Retries for about a minute in total, which the group's last member may need to leave. */
const CLEAN_UP_TRIES = 65;
const CLEAN_UP_PAUSE_MS = { first: 50, longest: 1_000 };

const LOCAL_DISK: QueryDisk = { removeDirectory: (directory) => removePath(directory, DISPOSABLE.derived) };

export const applicationOf = ({ relation, query }: Definition): string =>
  `sql-${relation.topic.slice(0, 120)}-${query?.id ?? ''}`;

export class QueryRunner {
  readonly #running = new Map<string, RunningQuery>();
  readonly #ending = new Map<string, Promise<void>>();
  /** Why queries may not run, by application id. */
  #revoked: ReadonlyMap<string, string> = new Map();
  /** The paused queries that have left their group, and whether their offsets still have to be checked. */
  readonly #paused = new Map<string, { isUnchecked: boolean }>();
  #definitions: Definitions | undefined;
  #isClosed = false;

  constructor(private readonly parts: QueryRunnerParts) {}

  /**
   * Starts, pauses and resumes queries. Stops those that were removed or changed, whose results are mirrored, or whose
   * creator lost a right.
   */
  follow(definitions: Definitions): void {
    if (this.#isClosed) return;
    this.#definitions = definitions;
    const wanted = new Map(
      definitions.all.flatMap((definition) =>
        definition.query === undefined || this.#isMirrored(definition)
          ? []
          : [[applicationOf(definition), definition] as const],
      ),
    );
    const revoked = new Map<string, string>();
    for (const [id, definition] of wanted) {
      const reason = revokedRight(definition, definitions, this.parts.ownership);
      if (reason === undefined) continue;
      wanted.delete(id);
      revoked.set(id, reason);
      if (this.#revoked.has(id)) continue;
      const facts = { query: definition.relation.name, reason, action: 'restore the permission, or drop the query' };
      this.parts.logger.warn('Stopping a query whose creator has lost a permission', facts);
    }
    this.#revoked = revoked;
    for (const id of this.#running.keys()) if (!wanted.has(id)) void this.#end(id);
    for (const id of this.#paused.keys()) if (wanted.get(id)?.query?.isPaused !== true) this.#paused.delete(id);
    for (const [id, definition] of wanted) {
      const ending = this.#ending.get(id);
      if (this.#mayLeave(id, definition)) void this.#leave(id);
      // A resumed query must wait until its stores have been closed.
      else if (ending !== undefined) void ending.then(() => this.follow(this.#definitions ?? definitions));
      else {
        const catalog = (name: string) => definitions.relation(name);
        const running = this.#running.get(id) ?? new RunningQuery(definition, catalog, this.parts);
        this.#running.set(id, running);
        running.setPaused(definition.query?.isPaused === true);
      }
    }
  }

  /** A query that starts at the end of its input first joins its group, to commit that position. */
  #mayLeave(id: string, { query }: Definition): boolean {
    if (query?.isPaused !== true) return false;
    const state = this.#running.get(id)?.state.state ?? 'STARTING';
    return this.#paused.has(id) || query.from !== 'latest' || state !== 'STARTING';
  }

  /** Stops a paused query. If releases before 0.4.0 committed all of its offsets, it marks them as retained. */
  async #leave(id: string): Promise<void> {
    const paused = this.#paused.get(id) ?? { isUnchecked: true };
    this.#paused.set(id, paused);
    if (!paused.isUnchecked) return;
    paused.isUnchecked = false;
    await this.#end(id);
    try {
      const admin = this.parts.client.admin();
      const offsets = await admin.listGroupOffsets(id);
      if (offsets.length === 0 || offsets.some(({ metadata }) => isRetainedOffset(metadata))) return;
      await admin.alterGroupOffsets(
        id,
        offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset, metadata: RETAINED_OFFSET })),
      );
    } catch (error) {
      // Other nodes may still be in the group. The next `follow` tries again.
      paused.isUnchecked = toBarnabasError(error).errorName !== 'GROUP_ID_NOT_FOUND';
    }
  }

  #isMirrored({ relation }: Definition): boolean {
    return this.parts.isMirrored?.(relation.topic) === true;
  }

  stateOf(definition: Definition): QueryState {
    if (definition.query?.isPaused === true) return { state: 'PAUSED', skipped: 0, problem: undefined };
    if (this.#isMirrored(definition)) {
      const problem = `topic ${definition.relation.topic} is mirrored from another cluster; the query runs here once it is promoted`;
      return { state: 'PAUSED', skipped: 0, problem };
    }
    const problem = this.#revoked.get(applicationOf(definition));
    if (problem !== undefined) return { state: 'FAILED', skipped: 0, problem };
    return this.#running.get(applicationOf(definition))?.state ?? { state: 'STARTING', skipped: 0, problem: undefined };
  }

  /** Removes a stopped query's group, internal topics and local state. */
  async cleanUp(definition: Definition): Promise<void> {
    const { client, stateDirectory, timers, logger, disk = LOCAL_DISK } = this.parts;
    const id = applicationOf(definition);
    await this.#end(id);
    const admin = client.admin();
    let pauseMs = CLEAN_UP_PAUSE_MS.first;
    for (let remaining = CLEAN_UP_TRIES; remaining > 0 && !this.#isClosed; remaining--) {
      try {
        await admin.deleteGroups([id]).catch((error: unknown) => {
          if (!(error instanceof BarnabasError) || error.errorName !== 'GROUP_ID_NOT_FOUND') throw error;
        });
        const topics = (await admin.listTopics()).map(({ name }) => name).filter((name) => name.startsWith(`${id}-`));
        if (topics.length > 0) await admin.deleteTopics(topics);
        await disk.removeDirectory(path.join(stateDirectory, id));
        return;
      } catch (error) {
        if (remaining === 1) {
          logger.warn('Failed to clean up after a dropped query', {
            query: definition.relation.name,
            error: toBarnabasError(error).message,
            action: `Delete the group ${id} and the topics whose names start with that ID`,
          });
        }
        const waitMs = pauseMs;
        await sleep(timers, waitMs);
        pauseMs = Math.min(2 * pauseMs, CLEAN_UP_PAUSE_MS.longest);
      }
    }
  }

  async close(timeoutMs?: number): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#running.values()].map((running) => running.close(timeoutMs)));
  }

  async #end(id: string): Promise<void> {
    const running = this.#running.get(id);
    if (running === undefined) return this.#ending.get(id);
    this.#running.delete(id);
    const closing = running.close().finally(() => this.#ending.delete(id));
    this.#ending.set(id, closing);
    return closing;
  }
}

/** Replaces the remedies of Streams, which do not apply to a query. Only a table is read without repartitioning. */
function problemOf(error: unknown): string {
  const cause = error instanceof BarnabasError ? error.cause : error;
  if (!(cause instanceof PartitionCountError))
    return messageOf(error).replace(
      /Reset the application(, or use a different application id)?/,
      'Drop and create the query again',
    );
  const { topic, before, now } = cause;
  return `the partition count of topic ${topic} has changed from ${before} to ${now}, so the rows of its table have moved away from the query's state; write the table's current rows to a new topic, define the table on that topic, and drop and create the query again`;
}

class RunningQuery {
  #streams: Streams | undefined;
  #timer: Timer | undefined;
  #pauseMs = FIRST_PAUSE_MS;
  #isClosed = false;
  #skipped = 0;
  #problem: string | undefined;
  #hasFailed = false;
  #isPaused = false;

  constructor(
    private readonly definition: Definition,
    private readonly catalog: Parameters<typeof plan>[1]['catalog'],
    private readonly parts: QueryRunnerParts,
  ) {
    this.#start();
  }

  get state(): QueryState {
    const isRunning = this.#streams?.state === 'RUNNING';
    const state = isRunning ? 'RUNNING' : this.#hasFailed ? 'FAILED' : 'STARTING';
    return { state, skipped: this.#skipped, problem: this.#problem };
  }

  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#streams?.pause();
    else this.#streams?.resume();
  }

  async close(timeoutMs?: number): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#streams?.close(timeoutMs).catch(() => undefined);
  }

  #start(): void {
    const { relation } = this.definition;
    if (relation.valueFormat !== 'schema') {
      this.#run(undefined);
      return;
    }
    encoderOf(relation, this.parts.client).then(
      (encoder) => {
        if (!this.#isClosed) this.#run(encoder);
      },
      (error: unknown) => this.#onFailed(error),
    );
  }

  #run(encoder: RowEncoder | undefined): void {
    let streams: Streams;
    try {
      streams = this.#make(encoder);
    } catch (error) {
      this.#onFailed(error);
      return;
    }
    this.#streams = streams;
    if (this.#isPaused) streams.pause();
    streams.onStateChange((state) => {
      if (state !== 'RUNNING') return;
      this.#hasFailed = false;
      this.#pauseMs = FIRST_PAUSE_MS;
    });
    streams.failed.catch((error: unknown) => this.#onFailed(error));
    streams.start().catch(() => undefined);
  }

  #make(encoder: RowEncoder | undefined): Streams {
    const { relation, query } = this.definition;
    const [parsed] = parseStatements(query === undefined ? '' : textOfQuery(query));
    const statement = parsed?.statement;
    const select = statement !== undefined && 'select' in statement ? statement.select : undefined;
    const wanted = statement?.kind === 'create' ? statement.as : select;
    if (wanted === undefined)
      throw new BarnabasError('INVALID_REQUEST', 'The stored definition does not contain a query');
    const builder = new StreamsBuilder();
    const { schemas, clientOptions, stateDirectory, disk = LOCAL_DISK } = this.parts;
    const { removeDirectory: _, ...storage } = disk;
    const planned = plan(wanted, {
      builder,
      catalog: this.catalog,
      schemas,
      isPersistent: true,
      isBatched: query?.batched !== undefined,
    });
    writeTo(statement?.kind === 'insert-select' ? rowsOf(planned, relation, statement) : planned, relation, encoder);
    return new Streams(builder.build(), {
      applicationId: applicationOf(this.definition),
      client: clientOptions,
      stateDir: stateDirectory,
      ...storage,
      // Otherwise the last records of a stopping query would recreate a deleted topic.
      allowAutoCreateTopics: false,
      processingGuarantee: 'exactly_once_v2',
      commitIntervalMs: COMMIT_MS,
      busyCommitIntervalMs: BUSY_COMMIT_MS,
      // No record may overtake one that waits for a regular expression.
      sequential: true,
      autoOffsetReset: query?.from ?? 'earliest',
      onFailure: ({ error, metadata }) => this.#skip(error, metadata),
    });
  }

  /** An unreadable record does not stop a query. */
  #skip(
    error: Error,
    place: { readonly topic: string; readonly partition: number; readonly offset: number } | undefined,
  ) {
    this.#skipped += 1;
    if (this.#problem === undefined) {
      this.#problem = error.message;
      this.parts.logger.warn('Skipped a record that a query cannot read; further skipped records are only counted', {
        query: this.definition.relation.name,
        error: error.message,
        ...place,
        action: 'Compare the record with the columns that DESCRIBE shows',
      });
    }
    return 'continue' as const;
  }

  #onFailed(error: unknown): void {
    if (this.#isClosed) return;
    this.#hasFailed = true;
    this.#problem = problemOf(error);
    this.parts.logger.warn('Restarting a failed query', {
      query: this.definition.relation.name,
      error: this.#problem,
      pauseMs: this.#pauseMs,
      action: 'No action is needed unless the query fails repeatedly',
    });
    const before = this.#streams;
    this.#timer = this.parts.timers.after(this.#pauseMs, () => {
      void Promise.resolve(before?.close())
        .catch(() => undefined)
        .then(() => {
          if (!this.#isClosed) this.#start();
        });
    });
    this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS);
  }
}
