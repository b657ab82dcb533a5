import {
  boolean,
  defineConfig,
  isLoopback,
  key,
  list,
  long,
  parseUserList,
  password,
  string,
} from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';

function isPlainUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password: secret, search, hash } = new URL(text);
  return /^https?:$/.test(protocol) && username + secret + search + hash === '';
}

/** Codes, tokens and cookies must not cross a network in plaintext. */
function isProtectedUrl(text: string): boolean {
  if (!isPlainUrl(text)) return false;
  const { protocol, hostname } = new URL(text);
  return protocol === 'https:' || isLoopback(hostname.replace(/^\[|\]$/g, ''));
}

/** The end of the redirect URL. */
export const CALLBACK_PATH = '/console/oidc/callback';

export const consoleConfig = defineConfig(
  {
    'console.enable': key(boolean(), {
      default: null,
      doc: 'Whether the gateway serves the console under /console/ on http.port. If not set, it is enabled when http.host is a loopback address (127.0.0.1, ::1, localhost) or console.oidc.issuer.url is set.',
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
    'console.oidc.issuer.url': key(string({ minLength: 1 }), {
      default: null,
      doc: 'Issuer URL of an OpenID Connect provider. Enables single sign-on for the console, which then serves no anonymous users (docs/console.md#single-sign-on).',
    }),
    'console.oidc.client.id': key(string({ minLength: 1 }), {
      default: null,
      doc: 'Client id of the console at the OpenID provider.',
    }),
    'console.oidc.client.secret': key(password(), {
      default: null,
      sensitive: true,
      doc: 'Client secret of the console at the OpenID provider. Omit it for a public client.',
    }),
    'console.oidc.redirect.url': key(string({ minLength: 1 }), {
      default: null,
      doc: `The URL to which the provider returns browsers, as registered there: https://HOST${CALLBACK_PATH}.`,
    }),
    'console.oidc.scopes': key(list(string({ minLength: 1 })), {
      default: ['openid', 'profile', 'email'],
      doc: 'Scopes to request. Some providers return groups only for a scope such as groups.',
    }),
    'console.oidc.sub.claim.name': key(string({ minLength: 1 }), {
      default: 'sub',
      doc: 'The claim that becomes the principal, User:VALUE. Choose one that users cannot change themselves. With email, an address that the provider marks as unverified is rejected.',
    }),
    'console.oidc.groups.claim.name': key(string({ minLength: 1 }), {
      default: 'groups',
      doc: 'The claim that lists the user’s groups, in the ID token or at the UserInfo endpoint. It may be nested, as in realm_access.roles.',
    }),
    'console.oidc.session.secret': key(password(), {
      default: null,
      sensitive: true,
      doc: 'A random string of at least 32 characters that encrypts session cookies. Gateways behind one address need the same value. If not set, sessions end when the gateway restarts.',
    }),
    'console.oidc.session.max.ms': key(long({ min: 1_000 }), {
      default: 3_600_000,
      doc: 'Maximum lifetime of a console session in milliseconds. A session also ends when its ID token expires.',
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
      holds: ({ 'console.connect.basic.auth.user.info': login }) =>
        login === null || Boolean(parseUserList(login)?.[0]?.[1]),
      allowed: 'USER:PASSWORD',
    },
    {
      key: 'console.oidc.issuer.url',
      holds: (config) => {
        const url = config['console.oidc.issuer.url'];
        return url === null ? config['console.oidc.client.id'] === null : isProtectedUrl(url);
      },
      allowed: 'an https:// URL, or an http:// URL on a loopback address; it is required with console.oidc.client.id',
    },
    {
      key: 'console.oidc.client.id',
      holds: (config) => config['console.oidc.issuer.url'] === null || config['console.oidc.client.id'] !== null,
      allowed: 'a client id, because console.oidc.issuer.url is set',
    },
    {
      key: 'console.oidc.redirect.url',
      holds: ({ 'console.oidc.issuer.url': issuer, 'console.oidc.redirect.url': url }) =>
        issuer === null || (url !== null && isProtectedUrl(url) && url.endsWith(CALLBACK_PATH)),
      allowed: `https://HOST${CALLBACK_PATH}, or the same with http:// on a loopback address`,
    },
    {
      key: 'console.oidc.session.secret',
      holds: ({ 'console.oidc.session.secret': secret }) => secret === null || secret.length >= 32,
      allowed: 'at least 32 random characters, such as the output of "openssl rand -base64 32"',
    },
  ],
);

export type ConsoleConfig = ConfigOf<typeof consoleConfig>;
