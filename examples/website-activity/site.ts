// The web server: it serves the pages, the endpoint that receives their events, and the live counts.
import { createServer } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { BarnabasClient } from '@barnabas/client';
import type { BarnabasError } from '@barnabas/protocol';
import { LiveCounts } from './counts.js';
import { TOPICS, readEvent } from './events.js';
import { pageAt } from './pages.js';

const MAX_EVENT_BYTES = 2_000;

export interface Site {
  readonly server: Server;
  readonly counts: LiveCounts;
}

export async function openSite(client: BarnabasClient): Promise<Site> {
  for (const name of Object.values(TOPICS)) {
    await client
      .admin()
      .createTopics([{ name, partitions: 3 }])
      .catch((error: BarnabasError) => {
        if (error.errorName !== 'TOPIC_ALREADY_EXISTS') throw error;
      });
  }
  const producer = client.producer();
  const counts = await LiveCounts.start(client);

  const receive = async (request: IncomingMessage): Promise<number> => {
    let text = '';
    for await (const chunk of request) {
      text += String(chunk);
      if (text.length > MAX_EVENT_BYTES) return 413;
    }
    const event = readEvent(text);
    if (event === undefined) return 400;
    const value = JSON.stringify({ ...event, time: new Date().toISOString() });
    await producer.send({ topic: TOPICS[event.type], key: event.visitor, value });
    return 204;
  };

  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost');
    if (request.method === 'POST' && pathname === '/events') {
      receive(request).then(
        (status) => response.writeHead(status).end(),
        () => response.writeHead(503).end(),
      );
      return;
    }
    if (pathname === '/counts') {
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify(counts.top()));
      return;
    }
    const page = pageAt(pathname, searchParams.get('q') ?? '');
    response.writeHead(page === undefined ? 404 : 200, { 'content-type': 'text/html; charset=utf-8' }).end(page);
  });
  return { server, counts };
}
