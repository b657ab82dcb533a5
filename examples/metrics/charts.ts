// Serves the page with the charts (GET /) and the server-sent events that update it (GET /events).
import { createServer } from 'node:http';
import type { Server, ServerResponse } from 'node:http';
import type { Minute } from './sample.js';

export type Update =
  | { readonly service: string; readonly start: number; readonly minute: Minute }
  | { readonly service: string; readonly alert: string };

/** The number of recent updates that are replayed to a newly opened page. */
const MAX_REPLAYED_UPDATES = 500;

export class Charts {
  readonly server: Server;
  readonly #pages = new Set<ServerResponse>();
  readonly #newest = new Map<string, Update>();

  constructor() {
    this.server = createServer((request, response) => {
      if (request.url !== '/events') {
        response.writeHead(request.url === '/' ? 200 : 404, { 'content-type': 'text/html; charset=utf-8' });
        response.end(request.url === '/' ? PAGE : 'not found');
        return;
      }
      response.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' });
      for (const update of this.#newest.values()) response.write(event(update));
      this.#pages.add(response);
      response.once('close', () => this.#pages.delete(response));
    });
  }

  show(update: Update): void {
    const id = 'alert' in update ? update.service : `${update.service}@${update.start}`;
    this.#newest.delete(id);
    this.#newest.set(id, update);
    for (const oldest of this.#newest.keys()) {
      if (this.#newest.size <= MAX_REPLAYED_UPDATES) break;
      this.#newest.delete(oldest);
    }
    for (const page of this.#pages) page.write(event(update));
  }

  close(): void {
    this.server.close();
    this.server.closeAllConnections();
  }
}

const event = (update: Update): string => `data: ${JSON.stringify(update)}\n\n`;

const PAGE = `<!doctype html>
<title>Requests per minute by service</title>
<style>
  body { font: 15px system-ui; margin: 2rem; max-width: 60rem }
  section { display: inline-block; margin: 0 2rem 1rem 0 }
  svg { width: 26rem; height: 7rem; border-bottom: 1px solid #999 }
  rect { fill: #4a7fb5 } rect.errors { fill: #c0392b }
  .alert { color: #c0392b; font-weight: 600 }
</style>
<h1>Requests per minute by service</h1>
<p>Failed requests are shown in red.</p>
<main></main>
<script>
  const services = new Map();
  const serviceView = (name) => {
    if (services.has(name)) return services.get(name);
    const section = document.createElement('section');
    section.innerHTML = '<h2></h2><div class=alert></div><svg preserveAspectRatio=none></svg><div class=now></div>';
    section.querySelector('h2').textContent = name;
    document.querySelector('main').append(section);
    services.set(name, { section, minutes: new Map() });
    return services.get(name);
  };
  new EventSource('/events').onmessage = ({ data }) => {
    const { service, start, minute, alert } = JSON.parse(data);
    const { section, minutes } = serviceView(service);
    if (alert !== undefined) {
      section.querySelector('.alert').textContent = alert;
      return;
    }
    minutes.set(start, minute);
    const shown = [...minutes].sort(([a], [b]) => a - b).slice(-30);
    const max = Math.max(...shown.map(([, { requests }]) => requests), 1);
    const bar = (kind, at, height) =>
      '<rect class=' + kind + ' x=' + at * 10 + ' width=9 y=' + (100 - height) + ' height=' + height + ' />';
    const svg = section.querySelector('svg');
    svg.setAttribute('viewBox', '0 0 300 100');
    svg.innerHTML = shown.map(([, { requests, errors }], at) =>
      bar('requests', at, (100 * requests) / max) + bar('errors', at, (100 * errors) / max)).join('');
    const { cpuPercent, memoryMb, requests } = shown.at(-1)[1];
    section.querySelector('.now').textContent =
      requests + ' requests this minute, CPU ' + cpuPercent.toFixed(1) + ' %, memory ' + memoryMb.toFixed(0) + ' MB';
  };
</script>
`;
