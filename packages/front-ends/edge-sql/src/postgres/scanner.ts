/**
 * Splits a query string into statements, following PostgreSQL's rules for quotes and comments. It does not interpret
 * the statements.
 */
import type { Steps } from '@barnabas/common';
import { REQUEST_LIMITS } from '@barnabas/protocol';
import { PostgresError, SQLSTATE } from './errors.js';

export interface StatementText {
  readonly text: string;
  /** The statement's character offset in the query string. */
  readonly start: number;
}

/**
 * Constructs in which a semicolon does not end the statement. An unterminated one extends to the end of the query,
 * because searching for its end again from each later start would take quadratic time.
 */
const ENCLOSED =
  /[eE]'[^'\\]*(?:(?:\\[\s\S]|'')[^'\\]*)*'?|'[^']*'?|"[^"]*"?|`[^`]*`?|--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|\$([\p{L}_][\p{L}\p{N}_]*)?\$[\s\S]*?(?:\$\1\$|$)/uy;
const PLAIN = /[\p{L}_][\p{L}\p{N}_$]*|[^;'"`$\-/\p{L}_]+/uy;
const COMMENTS = /^(?:\s+|--[^\n]*(?:\n|$)|\/\*[\s\S]*?\*\/)+/;
const STEP_CHARACTERS = 16_000;

/** Omits empty statements. */
export function* statementsIn(query: string): Steps<readonly StatementText[]> {
  const results: StatementText[] = [];
  let [start, at] = [0, 0];
  const end = (): void => {
    const whole = query.slice(start, at);
    const blank = COMMENTS.exec(whole)?.[0].length ?? 0;
    const text = whole.slice(blank).trimEnd();
    if (text === '' || results.push({ text, start: start + blank }) <= REQUEST_LIMITS.entries) return;
    throw new PostgresError(
      SQLSTATE.limitExceeded,
      `a query can have at most ${REQUEST_LIMITS.entries} statements; send them in several queries`,
    );
  };
  for (let stepEnd = STEP_CHARACTERS; at < query.length; ) {
    if (at >= stepEnd) {
      yield;
      stepEnd = at + STEP_CHARACTERS;
    }
    if (query[at] === ';') {
      end();
      at += 1;
      start = at;
      continue;
    }
    at += lengthAt(ENCLOSED, query, at) || lengthAt(PLAIN, query, at) || 1;
  }
  end();
  return results;
}

function lengthAt(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.exec(text)?.[0].length ?? 0;
}

/** The leading words in uppercase, such as `SET TIME ZONE`. */
export const wordsOf = (text: string, count: number): string =>
  text
    .replace(COMMENTS, '')
    .split(/[^\p{L}_]+/u, count)
    .join(' ')
    .toUpperCase();
