/**
 * Regular expressions and replacements in Java's syntax, which Kafka's configuration keys use. Matching takes linear time
 * unless the pattern needs backtracking. `npm run suite -- patterns` compares the results with a JVM's.
 */
import { linearRegExp, withBacktrackingLimit } from '../regex.js';
import type { Matcher } from '../regex.js';
import { translate } from './translate.js';
import type { Translation } from './translate.js';

const LINE_TERMINATOR = /[\n\r\x85\u2028\u2029]/;

type Groups = Readonly<Record<string, string | undefined>>;

export class JavaPattern {
  readonly #translation: Translation;
  readonly #oneLineSource: string;
  readonly #matchers = new Map<string, Matcher>();

  /** Throws a SyntaxError that names the construct if the pattern is not valid or not supported. */
  constructor(readonly source: string) {
    this.#translation = translate(source, false);
    this.#oneLineSource = /\$|\\Z/.test(source) ? translate(source, true).source : this.#translation.source;
  }

  #sourceFor(text: string): string {
    return LINE_TERMINATOR.test(text) ? this.#translation.source : this.#oneLineSource;
  }

  #matcher(source: string): Matcher {
    const matcher = this.#matchers.get(source) ?? linearRegExp(source, 'u');
    this.#matchers.set(source, matcher);
    return matcher;
  }

  /** Whether the whole text matches, like Matcher.matches. */
  test(text: string): boolean {
    return this.#matcher(`^(?:${this.#sourceFor(text)})$`).test(text);
  }

  /** The text of each group by number if the whole text matches, or null. */
  exec(text: string): readonly (string | undefined)[] | null {
    const match = this.#matcher(`^(?<g0>${this.#sourceFor(text)})$`).exec(text);
    return (
      match &&
      Array.from({ length: this.#translation.groupCount + 1 }, (_, index) => match.groups?.[`g${index}`] ?? undefined)
    );
  }

  /**
   * Returns a function like Matcher.replaceFirst, or replaceAll. In `replacement`, `$1` and `${name}` refer to groups, and a
   * backslash escapes the next character. Throws a SyntaxError if it is not valid for this pattern.
   */
  replacer(replacement: string, isGlobal = false): (text: string) => string {
    const parts = this.#partsOf(replacement);
    const expand = (groups: Groups) =>
      parts.map((part) => (typeof part === 'string' ? part : (groups[`g${part}`] ?? ''))).join('');
    return (text) => {
      const source = `(?<g0>${this.#sourceFor(text)})`;
      if (isGlobal)
        return withBacktrackingLimit(() =>
          text.replace(new RegExp(source, 'gu'), (...found: unknown[]) => expand(found.at(-1) as Groups)),
        );
      const groups = this.#matcher(`^(?<before>[\\u{0}-\\u{10ffff}]*?)${source}`).exec(text)?.groups;
      if (groups === undefined) return text;
      const { before = '', g0: matched = '' } = groups;
      return before + expand(groups) + text.slice(before.length + matched.length);
    };
  }

  /** Literal text and group numbers. */
  #partsOf(replacement: string): readonly (string | number)[] {
    const { groupCount, groupNumbers, unreliableGroups } = this.#translation;
    const fail = (reason: string): never => {
      throw new SyntaxError(`Cannot use the replacement ${JSON.stringify(replacement.slice(0, 200))}: ${reason}`);
    };
    return [...replacement.matchAll(/\\([^])|\$\{(\w+)\}|\$(\d+)|[^]/g)].flatMap(([whole, escaped, name, digits]) => {
      if (whole === '$' || whole === '\\') fail(`put a backslash before a literal ${whole}`);
      if (name === undefined && digits === undefined) return [escaped ?? whole];
      // A number takes as many digits as still name a group.
      let length = digits?.length ?? 0;
      while (length > 1 && Number(digits?.slice(0, length)) > groupCount) length -= 1;
      const group = name === undefined ? Number(digits?.slice(0, length)) : (groupNumbers.get(name) ?? Infinity);
      if (group > groupCount) fail(`the pattern has no group ${name ?? group}`);
      if (unreliableGroups.has(group))
        fail(
          `group ${name ?? group} is inside a repeated, atomic or lookaround group; capture the outer group instead`,
        );
      return [group, digits?.slice(length) ?? ''];
    });
  }
}
