/**
 * Rejects cross-site browser requests to the gateway. GU1 and GU2 apply to the HTTP records API, and all three rules
 * apply to the console.
 *
 *   GU1  the host name is one of the gateway's own names or is in its certificate (prevents DNS rebinding)
 *   GU2  neither Sec-Fetch-Site nor Origin indicates another site; an external link may only open the page
 *   GU3  a mutation is JSON and has a console-specific header. Browsers send a CORS preflight before such a cross-site
 *        request, and the console never approves it. This also covers browsers that send neither header of GU2.
 *
 * A proxy may replace the Host header, as nginx does by default. Origin then differs from Host, so GU1 applies to Origin
 * too, and the browser must confirm that the request is same-origin.
 */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isLoopback } from '@barnabas/common/config';
import { BarnabasError } from '@barnabas/protocol';

/** The console sends this header with every request. */
export const CONSOLE_HEADER = 'x-barnabas-console';

const CROSS_ORIGIN = 'Cross-origin requests are not allowed';

export class OriginGuard {
  readonly #hosts: ReadonlySet<string>;

  /** The host names that browsers may use, in addition to IP addresses and localhost. */
  constructor(hosts: readonly string[]) {
    this.#hosts = new Set(['localhost', ...hosts.map((host) => host.toLowerCase())]);
  }

  check(request: IncomingMessage, isPage: boolean): void {
    this.checkSite(request, isPage);
    const { method, headers } = request;
    if (method !== 'POST') return;
    const isJson = /^application\/json\s*(;|$)/i.test(headers['content-type'] ?? '');
    if (!isJson || headers[CONSOLE_HEADER] === undefined) {
      throw forbidden(
        `A request that makes changes requires the headers "content-type: application/json" and "${CONSOLE_HEADER}: 1"`,
      );
    }
  }

  /** GU1 and GU2. */
  checkSite(request: IncomingMessage, isPage = false): void {
    const { headers, socket } = request;
    this.#checkHost(hostOf(headers.host ?? ''), socket);
    const site = headers['sec-fetch-site'];
    const isSameSite = site === undefined || site === 'same-origin' || site === 'none';
    const isLink = isPage && headers['sec-fetch-mode'] === 'navigate';
    if (!isSameSite && !isLink) throw forbidden(CROSS_ORIGIN);
    // The page's files contain no data, and must load so that the page can name a missing setting.
    if (!isPage && headers.origin !== undefined) this.#checkOrigin(headers.origin, request);
  }

  #checkHost(host: string, socket: Socket): void {
    if (this.#hosts.has(host) || isIP(host) !== 0 || matchesCertificate(host, socket)) return;
    throw forbidden(`Host ${JSON.stringify(host)} is not allowed. Add it to console.allowed.hosts.`);
  }

  #checkOrigin(text: string, { headers, socket }: IncomingMessage): void {
    if (!URL.canParse(text)) throw forbidden(CROSS_ORIGIN);
    const origin = new URL(text);
    const name = hostOf(origin.host);
    if (headers['sec-fetch-site'] === 'same-origin') {
      this.#checkHost(name, socket);
      return;
    }
    // An http:// page on the same host is a different origin. Behind a proxy that terminates TLS, this cannot be
    // detected.
    if (origin.protocol === 'http:' && (socket as Partial<TLSSocket>).encrypted === true)
      throw forbidden(`${CROSS_ORIGIN}. The gateway uses TLS, so a proxy in front of it must use https:// too.`);
    if (origin.host === headers.host) return;
    // Over plain HTTP, browsers send Sec-Fetch-Site only to loopback addresses. The header of GU3 takes its place.
    const isConfirmed = headers[CONSOLE_HEADER] !== undefined && !isLoopback(name);
    if (isConfirmed && this.#hosts.has(name)) return;
    const remedy = isConfirmed
      ? `add ${JSON.stringify(name)} to console.allowed.hosts`
      : 'make it forward the Host header (nginx: "proxy_set_header Host $http_host;")';
    throw forbidden(`${CROSS_ORIGIN}. If ${origin.origin} is your proxy, ${remedy}.`);
  }
}

/** Requires an exact match: the owner of another name under the same wildcard could point that name at this server. */
function matchesCertificate(host: string, socket: Socket): boolean {
  const { encrypted } = socket as Partial<TLSSocket>;
  const certificate = encrypted === true ? (socket as TLSSocket).getX509Certificate() : undefined;
  return certificate?.checkHost(host, { subject: 'never', wildcards: false }) !== undefined;
}

/** Lower case, without port and brackets. */
function hostOf(header: string): string {
  return header
    .replace(/:\d+$/, '')
    .replace(/^\[|\]$/g, '')
    .toLowerCase();
}

function forbidden(message: string): BarnabasError {
  return new BarnabasError('CLUSTER_AUTHORIZATION_FAILED', message);
}
