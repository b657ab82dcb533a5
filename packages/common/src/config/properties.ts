/**
 * Parses Java properties files, Kafka's configuration format: `key=value` lines, `#` or `!` comments, backslash line
 * continuations, and escapes. Pure.
 */

export interface Property {
  readonly key: string;
  readonly value: string;
  /** From 1. */
  readonly line: number;
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };
const LEADING_BLANKS = /^[ \t\f]+/;

/**
 * In order, the same key as often as it is there. Takes every text. As java.util.Properties, but that blanks at the end of
 * a value, and double quotes around one, are no part of it.
 */
export function parseProperties(text: string): readonly Property[] {
  const lines = text.split(/\r\n|\r|\n/);
  const properties: Property[] = [];
  for (let at = 0; at < lines.length; at++) {
    const line = at + 1;
    let whole = (lines[at] ?? '').replace(LEADING_BLANKS, '');
    // What follows a lone backslash begins a line of its own, which may be a comment.
    if (whole === '' || whole === '\\' || whole.startsWith('#') || whole.startsWith('!')) continue;
    while (goesOn(whole) && at + 1 < lines.length) {
      whole = whole.slice(0, -1) + (lines[++at] ?? '').replace(LEADING_BLANKS, '');
    }
    if (goesOn(whole)) whole = whole.slice(0, -1);
    const [, key = '', value = ''] =
      /^((?:\\.|[^\\=: \t\f])*)(?:[ \t\f]*[=:][ \t\f]*|[ \t\f]+|$)(.*)$/s.exec(whole) ?? [];
    properties.push({ key: unescaped(key), value: withoutQuotes(unescaped(withoutTrailingBlanks(value))), line });
  }
  return properties;
}

/** An odd number of backslashes at the end: the last one escapes the line end. */
function goesOn(line: string): boolean {
  return (/\\+$/.exec(line)?.[0].length ?? 0) % 2 === 1;
}

function withoutTrailingBlanks(value: string): string {
  const kept = value.replace(/[ \t\f]+$/, '');
  return kept.length < value.length && goesOn(kept) ? value.slice(0, kept.length + 1) : kept;
}

/** Java keeps quotes around a value, and people who know other files put them there: no value means them. */
function withoutQuotes(value: string): string {
  return /^"([^"]*)"$/.exec(value)?.[1] ?? value;
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(?:u([0-9A-Fa-f]{4})|(.?))/gs, (_, code: string | undefined, letter = '') =>
    code === undefined ? (ESCAPES[letter as string] ?? String(letter)) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/**
 * Whether a text is of this kind and not YAML: its first key is followed by an equals sign. In a file that is named so,
 * also if that is a blank, or a line goes on behind a backslash, neither of which YAML has.
 */
export function looksLikeProperties(text: string, file = ''): boolean {
  const lines = text.split(/\r\n|\r|\n/).filter((line) => !/^\s*(?:[#!].*)?$/.test(line));
  const [first] = lines;
  if (first === undefined) return false;
  if (/^\s*[\w.-]+\s*=/.test(first)) return true;
  return file.endsWith('.properties') && (/^\s*[\w.-]+[ \t]+[^\s:]/.test(first) || lines.some(goesOn));
}
