/** A load for the worker thread: concurrent OTLP exports and schemas of the shapes that take the most memory. */
import { request as httpRequest } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { times } from './crowd.js';
import type { Run } from './loads.js';

const LOAD_MS = 30_000;
/** A node that is short of memory closes the connection of a client that sends too slowly. */
const CLOSED = 0;

function post(url: string, body: Buffer): Promise<number> {
  return new Promise((resolve) => {
    httpRequest(url, { method: 'POST', headers: { 'content-type': 'application/json' } })
      .on('response', (response) => resolve(response.resume().statusCode ?? CLOSED))
      .on('error', () => resolve(CLOSED))
      .end(body);
  });
}

function logs(attribute: string, records: number): string {
  const record = `{"attributes":[${new Array(10_000).fill(attribute)}]}`;
  return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[${new Array(records).fill(record)}]}]}]}`;
}

function schema(): string {
  const messages = Array.from({ length: 25_000 }, (_, index) => `message M${index}{M0 f=1;}`);
  return JSON.stringify({ schemaType: 'PROTOBUF', schema: `syntax="proto3";${messages.join('')}` });
}

export async function conversions({ http, scale, check }: Run): Promise<void> {
  const requests = [
    ['/v1/logs', Buffer.from(logs('{"key":"a","value":{"intValue":1}}', 46))],
    ['/v1/logs', Buffer.from(logs('{}', 99))],
    ['/subjects/large/versions', Buffer.from(schema())],
  ] as const;
  const clients = Math.ceil(8 * scale);
  const endMs = performance.now() + LOAD_MS;
  const statuses = new Map<number, number>();
  const send = async ([path, body]: (typeof requests)[number]): Promise<void> => {
    while (performance.now() < endMs) {
      const status = await post(http + path, body);
      statuses.set(status, (statuses.get(status) ?? 0) + 1);
      if (status !== 200) await sleep(3_000);
    }
  };
  await Promise.all(requests.map((request) => times(clients, clients, () => send(request))));
  // As JSON, the largest exports exceed the size limit of a produce request.
  check(
    [...statuses.keys()].every((status) => [CLOSED, 200, 413, 429, 503, 504].includes(status)),
    `the responses were ${[...statuses].map(([status, count]) => `${count} of status ${status}`).join(', ')}`,
  );
  // On a slow machine, every request of the crowd may time out.
  const alone = [
    await post(`${http}/v1/logs`, Buffer.from(logs('{"key":"a"}', 20))),
    await post(http + requests[2][0], requests[2][1]),
  ];
  check(
    alone.every((status) => status === 200),
    `afterwards a large export and schema got status ${alone.join(' and ')}`,
  );
}
