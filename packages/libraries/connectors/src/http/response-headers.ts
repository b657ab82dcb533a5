/** Reads the response headers that shape the next request: cache validators and the link to the next page. Pure. */

/** Returns a response's validators, which apply only to the URL that it came from (RFC 9110, 8.8). */
export function validatorsOf(headers: Headers): Readonly<Record<string, string>> {
  if (/\bno-store\b/i.test(headers.get('cache-control') ?? '')) return {};
  const etag = headers.get('etag');
  if (etag !== null) return { 'if-none-match': etag };
  const modified = headers.get('last-modified');
  if (modified === null) return {};
  // A resource modified in the same second as the response may change again without getting a new date.
  const isSettled = Date.parse(headers.get('date') ?? '') - Date.parse(modified) >= 1_000;
  return isSettled ? { 'if-modified-since': modified } : {};
}

const VALUE = /"(?:[^"\\]|\\.)*"|[^\s;,"]*/.source;
const LINK = new RegExp(`<([^>]*)>((?:\\s*;\\s*[^\\s=;,]+(?:\\s*=\\s*(?:${VALUE}))?)*)`, 'g');
const PARAMETER = new RegExp(`;\\s*([^\\s=;,]+)\\s*=\\s*(${VALUE})`, 'g');

/** Returns the URL in `Link: <…>; rel="next"` (RFC 8288). */
export function nextLink(headers: Headers): string | undefined {
  for (const [, address, parameters = ''] of (headers.get('link') ?? '').matchAll(LINK)) {
    const all = [...parameters.matchAll(PARAMETER)].map(([, name = '', value = '']) => [
      name.toLowerCase(),
      value.replace(/^"|"$/g, ''),
    ]);
    const find = (wanted: string): string | undefined => all.find(([name]) => name === wanted)?.[1];
    // A link with an anchor belongs to another document.
    if (find('anchor') === undefined && find('rel')?.toLowerCase().split(/\s+/).includes('next') === true)
      return address;
  }
  return undefined;
}
