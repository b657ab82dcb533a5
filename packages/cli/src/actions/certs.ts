/**
 * `barnabas certs dev`: creates a CA and certificates for development and testing. A later run keeps the CA, so that
 * existing trust stores remain valid, and renews the other certificates. Running nodes reload the new files.
 */
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { readTextFile } from '@barnabas/common/text';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import type { CertifiedKey } from '@barnabas/auth';
import type { Action } from '../command-context.js';
import { UsageError } from '../errors.js';

interface DevFlags {
  readonly directory: string;
  readonly host?: readonly string[];
  readonly client?: readonly string[];
  readonly days: number;
}

const LOCAL = ['localhost', '127.0.0.1', '::1'];
const AUTHORITY_DAYS = 3650;

export const dev: Action<DevFlags> = async ({ output, json }, _args, flags) => {
  const { host = LOCAL, client = ['client'], days } = flags;
  const directory = path.resolve(flags.directory);
  const odd = client.find((name) => !/^[\w.-]+$/.test(name) || name === 'ca' || name === 'node');
  if (odd !== undefined)
    throw new UsageError(`--client ${odd}: use letters, digits, dots and dashes, and not ca or node`);
  mkdirSync(directory, { recursive: true });
  const authority = authorityIn(directory);
  const written = { ca: path.join(directory, 'ca.pem'), node: path.join(directory, 'node.pem') };
  write(written.node, makeCertificate({ commonName: 'node', hosts: host, days }, authority));
  const clients = client.map((name) => {
    const file = path.join(directory, `${name}.pem`);
    write(file, makeCertificate({ commonName: name, days }, authority));
    return file;
  });
  if (json) {
    output.json({ ...written, clients, days });
    return undefined;
  }
  output.line(
    [
      `Certificates for ${host.join(', ')} are in ${directory}. For a node:`,
      `  barnabas start --set gateway.listeners=SSL://127.0.0.1:7600 --set ssl.keystore.location=${written.node} --set ssl.truststore.location=${written.ca}`,
      'Clients trust ca.pem. ca.key signs further certificates: keep it to yourself, and make none for production with it.',
    ].join('\n'),
  );
  return undefined;
};

function authorityIn(directory: string): CertifiedKey {
  const [certificate, key] = [path.join(directory, 'ca.pem'), path.join(directory, 'ca.key')];
  if (existsSync(certificate) && existsSync(key)) {
    return { certificate: readTextFile(certificate), key: readTextFile(key) };
  }
  const authority = makeAuthority({ commonName: 'Barnabas development', days: AUTHORITY_DAYS });
  writeFileSync(key, authority.key, { mode: 0o600 });
  writeFileSync(certificate, authority.certificate);
  return authority;
}

/** In one step: a node that reads it meanwhile finds the old file or the new one. */
function write(file: string, { key, certificate }: CertifiedKey): void {
  writeFileSync(`${file}.new`, key + certificate, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}
