import fc from 'fast-check';
import { TextEncodingError, TextReader, decodeText, detectEncoding, linesOf, withoutLastLineEnd } from './encoding.js';

const utf16be = (text: string) => Buffer.from(text, 'utf16le').swap16();

/** Decodes a file that arrives in chunks, split at these positions. */
function read(bytes: Buffer, places: readonly number[], encoding?: string): string {
  const reader = new TextReader(encoding);
  const cuts = [0, ...places.map((place) => Math.min(place, bytes.length)), bytes.length].sort((a, b) => a - b);
  const texts = cuts.slice(1).map((cut, index) => reader.push(bytes.subarray(cuts[index], cut)));
  return texts.join('') + reader.end();
}

test('the same text is decoded from every detectable encoding, wherever the input is split into chunks', () => {
  const text = fc.string({ unit: 'binary', minLength: 2 }).filter((item) => !/[\0\uFEFF]/.test(item));
  fc.assert(
    fc.property(text, fc.array(fc.nat(30), { maxLength: 4 }), (clean, places) => {
      const marked = `\uFEFF${clean}`;
      for (const bytes of [Buffer.from(clean), Buffer.from(marked), Buffer.from(marked, 'utf16le'), utf16be(marked)]) {
        expect(decodeText(bytes)).toBe(clean);
        expect(read(bytes, places)).toBe(clean);
      }
    }),
    { seed: 3, numRuns: 500 },
  );
});

test.each([
  ['key=1', 'utf-16le'],
  ['ä', 'utf-16le'],
  ['\nx', 'utf-16be'],
] as const)('detects the encoding of %j as %s from its NUL bytes, without a byte order mark', (text, encoding) => {
  const bytes = encoding === 'utf-16le' ? Buffer.from(text, 'utf16le') : utf16be(text);
  expect(detectEncoding(bytes, true)).toEqual({ encoding, markBytes: 0 });
  expect(decodeText(bytes)).toBe(text);
});

test('detectEncoding waits only while more bytes could change its result', () => {
  expect(detectEncoding(Buffer.from([0xef, 0xbb]))).toBeUndefined();
  expect(detectEncoding(Buffer.from([0xff, 0xfe]))).toBeUndefined();
  expect(detectEncoding(Buffer.from([0xff, 0xfe]), true)).toEqual({ encoding: 'utf-16le', markBytes: 2 });
  expect(detectEncoding(Buffer.from('ab'))).toEqual({ encoding: 'utf-8', markBytes: 0 });
  expect(detectEncoding(Buffer.alloc(0), true)).toEqual({ encoding: 'utf-8', markBytes: 0 });
});

test('text in an undetectable encoding is rejected with the line number, and decoded once the encoding is specified', () => {
  const western = Buffer.from('one\r\ncosts 3 \x80\r\n', 'latin1');
  for (const splitPoints of [[], [3], [8, 14]])
    expect(() => read(western, splitPoints)).toThrow('line 2 is not UTF-8: save');
  expect(read(western, [8], 'windows-1252')).toBe('one\r\ncosts 3 €\r\n');
  expect(decodeText(western, 'latin1')).toBe('one\r\ncosts 3 €\r\n');
  expect(() => decodeText(Buffer.from([0xff, 0xfe, 0x61, 0, 0x62]))).toThrow('it is not UTF-16LE');
  expect(() => decodeText(Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]))).toThrow('UTF-32 is not supported');
  expect(() => decodeText(Buffer.from('a'), 'utf-9')).toThrow('unknown encoding "utf-9"');
});

test('the text decoder decodes any bytes or rejects them with a TextEncodingError, wherever they are split', () => {
  fc.assert(
    fc.property(fc.uint8Array(), fc.array(fc.nat(9), { maxLength: 3 }), (bytes, places) => {
      const outcome = (run: () => string) => {
        try {
          return run();
        } catch (error) {
          expect(error).toBeInstanceOf(TextEncodingError);
          return undefined;
        }
      };
      expect(outcome(() => read(Buffer.from(bytes), places))).toBe(outcome(() => decodeText(bytes)));
    }),
    { seed: 9, numRuns: 1_000 },
  );
});

test('splits lines at LF, CRLF and CR', () => {
  for (const end of ['\n', '\r\n', '\r']) {
    expect(linesOf(`a${end}${end}b${end}`)).toEqual(['a', '', 'b']);
    expect(withoutLastLineEnd(`pass word ${end}`)).toBe('pass word ');
  }
  expect(linesOf('')).toEqual([]);
});
