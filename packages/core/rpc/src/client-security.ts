/**
 * Configures a client's encryption and authentication from Kafka's client keys: `security.protocol`, `ssl.*` (PEM only)
 * and `sasl.*`. The TypeScript client and the command line's profiles use the same settings.
 *
 * Every call carries credentials in `authorization`: PLAIN as `Basic`, and OAUTHBEARER as `Bearer`. SCRAM and GSSAPI
 * authenticate first, and then send the issued token as `Bearer`.
 */
import { messageOf } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { readTextFile } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';
import { loginOf, parseJaas } from './sasl/jaas.js';
import { clientCredentialsLogin } from './sasl/oauth-client.js';
import type { ClientCredentials } from './sasl/oauth-client.js';
import { basicCredentials } from './sasl/plain.js';
import { kerberosLogin, scramLogin } from './sasl/token-login.js';
import { CertificateStore } from './tls/certificate-store.js';
import type { CertificateSources } from './tls/certificate-store.js';
import { CIPHER_SUITES, TLS_VERSIONS, tlsRange } from './tls/cipher-suites.js';
import type { ChannelTls } from './tls/credentials.js';
import type { ClientInterceptor } from './types.js';

const KEYS = [
  'security.protocol',
  'ssl.keystore.type',
  'ssl.keystore.location',
  'ssl.keystore.certificate.chain',
  'ssl.keystore.key',
  'ssl.key.password',
  'ssl.truststore.type',
  'ssl.truststore.location',
  'ssl.truststore.certificates',
  'ssl.enabled.protocols',
  'ssl.cipher.suites',
  'ssl.endpoint.identification.algorithm',
  'sasl.mechanism',
  'sasl.username',
  'sasl.password',
  'sasl.jaas.config',
  'sasl.oauthbearer.token.endpoint.url',
  'sasl.oauthbearer.client.credentials.client.id',
  'sasl.oauthbearer.client.credentials.client.secret',
  'sasl.oauthbearer.scope',
  'sasl.oauthbearer.header.urlencode',
  'sasl.kerberos.service.name',
] as const;

/** Values are strings, as in a properties file. Defaults match Kafka's. */
export type SecuritySettings = Partial<Record<(typeof KEYS)[number], string>>;

export interface ClientSecurity {
  /** Undefined for plaintext. */
  readonly tls: ChannelTls | undefined;
  readonly interceptors: readonly ClientInterceptor[];
  /** Uses the credentials and certificates of these settings for new calls and connections. */
  renew(settings: SecuritySettings): void;
  /** Stops watching the certificate files. */
  close(): void;
}

/** Interval at which a token file is reread. */
const TOKEN_REFRESH_MS = 10_000;

/** Throws INVALID_CONFIG, whose message contains no secrets. */
export function clientSecurity(settings: SecuritySettings, options: { readonly logger?: Logger } = {}): ClientSecurity {
  const unknown = Object.keys(settings).find((name) => !KEYS.some((key) => key === name));
  if (unknown !== undefined)
    throw illegal(`${unknown} is not a client security setting. Valid settings: ${KEYS.join(', ')}`);
  const protocol = (settings['security.protocol'] ?? 'PLAINTEXT').toUpperCase();
  if (!['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'].includes(protocol)) {
    throw illegal('security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL');
  }
  for (const kind of ['ssl.keystore.type', 'ssl.truststore.type'] as const) {
    if ((settings[kind] ?? 'PEM').toUpperCase() !== 'PEM') throw illegal(`${kind} must be PEM`);
  }
  let login = protocol.startsWith('SASL_') ? credentials(settings) : undefined;
  const interceptor: ClientInterceptor = {
    headers: (method) => login?.headers(method) ?? {},
    ready: (method, channel) => login?.ready?.(method, channel),
  };
  const certificates = protocol.endsWith('SSL')
    ? new CertificateStore({ name: 'client', logger: options.logger, sources: certificateSourcesOf(settings) })
    : undefined;
  return {
    tls: certificates && { certificates, ...tlsOptions(settings) },
    interceptors: login === undefined ? [] : [interceptor],
    renew(renewed) {
      login &&= credentials(renewed);
      certificates?.refresh(certificateSourcesOf(renewed));
    },
    close: () => certificates?.close(),
  };
}

function certificateSourcesOf(settings: SecuritySettings): CertificateSources {
  return {
    keystoreLocation: settings['ssl.keystore.location'],
    certificateChain: settings['ssl.keystore.certificate.chain'],
    key: settings['ssl.keystore.key'],
    keyPassword: settings['ssl.key.password'],
    truststoreLocation: settings['ssl.truststore.location'],
    truststoreCertificates: settings['ssl.truststore.certificates'],
  };
}

function tlsOptions(settings: SecuritySettings): Omit<ChannelTls, 'certificates'> {
  const versions = namesOf(settings, 'ssl.enabled.protocols', TLS_VERSIONS);
  const cipherSuites = namesOf(settings, 'ssl.cipher.suites', CIPHER_SUITES);
  tlsRange({ versions, cipherSuites });
  return { versions, cipherSuites, checkHostName: settings['ssl.endpoint.identification.algorithm'] !== '' };
}

function namesOf<Name extends string>(
  settings: SecuritySettings,
  key: keyof SecuritySettings,
  known: readonly Name[],
): readonly Name[] | undefined {
  const requested = settings[key]?.split(',').map((item) => item.trim());
  if (requested === undefined) return undefined;
  const matches = known.filter((name) => requested.includes(name));
  if (matches.length === requested.length) return matches;
  throw illegal(`${key} may list only ${known.slice(0, -1).join(', ')} or ${known.at(-1) ?? ''}`);
}

function credentials(settings: SecuritySettings): ClientInterceptor {
  const mechanism = settings['sasl.mechanism'] ?? 'PLAIN';
  switch (mechanism) {
    case 'PLAIN':
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512': {
      const { 'sasl.username': username, 'sasl.password': password, 'sasl.jaas.config': jaas } = settings;
      const login = username !== undefined && password !== undefined ? { username, password } : undefined;
      const found = login ?? loginOf(parseJaas(jaas ?? ''));
      if (found === undefined) {
        throw illegal(`${mechanism} requires sasl.username and sasl.password, or both in sasl.jaas.config`);
      }
      return mechanism === 'PLAIN' ? basicCredentials(found) : scramLogin(mechanism, found);
    }
    case 'OAUTHBEARER':
      return bearerCredentials(settings);
    case 'GSSAPI':
      return kerberosLogin(settings['sasl.kerberos.service.name'] ?? '');
    default:
      throw illegal('sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI');
  }
}

/** Uses a token from a file that another process refreshes, or from an authorization server. */
function bearerCredentials(settings: SecuritySettings): ClientInterceptor {
  const url = settings['sasl.oauthbearer.token.endpoint.url'] ?? '';
  if (/^https?:/.test(url)) return clientCredentialsLogin({ url, ...oauthClientOf(settings) });
  if (!url.startsWith('file:')) {
    throw illegal(
      'OAUTHBEARER requires sasl.oauthbearer.token.endpoint.url: the https:// URL of an authorization server, or the file:// URL of a token',
    );
  }
  const file = new URL(url);
  let token = { value: '', readAt: -Infinity };
  return {
    headers() {
      const now = performance.now();
      if (now - token.readAt > TOKEN_REFRESH_MS) token = { value: readToken(file), readAt: now };
      return { authorization: `Bearer ${token.value}` };
    },
  };
}

/**
 * Reads the OAuth client from its own keys, or from a JAAS entry as before Kafka 4.1: `clientId="…" clientSecret="…"
 * scope="…"`.
 */
function oauthClientOf(settings: SecuritySettings): Omit<ClientCredentials, 'url'> {
  const jaas = new Map(parseJaas(settings['sasl.jaas.config'] ?? '').flatMap(({ options }) => [...options]));
  const clientId = settings['sasl.oauthbearer.client.credentials.client.id'] ?? jaas.get('clientId');
  const clientSecret = settings['sasl.oauthbearer.client.credentials.client.secret'] ?? jaas.get('clientSecret');
  if (clientId === undefined || clientSecret === undefined) {
    throw illegal(
      'An authorization server requires sasl.oauthbearer.client.credentials.client.id and sasl.oauthbearer.client.credentials.client.secret, or clientId and clientSecret in sasl.jaas.config',
    );
  }
  const scope = settings['sasl.oauthbearer.scope'] ?? jaas.get('scope');
  return { clientId, clientSecret, scope, urlEncodes: settings['sasl.oauthbearer.header.urlencode'] === 'true' };
}

function readToken(file: URL): string {
  try {
    return readTextFile(file).trim();
  } catch (error) {
    throw illegal(`Cannot read the token: ${messageOf(error)}`);
  }
}

function illegal(message: string): BarnabasError {
  return new BarnabasError('INVALID_CONFIG', message);
}
