/** Parses the URL of a push target. Pure. */
import { BarnabasError } from '@barnabas/protocol';
import type { Endpoint } from './destinations.js';

export interface TargetUrl extends Endpoint {
  readonly protocol: 'http' | 'grpc';
  readonly isTls: boolean;
  /** The host and port as the Host header has them. */
  readonly authority: string;
  /** The path and the query. */
  readonly path: string;
}

const MAX_URL_LENGTH = 2_048;

/** Throws INVALID_REQUEST. The message never repeats the URL, which may hold a secret. */
export function parseTargetUrl(text: string): TargetUrl {
  const invalid = (problem: string): BarnabasError =>
    new BarnabasError('INVALID_REQUEST', `The target's URL ${problem}.`);
  const [, scheme, tls = '', rest = ''] = /^(http|grpc)(s?):\/\/([^/].*)$/is.exec(text) ?? [];
  if (scheme === undefined) throw invalid('must start with http://, https://, grpc:// or grpcs://, followed by a host');
  if (text.length > MAX_URL_LENGTH) throw invalid(`is longer than ${MAX_URL_LENGTH} characters`);
  if (/[\s\\#\p{Cc}]/u.test(rest)) throw invalid('contains whitespace, "\\" or "#". Percent-encode them');
  // Only for HTTP does the parser normalize hosts such as 0x7f.1 and 2130706433.
  const asHttp = `http${tls}://${rest}`;
  if (!URL.canParse(asHttp)) throw invalid('has an invalid host or port');
  const url = new URL(asHttp);
  if (url.username !== '' || url.password !== '')
    throw invalid("must not contain credentials. Verify the delivery's signature, or use mutual TLS");
  if (url.port === '0') throw invalid('has port 0');
  const isTls = tls !== '';
  return {
    protocol: scheme.toLowerCase() === 'grpc' ? 'grpc' : 'http',
    isTls,
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: url.port === '' ? (isTls ? 443 : 80) : Number(url.port),
    authority: url.host,
    path: url.pathname + url.search,
  };
}
