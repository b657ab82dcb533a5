// A node of the key-value service, in TypeScript. It builds an in-memory table from the compacted topic `kv`.
//   PUT /colour      stores the body and returns the new version as ETag; 412 if If-Match is not the current version
//   GET /colour      with ?after=VERSION, waits until this node has applied that version
//   DELETE /colour
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { conflictOf } from '@barnabas/client';
import type { BarnabasClient, Table } from '@barnabas/client';
import type { BarnabasError } from '@barnabas/protocol';

export const TOPIC = 'kv';

/** Creates the topic with one partition, so that the versions of all keys are offsets in the same log. */
export async function createTopic(client: BarnabasClient): Promise<void> {
  const configs = { 'cleanup.policy': 'compact', 'key.index.enable': 'true' };
  const creating = client.admin().createTopics([{ name: TOPIC, partitions: 1, configs }]);
  await creating.catch((error: BarnabasError) => {
    if (error.errorName !== 'TOPIC_ALREADY_EXISTS') throw error;
  });
}

export async function makeNode(client: BarnabasClient): Promise<Server> {
  const table = await client.table(TOPIC);
  return createServer((request, response) => {
    handle(table, request, response).catch((error: BarnabasError) => {
      response.writeHead(conflictOf(error) === undefined ? 500 : 412).end(`${error.message}\n`);
    });
  });
}

async function handle(table: Table, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname, searchParams } = new URL(request.url ?? '/', 'http://node');
  const key = decodeURIComponent(pathname.slice(1));
  if (request.method === 'GET') {
    const after = searchParams.get('after');
    if (after !== null) await table.waitFor({ partition: 0, offset: Number(after) });
    const row = table.row(key);
    if (row === undefined) response.writeHead(404).end();
    else response.writeHead(200, { etag: `"${row.offset}"` }).end(row.value);
    return;
  }
  const version = request.headers['if-match'];
  const condition = version === undefined ? undefined : { expectedLastOffset: Number(version.replaceAll('"', '')) };
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const written =
    request.method === 'DELETE'
      ? await table.delete(key, condition)
      : await table.set(key, Buffer.concat(chunks), condition);
  response.writeHead(204, { etag: `"${written.offset}"` }).end();
}
