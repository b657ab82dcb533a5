import { EventEmitter, once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { InvariantError } from '../assert.js';
import { silentLogger } from '../logger.js';
import { ConnectionGuard } from './connection-guard.js';
import { startHttpServer } from './http-server.js';

const bug = new TypeError('a bug');
const throwBug = (): never => {
  throw bug;
};

test.each<[string, () => Server]>([
  ['a connection listener', () => createServer(throwBug)],
  ['a data listener', () => createServer((socket: Socket) => socket.on('data', throwBug))],
  ['a request listener', () => createHttpServer(throwBug)],
  ['a listener for the end of a request', () => createHttpServer((request) => request.resume().on('end', throwBug))],
])('an exception in %s closes the connection and is logged', async (_, create) => {
  const error = jest.fn();
  const server = new ConnectionGuard({ error }).protect(create());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => undefined);
  client.resume().write('GET / HTTP/1.1\r\nhost: localhost\r\n\r\n');
  await new Promise((resolve) => client.once('close', resolve));
  await once(server.close(), 'close');
  expect(error.mock.calls).toMatchObject([[expect.any(String), { error: bug, address: '127.0.0.1' }]]);
});

test('the connection guard does not catch an invariant violation', () => {
  const server = new ConnectionGuard(silentLogger).protect(new EventEmitter());
  server.on('connection', () => {
    throw new InvariantError('broken');
  });
  expect(() => server.emit('connection', new PassThrough())).toThrow(InvariantError);
});

test('an HTTP handler that throws causes status 500 with the cause', async () => {
  const server = await startHttpServer({ host: '127.0.0.1', port: 0, notReady: throwBug, metricsPage: undefined });
  const response = await fetch(`http://127.0.0.1:${server.port}/readyz`);
  const text = await response.text();
  await server.close();
  expect([response.status, text]).toEqual([500, expect.stringContaining('a bug')]);
});
