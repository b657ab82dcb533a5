import { once } from 'node:events';
import { connect } from 'node:net';
import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { Kafka, logLevel } from 'kafkajs';
import type { RunningServer } from '../types.js';
import { isKafkaRequest } from './reject-kafka-clients.js';
import { serve } from './server.js';

describe('a Kafka client on a gRPC port', () => {
  let server: RunningServer;
  let warnings: [string, unknown][];

  beforeEach(async () => {
    warnings = [];
    const logger: Logger = { ...silentLogger, warn: (message, fields) => void warnings.push([message, fields]) };
    server = await serve({ listen: { host: '127.0.0.1', port: 0 }, services: [], logger });
  });

  afterEach(() => server.stop(0));

  test('disconnects a Kafka client from a gRPC port, and logs one warning with the remedy', async () => {
    const brokers = [`127.0.0.1:${server.port}`];
    for (let round = 0; round < 2; round++) {
      const options = { brokers, logLevel: logLevel.NOTHING, retry: { retries: 0 }, connectionTimeout: 30_000 };
      const admin = new Kafka(options).admin();
      await expect(admin.connect()).rejects.toThrow(/[Cc]losed|ECONNRESET/);
      await admin.disconnect();
    }
    expect(warnings).toEqual([
      [
        expect.stringContaining('this port serves gRPC'),
        {
          host: '127.0.0.1',
          apiKey: 18,
          apiVersion: expect.any(Number),
          action: expect.stringContaining('kafka.listener'),
        },
      ],
    ]);
  });

  test('Kafka client detection does not affect a gRPC client whose preface arrives in several packets', async () => {
    const socket = connect({ port: server.port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    socket.write('PRI');
    await new Promise((resolve) => setImmediate(resolve));
    // The rest of the preface, and empty SETTINGS.
    socket.write(
      Buffer.concat([Buffer.from(' * HTTP/2.0\r\n\r\nSM\r\n\r\n'), Buffer.from('000000040000000000', 'hex')]),
    );
    const [response] = (await once(socket, 'data')) as [Buffer];
    expect(response.readUInt8(3)).toBe(4);
    expect(warnings).toEqual([]);
    socket.destroy();
  });

  test('a connection that ends without sending data is closed', async () => {
    const socket = connect(server.port, '127.0.0.1');
    const closed = once(socket, 'close');
    socket.resume().end();
    await closed;
  });

  test('a silent connection does not delay server shutdown', async () => {
    const socket = connect(server.port, '127.0.0.1');
    await once(socket, 'connect');
    const closed = once(socket, 'close');
    await server.stop(60_000);
    await closed;
  });
});

test.each([
  ['ApiVersions of a Java client', '0000003400120003', true],
  ['Metadata of an old client', '0000001500030000', true],
  ["HTTP/2's preface", Buffer.from('PRI * HTTP/2.0\r\n').toString('hex'), false],
  ['HTTP/1', Buffer.from('GET / HTTP/1.1\r\n').toString('hex'), false],
  ['TLS', '1603010200010001', false],
  ['too few bytes', '00000034', false],
])('detects whether the first bytes are a Kafka request: %s', (_what, bytes, expected) => {
  expect(isKafkaRequest(Buffer.from(bytes, 'hex'))).toBe(expected);
});
