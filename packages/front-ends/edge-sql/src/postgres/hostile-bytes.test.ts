/** What a client may send: whatever it is, it is read, or refused with an error that the client is told. */
import { SeededRandom } from '@barnabas/common';
import { runs } from '../../../../../test/support/runs.js';
import { commandOf } from './commands.js';
import { PostgresError } from './errors.js';
import { Fields, Frames } from './frames.js';
import { parameterOf } from './parameters.js';
import { statementsIn } from './scanner.js';
import { SCALARS } from './types.js';

const random = new SeededRandom(5);
const bytes = (most: number): Buffer =>
  Buffer.from(Array.from({ length: random.below(most) }, () => random.below(random.below(2) === 0 ? 4 : 256)));

/** Undefined where it was refused. Any other error is a fault. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof PostgresError) return undefined;
    throw error;
  }
}

test('messages come whole, however they are cut', () => {
  const message = Buffer.from('Q\0\0\0\u000aabcde\0');
  const frames = new Frames();
  const seen: string[] = [];
  for (let round = 0; round < 300; round++) {
    const three = Buffer.concat([message, message, message]);
    for (let at = 0; at < three.length; ) {
      const end = at + 1 + random.below(12);
      frames.add(three.subarray(at, end));
      at = end;
      for (let one = frames.take(false, 100); one !== undefined; one = frames.take(false, 100)) {
        seen.push(`${one.type} ${new Fields(one.body).text()}`);
      }
    }
  }
  expect([seen.length, new Set(seen), frames.size]).toEqual([900, new Set(['Q abcde']), 0]);
});

test('bytes that are no message, and no value, are refused', () => {
  let refused = 0;
  for (let round = 0; round < runs(1_000); round++) {
    const given = bytes(60);
    const frames = new Frames();
    frames.add(given);
    const taken = attempt(() => frames.take(round % 2 === 0, 1_000));
    const fields = new Fields(taken?.body ?? given);
    const read = attempt(() => [fields.text(), fields.list(fields.uint16(), () => fields.value()), fields.int32()]);
    if (read === undefined) refused += 1;
    for (const { oid, arrayOid } of SCALARS) {
      attempt(() => parameterOf(oid, true, given, 1));
      attempt(() => parameterOf(oid, false, given, 1));
      attempt(() => parameterOf(arrayOid, round % 2 === 0, given, 1));
    }
  }
  expect(refused).toBeGreaterThan(runs(600, 40));
});

const WORDS =
  "SELECT FROM WHERE clicks . , ( ) = 'r' \"x\" $1 1 ; E'\\'' /* */ -- \n $$ SET TO SHOW FETCH DECLARE CURSOR FOR BEGIN COPY".split(
    ' ',
  );

test('texts of any words are cut into statements, and commands are known', () => {
  for (let round = 0; round < runs(5_000); round++) {
    const text = Array.from({ length: random.below(16) }, () => WORDS[random.below(WORDS.length)]).join(' ');
    for (const { text: one, start } of statementsIn(text)) expect(text.startsWith(one, start)).toBe(true);
    commandOf(text);
  }
});
