/** Produces one record a second with only the pod's service account token, and prints each outcome as a line of JSON. */
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient, BarnabasError } from '@barnabas/client';

export interface TokenWrite {
  readonly timeMs: number;
  /** The expiry time of the token that was in the file. */
  readonly expiresMs: number;
  readonly error?: string | undefined;
}

const { GATEWAY = '', TOPIC = '' } = process.env;
const TOKEN_FILE = '/etc/identity/token';

async function main(): Promise<void> {
  const security = {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': '/etc/trust/ca.crt',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': `file:${TOKEN_FILE}`,
  };
  const producer = new BarnabasClient({ bootstrap: `${GATEWAY}:7600`, security }).producer();
  for (;;) {
    const [, claims = ''] = fs.readFileSync(TOKEN_FILE, 'utf8').split('.');
    const { exp } = JSON.parse(Buffer.from(claims, 'base64url').toString()) as { exp: number };
    const timeMs = Date.now();
    const error = await producer.send({ topic: TOPIC, value: String(timeMs) }).then(
      () => undefined,
      (cause: unknown) => (cause instanceof BarnabasError ? `${cause.errorName}: ${cause.message}` : String(cause)),
    );
    console.log(JSON.stringify({ timeMs, expiresMs: exp * 1_000, error } satisfies TokenWrite));
    await sleep(1_000);
  }
}

void main();
