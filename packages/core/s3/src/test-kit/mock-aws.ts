/** One HTTP server on loopback that stands in for S3, STS and the credential endpoints of containers and instances. */
import { createServer } from 'node:http';
import type { IncomingHttpHeaders, Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface Received {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** `stall`: sends the headers and never the body. */
export type Reply = readonly [status: number, body?: string, headers?: Readonly<Record<string, string>>] | 'stall';

export const errorXml = (code: string): string => `<Error><Code>${code}</Code><Message>because</Message></Error>`;

export class MockAws {
  readonly requests: Received[] = [];
  /** Undefined: 200 with an ETag and no body. */
  reply: (request: Received) => Reply | undefined = () => undefined;
  readonly #server: Server = createServer((request, response) => {
    void buffer(request).then((body) => {
      const { method = '', url = '', headers } = request;
      const received = { method, url: new URL(url, 'http://mock'), headers, body };
      this.requests.push(received);
      const reply = this.reply(received) ?? [200, '', { etag: '"tag"' }];
      if (reply === 'stall') response.writeHead(200, { 'content-length': '1' }).flushHeaders();
      else response.writeHead(reply[0], reply[2]).end(reply[1]);
    });
  });

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async start(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** Removes the developer's own AWS settings, and disables the instance metadata service. */
export function isolateFromAws(): void {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) Reflect.deleteProperty(process.env, name);
  const missing = '/nonexistent/aws';
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: missing,
    AWS_SHARED_CREDENTIALS_FILE: missing,
  });
}
