/**
 * Translates the syntax of java.util.regex.Pattern to a JavaScript pattern for the flag u. Every construct is either
 * translated or rejected with a SyntaxError; none is passed through. Java's group N becomes the named group `gN`.
 */
import {
  complement,
  ESCAPED_SETS,
  intersection,
  LINE_TERMINATORS,
  MAX_CODE_POINT,
  namedSet,
  sourceOf,
  union,
  withBothCases,
} from './character-sets.js';
import type { CharacterSet } from './character-sets.js';

export interface Translation {
  readonly source: string;
  readonly groupCount: number;
  readonly groupNumbers: ReadonlyMap<string, number>;
  /** Groups that may capture other text than in Java, although the pattern matches the same strings. */
  readonly unreliableGroups: ReadonlySet<number>;
}

interface Piece {
  readonly source: string;
  readonly mayBeEmpty: boolean;
  /** The groups that have captured text whenever the piece has matched. */
  readonly captures: readonly number[];
}

const MAX_DEPTH = 100;
/** The ranges that escapes may stand for in total. `\p{L}` alone has about 700. */
const MAX_RANGES = 100_000;
const CONTROLS: Readonly<Record<string, number>> = { t: 9, n: 10, f: 12, r: 13, a: 7, e: 27 };
const TERMINATOR = sourceOf(LINE_TERMINATORS);
const NOT_IN_CRLF = String.raw`(?!(?<=\r)\n)`;

const assertion = (source: string): Piece => ({ source, mayBeEmpty: true, captures: [] });
/** Whether the piece has no alternatives, lazy repetitions, anchors or lookarounds, and so tries the empty text last. */
const isGreedy = ({ source }: Piece): boolean => !/[|$]|(?<!\[)\^|[*+?}]\?|\(\?<?[=!]|\\[bBk]/.test(source);
const oneOf = (set: CharacterSet): Piece => ({ source: sourceOf(set), mayBeEmpty: false, captures: [] });
const [ANY_CHARACTER, ANY_IN_LINE] = [oneOf(complement([])), oneOf(complement(LINE_TERMINATORS))];

/** With `isOneLine`, the result is only for text without line terminators, for which `$` needs no lookaround. */
export function translate(pattern: string, isOneLine: boolean): Translation {
  return new Translator(pattern, isOneLine).translation();
}

/** Replaces `\Q…\E` with escaped characters. */
const unquote = (pattern: string): string =>
  pattern.replace(/\\Q([^]*?)(?:\\E|$)|\\[^]/g, (all, text?: string) =>
    text === undefined ? all : text.replace(/[^]/gu, (one) => `\\x{${(one.codePointAt(0) ?? 0).toString(16)}}`),
  );

class Translator {
  #rest: string;
  #flags = new Set<string>();
  #groupCount = 0;
  #atomicCount = 0;
  #depth = 0;
  #lookbehinds = 0;
  /** The groups that have certainly captured text at this position. */
  readonly #captured = new Set<number>();
  /** The translations of literal characters, by case sensitivity and character. */
  readonly #literals = new Map<string, string>();
  #ranges = 0;
  readonly #numbers = new Map<string, number>();
  readonly #unreliable = new Set<number>();

  constructor(
    private readonly pattern: string,
    private readonly isOneLine: boolean,
  ) {
    this.#rest = unquote(pattern);
  }

  translation(): Translation {
    const { source } = this.#alternatives();
    if (this.#rest !== '') this.#fail('a closing parenthesis has no opening one');
    return { source, groupCount: this.#groupCount, groupNumbers: this.#numbers, unreliableGroups: this.#unreliable };
  }

  #fail(reason: string): never {
    throw new SyntaxError(`Cannot use the regular expression ${JSON.stringify(this.pattern.slice(0, 200))}: ${reason}`);
  }

  #take(pattern: RegExp): RegExpExecArray | undefined {
    const match = pattern.exec(this.#rest) ?? undefined;
    if (match !== undefined) this.#rest = this.#rest.slice(match[0].length);
    return match;
  }

  #readNested<T>(read: () => T): T {
    if (++this.#depth > MAX_DEPTH) this.#fail(`it is nested more than ${MAX_DEPTH} levels deep`);
    const result = read();
    this.#depth -= 1;
    return result;
  }

  #alternatives(): Piece {
    const branches = [this.#sequence()];
    while (this.#take(/^\|/)) branches.push(this.#sequence());
    return {
      source: branches.map(({ source }) => source).join('|'),
      mayBeEmpty: branches.some(({ mayBeEmpty }) => mayBeEmpty),
      captures: branches.length === 1 ? branches.flatMap(({ captures }) => captures) : [],
    };
  }

  #sequence(): Piece {
    const pieces: Piece[] = [];
    const captures: number[] = [];
    while (!/^(?:[|)]|$)/.test(this.#rest)) {
      if (this.#take(/^\(\?(?=[a-zA-Z-]*\))/)) {
        this.#readFlags();
        continue;
      }
      const piece = this.#literalRun() ?? this.#readRepetition();
      pieces.push(piece);
      for (const group of piece.captures) {
        captures.push(group);
        this.#captured.add(group);
      }
    }
    for (const group of captures) this.#captured.delete(group);
    return {
      source: pieces.map(({ source }) => source).join(''),
      mayBeEmpty: pieces.every(({ mayBeEmpty }) => mayBeEmpty),
      captures,
    };
  }

  /** Reads plain characters that are not repeated. Long patterns are mostly lists of names. */
  #literalRun(): Piece | undefined {
    const run = this.#take(/^[\w ,:/=@-]+(?![*+?{])/)?.[0];
    if (run === undefined) return undefined;
    const mode = this.#flags.has('i') ? 'i' : '';
    const source = run.replace(mode === 'i' ? /[^\d_]/g : /\W/g, (character) => {
      const translated = this.#literals.get(mode + character) ?? sourceOf(this.#range(character.charCodeAt(0)));
      this.#literals.set(mode + character, translated);
      return translated;
    });
    return { source, mayBeEmpty: false, captures: [] };
  }

  /** Reads `i-s)` or `i-s:`. The flags apply until the enclosing group ends. */
  #readFlags(): void {
    const [, on = '', off = ''] = this.#take(/^([a-zA-Z]*)(?:-([a-zA-Z]*))?[:)]/) ?? this.#fail('a group is not valid');
    const other = /[^ims]/.exec(on + off)?.[0];
    if (other !== undefined) this.#fail(`the flag ${other} is not supported; the supported flags are i, m and s`);
    this.#flags = new Set([...this.#flags, ...on].filter((flag) => !off.includes(flag)));
  }

  #readRepetition(): Piece {
    const firstGroup = this.#groupCount + 1;
    const atom = this.#atom();
    const match = this.#take(/^([*+?]|\{(\d{1,9})(?:(,)(\d{0,9}))?\})([?+]?)/);
    if (match === undefined) return atom;
    const [, count = '', minText, comma, maxText, mode] = match;
    const min = Number(minText ?? count === '+');
    const max = count === '?' ? 1 : minText !== undefined && comma === undefined ? min : Number(maxText || Infinity);
    if (max < min) this.#fail(`the repetition ${count} has its bounds in the wrong order`);
    if (this.#lookbehinds > 0 && (max === Infinity || (max > 1 && atom.source.startsWith('('))))
      this.#fail('a lookbehind can repeat only single characters, and a limited number of times');
    // Engines differ in whether an iteration may be empty, and in what they keep of earlier iterations.
    if (atom.mayBeEmpty && max > 1 && (min > 1 || mode !== '' || !isGreedy(atom)))
      this.#fail(`${count} repeats something that can be empty; remove one of the repetitions`);
    const inEach = new Set(atom.captures.length > 0 && /\)[*+]/.test(atom.source) ? atom.captures : []);
    for (let group = firstGroup; group <= this.#groupCount && max > 1; group++) {
      const isWhole = atom.source.startsWith(`(?<g${group}>`);
      if (atom.mayBeEmpty || !(isWhole || inEach.has(group))) this.#unreliable.add(group);
    }
    const optional = mode === '?' ? `(?:|${atom.source})` : `(?:${atom.source}|)`;
    const isOptional = atom.mayBeEmpty && min === 0 && max === 1;
    const source = isOptional ? optional : `(?:${atom.source})${count}${mode === '?' ? '?' : ''}`;
    const piece = { source, mayBeEmpty: atom.mayBeEmpty || min === 0, captures: min === 0 ? [] : atom.captures };
    if (mode !== '+') return piece;
    this.#markUnreliable(firstGroup);
    // Java does not backtrack into the iterations of a possessive repetition either.
    const each = isOptional ? source : `(?:${this.#atomic(atom).source})${count}`;
    return this.#atomic({ ...piece, source: each });
  }

  /** Java keeps what these groups captured even if the match then backtracks past them. */
  #markUnreliable(firstGroup: number): void {
    for (let group = firstGroup; group <= this.#groupCount; group++) this.#unreliable.add(group);
  }

  /** A lookahead is never backtracked into, so it can stand for an atomic group. */
  #atomic(piece: Piece): Piece {
    if (this.#lookbehinds > 0) this.#fail('atomic groups and possessive repetitions are not supported in a lookbehind');
    const name = `a${++this.#atomicCount}`;
    return { ...piece, source: `(?=(?<${name}>${piece.source}))\\k<${name}>` };
  }

  #atom(): Piece {
    if (this.#take(/^\(/)) return this.#readNested(() => this.#group());
    if (this.#take(/^\[/)) return oneOf(this.#class());
    if (this.#take(/^\./)) return this.#flags.has('s') ? ANY_CHARACTER : ANY_IN_LINE;
    if (/^[*+?{]/.test(this.#rest))
      this.#fail(`${this.#rest[0]} repeats nothing; put a backslash before it to match it`);
    const anchor = this.#take(/^(?:[$^]|\\[AZzbB](?!\{g))/)?.[0];
    if (anchor !== undefined) return assertion(this.#anchor(anchor));
    const reference = this.#backReference();
    return reference ?? oneOf(this.#escapedSet() ?? this.#range(this.#character()));
  }

  #anchor(anchor: string): string {
    const isMultiline = this.#flags.has('m');
    if (anchor === '^' && isMultiline) return `(?:^|(?<=${TERMINATOR})${NOT_IN_CRLF})(?!$)`;
    if (anchor === '^' || anchor === '\\A') return '^';
    if (anchor === '\\b' || anchor === '\\B') return anchor;
    if (anchor === '\\z' || this.isOneLine) return '$';
    const after = anchor === '$' && isMultiline ? `${TERMINATOR}|$` : `(?:\\r\\n|${TERMINATOR})?$`;
    return `(?=${after})${NOT_IN_CRLF}`;
  }

  #backReference(): Piece | undefined {
    const [, name, digit] = this.#take(/^\\(?:k<([a-zA-Z\d]+)>|([1-9]))/) ?? [];
    if (name === undefined && digit === undefined) return undefined;
    let group = name === undefined ? Number(digit) : (this.#numbers.get(name) ?? 0);
    while (name === undefined && /^\d/.test(this.#rest) && group * 10 + Number(this.#rest[0]) <= this.#groupCount) {
      group = group * 10 + Number(this.#take(/^\d/)?.[0]);
    }
    if (!this.#captured.has(group) || this.#unreliable.has(group))
      this.#fail(
        `a backreference is supported only to an earlier group that always matches, unlike group ${name ?? group}`,
      );
    if (this.#flags.has('i') || this.#lookbehinds > 0)
      this.#fail('backreferences are not supported with the flag i or in a lookbehind');
    return { source: `\\k<g${group}>`, mayBeEmpty: true, captures: [] };
  }

  #group(): Piece {
    const [flags, firstGroup] = [this.#flags, this.#groupCount + 1];
    const special = this.#take(/^\?(<?[=!]|>)/)?.[1];
    const name = special === undefined ? this.#take(/^\?<([a-zA-Z][a-zA-Z\d]*)>/)?.[1] : undefined;
    const hasFlags = special === undefined && name === undefined && this.#take(/^\?/) !== undefined;
    if (hasFlags) this.#readFlags();
    const group = special === undefined && !hasFlags ? ++this.#groupCount : undefined;
    if (name !== undefined && this.#numbers.has(name)) this.#fail(`two groups are named ${name}`);
    if (name !== undefined) this.#numbers.set(name, firstGroup);
    const lookbehind = Number(special?.startsWith('<') === true);
    this.#lookbehinds += lookbehind;
    const inner = this.#alternatives();
    this.#lookbehinds -= lookbehind;
    if (!this.#take(/^\)/)) this.#fail('a group is not closed');
    this.#flags = flags;
    if (group !== undefined)
      return { ...inner, source: `(?<g${group}>${inner.source})`, captures: [...inner.captures, group] };
    if (special === undefined) return { ...inner, source: `(?:${inner.source})` };
    this.#markUnreliable(firstGroup);
    return special === '>' ? this.#atomic(inner) : assertion(`(?${special}${inner.source})`);
  }

  /** Reads a character class after its opening bracket. */
  #class(): CharacterSet {
    const isNegated = this.#take(/^\^/) !== undefined;
    const operands: CharacterSet[][] = [[]];
    for (let isFirst = true; isFirst || !this.#take(/^\]/); isFirst = false) {
      if (this.#rest === '') this.#fail('a character class is not closed');
      if (this.#take(/^&&/)) operands.push([]);
      else if (operands.length > 1 && this.#rest.startsWith('&')) this.#fail('write \\& for an ampersand after &&');
      else operands.at(-1)?.push(this.#classMember());
    }
    if (operands.some(({ length }) => length === 0)) this.#fail('&& needs characters on both sides');
    const set = operands.map((members) => union(members.flat())).reduce(intersection);
    return isNegated ? complement(set) : set;
  }

  #classMember(): CharacterSet {
    if (this.#take(/^\[/)) return this.#readNested(() => this.#class());
    if (this.#rest.startsWith('\\v-')) this.#fail('write \\x0B for a range that starts at the vertical tab');
    const escaped = this.#escapedSet();
    if (escaped !== undefined) return escaped;
    const first = this.#character();
    const last = this.#take(/^-(?=[^[\]])/) ? this.#character() : first;
    if (last < first) this.#fail('a character range has its bounds in the wrong order');
    return this.#range(first, last);
  }

  #range(first: number, last = first): CharacterSet {
    return this.#flags.has('i') ? withBothCases([[first, last]]) : [[first, last]];
  }

  /** Reads `\d`, `\p{Alpha}` and the like. */
  #escapedSet(): CharacterSet | undefined {
    const [whole, letter, long, short] = this.#take(/^\\(?:([dwshvDWSHV])|[pP](?:\{([^}]*)\}|([A-Z])))/) ?? [];
    if (whole === undefined) return undefined;
    const set =
      letter === undefined
        ? namedSet(long ?? short ?? '', this.#flags.has('i'))
        : ESCAPED_SETS.get(letter.toLowerCase());
    if (set === undefined) this.#fail(`${whole} is not supported here; list the characters in brackets`);
    this.#ranges += set.length;
    if (this.#ranges > MAX_RANGES) this.#fail('it has too many character classes; repeat them with {n} instead');
    return /^\\[A-Z]/.test(whole) ? complement(set) : set;
  }

  /** Reads one literal or escaped character, and returns its code point. */
  #character(): number {
    const literal = this.#take(/^(?:[^\\]|\\[^a-zA-Z\d])/u)?.[0];
    if (literal !== undefined) return literal.codePointAt(literal.startsWith('\\') ? 1 : 0) ?? 0;
    const pair = this.#take(/^\\u([dD][89abAB][\da-fA-F]{2})\\u([dD][c-fC-F][\da-fA-F]{2})/)?.slice(1);
    if (pair !== undefined)
      return String.fromCharCode(...pair.map((hex) => Number.parseInt(hex, 16))).codePointAt(0) ?? 0;
    const hex = this.#take(/^\\(?:x[\da-fA-F]{2}|x\{[\da-fA-F]+\}|u[\da-fA-F]{4})/)?.[0].replace(/[\\xu{}]/g, '');
    if (hex !== undefined) {
      const code = Number.parseInt(hex, 16);
      return code <= MAX_CODE_POINT ? code : this.#fail(`${hex} is not a code point`);
    }
    const [, octal, control, letter] = this.#take(/^\\(?:0([0-3][0-7]{2}|[0-7]{1,2})|c([@-_])|([tnfrae]))/) ?? [];
    if (octal !== undefined) return Number.parseInt(octal, 8);
    if (control !== undefined) return control.charCodeAt(0) ^ 64;
    return CONTROLS[letter ?? ''] ?? this.#fail(`the escape ${this.#rest.slice(0, 2)} is not supported`);
  }
}
