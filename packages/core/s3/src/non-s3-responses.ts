/**
 * Recognizes responses of a proxy, a login page or another web server at the store's address. The SDK would take them for
 * an empty listing, a stored object, a missing object or an object's content.
 */
import { S3Error } from './errors.js';
import type { HttpRequest } from './transport.js';

export interface ReceivedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

const HTML = /^\s*(<\?xml[^>]*>\s*)?<(!doctype html|html|head|body)\b/i;

/** Throws a retriable S3Error unless an S3 store could have sent the response. */
export function checkIsFromStore(request: HttpRequest, response: ReceivedResponse): void {
  if (!isForeign(request, response)) return;
  const { status, headers } = response;
  throw new S3Error(
    `the response (status ${status}, ${headers['content-type'] ?? 'no content type'}) is not from an S3 store. Check the endpoint, and any proxy in front of ${request.hostname}`,
    true,
  );
}

function isForeign({ method, query = {} }: HttpRequest, { status, headers, body }: ReceivedResponse): boolean {
  const start = body.toString('utf8', 0, 1_024);
  if (status === 404) return !start.includes('<Code>');
  if (status >= 300) return false;
  if ('list-type' in query) return !start.includes('ListBucketResult') && !start.includes('<Error>');
  const type = headers['content-type'] ?? '';
  // Other requests have an XML response or none.
  if (method !== 'GET') return HTML.test(start) || /^\s*[^<\s]/.test(start);
  // An object may itself be a web page.
  if ('x-amz-request-id' in headers || 'x-goog-generation' in headers) return false;
  return type.startsWith('text/html') || (HTML.test(start) && !type.includes('octet-stream'));
}
