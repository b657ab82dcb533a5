/**
 * Parses Java properties files, Kafka's configuration format: `key=value` lines, `#` or `!` comments, backslash line
 * continuations, and escapes. Pure.
 */

export interface Property {
  readonly key: string;
  readonly value: string;
  /** The line number, starting at 1. */
  readonly line: number;
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };
const LEADING_BLANKS = /^[ \t\f]+/;

/**
 * Returns the properties in order, including duplicate keys. Never throws. Behaves like java.util.Properties, except
 * that it strips trailing whitespace and enclosing double quotes from values.
 */
export function parseProperties(text: string): readonly Property[] {
  const lines = text.split(/\r\n|\r|\n/);
  const properties: Property[] = [];
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1;
    let part = (lines[index] ?? '').replace(LEADING_BLANKS, '');
    // The text after a lone backslash starts a new logical line, which may be a comment.
    if (part === '' || part === '\\' || part.startsWith('#') || part.startsWith('!')) continue;
    let earlier = '';
    while (isContinued(part)) {
      earlier += part.slice(0, -1);
      part = (lines[++index] ?? '').replace(LEADING_BLANKS, '');
    }
    const whole = earlier + part;
    const [, key = '', value = ''] =
      /^((?:\\.|[^\\=: \t\f])*)(?:[ \t\f]*[=:][ \t\f]*|[ \t\f]+|$)(.*)$/s.exec(whole) ?? [];
    properties.push({ key: unescapeText(key), value: unescapeText(withoutQuotes(withoutTrailingBlanks(value))), line });
  }
  return properties;
}

/** Whether the line ends with an odd number of backslashes, the last of which escapes the line break. */
function isContinued(line: string): boolean {
  return (/(?<!\\)\\+$/.exec(line)?.[0].length ?? 0) % 2 === 1;
}

function withoutTrailingBlanks(value: string): string {
  const trimmed = value.replace(/(?<![ \t\f])[ \t\f]+$/, '');
  return trimmed.length < value.length && isContinued(trimmed) ? value.slice(0, trimmed.length + 1) : trimmed;
}

/** Java keeps quotes around a value, but users add them out of habit from other formats. Escaped quotes are kept. */
function withoutQuotes(value: string): string {
  return /^"([^"]*)"$/.exec(value)?.[1] ?? value;
}

function unescapeText(text: string): string {
  return text.replaceAll(/\\(?:u([0-9A-Fa-f]{4})|(.?))/gs, (_, code: string | undefined, letter = '') =>
    code === undefined ? (ESCAPES[letter as string] ?? String(letter)) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/**
 * Whether the text is in properties format and not YAML, which is the case if an equals sign follows its first key. In
 * a `.properties` file, a whitespace separator or a backslash line continuation also qualifies, as YAML has neither.
 */
export function looksLikeProperties(text: string, file = ''): boolean {
  const lines = text.split(/\r\n|\r|\n/).filter((line) => !/^\s*(?:[#!].*)?$/.test(line));
  const [first] = lines;
  if (first === undefined) return false;
  if (/^\s*[\w.-]+\s*=/.test(first)) return true;
  return file.endsWith('.properties') && (/^\s*[\w.-]+[ \t]+[^\s:]/.test(first) || lines.some(isContinued));
}
