/**
 * Maps a client certificate to a principal by applying Kafka's ssl.principal.mapping.rules (KIP-371) to its RFC 2253
 * subject. Rules are `RULE:pattern/replacement/[LU]` or `DEFAULT`, separated by commas. The first rule whose pattern
 * matches the whole subject, in our spelling or Kafka's, applies.
 */
import { JavaPattern } from '@barnabas/common/java-regex';
import { toKafkaSpelling } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';

interface Rule {
  /** Undefined for DEFAULT, which accepts every subject unchanged. */
  readonly pattern: JavaPattern | undefined;
  readonly replacement: string;
  readonly letterCase: '' | 'L' | 'U';
}

const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/y;

export class PrincipalMapper {
  readonly #rules: readonly Rule[];

  /** Throws INVALID_CONFIG for rules that do not parse. */
  constructor(private readonly text = 'DEFAULT') {
    this.#rules = parseRules(text);
  }

  /** Returns `User:name` for a certificate's subject. Throws SASL_AUTHENTICATION_FAILED if no rule matches. */
  principalOf(subject: string): string {
    for (const { pattern, replacement, letterCase } of this.#rules) {
      const match = pattern?.exec(subject) ?? pattern?.exec(toKafkaSpelling(subject));
      if (pattern !== undefined && match === null) continue;
      const name = match === null || match === undefined ? subject : expand(replacement, match);
      // Otherwise unrelated clients would share the principal `User:`.
      if (subject === '' && name === '') continue;
      if (letterCase === 'L') return `User:${name.toLowerCase()}`;
      return `User:${letterCase === 'U' ? name.toUpperCase() : name}`;
    }
    throw new BarnabasError(
      'SASL_AUTHENTICATION_FAILED',
      subject === ''
        ? 'The client certificate has no subject, so it identifies no user. Use a certificate with a subject, such as CN=NAME.'
        : `No rule in ssl.principal.mapping.rules (${this.text}) matches the certificate subject ${subject}`,
    );
  }
}

function parseRules(text: string): readonly Rule[] {
  const rules: Rule[] = [];
  RULE.lastIndex = 0;
  while (RULE.lastIndex < text.length) {
    const position = RULE.lastIndex;
    const match = RULE.exec(text);
    if (match === null) throw malformedError(text.slice(position));
    const [, isDefault, pattern = '', replacement = '', letters = ''] = match;
    try {
      rules.push({
        pattern: isDefault === undefined ? new JavaPattern(pattern) : undefined,
        replacement,
        letterCase: letters as Rule['letterCase'],
      });
    } catch (error) {
      throw malformedError(text.slice(position), error);
    }
  }
  if (rules.length === 0) throw malformedError(text);
  return rules;
}

function malformedError(part: string, cause?: unknown): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    `Invalid rule "${part}" in ssl.principal.mapping.rules: expected a comma-separated list of DEFAULT or RULE:pattern/replacement/[LU]${cause instanceof Error ? `. ${cause.message}` : ''}`,
  );
}

function expand(replacement: string, match: readonly (string | undefined)[]): string {
  return replacement.replaceAll(/\$(\d+)|\\(.)/g, (_, group?: string, escaped?: string) =>
    group === undefined ? (escaped ?? '') : (match[Number(group)] ?? ''),
  );
}

/**
 * Converts a subject from Node's X509Certificate (one attribute per line, most general first) to RFC 2253 form. Despite
 * its declared type, Node's subject is undefined if the certificate has only alternative names.
 */
export function distinguishedName(subject: string | undefined): string {
  return (subject ?? '')
    .split('\n')
    .filter((line) => line !== '')
    .reverse()
    .join(',');
}
