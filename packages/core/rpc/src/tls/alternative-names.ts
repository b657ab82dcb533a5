/** Reads the subject alternative names that can identify a client. Pure. */

export interface AlternativeName {
  readonly type: 'URI' | 'DNS';
  readonly value: string;
}

/**
 * Parses `subjectAltName` of Node's X509Certificate. Node writes a value with special characters as a JSON string in
 * which commas are escaped, so one name cannot pass for two. DNS names are returned in lower case.
 */
export function alternativeNames(text: string | undefined): readonly AlternativeName[] {
  return (text ?? '').split(', ').flatMap((entry): AlternativeName[] => {
    const [, type, written = ''] = /^(URI|DNS):(.+)$/.exec(entry) ?? [];
    if (type !== 'URI' && type !== 'DNS') return [];
    const value = written.startsWith('"') ? (JSON.parse(written) as string) : written;
    return [{ type, value: type === 'DNS' ? value.toLowerCase() : value }];
  });
}
