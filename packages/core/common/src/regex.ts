/**
 * Regular expressions that come from users, matched by re2js in time linear in the text. JavaScript's own engine
 * backtracks, so one pattern could block the event loop for hours. The library is loaded on first use.
 */
import path from 'node:path';
import type { RE2JS } from 're2js';
import { CPU_LIMIT_REASON, hasCpuLimit, SHORT_MATCH_MS, withinCpuLimit, withinTimeout } from './match-limits.js';
import { MatchTooLong, runMatchTask } from './postponed-matches.js';

export { limitMatchCpu, SHORT_MATCH_MS } from './match-limits.js';
export { MatchPostponed, MatchTooLong, sharingCpuLimit, withMatches } from './postponed-matches.js';

export type Re2 = RE2JS;

/** Counted repetitions copy their operand. A pattern of this size compiles in about a quarter of a second. */
const MAX_EXPANDED_SIZE = 100_000;
const MAX_CACHED = 32;

let loaded: typeof RE2JS | undefined;
const library = (): typeof RE2JS => (loaded ??= (require('re2js') as { readonly RE2JS: typeof RE2JS }).RE2JS);

/** Like `runMatchTask`, but loads the library before anything can be interrupted. */
export const runMatch: typeof runMatchTask = (task, input) => {
  library();
  return runMatchTask(task, input);
};

/** An escape, a character class, a counted repetition, or one character. */
const TOKEN = /\\[^]|\[\^?\]?(?:\[:\w+:\]|\\[^]|[^\]\\])*\]|\{\d+(?:,\d*)?\}|[^]/g;

/** Estimates the size of the compiled program without compiling it. */
export function expandedSize(source: string): number {
  const outer: number[] = [];
  let [size, last] = [0, 0];
  for (const [token] of source.matchAll(TOKEN)) {
    if (token === '(') {
      outer.push(size);
      [size, last] = [0, 0];
    } else if (token === ')') {
      last = size;
      size += outer.pop() ?? 0;
    } else if (token.length > 1 && token.startsWith('{')) {
      const count = Math.max(1, ...(token.match(/\d+/g) ?? []).map(Number));
      size += last * (count - 1);
      last *= count;
    } else {
      last = 1;
      size += 1;
    }
  }
  return outer.reduce((sum, one) => sum + one, size);
}

/** The size of a pattern times the length of a text. A million steps take up to 250 ms, but usually far less. */
export const MATCH_STEPS = { trivial: 10_000, unwatched: 100_000, short: 1_000_000 };

/** Whether compiling the pattern may take more than about 25 ms. */
export const compilesSlowly = (source: string): boolean =>
  source.length > MAX_EXPANDED_SIZE / 10 || expandedSize(source) > MAX_EXPANDED_SIZE / 10;

/** Returns undefined at the CPU limit. Even a short pattern can compile slowly, for example with wide case-insensitive ranges. */
export function compileWithinLimit<Compiled>(compile: () => Compiled): Compiled | undefined {
  // A module whose loading is interrupted stays incomplete.
  library();
  return withinCpuLimit(compile)?.result;
}

/** Engines whose last match did not finish. Their lazily built automaton may be inconsistent. */
const interrupted = new WeakSet<object>();

/** Returns a cached engine unless it has to be compiled again. */
export const ifIntact = <Engine extends object>(engine: Engine | undefined): Engine | undefined =>
  engine !== undefined && interrupted.has(engine) ? undefined : engine;

/** Runs a match of RE2 that may be interrupted. With `isShort`, throws MatchTooLong if it is not short. */
export function runRe2<Result>(engine: Re2, text: string, isShort: boolean, match: () => Result): Result {
  const steps = isShort ? engine.programSize() * text.length : 0;
  if (steps > MATCH_STEPS.short) throw new MatchTooLong();
  interrupted.add(engine);
  const outcome = steps > MATCH_STEPS.unwatched ? withinTimeout(match, SHORT_MATCH_MS) : { result: match() };
  if (outcome === undefined) throw new MatchTooLong();
  interrupted.delete(engine);
  return outcome.result;
}

/** Compiles RE2 syntax. `flags` may contain i, m and s. Throws an Error if the pattern is not valid or too large. */
export function compileRe2(source: string, flags = ''): Re2 {
  if (source.length > MAX_EXPANDED_SIZE / 10 || !(expandedSize(source) <= MAX_EXPANDED_SIZE)) {
    throw new Error('the pattern is too long or has too many counted repetitions');
  }
  const re2 = library();
  const bits = { i: re2.CASE_INSENSITIVE, m: re2.MULTILINE, s: re2.DOTALL };
  const set = Object.entries(bits).reduce((all, [flag, bit]) => (flags.includes(flag) ? all | bit : all), 0);
  return re2.compile(source, set);
}

const SPACES = String.raw`\s\v\p{Z}\x{feff}`;

/** Rewrites what means something else in RE2 than in JavaScript: white space, line ends, and `\u` escapes. */
export function fromJavaScriptSyntax(source: string, flags: string): string {
  const escapes = source.replaceAll(
    /\\(?:u(?![dD][89a-fA-F])([\da-fA-F]{4})|u\{([\da-fA-F]+)\}|[^])/g,
    (all, short?: string, long?: string) => ((short ?? long) === undefined ? all : `\\x{${short ?? long}}`),
  );
  return escapes.replaceAll(TOKEN, (token) => {
    if (token.startsWith('[')) return token.replaceAll(/\\[^]/g, (one) => (one === '\\s' ? SPACES : one));
    if (token === '\\s' || token === '\\S') return `[${token === '\\S' ? '^' : ''}${SPACES}]`;
    return token === '.' && !flags.includes('s') ? String.raw`[^\n\r\x{2028}\x{2029}]` : token;
  });
}

/** The part of RegExp that both engines have. */
export interface Matcher {
  test(text: string): boolean;
  exec(
    text: string,
  ): (readonly (string | undefined)[] & { readonly groups?: Readonly<Record<string, string>> | undefined }) | null;
  toString(): string;
}

const MAX_BACKTRACKING_MS = 2_000;
const tooExpensiveMessage = (reason: string): string => `The regular expression is too expensive ${reason}`;

/**
 * Runs a match on JavaScript's engine, which only a script's timeout can interrupt. Throws if it takes too long: with
 * `isShort`, MatchTooLong.
 */
export function withBacktrackingLimit<Result>(
  match: () => Result,
  tooExpensive: (reason: string) => Error = (reason) => new Error(tooExpensiveMessage(reason)),
  isShort = false,
): Result {
  const isLimited = !isShort && hasCpuLimit();
  const outcome = isLimited
    ? withinCpuLimit(match)
    : withinTimeout(match, isShort ? SHORT_MATCH_MS : MAX_BACKTRACKING_MS);
  if (outcome !== undefined) return outcome.result;
  if (isShort) throw new MatchTooLong();
  throw tooExpensive(
    isLimited
      ? CPU_LIMIT_REASON
      : `to match within ${MAX_BACKTRACKING_MS} ms. Shorten it, or remove its lookarounds and backreferences.`,
  );
}

const cache = new Map<string, Re2 | RegExp>();

function engineFor(source: string, flags: string): Re2 | RegExp {
  const id = `/${source}/${flags}`;
  const existing = ifIntact(cache.get(id));
  if (existing !== undefined) return existing;
  let engine: Re2 | RegExp = new RegExp(source, flags);
  try {
    // RE2 reads `[]` and `[^]` as the start of a class that contains a bracket.
    if (!/\[\^?\]/.test(source))
      engine = compileWithinLimit(() => compileRe2(fromJavaScriptSyntax(source, flags), flags)) ?? engine;
  } catch {
    // The pattern is valid, but needs backtracking.
  }
  if (cache.size >= MAX_CACHED) cache.clear();
  cache.set(id, engine);
  return engine;
}

type TestInput = readonly [text: string, source: string, flags: string];

/** The MatchTask of `Matcher.test`. Returns the result, or the message of an error. */
export function testPattern(
  [text, source, flags]: TestInput,
  isShort = false,
  engine: Re2 | RegExp = engineFor(source, flags),
): boolean | string {
  if (!(engine instanceof RegExp)) return runRe2(engine, text, isShort, () => engine.test(text));
  try {
    return withBacktrackingLimit(() => engine.test(text), undefined, isShort);
  } catch (error) {
    if (error instanceof MatchTooLong) throw error;
    return (error as Error).message;
  }
}

const TEST_PATTERN = {
  file: (): string => path.join(__dirname, '../dist/regex.js'),
  name: 'testPattern',
  tooExpensive: tooExpensiveMessage,
};

/**
 * Like `new RegExp(source, flags)` for the flags i, m, s and u, but linear in time. A pattern that RE2 cannot express, such
 * as one with a lookahead or a back-reference, runs on JavaScript's engine with a time limit. `test` can be postponed
 * by `withMatches`.
 */
export function linearRegExp(source: string, flags = ''): Matcher {
  // Only the syntax is checked now, because one schema can have thousands of patterns.
  new RegExp(source, flags);
  let compiled: Re2 | RegExp | undefined;
  const current = (): Re2 | RegExp => (compiled = ifIntact(compiled) ?? engineFor(source, flags));
  const task = {
    ...TEST_PATTERN,
    run: (input: TestInput, isShort?: boolean) => testPattern(input, isShort, current()),
  };
  return {
    test(text) {
      const engine = ifIntact(compiled);
      if (
        engine !== undefined &&
        !(engine instanceof RegExp) &&
        engine.programSize() * text.length <= MATCH_STEPS.trivial
      )
        return engine.test(text);
      const outcome = runMatch<TestInput, boolean | string>(task, [text, source, flags]);
      if (typeof outcome === 'string') throw new Error(outcome);
      return outcome;
    },
    exec(text) {
      const engine = current();
      return engine instanceof RegExp ? withBacktrackingLimit(() => engine.exec(text)) : engine.exec(text);
    },
    toString: () => `/${source}/${flags}`,
  };
}
