/**
 * The HTTP endpoints that every process serves for probes and Prometheus:
 *   GET /livez   /health/live    200 while the process is responsive
 *   GET /readyz  /health/ready   200 while its roles are serving, otherwise 503 with the reason
 *   GET /healthz                 the same as /readyz
 *   GET /metrics                 metrics of the whole process, in Prometheus text format
 * A process may mount additional sites under their own paths. All other paths accept only GET and HEAD.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { hostToListenOn } from '../config/index.js';
import { silentLogger } from '../logger.js';
import type { Logger } from '../logger.js';
import type { MemoryBudget } from '../memory/memory-budget.js';
import { ConnectionGuard } from './connection-guard.js';
import { ConnectionMemory } from './connection-memory.js';
import { admitExchange, chargeUntilRead } from './http-memory.js';
import { rejectionOf, secureHttp } from './http-tls.js';
import type { HttpTls } from './http-tls.js';

/** The part of PrometheusMetrics that the server uses. */
export interface MetricsPage {
  readonly contentType: string;
  expose(): Promise<string>;
  /** Resolves with the reason why a request may not read the page, or with undefined if it may. */
  rejection?(request: IncomingMessage): Promise<{ readonly status: number; readonly message: string } | undefined>;
}

/** Pages that a process serves in addition to the paths above. */
export interface HttpSite {
  /** A path such as `/console`. The site serves it and all paths below it, unless a site with a longer path matches. */
  readonly path: string;
  /** Handles a request with any method and ends the response. If it rejects, the connection is closed. */
  handle(request: IncomingMessage, response: ServerResponse): Promise<void>;
}

export interface HttpServerOptions {
  readonly host: string;
  readonly port: number;
  /** Returns the reason that the process is not ready, or undefined if it is. */
  readonly notReady: () => string | undefined;
  /** Undefined if the process collects no metrics. */
  readonly metricsPage: MetricsPage | undefined;
  /** GET / redirects to this site. */
  readonly site?: HttpSite | undefined;
  readonly moreSites?: readonly HttpSite[] | undefined;
  /** If absent, the server does not use TLS. */
  readonly tls?: HttpTls | undefined;
  /** Sites wait for it. Probes and metrics use its reserve. */
  readonly memory?: MemoryBudget | undefined;
  /** Receives unexpected errors. */
  readonly logger?: Logger | undefined;
}

export interface HttpServer {
  readonly port: number;
  close(): Promise<void>;
}

const REQUEST_TIMEOUT_MS = 10_000;
const JSON_TYPE = 'application/json; charset=utf-8';
const PROBES: readonly string[] = ['/livez', '/health/live', '/readyz', '/health/ready', '/healthz'];

/** Starts the server. Rejects with the system error, such as EADDRINUSE. */
export async function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS });
  const guard = new ConnectionGuard(options.logger ?? silentLogger);
  server.on('connection', (socket) => void new ConnectionMemory(socket, 'http', options));
  guard.protect(server).on('request', (request, response) => {
    const { socket } = request;
    handleRequest(options, request, response)
      .then(() => chargeUntilRead(response))
      .catch((error: unknown) => {
        guard.report(socket, error);
        guard.run(socket, () => sendFailure(response, error));
      });
  });
  const endTls = options.tls && secureHttp(server, options.tls, guard);
  server.listen(options.port, hostToListenOn(options.host));
  await once(server, 'listening').catch((error: unknown) => {
    endTls?.();
    throw error;
  });
  return {
    port: (server.address() as AddressInfo).port,
    close: async () => {
      const closed = close(server);
      endTls?.();
      await closed;
    },
  };
}

async function handleRequest(
  { notReady, metricsPage, site, moreSites = [], tls }: HttpServerOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const send = (status: number, type: string, body: string) => {
    response.writeHead(status, { 'content-type': type, 'content-length': Buffer.byteLength(body) });
    response.end(request.method === 'HEAD' ? undefined : body);
  };
  const { method = '', url = '' } = request;
  const [path = ''] = url.split('?');
  const rejection = tls && rejectionOf(tls, request.socket, PROBES.includes(path));
  if (rejection !== undefined) {
    response.setHeader('connection', 'close');
    send(rejection.status, JSON_TYPE, JSON.stringify({ message: rejection.message }));
    return;
  }
  const sites = (site === undefined ? moreSites : [site, ...moreSites])
    .filter((item) => path === item.path || path.startsWith(`${item.path}/`))
    .reduce<HttpSite | undefined>((best, one) => (best && best.path.length >= one.path.length ? best : one), undefined);
  if (sites !== undefined) {
    if (await admitExchange(request, () => sites.handle(request, response))) return;
    response.setHeader('retry-after', 1);
    if (!ConnectionMemory.of(request.socket).isAdmitted) response.setHeader('connection', 'close');
    const message = 'The request was rejected because the node is short of memory. Wait and retry.';
    send(429, JSON_TYPE, JSON.stringify({ error: 'THROTTLING_QUOTA_EXCEEDED', message }));
    return;
  }
  if (method !== 'GET' && method !== 'HEAD') {
    response.setHeader('allow', 'GET, HEAD');
    send(405, JSON_TYPE, JSON.stringify({ message: `Method ${method} is not allowed` }));
    return;
  }
  if (site !== undefined && path === '/') {
    response.writeHead(302, { location: `${site.path}/`, 'content-length': 0 });
    response.end();
    return;
  }
  switch (path) {
    case '/livez':
    case '/health/live':
      send(200, JSON_TYPE, JSON.stringify({ status: 'live' }));
      return;
    case '/healthz':
    case '/readyz':
    case '/health/ready': {
      const reason = notReady();
      const status = reason === undefined ? { status: 'ready' } : { status: 'not ready', reason };
      send(reason === undefined ? 200 : 503, JSON_TYPE, JSON.stringify(status));
      return;
    }
    case '/metrics': {
      const rejection = await metricsPage?.rejection?.(request);
      if (rejection?.status === 401) response.setHeader('www-authenticate', 'Basic realm="barnabas", charset="UTF-8"');
      if (rejection !== undefined) send(rejection.status, 'text/plain; charset=utf-8', `${rejection.message}\n`);
      else if (metricsPage === undefined) send(404, 'text/plain', 'This process does not collect metrics\n');
      else send(200, metricsPage.contentType, await metricsPage.expose());
      return;
    }
    default:
      send(404, JSON_TYPE, JSON.stringify({ message: `Path ${path} was not found` }));
  }
}

function sendFailure(response: ServerResponse, error: unknown): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  const body = JSON.stringify({ error: 'UNKNOWN_SERVER_ERROR', message: `Unexpected error: ${String(error)}` });
  response.writeHead(500, {
    'content-type': JSON_TYPE,
    'content-length': Buffer.byteLength(body),
    connection: 'close',
  });
  response.end(body);
}

async function close(server: Server): Promise<void> {
  const closed = once(server, 'close');
  server.close();
  // A scraper that keeps its connection open must not delay shutdown.
  server.closeAllConnections();
  await closed;
}
