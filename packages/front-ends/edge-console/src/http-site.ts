/**
 * Serves the console's static files and JSON API over HTTP.
 *
 *   GET  /console/                the page
 *   GET  /console/api/NAME?…      a query (api.ts)
 *   GET  /console/api/messages?…  one JSON line per search update (search.ts); closing the connection stops the search
 *   POST /console/api/NAME        a mutation, as JSON (api.ts)
 *   GET  /console/api/sign-in     how to sign in; like POST /console/api/sign-out, it needs no credentials
 *   GET  /console/oidc/…          single sign-on (sign-on/)
 *
 * First, http/guards.ts rejects cross-site requests. Static files are then served without authentication. For any other
 * request the caller is identified, and the query or mutation runs as that caller (gateway-access.ts).
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { writeChunk } from '@barnabas/common/node';
import type { HttpSite } from '@barnabas/common/node';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { LocalServer } from '@barnabas/edge/local-server';
import { viewOf } from './gateway-access.js';
import type { CallerView, ConnectWorkers } from './gateway-access.js';
import { CHANGES, PAGES } from './api.js';
import { SQL_RESULT_BYTES } from './api/sql.js';
import { namesOnlyVisible } from './permissions.js';
import { readFiles } from './static-files.js';
import {
  fail,
  jsonOf,
  OriginGuard,
  Parameters,
  readBody,
  reserveForBody,
  send,
  sendJson,
  statusOf,
} from '@barnabas/edge/http';
import type { RecentChanges } from './recent-changes.js';
import { search } from './search.js';
import type { SearchEvent } from './search.js';
import type { SingleSignOn } from './sign-on/single-sign-on.js';

export interface ConsoleOptions {
  readonly localServer: LocalServer;
  /** The host names that browsers may use, in addition to IP addresses and localhost. */
  readonly hosts: readonly string[];
  readonly changes: RecentChanges;
  readonly connect: ConnectWorkers;
  readonly signOn?: SingleSignOn | undefined;
  /** Whether the gateway accepts passwords. It matters only with `signOn`. */
  readonly hasPasswords?: boolean;
}

const ROOT = '/console';
const HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'cache-control': 'no-store',
  // Otherwise nginx holds back the progress of a search.
  'x-accel-buffering': 'no',
};
const API = '/api/';
/** The maximum number of concurrent searches across all callers, since a search can read a whole topic. */
const MAX_SEARCHES = 8;
const MAX_RECORDS = 1_000;
/** Large enough for a manually produced record in hexadecimal, at the brokers' default maximum record size. */
const MAX_BODY_BYTES = 4 * 1024 * 1024;

export class ConsoleSite implements HttpSite {
  readonly path = ROOT;
  readonly #localServer: LocalServer;
  readonly #shared: Pick<CallerView, 'connect' | 'changes'>;
  readonly #guard: OriginGuard;
  readonly #signOn: SingleSignOn | undefined;
  readonly #hasPasswords: boolean;
  readonly #files = readFiles();
  readonly #searches = new Set<AbortController>();

  constructor({ localServer, hosts, signOn, hasPasswords = true, ...shared }: ConsoleOptions) {
    this.#localServer = localServer;
    this.#shared = shared;
    this.#signOn = signOn;
    this.#hasPasswords = hasPasswords;
    this.#guard = new OriginGuard(signOn === undefined ? hosts : [...hosts, signOn.host]);
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value);
    const { method = '', url = '' } = request;
    const [route = '', query = ''] = splitOnce(url, '?');
    const name = route.slice(ROOT.length);
    const isApi = name.startsWith(API);
    if (!['GET', 'HEAD', ...(isApi ? ['POST'] : [])].includes(method)) {
      response.setHeader('allow', isApi ? 'GET, HEAD, POST' : 'GET, HEAD');
      sendJson(response, 405, { message: `Method ${method} is not allowed for this path` });
      return;
    }
    try {
      this.#guard.check(request, !isApi);
      if (!isApi) {
        if (!(await this.#signOn?.answer(name, query, response))) this.#sendFile(name, response);
        return;
      }
      if (name === `${API}sign-in`) {
        const singleSignOn = this.#signOn !== undefined;
        sendJson(response, 200, { singleSignOn, password: this.#hasPasswords || !singleSignOn });
        return;
      }
      if (name === `${API}sign-out` && method === 'POST') {
        await this.#signOn?.signOut(response);
        sendJson(response, 200, {});
        return;
      }
      const view = await viewOf(this.#localServer, request, this.#shared, this.#signOn);
      try {
        await this.#serve(view, name.slice(API.length), new URLSearchParams(query), response);
      } finally {
        await view.close();
      }
    } catch (error) {
      const failure = toBarnabasError(error);
      // A person reads this response in place of the page.
      if (name === '/' && !response.headersSent)
        send(response, statusOf(failure), 'text/plain; charset=utf-8', Buffer.from(`${failure.message}\n`));
      else fail(response, failure);
    }
  }

  close(): void {
    this.#signOn?.close();
    for (const running of this.#searches) running.abort();
  }

  #sendFile(name: string, response: ServerResponse): void {
    const file = this.#files.get(name);
    if (file !== undefined) send(response, 200, file.type, file.content);
    else if (name === '') response.writeHead(302, { location: `${ROOT}/`, 'content-length': 0 }).end();
    else sendNotFound(name, response);
  }

  async #serve(view: CallerView, name: string, query: URLSearchParams, response: ServerResponse): Promise<void> {
    const { req: request } = response;
    if (request.method === 'POST') {
      const change = CHANGES.get(name);
      if (change === undefined) sendNotFound(API + name, response);
      else {
        const body = await readBody(request, MAX_BODY_BYTES);
        if (name === 'sql') await reserveForBody(request, body, SQL_RESULT_BYTES);
        sendJson(response, 200, (await change(view, jsonOf(body))) ?? {});
      }
      return;
    }
    const parameters = new Parameters(query);
    if (namesOnlyVisible(view, name, parameters)) view.startBrowsing();
    if (name === 'messages') {
      await this.#search(view, parameters, response);
      return;
    }
    const page = PAGES.get(name);
    if (page === undefined) sendNotFound(API + name, response);
    else sendJson(response, 200, await page(view, parameters));
  }

  async #search(view: CallerView, input: Parameters, response: ServerResponse): Promise<void> {
    const criteria = {
      topic: input.text('topic'),
      partition: input.optionalInteger('partition'),
      order: input.oneOf('order', ['newest', 'oldest']),
      limit: Math.max(1, input.optionalInteger('limit', MAX_RECORDS) ?? 100),
      fromOffset: input.optionalInteger('offset'),
      since: input.optionalTime('since'),
      until: input.optionalTime('until'),
      key: input.optional('key'),
      text: input.optional('text'),
      where: input.optional('where'),
      next: input.offsets('next'),
    };
    if (response.req.method === 'HEAD') {
      response.writeHead(200, { 'content-type': 'application/x-ndjson' }).end();
      return;
    }
    if (this.#searches.size >= MAX_SEARCHES) {
      throw new BarnabasError(
        'THROTTLING_QUOTA_EXCEEDED',
        `The limit of ${MAX_SEARCHES} concurrent searches has been reached. Stop a search or retry later.`,
      );
    }
    const stop = new AbortController();
    this.#searches.add(stop);
    response.once('close', () => stop.abort());
    const emit = (event: SearchEvent | { readonly error: string; readonly message: string }) => {
      if (!response.headersSent) response.writeHead(200, { 'content-type': 'application/x-ndjson; charset=utf-8' });
      writeChunk(response, `${JSON.stringify(event)}\n`);
    };
    try {
      await search(view, criteria, emit, stop.signal);
    } catch (error) {
      const knownError = toBarnabasError(error);
      if (!response.headersSent) throw knownError;
      emit({ error: knownError.errorName, message: knownError.message });
    } finally {
      this.#searches.delete(stop);
    }
    response.end();
  }
}

function splitOnce(text: string, separator: string): readonly string[] {
  const index = text.indexOf(separator);
  return index < 0 ? [text] : [text.slice(0, index), text.slice(index + 1)];
}

function sendNotFound(name: string, response: ServerResponse): void {
  sendJson(response, 404, { message: `Path ${ROOT}${name} was not found` });
}
