import { BarnabasError } from '@barnabas/protocol';

/** Matching can take text length × pattern length steps. */
const MAX_STEPS = 20_000_000;

/**
 * LIKE matching: % matches any sequence of characters, _ matches one, and `escape` makes the next character literal.
 * The matcher throws POLICY_VIOLATION if partial matches take too many steps.
 */
export function compileLike(pattern: string, escape = '\\'): (text: string) => boolean {
  /** null matches any single character. */
  const parts: (string | null)[][] = [[]];
  const characters = [...pattern];
  for (let index = 0; index < characters.length; index++) {
    const character = characters[index] as string;
    const current = parts.at(-1) as (string | null)[];
    if (character === escape) current.push(characters[++index] ?? escape);
    else if (character === '%') parts.push([]);
    else current.push(character === '_' ? null : character);
  }
  let remainingSteps = 0;
  const isAt = (text: readonly string[], part: readonly (string | null)[], at: number): boolean => {
    if (at < 0 || at + part.length > text.length) return false;
    let matched = 0;
    while (matched < part.length && (part[matched] === null || part[matched] === text[at + matched])) matched++;
    remainingSteps -= matched;
    if (remainingSteps >= 0) return matched === part.length;
    throw new BarnabasError(
      'POLICY_VIOLATION',
      `The LIKE pattern is too expensive for a string of ${text.length} characters. Use a shorter pattern, or strpos.`,
    );
  };
  return (given) => {
    remainingSteps = MAX_STEPS + given.length;
    const text = [...given];
    const [first, ...rest] = parts as [(string | null)[], ...(string | null)[][]];
    const last = rest.pop();
    if (last === undefined) return text.length === first.length && isAt(text, first, 0);
    if (!isAt(text, first, 0)) return false;
    let from = first.length;
    for (const part of rest) {
      while (from + part.length <= text.length && !isAt(text, part, from)) from += 1;
      if (from + part.length > text.length) return false;
      from += part.length;
    }
    return text.length - last.length >= from && isAt(text, last, text.length - last.length);
  };
}
