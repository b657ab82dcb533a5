/**
 * A pattern that matches entire names, such as topic names. It uses RE2 syntax, as Kafka's coordinator does.
 *
 * Linear-time matching alone does not protect a coordinator: re2js needs 8 ms per name for
 * `.*[a-e].{200}x|(?:.?){500}[a-e].{20}`, and a pattern is matched against every topic. The complete automaton is
 * therefore built up front, within a budget. A match then costs one table lookup per character.
 */
import { compileRe2, compileWithinLimit, expandedSize } from '@barnabas/common/regex';
import type { Re2 } from '@barnabas/common/regex';
import { BarnabasError } from './errors.js';

const MAX_PATTERN_LENGTH = 1_000;
/** Instructions visited while the automaton is built. Ordinary patterns need a few thousand. */
const MAX_WORK = 2_000_000;
/** Topic names are ASCII. */
const ASCII = Array.from({ length: 128 }, (_, code) => code);

export class TopicPattern {
  readonly #compiled: Re2;

  /** Throws INVALID_REGULAR_EXPRESSION. */
  constructor(readonly source: string) {
    try {
      if (source === '') throw new Error('it is empty');
      if (source.length > MAX_PATTERN_LENGTH) throw new Error(`it has more than ${MAX_PATTERN_LENGTH} characters`);
      this.#compiled = compileRe2(source, 's');
      if (hasJavaClass(source)) throw new Error('Java’s && and nested brackets are not supported in a character class');
      buildAutomaton(this.#compiled);
    } catch (error) {
      const reason = (error as Error).message.replace('error parsing regexp: ', '').slice(0, 200);
      throw new BarnabasError(
        'INVALID_REGULAR_EXPRESSION',
        `The pattern ${JSON.stringify(source.slice(0, 200))} is not valid: ${reason}. Use RE2 syntax, which has no lookaround or backreferences.`,
      );
    }
  }

  /** Like the constructor, within a node's CPU limit. Not for stored patterns, which every node must accept alike. */
  static fromRequest(source: string): TopicPattern {
    // MAX_WORK suffices without large repetitions and Unicode classes. A long list of names must work on slow machines too.
    const isPlain = (): boolean => expandedSize(source) <= 2 * MAX_PATTERN_LENGTH && !/\\[pPx]|[^ -~]/.test(source);
    if (source.length > MAX_PATTERN_LENGTH || isPlain()) return new TopicPattern(source);
    const pattern = compileWithinLimit(() => new TopicPattern(source));
    if (pattern !== undefined) return pattern;
    throw new BarnabasError(
      'INVALID_REGULAR_EXPRESSION',
      `The pattern ${JSON.stringify(source.slice(0, 200))} is too expensive to match: compiling it takes too much CPU time. Simplify it.`,
    );
  }

  /** Whether the whole name matches. */
  matches(name: string): boolean {
    return this.#compiled.testExact(name);
  }
}

/** RE2 reads the operators in `[a-z&&[^x]]` and `[a[x]]` as characters, so it would match other names than Java does. */
function hasJavaClass(source: string): boolean {
  const simplifiedSource = source.replace(/\\Q[^]*?(?:\\E|$)|\\[^]|\[:\^?\w+:\]/g, 'x');
  return /\[[^\]]*(?:&&|\[[^\]]+\][^[]*\])/.test(simplifiedSource);
}

/** The part of re2js's lazy DFA that is used here. Its version is pinned, and the tests fail if this changes. */
interface LazyDfa {
  start(input: { context(): number }, position: number): DfaState | null;
  step(state: DfaState, characterClass: number, character: number, anchor: number): DfaState | null;
  runeClass(character: number): number;
}

interface DfaState {
  readonly nfaStates: readonly number[];
}

const ANCHOR_BOTH = 2;
const AT_START = { context: () => -1 };

/** Visits every state that an ASCII name can reach, which leaves them in the DFA's cache. */
function buildAutomaton(compiled: Re2): void {
  const { dfa } = compiled.re2() as unknown as { readonly dfa: LazyDfa };
  const classes = new Map(ASCII.map((code) => [dfa.runeClass(code), code]));
  const states = new Set([dfa.start(AT_START, 0)]);
  let work = 0;
  for (const state of states) {
    for (const [characterClass, character] of classes) {
      // Null: the DFA's memory is exhausted.
      const next = state && dfa.step(state, characterClass, character, ANCHOR_BOTH);
      work += (state?.nfaStates.length ?? 0) + (next?.nfaStates.length ?? MAX_WORK) + 1;
      if (work > MAX_WORK) throw new Error('it is too expensive to match; simplify it');
      states.add(next);
    }
  }
}
