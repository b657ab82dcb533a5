// The HTTP API of the warehouse:
//   POST /items/bolt/receive {"quantity": 10}
//   POST /items/bolt/pick {"quantity": 7, "order": "ann-1"}    409 if the stock is insufficient
//   GET /items/bolt    GET /report
import { createServer } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { BarnabasClient } from '@barnabas/client';
import { ValidationError, pick, receive } from './item.js';
import { buildReport } from './report.js';
import type { Warehouse } from './warehouse.js';

export function makeService(client: BarnabasClient, warehouse: Warehouse): Server {
  const handle = async (request: IncomingMessage): Promise<unknown> => {
    const [, resource, id = '', action] = (request.url ?? '').split('/').map(decodeURIComponent);
    if (request.method === 'GET' && resource === 'report') return buildReport(client);
    if (resource !== 'items' || id === '') return undefined;
    if (request.method === 'GET') return (await warehouse.load(id)).item;
    const { quantity, order = '' } = (await readJsonBody(request)) as { quantity: number; order?: string };
    if (!Number.isInteger(quantity) || quantity <= 0) throw new ValidationError('quantity must be a positive integer');
    if (action === 'receive') return warehouse.execute(id, receive(quantity));
    return action === 'pick' ? warehouse.execute(id, pick(quantity, order)) : undefined;
  };
  return createServer((request, response) => {
    const reply = (status: number, body: unknown): void => {
      response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
    };
    handle(request).then(
      (result) => (result === undefined ? reply(404, { error: 'not found' }) : reply(200, result)),
      (error: Error) => reply(error instanceof ValidationError ? 409 : 500, { error: error.message }),
    );
  });
}

async function readJsonBody(request: IncomingMessage): Promise<unknown> {
  let text = '';
  for await (const chunk of request) text += String(chunk);
  try {
    return JSON.parse(text);
  } catch {
    throw new ValidationError('the body is not valid JSON');
  }
}
