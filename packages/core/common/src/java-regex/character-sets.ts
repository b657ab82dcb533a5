/** Sets of code points, and the sets that Java's escapes and `\p{…}` names stand for. */

/** Sorted inclusive ranges that neither overlap nor touch. */
export type CharacterSet = readonly (readonly [first: number, last: number])[];

export const MAX_CODE_POINT = 0x10ffff;

export function union(...sets: readonly CharacterSet[]): CharacterSet {
  const merged: [number, number][] = [];
  for (const [first, last] of sets.flat().sort(([a], [b]) => a - b)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last);
    else merged.push([first, last]);
  }
  return merged;
}

export function complement(set: CharacterSet): CharacterSet {
  const starts = [0, ...set.map(([, last]) => last + 1)];
  return starts
    .map((start, index) => [start, (set[index]?.[0] ?? MAX_CODE_POINT + 1) - 1] as const)
    .filter(([first, last]) => first <= last);
}

export const intersection = (a: CharacterSet, b: CharacterSet): CharacterSet =>
  complement(union(complement(a), complement(b)));

/** Parses a list of characters and ranges, such as `a-z_`. */
const setOf = (text: string): CharacterSet =>
  union([...text.matchAll(/([^])(?:-([^]))?/g)].map(([, a = '', b = a]) => [a.charCodeAt(0), b.charCodeAt(0)]));

/** Adds the other case of each ASCII letter. Java's CASE_INSENSITIVE affects no other letters. */
export function withBothCases(set: CharacterSet): CharacterSet {
  const shifted = (a: number, by: number): CharacterSet =>
    set
      .map(([first, last]) => [Math.max(first, a) + by, Math.min(last, a + 25) + by] as const)
      .filter(([first, last]) => first <= last);
  const others = [...shifted(0x41, 32), ...shifted(0x61, -32)];
  return others.length === 0 ? set : union(set, others);
}

export const LINE_TERMINATORS = setOf('\n\r\x85\u2028\u2029');

/** By lowercase escape letter. The uppercase letter is the complement. */
export const ESCAPED_SETS: ReadonlyMap<string, CharacterSet> = new Map([
  ['d', setOf('0-9')],
  ['w', setOf('a-zA-Z0-9_')],
  ['s', setOf('\t-\r ')],
  ['h', setOf(' \t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000')],
  ['v', setOf('\n-\r\x85\u2028\u2029')],
]);

/** In Java these cover only ASCII. */
const POSIX: ReadonlyMap<string, string> = new Map(
  Object.entries({
    Lower: 'a-z',
    Upper: 'A-Z',
    ASCII: '\0-\x7f',
    Alpha: 'a-zA-Z',
    Digit: '0-9',
    Alnum: 'a-zA-Z0-9',
    Punct: '!-/:-@[-`{-~',
    Graph: '!-~',
    Print: ' -~',
    Blank: ' \t',
    Cntrl: '\0-\x1f\x7f',
    XDigit: '0-9a-fA-F',
    Space: '\t-\r ',
  }),
);

/** Java's names after `Is`, in lowercase, with the Unicode property that each stands for. */
const BINARY_PROPERTIES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    alphabetic: 'Alphabetic',
    letter: 'L',
    digit: 'Nd',
    punctuation: 'P',
    control: 'Cc',
    lowercase: 'Lowercase',
    uppercase: 'Uppercase',
    white_space: 'White_Space',
    whitespace: 'White_Space',
  }),
);

const unicodeSets = new Map<string, CharacterSet>();

function unicodeSet(property: string): CharacterSet | undefined {
  const existing = unicodeSets.get(property);
  if (existing !== undefined) return existing;
  let pattern: RegExp;
  try {
    pattern = new RegExp(`\\p{${property}}`, 'u');
  } catch {
    return undefined;
  }
  const set: [number, number][] = [];
  for (let code = 0; code <= MAX_CODE_POINT; code++) {
    if (!pattern.test(String.fromCodePoint(code))) continue;
    const previous = set.at(-1);
    if (previous?.[1] === code - 1) previous[1] = code;
    else set.push([code, code]);
  }
  unicodeSets.set(property, set);
  return set;
}

/** The set for `\p{name}`. Undefined for names that are not supported, such as blocks and `javaLowerCase`. */
export function namedSet(name: string, ignoresCase: boolean): CharacterSet | undefined {
  const posix = POSIX.get(name);
  if (posix !== undefined) return ignoresCase ? withBothCases(setOf(posix)) : setOf(posix);
  const category = /^(?:Is|gc=|general_category=)?([CLMNPSZ][a-z]?)$/.exec(name)?.[1];
  const [, prefix, word = ''] = /^(Is|sc=|script=)([A-Za-z_]+)$/.exec(name) ?? [];
  const lower = word.toLowerCase();
  const script = `Script=${lower.replace(/(?:^|_)[a-z]/g, (start) => start.toUpperCase())}`;
  const property = category ?? (prefix === 'Is' ? BINARY_PROPERTIES.get(lower) : undefined) ?? script;
  // Java versions disagree about these if case is ignored.
  if (ignoresCase && /^(?:L[ult]|Lowercase|Uppercase)$/.test(property)) return undefined;
  return unicodeSet(property);
}

/** Letters outside ASCII are written as they are, because RE2 patterns have a length limit. */
function characterSource(code: number): string {
  const character = String.fromCodePoint(code);
  return /^(?:\w|[^\0-\xff\p{Cs}])$/u.test(character) ? character : `\\u{${code.toString(16)}}`;
}

/** The set in the syntax of a JavaScript pattern with the flag u. */
export function sourceOf(set: CharacterSet): string {
  const [only] = set;
  if (only === undefined) return '[^\\u{0}-\\u{10ffff}]';
  if (set.length === 1 && only[0] === only[1]) return characterSource(only[0]);
  const ranges = set.map(
    ([first, last]) => characterSource(first) + (first === last ? '' : `-${characterSource(last)}`),
  );
  return `[${ranges.join('')}]`;
}
