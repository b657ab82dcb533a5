/** How the load's user connects, and how the suite reaches a program in its pod. */
import http from 'node:http';
import { BarnabasClient } from '@barnabas/client';

const { PASSWORD = '', CONTROL_PORT = '' } = process.env;
export const CA_FILE = '/etc/trust/ca.crt';
export const BASIC_AUTHORIZATION = `Basic ${Buffer.from(`load:${PASSWORD}`).toString('base64')}`;

/** The client has the default timeouts. */
export function connect(host: string, options: { route?: 'bootstrap' } = {}): BarnabasClient {
  const security = {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': CA_FILE,
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.username': 'load',
    'sasl.password': PASSWORD,
  };
  return new BarnabasClient({ bootstrap: `${host}:7600`, security, ...options });
}

/** Responds to each request with JSON, and prints the line that the suite waits for. */
export function serveReports(respond: (query: URLSearchParams) => Promise<unknown>): void {
  const server = http.createServer((request, response) => {
    respond(new URL(request.url ?? '', 'http://localhost').searchParams).then(
      (body) => response.end(JSON.stringify(body)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  server.listen(Number(CONTROL_PORT), '127.0.0.1', () => console.log('Running'));
}
