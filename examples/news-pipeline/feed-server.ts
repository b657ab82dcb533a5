// A sample web server with an RSS feed for each newspaper (/FEED.xml) and a page for each article.
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { ARTICLES, FEEDS } from './articles.js';

export class FeedServer {
  /** The number of articles published so far. */
  published = 0;
  readonly #server: Server;

  constructor() {
    this.#server = createServer((request, response) => {
      const { pathname } = new URL(request.url ?? '/', this.address);
      const body = this.#feed(pathname) ?? this.#page(pathname);
      response.writeHead(body === undefined ? 404 : 200, { 'content-type': 'text/xml; charset=utf-8' }).end(body);
    });
  }

  get address(): string {
    const address = this.#server.address();
    return `http://127.0.0.1:${address !== null && typeof address === 'object' ? address.port : 0}`;
  }

  get feeds(): readonly string[] {
    return Object.keys(FEEDS).map((feed) => `${this.address}/${feed}.xml`);
  }

  listen(): Promise<void> {
    return new Promise((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #feed(pathname: string): string | undefined {
    const feed = pathname.slice(1, -'.xml'.length);
    const subjects = pathname.endsWith('.xml') ? FEEDS[feed] : undefined;
    if (subjects === undefined) return undefined;
    const items = ARTICLES.slice(0, this.published).flatMap(({ subject, title }, id) =>
      subjects.includes(subject)
        ? [`<item><title>${title}</title><category>${subject}</category><link>${this.#link(id, feed)}</link></item>`]
        : [],
    );
    return `<?xml version="1.0"?><rss version="2.0"><channel><title>${feed}</title>${items.join('')}</channel></rss>`;
  }

  /** Each feed adds its own tracking parameters to the link. */
  #link(id: number, feed: string): string {
    return `${this.address}/articles/${id}?utm_source=${feed}&amp;utm_medium=rss`;
  }

  #page(pathname: string): string | undefined {
    const id = /^\/articles\/(\d+)$/.exec(pathname)?.[1];
    return id === undefined ? undefined : ARTICLES[Number(id)]?.html;
  }
}
