import { boolean, defineConfig, key, password, string } from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';

function isPlainUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password: secret, search, hash } = new URL(text);
  return /^https?:$/.test(protocol) && username + secret + search + hash === '';
}

export const consoleConfig = defineConfig(
  {
    'console.enable': key(boolean(), {
      default: null,
      doc: 'Whether the gateway serves the console under /console/ on http.port. If not set, it is enabled when http.host is a loopback address (127.0.0.1, ::1, localhost).',
    }),
    'console.connect.url': key(string({ minLength: 1 }), {
      default: null,
      doc: 'REST URL of the Connect workers whose connectors the console shows. If it is not set, the console uses a worker of this cluster at http://127.0.0.1:8083. For an https:// URL, Node.js must trust the certificate (NODE_EXTRA_CA_CERTS).',
    }),
    'console.connect.basic.auth.user.info': key(password(), {
      default: null,
      sensitive: true,
      doc:
        'Credentials for the Connect workers, as USER:PASSWORD. If the value is a comma-separated list, as in ' +
        'barnabas.sasl.plain.users, the first entry is used.',
    }),
  },
  [
    {
      key: 'console.connect.url',
      holds: ({ 'console.connect.url': url }) => url === null || isPlainUrl(url),
      allowed: 'http://HOST:PORT or https://HOST:PORT, without credentials, a query or a fragment',
    },
    {
      key: 'console.connect.basic.auth.user.info',
      holds: ({ 'console.connect.basic.auth.user.info': login }) => login === null || /^[^:,]+:[^,]/.test(login),
      allowed: 'USER:PASSWORD',
    },
  ],
);

export type ConsoleConfig = ConfigOf<typeof consoleConfig>;
