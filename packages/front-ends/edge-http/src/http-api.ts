/**
 * Records and SQL over plain HTTP, for callers without gRPC, such as webhooks, scripts and edge functions.
 *
 *   POST /v1/topics/TOPIC/records              the body is the value of one record; ?key=K&partition=N
 *   POST … content-type: application/x-ndjson  one JSON record per line
 *   GET  /v1/topics/TOPIC/records              returns records in the same format, up to the current end or ?limit=N;
 *                                              ?follow=true also streams new records until the caller disconnects
 *   POST /v1/sql                               the body contains statements; each row or message is one JSON line
 *
 * Callers have the same identities, ACLs and quotas as over gRPC (local-server.ts). Cross-site browser requests are
 * rejected (guards.ts).
 */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { bodyMemoryOf, writeChunk } from '@barnabas/common/node';
import { mapInSteps, percentDecode, runSliced } from '@barnabas/common';
import type { ServerTimers, Steps } from '@barnabas/common';
import type { HttpSite } from '@barnabas/common/node';
import {
  BarnabasError,
  checkJsonLimitsInSteps,
  errorFromProto,
  readJsonRecord,
  RecordInputError,
  REQUEST_LIMITS,
  toBarnabasError,
  toJsonRecord,
  v1,
} from '@barnabas/protocol';
import type { MessageStream, ServiceClient } from '@barnabas/rpc';
import { estimateBytes } from '@barnabas/rpc';
import type { LocalServer } from '@barnabas/edge/local-server';
import { fail, OriginGuard, Parameters, readBody, reserveForBody, sendJson, textOf } from '@barnabas/edge/http';

export interface HttpApiOptions {
  readonly localServer: LocalServer;
  /** The host names that callers may use, in addition to IP addresses and localhost. */
  readonly hosts: readonly string[];
}

type Log = ServiceClient<v1.LogServiceDefinition>;

const ROOT = '/v1';
const RECORDS = /^\/v1\/topics\/([^/]+)\/records$/;
const SQL = '/v1/sql';
/** A streaming query may have no rows for a long time, so its caller must learn sooner that it has started. */
const MAY_STREAM = /\bEMIT\b/i;
const LINES_TYPE = 'application/x-ndjson';
const CLIENT_ID = 'http';
const MAX_BODY_BYTES = 16 * 1024 * 1024;
const MAX_LINES = REQUEST_LIMITS.produceEntries;
const STEP = { lines: 500, characters: 128 * 1024 };
const MAX_REPORTED_NAMES = 10;
const TIMEOUT_MS = 30_000;
/** As with gRPC streams, a streaming response ends within this time after the caller's credentials expire. */
const CHECK_MS = 5_000;
/** The memory of the objects that one line becomes until it is written. */
const LINE_BYTES = 1024;

export class HttpApi implements HttpSite {
  readonly path = ROOT;
  readonly #localServer: LocalServer;
  readonly #guard: OriginGuard;
  readonly #timers: ServerTimers;
  /** The streaming responses in progress. */
  readonly #reading = new Set<() => void>();

  constructor({ localServer, hosts }: HttpApiOptions) {
    this.#localServer = localServer;
    this.#guard = new OriginGuard(hosts);
    this.#timers = localServer.environment.timers;
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '' } = request;
    const [route = '', query = ''] = url.split(/\?(.*)/s);
    const [, name] = RECORDS.exec(route) ?? [];
    response.setHeader('x-content-type-options', 'nosniff');
    try {
      this.#guard.checkSite(request);
      const topic = name === undefined ? undefined : percentDecode(name, rejectEncoding);
      if (topic === undefined && route !== SQL) {
        sendJson(response, 404, {
          message: `Path ${route} was not found. The API serves /v1/topics/TOPIC/records and ${SQL}.`,
        });
        return;
      }
      if (method !== 'POST' && (method !== 'GET' || topic === undefined)) {
        response.setHeader('allow', topic === undefined ? 'POST' : 'GET, POST');
        sendJson(response, 405, { message: `Method ${method} is not allowed for this path` });
        return;
      }
      const { channel, connector, identity } = await this.#localServer.admit(request, CLIENT_ID);
      try {
        const log = channel.client(v1.LogServiceDefinition);
        const input = new URLSearchParams(query);
        const parameters = new Parameters(input);
        const ignored = ignoredParts(request, input, topic === undefined);
        if (ignored.length > 0) response.setHeader('warning', `299 - "Ignored in this request: ${ignored.join(', ')}"`);
        const isValid = () => identity?.isValid() !== false;
        if (topic === undefined) {
          const fromBeginning = parameters.oneOf('from', ['latest', 'earliest']) === 'earliest';
          const sql = textOf(await readBody(request, MAX_BODY_BYTES));
          const stream = channel.client(v1.SqlServiceDefinition).execute({ sql, fromBeginning });
          await this.#follow(stream, toSqlLines, {
            response,
            isValid,
            startsAt: MAY_STREAM.test(sql) ? 'first-message' : 'first-line',
            hasErrorLine: true,
          });
        } else if (method === 'POST')
          sendJson(response, 200, await produce(this.#timers, log, topic, parameters, request));
        else await this.#consume(log, topic, parameters, response, isValid);
      } finally {
        connector.close();
      }
    } catch (error) {
      fail(response, toBarnabasError(error));
    }
  }

  close(): void {
    for (const stop of this.#reading) stop();
  }

  async #consume(
    log: Log,
    topic: string,
    input: Parameters,
    response: ServerResponse,
    isValid: () => boolean,
  ): Promise<void> {
    const isFollowing = input.oneOf('follow', ['false', 'true']) === 'true';
    const partition = input.optionalInteger('partition', 2 ** 31 - 1);
    const request = v1.ConsumeRequest.create({
      topic,
      partitions: partition === undefined ? [] : [partition],
      start: { position: startOf(input, isFollowing) },
      maxRecords: input.optionalInteger('limit') ?? 0,
      stopAtEnd: !isFollowing,
      isolationLevel:
        input.oneOf('isolation', ['read_uncommitted', 'read_committed']) === 'read_committed'
          ? v1.IsolationLevel.READ_COMMITTED
          : v1.IsolationLevel.READ_UNCOMMITTED,
    });
    await this.#follow(log.consume(request), ({ records }) => records.map(toLine).join(''), {
      response,
      isValid,
      startsAt: isFollowing ? 'request' : 'first-message',
      hasErrorLine: false,
    });
  }

  /** Writes a stream's messages until it ends or the caller disconnects. */
  async #follow<T>(
    stream: MessageStream<T, never>,
    linesOf: (message: T) => string,
    { response, isValid, startsAt, hasErrorLine }: FollowContext,
  ): Promise<void> {
    const stop = () => stream.cancel();
    const check = () => {
      if (!isValid()) response.destroy();
      else timer = this.#timers.after(CHECK_MS, check);
    };
    let timer = this.#timers.after(CHECK_MS, check);
    this.#reading.add(stop);
    // A pipelined response that is still waiting for the socket is not closed with it.
    const { socket } = response.req;
    socket.once('close', stop);
    const begin = () => {
      if (response.headersSent) return;
      response.writeHead(200, { 'content-type': `${LINES_TYPE}; charset=utf-8`, 'cache-control': 'no-store' });
      response.flushHeaders();
    };
    try {
      await new Promise<void>((resolve, reject) => {
        stream.handle({
          onMessage: (message) => {
            // The stream may never end, and its request has been parsed.
            bodyMemoryOf(response.req).release();
            const lines = linesOf(message);
            if (lines !== '' || startsAt === 'first-message') begin();
            if (lines === '' || writeChunk(response, lines)) return;
            stream.pause();
            // A fast reader's socket drains within the same turn of the event loop.
            once(response, 'drain').then(
              () => setImmediate(() => stream.resume()),
              () => undefined,
            );
          },
          onClose: (error) => (error === undefined || socket.destroyed ? resolve() : reject(error)),
        });
        if (socket.destroyed) stop();
        if (startsAt === 'request') begin();
      });
      begin();
      response.end();
    } catch (error) {
      // A response that has started is then aborted, which is HTTP's only way to signal that it is incomplete.
      if (response.headersSent && hasErrorLine) await writeErrorLine(response, toBarnabasError(error));
      throw error;
    } finally {
      timer.cancel();
      this.#reading.delete(stop);
      socket.off('close', stop);
    }
  }
}

interface FollowContext {
  readonly response: ServerResponse;
  readonly isValid: () => boolean;
  /** When status 200 is sent. Until then, an error has its own status. */
  readonly startsAt: 'request' | 'first-message' | 'first-line';
  /** Whether a later error is sent as a line. A reader of records would take that line for a record. */
  readonly hasErrorLine: boolean;
}

/** Resolves when the line has been sent, or the caller has disconnected. */
function writeErrorLine(response: ServerResponse, { errorName, message }: BarnabasError): Promise<unknown> {
  return new Promise((resolve) => {
    response.once('close', resolve).write(`${JSON.stringify({ error: errorName, message })}\n`, resolve);
  });
}

/** Webhooks add their own parameters, so those without an effect are reported instead of rejected. */
function ignoredParts({ method, headers }: IncomingMessage, input: URLSearchParams, isSql: boolean): readonly string[] {
  const start = ['offset', 'since', 'from'].find((name) => (input.get(name) ?? '') !== '') ?? 'from';
  const recordParameters =
    method === 'POST' ? ['key', 'partition'] : [start, 'follow', 'partition', 'limit', 'isolation'];
  const used = isSql ? ['from'] : recordParameters;
  const names = [...new Set(input.keys())].filter((name) => !used.includes(name)).slice(0, MAX_REPORTED_NAMES);
  return [
    ...names.map((name) => `parameter ${encodeURIComponent(name.slice(0, 50).replace(/\p{Surrogate}/gu, ''))}`),
    ...(isSql && headers['idempotency-key'] !== undefined ? ['header idempotency-key'] : []),
  ];
}

function toSqlLines({ rows, message }: v1.ExecuteResponse): string {
  const lines = rows.map(({ json, deleted }) => (deleted ? `{"deleted":${json}}\n` : `${json}\n`));
  return lines.join('') + (message === '' ? '' : `${JSON.stringify({ message })}\n`);
}

function rejectEncoding(): never {
  throw new BarnabasError('INVALID_REQUEST', 'The topic name is not correctly percent-encoded');
}

function startOf(input: Parameters, isFollowing: boolean): NonNullable<v1.StartPosition['position']> {
  const [offset, since] = [input.optionalInteger('offset'), input.optionalTime('since')];
  if (offset !== undefined) return { $case: 'offset', offset };
  if (since !== undefined) return { $case: 'timestampMs', timestampMs: since };
  const from = input.oneOf('from', isFollowing ? ['latest', 'earliest'] : ['earliest', 'latest']);
  return from === 'earliest' ? { $case: 'earliest', earliest: true } : { $case: 'latest', latest: true };
}

function toLine({ key, value, headers, timestampMs: timestamp, topic, partition, offset }: v1.ConsumedRecord): string {
  const namedHeaders = headers.map((header) => ({ key: header.key, value: header.value ?? null }));
  const record = { topic, partition, offset, timestamp, key: key ?? null, value: value ?? null, headers: namedHeaders };
  return `${JSON.stringify(toJsonRecord(record))}\n`;
}

/** With the `idempotency-key` header, a retried request writes no duplicates. */
async function produce(
  timers: ServerTimers,
  log: Log,
  topic: string,
  input: Parameters,
  request: IncomingMessage,
): Promise<object> {
  const [key, partition] = [input.optional('key'), input.optionalInteger('partition', 2 ** 31 - 1)];
  const requestId = request.headers['idempotency-key'];
  const body = await readBody(request, MAX_BODY_BYTES);
  const isLines = /^application\/(x-ndjson|jsonl)\s*(;|$)/i.test(request.headers['content-type'] ?? '');
  const item = {
    partition,
    record: v1.Record.create({ key: key === undefined ? undefined : Buffer.from(key), value: body }),
  };
  if (isLines) await reserveForBody(request, body, LINE_BYTES * countLines(body));
  const sent = isLines ? await runSliced(timers, recordsOf(body, item.record.key)) : [item];
  const entries = sent.map(({ partition: route, record }): v1.ProduceEntry => {
    const payload = { $case: 'records' as const, records: { records: [record] } };
    return { topic, partition: route ?? partition, payload };
  });
  const terms = {
    acks: v1.Acks.ALL,
    timeoutMs: TIMEOUT_MS,
    requestId: requestId === undefined ? undefined : String(requestId),
  };
  const requestBytes = isLines && body.length > STEP.characters ? await measure(timers, entries) : undefined;
  const { results } = await log.produce(
    { ...v1.ProduceRequest.create(terms), entries },
    { timeoutMs: TIMEOUT_MS, requestBytes },
  );
  const byEntry = new Map(results.map((result) => [result.entry, result]));
  const positions = entries.map((_, index) => {
    const result = byEntry.get(index);
    if (result === undefined)
      throw new BarnabasError('UNKNOWN_SERVER_ERROR', 'The gateway returned no result for a record');
    const { error, partition: route, baseOffset: offset } = result;
    if (error === undefined) return { partition: route, offset };
    const knownError = errorFromProto(error);
    if (!isLines) throw knownError;
    return { error: knownError.errorName, message: knownError.message };
  });
  return isLines ? { records: positions } : { topic, ...positions[0] };
}

/** Resolves in a new turn, because the call then visits every header in one step. */
async function measure(timers: ServerTimers, entries: readonly v1.ProduceEntry[]): Promise<number> {
  const overhead = estimateBytes(undefined);
  const sizes = await runSliced(
    timers,
    mapInSteps(entries, 1, (entry) => estimateBytes(entry) - overhead),
  );
  await timers.slicer.nextTurn();
  return sizes.reduce((sum, bytes) => sum + bytes, overhead);
}

function countLines(body: Buffer): number {
  let count = 1;
  for (let at = body.indexOf(0x0a); at !== -1 && count < MAX_LINES; at = body.indexOf(0x0a, at + 1)) count += 1;
  return count;
}

/** `defaultKey` is for the lines that have no key. */
function* recordsOf(
  body: Buffer,
  defaultKey: v1.Record['key'],
): Steps<{ readonly partition: number | undefined; readonly record: v1.Record }[]> {
  const content = textOf(body);
  yield* checkJsonLimitsInSteps(content);
  const lines = content.split('\n', MAX_LINES + 2);
  if (lines.length > MAX_LINES + 1) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request can contain at most ${MAX_LINES} records. Split it into several requests.`,
    );
  }
  const linesPerStep = Math.ceil(Math.min(STEP.lines, (lines.length * STEP.characters) / (content.length + 1)));
  const parsed = yield* mapInSteps(lines, linesPerStep, (text, index) => {
    if (text.trim() === '') return [];
    try {
      const { key, value, headers = [], partition, timestamp } = readJsonRecord(Buffer.from(text));
      const namedHeaders = headers.map((header) => ({ key: header.key, value: header.value ?? undefined }));
      const fields = {
        key: key ?? defaultKey,
        value: value ?? undefined,
        timestampMs: timestamp,
        headers: namedHeaders,
      };
      return [{ partition, record: v1.Record.create(fields) }];
    } catch (error) {
      if (!(error instanceof RecordInputError)) throw error;
      throw new BarnabasError('INVALID_REQUEST', `No records were written: line ${index + 1} ${error.message}`);
    }
  });
  const records = parsed.flat();
  if (records.length === 0) throw new BarnabasError('INVALID_REQUEST', 'The request contains no records');
  return records;
}
