// A minimal parser for the RSS 2.0 feeds and HTML pages of this example.
export interface FeedItem {
  readonly title: string;
  readonly subject: string;
  readonly link: string;
}

export function parseFeed(xml: string): readonly FeedItem[] {
  return [...xml.matchAll(/<item>(.*?)<\/item>/gs)].map(([, item = '']) => {
    const field = (name: string) => plainText(new RegExp(`<${name}>(.*?)</${name}>`, 's').exec(item)?.[1] ?? '');
    return { title: field('title'), subject: field('category'), link: field('link') };
  });
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'", nbsp: ' ' };

/** Extracts the text of a page, without scripts, styles and markup. */
export function plainText(html: string): string {
  return html
    .replace(/<(script|style)\b.*?<\/\1>/gs, ' ')
    .replace(/<[^>]*>/g, ' ')
    .replace(/&(\w+);/g, (entity, name: string) => ENTITIES[name] ?? entity)
    .replace(/\s+/g, ' ')
    .trim();
}

/** Removes tracking parameters, so that all feeds yield the same URL for a page. */
export function withoutTracking(link: string): string {
  const url = new URL(link);
  for (const name of [...url.searchParams.keys()]) if (name.startsWith('utm_')) url.searchParams.delete(name);
  return url.toString();
}
