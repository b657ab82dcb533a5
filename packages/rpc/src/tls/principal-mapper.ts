/**
 * The principal of a client certificate: its subject as RFC 2253 writes it, changed by Kafka's
 * ssl.principal.mapping.rules (KIP-371): `RULE:pattern/replacement/[LU]` or `DEFAULT`, separated by commas. The first
 * rule whose pattern matches the whole subject, in our spelling or in Kafka's, decides.
 */
import { toKafkaSpelling } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';

interface Rule {
  /** Undefined for DEFAULT, which takes every subject as it is. */
  readonly pattern: RegExp | undefined;
  readonly replacement: string;
  readonly letters: '' | 'L' | 'U';
}

const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/y;

export class PrincipalMapper {
  readonly #rules: readonly Rule[];

  /** Throws INVALID_CONFIG for rules that do not parse. */
  constructor(private readonly text = 'DEFAULT') {
    this.#rules = parseRules(text);
  }

  /** `User:name` for the subject of a certificate. Throws SASL_AUTHENTICATION_FAILED where no rule takes it. */
  principalOf(subject: string): string {
    for (const { pattern, replacement, letters } of this.#rules) {
      const match = pattern?.exec(subject) ?? pattern?.exec(toKafkaSpelling(subject));
      if (pattern !== undefined && match === null) continue;
      const name = match === null || match === undefined ? subject : expand(replacement, match);
      if (letters === 'L') return `User:${name.toLowerCase()}`;
      return `User:${letters === 'U' ? name.toUpperCase() : name}`;
    }
    throw new BarnabasError(
      'SASL_AUTHENTICATION_FAILED',
      `no rule of ssl.principal.mapping.rules (${this.text}) takes the certificate’s subject ${subject}`,
    );
  }
}

function parseRules(text: string): readonly Rule[] {
  const rules: Rule[] = [];
  RULE.lastIndex = 0;
  while (RULE.lastIndex < text.length) {
    const at = RULE.lastIndex;
    const match = RULE.exec(text);
    if (match === null) throw malformed(text.slice(at));
    const [, isDefault, pattern = '', replacement = '', letters = ''] = match;
    try {
      rules.push({
        pattern: isDefault === undefined ? new RegExp(`^(?:${pattern})$`) : undefined,
        replacement,
        letters: letters as Rule['letters'],
      });
    } catch {
      throw malformed(text.slice(at));
    }
  }
  if (rules.length === 0) throw malformed(text);
  return rules;
}

function malformed(part: string): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    `ssl.principal.mapping.rules must be DEFAULT or RULE:pattern/replacement/[LU], separated by commas: "${part}" is not`,
  );
}

function expand(replacement: string, match: RegExpExecArray): string {
  return replacement.replaceAll(/\$(\d+)|\\(.)/g, (_, group?: string, escaped?: string) =>
    group === undefined ? (escaped ?? '') : (match[Number(group)] ?? ''),
  );
}

/** RFC 2253 from what Node's X509Certificate gives: one attribute a line, the most general first. */
export function distinguishedName(subject: string): string {
  return subject
    .split('\n')
    .filter((line) => line !== '')
    .reverse()
    .join(',');
}
