/** Posts records to an HTTP/1.1 target over persistent connections. A redirect is a final status, and is not followed. */
import http from 'node:http';
import type { Timers, Clock } from '@barnabas/common';
import { retryAfterMs } from '@barnabas/protocol';
import { CONNECTED, connectionFailure, PROBE_TIMEOUT_MS, ResponseBody, timedOut } from './target.js';
import type { Outcome, ProbeKind, Target, TargetRequest, TargetResponse } from './target.js';
import { notConnected } from './target-connector.js';
import type { TargetConnector } from './target-connector.js';
import type { TargetUrl } from './target-url.js';

/** Below the 5 s after which many servers close an idle connection. */
const IDLE_MS = 4_000;
const EXCERPT_BYTES = 200;

function outcomeOf(status: number): Outcome {
  if (status >= 200 && status < 300) return 'ok';
  if (status === 408 || status === 429) return 'overloaded';
  if (status === 502 || status === 503 || status === 504) return 'unavailable';
  return status >= 500 ? 'retry' : 'final';
}

export class HttpTarget implements Target {
  readonly #agent = new http.Agent({ keepAlive: true, timeout: IDLE_MS });
  readonly #requests = new Set<http.ClientRequest>();

  constructor(
    private readonly url: TargetUrl,
    private readonly connector: TargetConnector,
    private readonly time: { readonly timers: Timers; readonly clock: Clock },
  ) {
    const createConnection = (_options: unknown, done: (error: unknown, socket?: unknown) => void): void => {
      connector.connect().then((socket) => done(null, socket), done);
    };
    Object.assign(this.#agent, { createConnection });
  }

  send(request: TargetRequest): Promise<TargetResponse> {
    return this.#call('POST', request);
  }

  async probe(kind: ProbeKind): Promise<TargetResponse> {
    if (kind === 'request')
      return this.#call('OPTIONS', { headers: {}, body: Buffer.alloc(0), timeoutMs: PROBE_TIMEOUT_MS });
    try {
      (await this.connector.connect()).destroy();
      return CONNECTED;
    } catch (error) {
      return notConnected(error);
    }
  }

  close(): void {
    for (const request of this.#requests) request.destroy();
    this.#agent.destroy();
    this.connector.close();
  }

  #call(method: string, { headers, body, timeoutMs, mayKeep }: TargetRequest): Promise<TargetResponse> {
    const { host, port, authority, path } = this.url;
    return new Promise((resolve) => {
      const request = http.request({
        agent: this.#agent,
        method,
        host,
        port,
        path,
        headers: { ...headers, host: authority, 'content-length': body.length },
      });
      let isConnected = false;
      /** Once the status has arrived, it decides the outcome even if the body does not. */
      let fromStatus: (() => TargetResponse) | undefined;
      const finish = (response: TargetResponse): void => {
        timer.cancel();
        this.#requests.delete(request);
        resolve(response);
      };
      const abort = (failure: TargetResponse): void => {
        if (!this.#requests.has(request)) return;
        finish(fromStatus?.() ?? failure);
        request.destroy();
      };
      const fail = (error: Error): void =>
        abort(isConnected ? connectionFailure('interrupted', error.message.trim()) : notConnected(error));
      const timer = this.time.timers.after(timeoutMs, () =>
        abort(timedOut(isConnected ? 'stalled' : 'unreachable', timeoutMs)),
      );
      this.#requests.add(request);
      request.on('socket', () => (isConnected = true));
      request.on('error', fail);
      request.on('close', () => fail(new Error('The target closed the connection')));
      request.on('response', (response) => {
        const { statusCode = 0, statusMessage = '' } = response;
        const outcome = outcomeOf(statusCode);
        const content = new ResponseBody(outcome === 'ok' ? mayKeep : undefined);
        const retryDelayMs = retryAfterMs(response.headers['retry-after'] ?? null, this.time.clock.now()) || undefined;
        let excerpt = '';
        const result = (isComplete: boolean): TargetResponse => ({
          outcome,
          code: `HTTP_${statusCode}`,
          message:
            outcome === 'ok'
              ? content.problem || (isComplete ? '' : "The target's response is incomplete")
              : `${statusMessage}${excerpt === '' ? '' : `: ${excerpt}`}`.replaceAll(/\p{Cc}+/gu, ' ').trim(),
          body: isComplete ? content.content : undefined,
          retryDelayMs,
        });
        fromStatus = () => result(false);
        response.on('data', (chunk: Buffer) => {
          if (outcome !== 'ok' && excerpt === '') excerpt = chunk.toString('utf8', 0, EXCERPT_BYTES);
          content.add(chunk);
          if (content.isTooLarge) abort(result(false));
        });
        response.on('error', fail);
        response.on('end', () => finish(result(true)));
      });
      request.end(body);
    });
  }
}
