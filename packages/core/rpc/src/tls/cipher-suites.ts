/** Kafka's ssl.cipher.suites: the suites that a listener or a client may use, by their standard names. */
import { BarnabasError } from '@barnabas/protocol';

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3';
export const TLS_VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3'];

/**
 * All suites that HTTP/2 allows (RFC 9113, appendix A) and Node.js supports by default, mapped to their OpenSSL names.
 */
const SUITES = {
  TLS_AES_256_GCM_SHA384: 'TLS_AES_256_GCM_SHA384',
  TLS_AES_128_GCM_SHA256: 'TLS_AES_128_GCM_SHA256',
  TLS_CHACHA20_POLY1305_SHA256: 'TLS_CHACHA20_POLY1305_SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
} as const;

export type CipherSuite = keyof typeof SUITES;
export const CIPHER_SUITES = Object.keys(SUITES) as [CipherSuite, ...CipherSuite[]];

export interface TlsSelection {
  /** Default: TLS 1.2 and 1.3. */
  readonly versions?: readonly TlsVersion[] | undefined;
  /** Defaults to Node.js's default suites. */
  readonly cipherSuites?: readonly CipherSuite[] | undefined;
}

export interface TlsRange {
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /** The suites, by their OpenSSL names. */
  readonly ciphers?: string;
}

/** Disables any TLS version for which no suite is listed. Throws INVALID_CONFIG if no version remains. */
export function tlsRange({ versions = TLS_VERSIONS, cipherSuites = [] }: TlsSelection): TlsRange {
  const isUsed = (version: TlsVersion): boolean =>
    versions.includes(version) &&
    (cipherSuites.length === 0 || cipherSuites.some((suite) => versionOf(suite) === version));
  const [minVersion, maxVersion] = [TLS_VERSIONS.find(isUsed), TLS_VERSIONS.findLast(isUsed)];
  if (minVersion === undefined || maxVersion === undefined) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `ssl.cipher.suites has no cipher suite for the versions in ssl.enabled.protocols (${versions.join(' or ')})`,
    );
  }
  if (cipherSuites.length === 0) return { minVersion, maxVersion };
  return { minVersion, maxVersion, ciphers: cipherSuites.map((suite) => SUITES[suite]).join(':') };
}

function versionOf(suite: CipherSuite): TlsVersion {
  return suite.includes('_WITH_') ? 'TLSv1.2' : 'TLSv1.3';
}
