/** Serves the HTTP sites of an edge on loopback, with a stub in place of the node's gRPC services. */
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { systemTimers } from '@barnabas/common/node';
import type { HttpSite } from '@barnabas/common/node';
import type { LocalServer } from '@barnabas/edge/local-server';

export class SiteServer {
  /** Callers that were admitted and whose connector is not closed yet. */
  openConnectors = 0;
  readonly #server: http.Server;

  /** `service` stands in for the client of every gRPC service. */
  constructor(service: object, sitesOf: (localServer: LocalServer) => readonly HttpSite[]) {
    const admit = async () => {
      this.openConnectors += 1;
      return { channel: { client: () => service }, connector: { close: () => (this.openConnectors -= 1) } };
    };
    const sites = sitesOf({ admit, environment: { timers: systemTimers } } as unknown as LocalServer);
    this.#server = http.createServer((request, response) => {
      const site = sites.find(({ path }) => request.url?.startsWith(path));
      if (site === undefined) response.writeHead(404).end();
      else void site.handle(request, response);
    });
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  async close(): Promise<void> {
    await once(this.#server.close(), 'close');
  }

  /** Rejects if the response breaks off. The error's `text` is the part that arrived. */
  async request(
    method: string,
    path: string,
    body?: string,
    headers: http.OutgoingHttpHeaders = {},
  ): Promise<{ readonly status: number; readonly text: string }> {
    const { port } = this.#server.address() as AddressInfo;
    const request = http.request({ host: '127.0.0.1', port, method, path, headers, agent: false }).end(body);
    const [response] = (await once(request, 'response')) as [http.IncomingMessage];
    let text = '';
    response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
    await once(response, 'end').catch((error: Error) => Promise.reject(Object.assign(error, { text })));
    return { status: response.statusCode ?? 0, text };
  }
}
