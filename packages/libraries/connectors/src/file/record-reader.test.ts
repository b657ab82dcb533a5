import fc from 'fast-check';
import { RecordReader } from './record-reader';
import type { RecordOptions } from './record-reader';

const plain: RecordOptions = { encoding: 'utf-8', maxBytes: 1_000_000 };

/** Feeds the bytes in pieces of the given lengths. */
function read(bytes: Buffer, options: RecordOptions, pieces: readonly number[] = [bytes.length]) {
  const reader = new RecordReader(options, 0);
  const records = [];
  let position = 0;
  for (const length of [...pieces, bytes.length]) {
    records.push(...reader.push(bytes.subarray(position, position + length)));
    position += length;
  }
  return [...records, ...reader.end()];
}

test('the file reader splits lines at LF or CRLF, and accepts a last line without a terminator', () => {
  const records = read(Buffer.from('one\r\n\ntwo\nthree'), plain);
  expect(records.map(({ text, end }) => [text, end])).toEqual([
    ['one', 5],
    ['', 6],
    ['two', 10],
    ['three', 15],
  ]);
});

test('the file reader starts a multi-line record at each line that matches the configured pattern', () => {
  const text = 'lost head\n10:00 Error: x\n  at a\n  at b\n10:01 ok\n10:02 end';
  const records = read(Buffer.from(text), { ...plain, start: /^\d\d:/u }, [12, 3, 20]);
  expect(records.map((record) => record.text)).toEqual([
    'lost head',
    '10:00 Error: x\n  at a\n  at b',
    '10:01 ok',
    '10:02 end',
  ]);
});

test('the file reader emits the complete lines of an idle file, and holds back an incomplete last line', () => {
  const reader = new RecordReader({ ...plain, start: /^\S/u }, 100);
  expect(reader.push(Buffer.from('a\n b\n c'))).toEqual([]);
  expect(reader.flush()).toMatchObject([{ text: 'a\n b', end: 105 }]);
  expect(reader.flush()).toEqual([]);
  expect([reader.position, reader.readTo]).toEqual([105, 107]);
  expect(reader.push(Buffer.from('c\nd\n'))).toMatchObject([{ text: ' cc', end: 109 }]);
});

test('the file reader splits UTF-16 text only at UTF-16 line breaks', () => {
  // U+010A and U+0A00 contain a byte 0A that is not a line break.
  const text = '\uFEFFĊ਀a\nzwei\r\n';
  const little = Buffer.from(text, 'utf16le');
  expect(read(little, { ...plain, encoding: 'utf-16le' }, [3, 4, 2]).map((record) => record.text)).toEqual([
    'Ċ਀a',
    'zwei',
  ]);
  const big = Buffer.from(little).swap16();
  expect(read(big, { ...plain, encoding: 'utf-16be' }, [5]).map((record) => record.text)).toEqual(['Ċ਀a', 'zwei']);
});

test.each([
  ['utf-8', Buffer.from('\uFEFFeins\nzwei\r\n')],
  ['utf-16le', Buffer.from('\uFEFFeins\nzwei\r\n', 'utf16le')],
  ['utf-16be', Buffer.from('\uFEFFeins\nzwei\r\n', 'utf16le').swap16()],
  ['utf-16le without a mark', Buffer.from('eins\nzwei\r\n', 'utf16le')],
])('the file reader detects the encoding %s, even when resuming in the middle of the file', (_, bytes) => {
  const all = read(bytes, plain, [1, 1, 1, 5]);
  expect(all.map((record) => record.text)).toEqual(['eins', 'zwei']);
  const first = all[0]?.end ?? 0;
  const rest = new RecordReader(plain, first, bytes.subarray(0, first)).push(bytes.subarray(first));
  expect(rest.map((record) => [record.text, record.end])).toEqual([['zwei', bytes.length]]);
});

test('the file reader resumes from an offset that an earlier release stored in the middle of a UTF-16 line break', () => {
  const bytes = Buffer.from('\uFEFFeins\nzwei\n', 'utf16le');
  const position = bytes.indexOf(10) + 1;
  const reader = new RecordReader(plain, position, bytes.subarray(0, position));
  expect(reader.push(bytes.subarray(position)).map((record) => record.text)).toEqual(['zwei']);
});

test('the file reader preserves and flags text that is not valid in the configured encoding', () => {
  const bytes = Buffer.concat([Buffer.from('plain\ncaf'), Buffer.from([0xe9, 0x20, 0x80]), Buffer.from(' ☃\n')]);
  expect(read(bytes, plain).map((record) => [record.text, record.isMalformed])).toEqual([
    ['plain', false],
    ['café € ☃', true],
  ]);
  const western = read(Buffer.from([0x80, 0x0a]), { ...plain, encoding: 'latin1' });
  expect(western.map((record) => [record.text, record.isMalformed])).toEqual([['€', false]]);
});

test('splitting a file into records loses no text, and long records split at character boundaries', () => {
  const texts = fc
    .array(fc.constantFrom('a', 'é', '€', '😀', '\n', ' '), { maxLength: 60 })
    .map((item) => item.join(''));
  fc.assert(
    fc.property(
      texts,
      fc.array(fc.nat(9), { maxLength: 9 }),
      fc.constantFrom('utf-8', 'utf-16le'),
      (text, chunkSizes, encoding) => {
        const bytes = Buffer.from(text, encoding === 'utf-8' ? 'utf8' : 'utf16le');
        const records = read(bytes, { encoding, maxBytes: 16, start: /^a/u }, chunkSizes);
        expect(
          records
            .map((record) => record.text)
            .join('')
            .replaceAll('\n', ''),
        ).toBe(text.replaceAll('\n', ''));
        expect(records.at(-1)?.end ?? 0).toBe(bytes.length);
        for (const record of records)
          expect(Buffer.byteLength(record.text, encoding === 'utf-8' ? 'utf8' : 'utf16le')).toBeLessThanOrEqual(16);
      },
    ),
    { seed: 7, numRuns: 300 },
  );
});
