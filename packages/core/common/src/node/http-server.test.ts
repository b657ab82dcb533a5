import { startHttpServer } from './http-server.js';
import type { HttpServer } from './http-server.js';

let server: HttpServer | undefined;
afterEach(() => server?.close());

test('the HTTP server serves liveness, readiness and metrics, and rejects other paths and methods', async () => {
  let reason: string | undefined = 'starting';
  const metricsPage = { contentType: 'text/plain', expose: async () => 'a 1\n' };
  server = await startHttpServer({ host: '127.0.0.1', port: 0, notReady: () => reason, metricsPage });
  const request = async (path: string, method = 'GET') => {
    const response = await fetch(`http://127.0.0.1:${server?.port}${path}`, { method });
    return [response.status, await response.text()];
  };
  expect(await request('/livez')).toEqual([200, '{"status":"live"}']);
  expect(await request('/readyz')).toEqual([503, '{"status":"not ready","reason":"starting"}']);
  reason = undefined;
  expect(await request('/healthz?verbose')).toEqual([200, '{"status":"ready"}']);
  expect(await request('/readyz', 'HEAD')).toEqual([200, '']);
  expect(await request('/metrics')).toEqual([200, 'a 1\n']);
  expect(await request('/metrics', 'POST')).toEqual([405, '{"message":"Method POST is not allowed"}']);
  expect((await request('/other'))[0]).toBe(404);
});
