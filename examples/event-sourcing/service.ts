// The warehouse over HTTP:
//   POST /items/bolt/receive {"quantity": 10}
//   POST /items/bolt/pick {"quantity": 7, "order": "ann-1"}    409 where there are not as many
//   GET /items/bolt    GET /report
import { createServer } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { BarnabasClient } from '@barnabas/client';
import { Refusal, pick, receive } from './item.js';
import { buildReport } from './report.js';
import type { Warehouse } from './warehouse.js';

export function makeService(client: BarnabasClient, warehouse: Warehouse): Server {
  const answer = async (request: IncomingMessage): Promise<unknown> => {
    const [, place, id = '', action] = (request.url ?? '').split('/').map(decodeURIComponent);
    if (request.method === 'GET' && place === 'report') return buildReport(client);
    if (place !== 'items' || id === '') return undefined;
    if (request.method === 'GET') return (await warehouse.load(id)).item;
    const { quantity, order = '' } = (await bodyOf(request)) as { quantity: number; order?: string };
    if (!Number.isInteger(quantity) || quantity <= 0) throw new Refusal('quantity must be a positive integer');
    if (action === 'receive') return warehouse.execute(id, receive(quantity));
    return action === 'pick' ? warehouse.execute(id, pick(quantity, order)) : undefined;
  };
  return createServer((request, response) => {
    const reply = (status: number, body: unknown): void => {
      response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
    };
    answer(request).then(
      (result) => (result === undefined ? reply(404, { error: 'not found' }) : reply(200, result)),
      (error: Error) => reply(error instanceof Refusal ? 409 : 500, { error: error.message }),
    );
  });
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  let text = '';
  for await (const chunk of request) text += String(chunk);
  try {
    return JSON.parse(text);
  } catch {
    throw new Refusal('the body is not valid JSON');
  }
}
