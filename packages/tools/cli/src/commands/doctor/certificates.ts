/** Reads the certificates that nodes present, and checks them for problems. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { DAY_MS } from '@barnabas/common';
import { connectTls } from '@barnabas/common/trust';
import { expiryOf } from '@barnabas/common/client-certificate';
import type { Finding } from '@barnabas/client/health';

export interface PresentedCertificate {
  readonly validFromMs: number;
  readonly validToMs: number;
  /** Why the certificate is not valid for the node's host name, or undefined if it is. */
  readonly wrongName: string | undefined;
}

const CONNECT_TIMEOUT_MS = 5_000;
/** The same threshold as the BarnabasCertificateExpires alert. */
const MIN_VALIDITY_DAYS = 14;

/** Fetches a server's certificate without verifying its CA, which clients do. Rejects with an error that has a code. */
export function certificateOf(address: string, signal?: AbortSignal): Promise<PresentedCertificate> {
  const index = address.lastIndexOf(':');
  const host = address.slice(0, index).replace(/^\[(.*)\]$/, '$1');
  const servername = isIP(host) === 0 ? { servername: host } : {};
  const port = Number(address.slice(index + 1));
  return new Promise((resolve, reject) => {
    const socket = connectTls({ host, port, ...servername, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
    const end = (settle: () => void) => {
      socket.destroy();
      settle();
    };
    socket.setTimeout(CONNECT_TIMEOUT_MS, () =>
      end(() => reject(Object.assign(new Error('no response'), { code: 'ETIMEDOUT' }))),
    );
    signal?.addEventListener('abort', () => end(() => reject(signal.reason as Error)));
    socket.once('error', (error) => end(() => reject(error)));
    socket.once('secureConnect', () => {
      const shown = socket.getPeerCertificate(true);
      const [validFromMs, validToMs] = [Date.parse(shown.valid_from), expiryOf(shown, Date.now()) ?? Number.NaN];
      end(() => resolve({ validFromMs, validToMs, wrongName: checkServerIdentity(host, shown)?.message }));
    });
  });
}

export function checkCertificate(
  name: string,
  address: string,
  { validFromMs, validToMs, wrongName }: PresentedCertificate,
  nowMs: number,
): readonly Finding[] {
  const items = [address];
  const days = Math.floor((validToMs - nowMs) / DAY_MS);
  const remedy = 'write a new certificate to the ssl.keystore.location file; nodes reload it automatically';
  const findingOf = (severity: Finding['severity'], text: string, what = remedy): Finding => ({
    check: 'certificates',
    severity,
    text,
    advice: what,
    items,
  });
  const findings: Finding[] = [];
  if (nowMs < validFromMs) {
    const when = new Date(validFromMs).toISOString();
    findings.push(
      findingOf(
        'critical',
        `the certificate of ${name} is not valid until ${when}`,
        'synchronize both clocks with NTP',
      ),
    );
  } else if (nowMs >= validToMs) findings.push(findingOf('critical', `the certificate of ${name} has expired`));
  else if (days < MIN_VALIDITY_DAYS)
    findings.push(findingOf('warning', `the certificate of ${name} expires in ${days} days`));
  if (wrongName !== undefined) {
    const text = `the certificate of ${name} is not valid for ${address}: ${wrongName}`;
    findings.push(
      findingOf('critical', text, "issue a certificate for this name, or correct the node's advertised.listeners"),
    );
  }
  return findings;
}
