/** String functions. */
import { createHash } from 'node:crypto';
import { cast } from '../../values/convert.js';
import { BIGINT, BOOLEAN, VARCHAR } from '../../values/types.js';
import type { Compiled, Row } from '../scope.js';
import { checkCount, checkLength, define, fixed } from './function-helpers.js';
import type { FunctionDefinition, FunctionFactory } from './function-helpers.js';
import { length } from './arrays.js';
import { isSimilar, matches, replacedByPattern } from './regular-expressions.js';

/** In a concatenation, true becomes t. */
const formatValue = ({ type, evaluate }: Compiled, row: Row): unknown => {
  const value = evaluate(row);
  return typeof value === 'boolean' ? (value ? 't' : 'f') : cast(value, type, VARCHAR);
};

const concat: FunctionFactory = (given, at) => {
  checkCount(given, 1, Infinity, at);
  // Unlike ||, and as in other databases, CONCAT skips NULLs.
  const evaluate: Compiled['evaluate'] = (row) => given.map((compiled) => formatValue(compiled, row) ?? '').join('');
  return { type: VARCHAR, evaluate };
};

const concatWith: FunctionFactory = (given, at) => {
  checkCount(given, 2, Infinity, at);
  const [separator, ...values] = given;
  return {
    type: VARCHAR,
    evaluate: (row) => {
      const separatorValue = separator?.evaluate(row);
      if (typeof separatorValue !== 'string') return null;
      const nonNull = values.map((value) => formatValue(value, row)).filter((item) => item !== null);
      return nonNull.join(separatorValue);
    },
  };
};

const trim = (isLeft: boolean, isRight: boolean): FunctionFactory =>
  fixed(
    [VARCHAR, VARCHAR],
    VARCHAR,
    (text: string, characters = ' ') => {
      const all = [...text];
      let [start, end] = [0, all.length];
      while (isLeft && start < end && characters.includes(all[start] as string)) start += 1;
      while (isRight && end > start && characters.includes(all[end - 1] as string)) end -= 1;
      return all.slice(start, end).join('');
    },
    1,
  );

const pad = (isLeft: boolean): FunctionFactory =>
  fixed(
    [VARCHAR, BIGINT, VARCHAR],
    VARCHAR,
    (text: string, wanted: number, by = ' ') => {
      checkLength(wanted);
      const [all, filling] = [[...text], [...by]];
      const count = Math.max(0, wanted - all.length);
      const more =
        filling.length === 0
          ? ''
          : Array.from({ length: count }, (_, index) => filling[index % filling.length]).join('');
      const kept = all.slice(0, Math.max(0, wanted)).join('');
      return isLeft ? more + kept : kept + more;
    },
    1,
  );

function replaceText(text: string, what: string, by: string): string {
  if (what === '') return text;
  const parts = text.split(what);
  checkLength(text.length + parts.length * by.length);
  return parts.join(by);
}

/** Returns the one-based character position, or 0 if not found. */
function positionOf(text: string, what: string): number {
  const index = text.indexOf(what);
  return index === -1 ? 0 : [...text.slice(0, index)].length + 1;
}

/** `start` is one-based, as in other databases. Positions below 1 are empty but still count toward the length. */
function substring(text: string, start: number, count = Infinity): string | undefined {
  if (count < 0) return undefined;
  return [...text].slice(Math.max(0, start - 1), Math.max(0, start - 1 + count)).join('');
}

function splitPart(text: string, separator: string, part: number): string | undefined {
  const parts = separator === '' ? [text] : text.split(separator);
  return part === 0 ? undefined : (parts.at(part > 0 ? part - 1 : part) ?? '');
}

export const TEXTS: readonly FunctionDefinition[] = [
  define(
    'UPPER',
    'text',
    'Converts to uppercase.',
    fixed([VARCHAR], VARCHAR, (text: string) => text.toUpperCase()),
  ),
  define(
    'LOWER',
    'text',
    'Converts to lowercase.',
    fixed([VARCHAR], VARCHAR, (text: string) => text.toLowerCase()),
  ),
  define('TRIM', 'text[, characters]', 'Removes spaces, or the given characters, from both ends.', trim(true, true)),
  define('LENGTH', 'value', 'The number of characters in a string, bytes in BYTES, or elements in an array.', length),
  define(
    'SUBSTRING',
    'text, start[, length]',
    'The substring that begins at a 1-based position.',
    fixed([VARCHAR, BIGINT, BIGINT], VARCHAR, substring, 1),
  ),
  define(
    'LEFT',
    'text, n',
    'The first n characters; if n is negative, all but the last -n.',
    fixed([VARCHAR, BIGINT], VARCHAR, (text: string, n: number) =>
      substring(text, 1, n < 0 ? Math.max(0, [...text].length + n) : n),
    ),
  ),
  define(
    'REPLACE',
    'text, substring, replacement',
    'Replaces every occurrence of a substring.',
    fixed([VARCHAR, VARCHAR, VARCHAR], VARCHAR, (text: string, what: string, by: string) =>
      replaceText(text, what, by),
    ),
  ),
  define('CONCAT', 'value, …', 'Concatenates the arguments, skipping NULLs.', concat),
  define(
    'SPLIT',
    'text, separator',
    'Splits a string into an array.',
    fixed([VARCHAR, VARCHAR], { kind: 'ARRAY', element: VARCHAR }, (text: string, by: string) => text.split(by)),
  ),
  define(
    'SPLIT_PART',
    'text, separator, n',
    'The nth part, counting from 1, or from the end if n is negative.',
    fixed([VARCHAR, VARCHAR, BIGINT], VARCHAR, splitPart),
  ),
  define(
    'STARTS_WITH',
    'text, prefix',
    'Whether the string starts with the prefix.',
    fixed([VARCHAR, VARCHAR], BOOLEAN, (text: string, start: string) => text.startsWith(start)),
  ),
  define(
    'POSITION',
    'text, substring',
    'The 1-based position of the first occurrence, or 0 if there is none.',
    fixed([VARCHAR, VARCHAR], BIGINT, positionOf),
  ),
  define(
    'MD5',
    'text',
    'The MD5 digest in hexadecimal.',
    fixed([VARCHAR], VARCHAR, (text: string) => createHash('md5').update(text).digest('hex')),
  ),
  define(
    'SHA256',
    'text',
    'The SHA-256 digest in hexadecimal.',
    fixed([VARCHAR], VARCHAR, (text: string) => createHash('sha256').update(text).digest('hex')),
  ),
  define('LTRIM', 'text[, characters]', 'Removes spaces, or the given characters, from the start.', trim(true, false)),
  define('RTRIM', 'text[, characters]', 'Removes spaces, or the given characters, from the end.', trim(false, true)),
  define('LPAD', 'text, length[, fill]', 'Pads on the left, or truncates, to the given length.', pad(true)),
  define('RPAD', 'text, length[, fill]', 'Pads on the right, or truncates, to the given length.', pad(false)),
  define(
    'RIGHT',
    'text, n',
    'The last n characters; if n is negative, all but the first -n.',
    fixed([VARCHAR, BIGINT], VARCHAR, (text: string, n: number) => {
      const all = [...text];
      return (n < 0 ? all.slice(-n) : all.slice(Math.max(0, all.length - n))).join('');
    }),
  ),
  define(
    'REPEAT',
    'text, n',
    'Repeats the string n times.',
    fixed([VARCHAR, BIGINT], VARCHAR, (text: string, n: number) => {
      checkLength(text.length * Math.max(0, n));
      return text.repeat(Math.max(0, n));
    }),
  ),
  define(
    'TRANSLATE',
    'text, from, to',
    'Replaces each character in from with the corresponding character in to, or removes it if there is none.',
    fixed([VARCHAR, VARCHAR, VARCHAR], VARCHAR, (text: string, from: string, to: string) => {
      const [characters, others] = [[...from], [...to]];
      const replace = (one: string): string => {
        const index = characters.indexOf(one);
        return index === -1 ? one : (others[index] ?? '');
      };
      return [...text].map(replace).join('');
    }),
  ),
  define(
    'REVERSE',
    'text',
    'Reverses the characters.',
    fixed([VARCHAR], VARCHAR, (text: string) => [...text].reverse().join('')),
  ),
  define(
    'INITCAP',
    'text',
    'Capitalizes each word.',
    fixed([VARCHAR], VARCHAR, (text: string) =>
      text.toLowerCase().replace(/[\p{L}\p{N}]+/gu, (word) => word.charAt(0).toUpperCase() + word.slice(1)),
    ),
  ),
  define('CONCAT_WS', 'separator, value, …', 'Joins the values with the separator, skipping NULLs.', concatWith),
  define(
    'OCTET_LENGTH',
    'text',
    'The length in UTF-8 bytes.',
    fixed([VARCHAR], BIGINT, (text: string) => Buffer.byteLength(text)),
  ),
  define(
    'ASCII',
    'text',
    'The code point of the first character.',
    fixed([VARCHAR], BIGINT, (text: string) => text.codePointAt(0) ?? 0),
  ),
  define(
    'CHR',
    'number',
    'The character with the given code point.',
    fixed([BIGINT], VARCHAR, (code: number) => (code > 0 && code <= 0x10ffff ? String.fromCodePoint(code) : undefined)),
  ),
  define(
    'REGEXP_LIKE',
    'text, pattern[, flags]',
    'Whether a regular expression matches; the flag i ignores case.',
    fixed([VARCHAR, VARCHAR, VARCHAR], BOOLEAN, matches, 1),
  ),
  define(
    'REGEXP_REPLACE',
    'text, pattern, replacement[, flags]',
    'Replaces the first match of a regular expression, or every match with the flag g.',
    fixed([VARCHAR, VARCHAR, VARCHAR, VARCHAR], VARCHAR, replacedByPattern, 1),
  ),
];

/** The functions that implement string operators. */
export const TEXT_OPERATORS: readonly FunctionDefinition[] = [
  define('SIMILAR_TO', 'text, pattern', 'SIMILAR TO.', fixed([VARCHAR, VARCHAR], BOOLEAN, isSimilar)),
];
