/** Fuzz tests: any client input must either be parsed or be rejected with a PostgreSQL error. */
import { runToEnd, SeededRandom } from '@barnabas/common';
import { runs } from '../../../../../test/support/run-count.js';
import { commandOf } from './commands.js';
import { PostgresError } from './errors.js';
import { Fields, Frames } from './frames.js';
import { parameterOf } from './parameters.js';
import { statementsIn } from './scanner.js';
import { SCALARS } from './types.js';

const random = new SeededRandom(5);
const bytes = (max: number): Buffer =>
  Buffer.from(Array.from({ length: random.below(max) }, () => random.below(random.below(2) === 0 ? 4 : 256)));

/** Returns undefined if the input was rejected with a PostgresError. Any other error fails the test. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof PostgresError) return undefined;
    throw error;
  }
}

test('reassembles PostgreSQL protocol messages that are split at arbitrary points', () => {
  const message = Buffer.from('Q\0\0\0\u000aabcde\0');
  const frames = new Frames();
  const seen: string[] = [];
  for (let round = 0; round < 300; round++) {
    const three = Buffer.concat([message, message, message]);
    for (let index = 0; index < three.length; ) {
      const end = index + 1 + random.below(12);
      frames.add(three.subarray(index, end));
      index = end;
      for (let item = frames.take(false, 100); item !== undefined; item = frames.take(false, 100)) {
        seen.push(`${item.type} ${new Fields(item.body).text()}`);
      }
    }
  }
  expect([seen.length, new Set(seen), frames.size]).toEqual([900, new Set(['Q abcde']), 0]);
});

test('random bytes are parsed or rejected with a PostgreSQL error, as messages and as parameters', () => {
  let invalid = 0;
  for (let round = 0; round < runs(1_000); round++) {
    const input = bytes(60);
    const frames = new Frames();
    frames.add(input);
    const taken = attempt(() => frames.take(round % 2 === 0, 1_000));
    const fields = new Fields(taken?.body ?? input);
    const read = attempt(() => [fields.text(), fields.list(fields.uint16(), () => fields.value()), fields.int32()]);
    if (read === undefined) invalid += 1;
    for (const { oid, arrayOid } of SCALARS) {
      attempt(() => parameterOf(oid, true, input, 1));
      attempt(() => parameterOf(oid, false, input, 1));
      attempt(() => parameterOf(arrayOid, round % 2 === 0, input, 1));
    }
  }
  expect(invalid).toBeGreaterThan(runs(600, 40));
});

const WORDS =
  "SELECT FROM WHERE clicks . , ( ) = 'r' \"x\" $1 1 ; E'\\'' /* */ -- \n $$ SET TO SHOW FETCH DECLARE CURSOR FOR BEGIN COPY".split(
    ' ',
  );

test('splitting random SQL text into statements and classifying them never throws', () => {
  for (let round = 0; round < runs(5_000); round++) {
    const text = Array.from({ length: random.below(16) }, () => WORDS[random.below(WORDS.length)]).join(' ');
    for (const { text: item, start } of runToEnd(statementsIn(text))) expect(text.startsWith(item, start)).toBe(true);
    commandOf(text);
  }
});

test.each([
  ["a 'b'';' E'\\';'; c$d$; $e$;$e$", 3],
  ['a; b /* ; /* ; c', 2],
  ['a; $b$ ; $c$ ; d', 2],
])('%s has %i statements', (text, count) => {
  expect(runToEnd(statementsIn(text))).toHaveLength(count);
});
