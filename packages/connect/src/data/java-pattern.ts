/** Java's regular expressions and replacements, as configurations for Kafka Connect have them, where JavaScript's differ. */
import { linearRegExp } from '@barnabas/common/regex';
import type { Matcher } from '@barnabas/common/regex';

/** For a whole text. Flags stand before the pattern, as in (?i)orders. Throws a SyntaxError for what is no pattern. */
export function wholePattern(pattern: string): Matcher {
  const [, flags = '', rest = pattern] = /^\(\?([ims]+)\)(.*)$/s.exec(pattern) ?? [];
  return linearRegExp(`^(?:${rest})$`, [...new Set(flags)].join(''));
}

/** `$1` and `${name}` are groups, and a backslash takes its meaning from what follows. */
export function replaceGroups(text: string, pattern: Matcher, replacement: string): string {
  const found = pattern.exec(text);
  if (found === null) return text;
  return replacement.replaceAll(/\\(.)|\$(?:\{(\w+)\}|(\d))/gs, (_, plain?: string, name?: string, digit?: string) => {
    if (plain !== undefined) return plain;
    const group = name === undefined ? found[Number(digit)] : found.groups?.[name];
    return group ?? '';
  });
}
