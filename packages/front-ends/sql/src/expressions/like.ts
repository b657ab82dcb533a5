/**
 * LIKE matching: % matches any sequence of characters, _ matches one, and `escape` makes the next character literal.
 * Takes at most text length × pattern length steps.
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
  const isAt = (text: readonly string[], part: readonly (string | null)[], at: number): boolean =>
    at >= 0 &&
    at + part.length <= text.length &&
    part.every((item, offset) => item === null || item === text[at + offset]);
  return (given) => {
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
