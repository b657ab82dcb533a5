/**
 * Supports the Java regular expression and replacement syntax of Kafka Connect configurations where JavaScript's
 * differs.
 */
import { linearRegExp } from '@barnabas/common/regex';
import type { Matcher } from '@barnabas/common/regex';

/**
 * Compiles a pattern that must match the entire string. Flags precede it, as in (?i)orders. Throws a SyntaxError if the
 * pattern is invalid.
 */
export function wholePattern(pattern: string): Matcher {
  const [, flags = '', rest = pattern] = /^\(\?([ims]+)\)(.*)$/s.exec(pattern) ?? [];
  return linearRegExp(`^(?:${rest})$`, [...new Set(flags)].join(''));
}

/** In the replacement, `$1` and `${name}` refer to groups, and a backslash escapes the next character. */
export function replaceGroups(text: string, pattern: Matcher, replacement: string): string {
  const found = pattern.exec(text);
  if (found === null) return text;
  return replacement.replaceAll(/\\(.)|\$(?:\{(\w+)\}|(\d))/gs, (_, plain?: string, name?: string, digit?: string) => {
    if (plain !== undefined) return plain;
    const group = name === undefined ? found[Number(digit)] : found.groups?.[name];
    return group ?? '';
  });
}
