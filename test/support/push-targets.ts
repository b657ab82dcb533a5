/** HTTP and gRPC servers on loopback that receive pushed records. They can be stopped and started on the same port. */
import { once } from 'node:events';
import http from 'node:http';
import * as grpc from '@grpc/grpc-js';
import { reservePort } from './ports.js';

export interface Pushed {
  readonly body: string;
  readonly headers: http.IncomingHttpHeaders;
  readonly atMs: number;
}

type Respond = (pushed: Pushed, response: http.ServerResponse) => unknown;

export class HttpReceiver {
  /** Deliveries only. Probes are not listed. */
  readonly received: Pushed[] = [];
  /** While set, every request gets this status, as from a proxy without a backend. */
  proxyStatus: number | undefined;
  /** While set, no request gets a response. */
  isFrozen = false;
  #server: http.Server | undefined;

  private constructor(
    readonly port: number,
    private readonly respond: Respond,
  ) {}

  static async create(respond: Respond = (_, response) => response.end()): Promise<HttpReceiver> {
    return new HttpReceiver(await reservePort(), respond);
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}/hook`;
  }

  /** Each delivery as `body#attempt`. */
  get attempts(): string[] {
    return this.received.map(({ body, headers }) => `${body}#${String(headers['barnabas-attempt'])}`);
  }

  async start(): Promise<this> {
    this.#server = http.createServer((request, response) => {
      const chunks: Buffer[] = [];
      request.on('data', (chunk: Buffer) => chunks.push(chunk));
      request.on('end', () => {
        if (this.isFrozen) return;
        if (this.proxyStatus !== undefined || request.method !== 'POST')
          return void response.writeHead(this.proxyStatus ?? 405).end();
        const pushed = { body: Buffer.concat(chunks).toString(), headers: request.headers, atMs: performance.now() };
        this.received.push(pushed);
        this.respond(pushed, response);
      });
    });
    await once(this.#server.listen(this.port, '127.0.0.1'), 'listening');
    return this;
  }

  stop(): void {
    this.#server?.close();
    this.#server?.closeAllConnections();
    this.#server = undefined;
  }
}

/** Serves the method `test.Echo/Call`, whose messages are plain bytes. */
export async function startGrpcReceiver(
  port: number,
  handler: grpc.handleUnaryCall<Buffer, Buffer>,
  credentials = grpc.ServerCredentials.createInsecure(),
): Promise<grpc.Server> {
  const same = (bytes: Buffer): Buffer => bytes;
  const server = new grpc.Server();
  server.register('/test.Echo/Call', handler, same, same, 'unary');
  await new Promise((resolve, reject) =>
    server.bindAsync(`127.0.0.1:${port}`, credentials, (error) => (error === null ? resolve(port) : reject(error))),
  );
  return server;
}
