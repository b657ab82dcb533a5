/** Loads the optional npm package `kerberos`, which clients and nodes use for GSSAPI over gRPC. */
import { BarnabasError } from '@barnabas/protocol';

/** One side of an exchange; messages are base64. */
export interface KerberosContext {
  readonly contextComplete: boolean;
  /** `ann@EXAMPLE.ORG`, once the context is complete. */
  readonly username: string;
  step(message: string): Promise<string | null>;
}

/** The part of the package that is used. A service has the form `name@host`. */
export interface KerberosLibrary {
  initializeClient(service: string): Promise<KerberosContext>;
  initializeServer(service: string): Promise<KerberosContext>;
}

/** Throws INVALID_CONFIG if the package is not installed. */
export function loadKerberos(): KerberosLibrary {
  const name = 'kerberos';
  try {
    return require(name) as KerberosLibrary;
  } catch (error) {
    const reason = error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error);
    throw new BarnabasError(
      'INVALID_CONFIG',
      `GSSAPI requires the npm package kerberos to be installed alongside Barnabas (npm install kerberos): ${reason}`,
    );
  }
}

/** Converts `barnabas/castle.example.org` to GSSAPI's host-based form, `barnabas@castle.example.org`. */
export function hostBased(service: string): string {
  const [name = '', host = '', ...rest] = service.split('/');
  if (name !== '' && host !== '' && rest.length === 0 && !service.includes('@')) return `${name}@${host}`;
  throw new BarnabasError(
    'INVALID_CONFIG',
    'sasl.kerberos.service.name must be the principal that all nodes share, without its realm, such as barnabas/castle.example.org',
  );
}
