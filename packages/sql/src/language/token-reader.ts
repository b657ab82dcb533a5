/** A cursor over a statement's tokens. Keywords are case-insensitive, and quoted identifiers are never keywords. */
import { SqlError } from '../errors.js';
import { BIGINT } from '../values/types.js';
import type { Parameter, Query, SourceContent } from './ast.js';
import { tokensOf } from './lexer.js';
import type { Token } from './lexer.js';

/** Words that end an expression or a source, and so cannot be names without quotes there. */
const RESERVED = new Set(
  (
    'ALL AND AS ASC BETWEEN BY CASE CREATE DESC DISTINCT DROP ELSE EMIT END EXISTS FROM FULL GROUP HAVING IN INNER ' +
    'INSERT INTO IS JOIN LEFT LIKE LIMIT NOT NULL ON OR ORDER OUTER PARTITION RIGHT SELECT THEN UNION VALUES WHEN ' +
    'WHERE WINDOW WITH WITHIN'
  ).split(' '),
);

/** Words that go on with a query: without AS they are no names of sources and items. */
const CONTINUING = new Set(
  'COLLATE CROSS EXCEPT FETCH HAVING INTERSECT LATERAL NATURAL OFFSET OPERATOR USING'.split(' '),
);

const MAX_DEPTH = 200;

const UNITS: Readonly<Record<string, number>> = {
  MILLISECOND: 1,
  SECOND: 1_000,
  MINUTE: 60_000,
  HOUR: 3_600_000,
  DAY: 86_400_000,
};

/** WITH makes many queries of a few: each use of a name stands for all that the name has. */
const MAX_COPIED_SELECTS = 1_000;

export const isText = (token: Token): boolean => token.kind === 'text';
export const isPublic = (schema: string): boolean => schema.toLowerCase() === 'public';
export const isSchema = (name: string): boolean => /^(public|pg_catalog|information_schema)$/i.test(name);

/** What a name of WITH stands for, and how many SELECTs that has. */
interface Named {
  readonly content: SourceContent;
  readonly size: number;
}

export class TokenReader {
  readonly #tokens: readonly Token[];
  #next = 0;
  #depth = 0;
  #lastParameterAt = -1;
  #lastNowAt = -1;
  #selects = 0;
  #copied = 0;
  /** Reads a query inside of an expression. */
  readQuery: (reader: TokenReader) => Query = () => this.fail('a subquery is not allowed here');
  /** By names in small letters. */
  #named: ReadonlyMap<string, Named> = new Map();

  constructor(
    readonly sql: string,
    readonly parameters: readonly Parameter[] = [],
    /** What NOW() is. */
    readonly nowMs = 0,
  ) {
    this.#tokens = tokensOf(sql);
  }

  get token(): Token {
    return this.#tokens[this.#next] as Token;
  }

  get isAtEnd(): boolean {
    return this.token.kind === 'end';
  }

  get at(): number {
    return this.token.at;
  }

  /** Of those that have been read; -1 without any. */
  get lastParameterAt(): number {
    return this.#lastParameterAt;
  }

  /** The same for NOW(). */
  get lastNowAt(): number {
    return this.#lastNowAt;
  }

  /** Where the token before this one ends. */
  get endOfLast(): number {
    const last = this.#tokens[this.#next - 1];
    const between = this.sql.slice(last?.at ?? 0, this.at);
    return (last?.at ?? 0) + between.trimEnd().length;
  }

  skip(): Token {
    const { token } = this;
    if (token.kind !== 'end') this.#next += 1;
    return token;
  }

  /** A token behind this one. */
  ahead(count: number): Token {
    return (this.#tokens[this.#next + count] ?? this.#tokens.at(-1)) as Token;
  }

  isSign(text: string): boolean {
    return this.token.kind === 'sign' && this.token.text === text;
  }

  isWord(...words: readonly string[]): boolean {
    return words.every((word, ahead) => {
      const token = this.#tokens[this.#next + ahead];
      return token?.kind === 'word' && token.text.toUpperCase() === word;
    });
  }

  /** Takes the sign if it is there. */
  sign(text: string): boolean {
    if (!this.isSign(text)) return false;
    this.skip();
    return true;
  }

  /** Takes the words if all are there. */
  words(...words: readonly string[]): boolean {
    if (!this.isWord(...words)) return false;
    this.#next += words.length;
    return true;
  }

  /** Takes the first of these words. */
  oneOf<W extends string>(...words: readonly W[]): W | undefined {
    return words.find((word) => this.words(word));
  }

  expectSign(text: string): void {
    if (!this.sign(text)) this.fail(`expected "${text}"`);
  }

  expectWords(...words: readonly string[]): void {
    if (!this.words(...words)) this.fail(`expected ${words.join(' ')}`);
  }

  fail(why: string): never {
    throw new SqlError(why, this.at);
  }

  /** A name as it is written; without quotes it is no reserved word. */
  name(what: string): string {
    const name = this.optionalName();
    if (name !== undefined) return name;
    const { kind, text } = this.token;
    if (kind === 'word') this.fail(`${text.toUpperCase()} is a keyword: write "${text}" to use it as ${what}`);
    return this.fail(`expected ${what}`);
  }

  /** Of a stream, a table or a topic. All are in the schema `public`, for programs that name it. */
  relationName(what: string): string {
    const name = this.name(what);
    return isPublic(name) && this.sign('.') ? this.name(what) : name;
  }

  /** Behind AS and behind a point each word is a name. */
  anyName(what: string): string {
    return this.token.kind === 'word' ? this.skip().text : this.name(what);
  }

  /** What stands behind a source or an item: AS and its name, or the name alone. */
  alias(): string | undefined {
    if (this.words('AS')) return this.anyName('a name');
    const { kind, text } = this.token;
    return kind === 'word' && CONTINUING.has(text.toUpperCase()) ? undefined : this.optionalName();
  }

  optionalName(): string | undefined {
    const { kind, text } = this.token;
    const isName = kind === 'name' || (kind === 'word' && !RESERVED.has(text.toUpperCase()));
    if (!isName) return undefined;
    if (text === '') this.fail('a name must not be empty');
    this.skip();
    return text;
  }

  wholeNumber(what: string): number {
    const { kind, text } = this.token;
    const given = kind === 'parameter' ? this.parameter() : undefined;
    given?.onType?.(BIGINT);
    // While a statement is described, its parameters are NULL.
    const value = Number(given === undefined ? text : (given.value ?? 0));
    const isNumber = kind === 'number' || given !== undefined;
    if (!isNumber || !Number.isSafeInteger(value) || value < 0) this.fail(`${what} must be a non-negative integer`);
    this.skip();
    return value;
  }

  /** What was given for `$1`, which stays to be read. */
  parameter(): Parameter {
    const { text, at } = this.token;
    this.#lastParameterAt = at;
    const found = this.parameters[Number(text) - 1];
    if (found === undefined) throw new SqlError(`no value was supplied for parameter $${text}`, at, 'parameter');
    return found;
  }

  now(at: number): number {
    this.#lastNowAt = at;
    return this.nowMs;
  }

  countSelect(): void {
    this.#selects += 1;
  }

  /** Reads what a name of WITH stands for. */
  define(name: string, read: () => SourceContent): void {
    const before = this.#selects;
    const content = read();
    this.#named = new Map([...this.#named, [name.toLowerCase(), { content, size: this.#selects - before }]]);
  }

  /** What a name stands for, if it is one of WITH. */
  defined(name: string): SourceContent | undefined {
    const found = this.#named.get(name.toLowerCase());
    if (found === undefined) return undefined;
    this.#selects += found.size;
    this.#copied += found.size;
    if (this.#copied > MAX_COPIED_SELECTS) this.fail('the WITH clauses expand to too many queries');
    return found.content;
  }

  /** Names that are given inside are unknown outside. */
  scoped<T>(read: () => T): T {
    const outer = this.#named;
    const found = read();
    this.#named = outer;
    return found;
  }

  /** `5 MINUTES`, in milliseconds. */
  duration(): number {
    const count = this.wholeNumber('the number in a duration');
    const unit = this.token.kind === 'word' ? this.token.text.toUpperCase().replace(/S$/, '') : '';
    const size = UNITS[unit];
    if (size === undefined) this.fail('expected a duration unit: MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS');
    this.skip();
    return count * size;
  }

  /** What is inside of so much else would take more stack than there is. */
  nested<T>(read: () => T): T {
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) this.fail(`the statement is nested more than ${MAX_DEPTH} levels deep`);
    const found = read();
    this.#depth -= 1;
    return found;
  }

  /** `a, b, c`. */
  list<T>(item: () => T): T[] {
    const items = [item()];
    while (this.sign(',')) items.push(item());
    return items;
  }
}
