/**
 * Rejects cross-site browser requests to the gateway. GU1 and GU2 apply to the HTTP records API, and all three rules
 * apply to the console.
 *
 *   GU1  the host name is one of the gateway's own names or is in its certificate (prevents DNS rebinding)
 *   GU2  neither Sec-Fetch-Site nor Origin indicates another site; an external link may only open the page
 *   GU3  a mutation is JSON and has a console-specific header. Browsers send a CORS preflight before such a cross-site
 *        request, and the console never approves it. This also covers browsers that send neither header of GU2.
 */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { BarnabasError } from '@barnabas/protocol';

/** The console sends this header with every request. */
export const CONSOLE_HEADER = 'x-barnabas-console';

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
  checkSite({ headers, socket }: IncomingMessage, isPage = false): void {
    const host = hostOf(headers.host ?? '');
    if (!this.#hosts.has(host) && isIP(host) === 0 && !matchesCertificate(host, socket)) {
      throw forbidden(`Host ${JSON.stringify(host)} is not allowed. Add it to console.allowed.hosts.`);
    }
    const site = headers['sec-fetch-site'];
    const isSameSite = site === undefined || site === 'same-origin' || site === 'none';
    const isLink = isPage && headers['sec-fetch-mode'] === 'navigate';
    const { origin } = headers;
    const isSameOrigin =
      origin === undefined ||
      // An http:// page on the same host is a different origin. Behind a proxy that terminates TLS, this cannot be
      // detected.
      (URL.canParse(origin) &&
        new URL(origin).host === headers.host &&
        !(origin.startsWith('http:') && (socket as Partial<TLSSocket>).encrypted === true));
    if (!(isSameSite || isLink) || !isSameOrigin) throw forbidden('Cross-origin requests are not allowed');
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
