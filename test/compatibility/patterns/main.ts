/**
 * `npm run suite -- patterns [--patterns 20000] [--seed 1]`: compares seeded Java patterns and replacements with a real
 * JVM. Each must give the JVM's results or be rejected, and most must be accepted. Needs a JDK, version 11 or later.
 */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { SeededRandom } from '@barnabas/common';
import { JavaPattern } from '@barnabas/common/java-regex';
import { positive } from '../../support/suite-helpers.js';

const { values } = parseArgs({ options: { patterns: { type: 'string' }, seed: { type: 'string' } } });
const seed = Number(values.seed ?? 1);
const random = new SeededRandom(seed);
const pick = <T>(among: readonly T[]): T => among[random.below(among.length)] as T;
const several = (min: number, max: number, make: () => string): string[] =>
  Array.from({ length: min + random.below(max - min + 1) }, make);

/** The share of the JVM's valid patterns that must be accepted. Many contain an unsupported construct on purpose. */
const MIN_ACCEPTED = 0.6;
const CHARACTERS = [...'aaabbbAB1._-& é\n\r'];
const SETS =
  String.raw`\d \D \w \W \s \S \h \v \p{Alpha} \P{Alpha} \p{Lower} \p{Upper} \p{Alnum} \p{Punct} \p{Space} \p{XDigit} \pL \p{Lu} \p{IsLatin} \p{IsAlphabetic}`.split(
    ' ',
  );
const LITERALS = String.raw`a a a b b A 1 _ - & é \. \- \n \r \x61 \x{62} \u0041 \0141 \cJ \Qa.\E \Q-\E \Q\E ] }`.split(
  ' ',
);
const OTHERS = String.raw`. . . ^ $ \A \z \Z \b \B \1 \2 \k<n> (?i) (?-i) (?s) (?m) \R \G { \y (?x) (?iu)`.split(' ');
const GROUP_OPENERS = '( ( ( ( (?: (?: (?<n> (?i: (?> (?= (?! (?<= (?<!'.split(' ');
const COUNTS = '* + ? {2} {1,2} {0,} *? +? ?? *+ ++ ?+ {1,2}+'.split(' ');

function characterClass(depth: number): string {
  const member = (): string => {
    if (depth > 0 && random.below(5) === 0) return characterClass(depth - 1);
    return pick(pick([SETS, LITERALS, ['a-z', 'A-b', '0-9', '.', '^', '&&', '&&']]));
  };
  return `[${pick(['', '', '^'])}${several(1, 4, member).join('')}]`;
}

function patternOf(depth: number): string {
  const atom = (): string => {
    const kind = random.below(depth > 0 ? 7 : 5);
    if (kind >= 5) return `${pick(GROUP_OPENERS)}${patternOf(depth - 1)})`;
    return kind === 4 ? characterClass(1) : pick(pick([LITERALS, LITERALS, SETS, OTHERS]));
  };
  const sequence = () => several(1, 3, () => atom() + (random.below(3) === 0 ? pick(COUNTS) : '')).join('');
  return random.below(4) === 0 ? `${sequence()}|${sequence()}` : sequence();
}

const cases = Array.from({ length: positive(values.patterns ?? 20_000, 'patterns') }, () => {
  const pattern = patternOf(2);
  // Before Java 19, \b counts letters outside ASCII as word characters.
  const characters = CHARACTERS.filter((character) => character !== 'é' || !/\\b/i.test(pattern));
  const groups = pattern.match(/\((?!\?)/g)?.length ?? 0;
  const texts = several(24, 24, () => several(0, 4, () => pick(characters)).join(''));
  return { pattern, replacement: `<$0|$${random.below(groups + 1)}\\$>`, texts };
});

const encode = (text: string): string => Buffer.from(text).toString('base64');
const input = cases.map(({ pattern, replacement, texts }) => [pattern, replacement, ...texts].map(encode).join(' '));
const program = path.resolve('test/compatibility/patterns/Patterns.java');
const lines = execFileSync('java', [program], { input: `${input.join('\n')}\n`, maxBuffer: 2 ** 30 })
  .toString()
  .split('\n');

let [valid, accepted] = [0, 0];
const differences: string[] = [];
for (const [at, { pattern, replacement, texts }] of cases.entries()) {
  const isValid = lines[at] !== '!';
  valid += Number(isValid);
  let results: readonly string[];
  try {
    const compiled = new JavaPattern(pattern);
    const replace = compiled.replacer(replacement);
    results = texts.map((text) => `${compiled.test(text)}:${replace(text)}`);
  } catch (error) {
    if (!(error as Error).message.startsWith('Cannot use')) differences.push(`${pattern}: ${String(error)}`);
    continue;
  }
  accepted += 1;
  const expected = (lines[at] ?? '').split(' ').map((field) => Buffer.from(field, 'base64').toString());
  const wrong = results.findIndex((result, index) => result !== expected[index]);
  if (!isValid) differences.push(`${pattern}: accepted, but the JVM rejects it`);
  else if (wrong !== -1) {
    const displayed = { replacement, text: texts[wrong], here: results[wrong], jvm: expected[wrong] };
    differences.push(`${pattern}: ${JSON.stringify(displayed)}`);
  }
}
console.log(
  `${cases.length} patterns (seed ${seed}): ${valid} valid in the JVM, ${accepted} accepted, ${differences.length} differ`,
);
for (const difference of differences.toSorted((a, b) => a.length - b.length).slice(0, 20)) console.log(difference);
process.exitCode = differences.length === 0 && valid > 0 && accepted >= valid * MIN_ACCEPTED ? 0 : 1;
