/** Detects that a file which a link's connection reads only once has been replaced. */
import { createHash } from 'node:crypto';
import type { mirrorConfig } from '@barnabas/metadata';

/** A digest of the files' contents. Undefined if one is unreadable or empty, as it may be while it is replaced. */
export function digestOfSecrets(
  config: ReturnType<typeof mirrorConfig.parse>,
  readTextFile: (file: string | URL) => string,
): string | undefined {
  const token = config['sasl.oauthbearer.token.endpoint.url'];
  const hash = createHash('sha256');
  try {
    const files: (string | URL | null)[] = [config['sasl.password.location']];
    // The client for a Barnabas source reloads its certificates and its token itself.
    if (config['source.type'] === 'kafka') {
      files.push(config['ssl.keystore.location'], config['ssl.truststore.location']);
      if (token?.startsWith('file:') === true) files.push(new URL(token));
    }
    for (const file of files) {
      if (file === null) continue;
      const text = readTextFile(file);
      if (text === '') return undefined;
      hash.update(`${text.length} ${text}`);
    }
  } catch {
    return undefined;
  }
  return hash.digest('hex');
}
