/** Reading write-ahead files: every flipped bit is detected, and the remains of a crash are not corruption. */
import { SeededRandom } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { readLog, writeLog } from './write-ahead-log.js';

const BLOCK = 32 * 1024;

/** Written by LevelDB 1.20: a write of sequence 1 with one entry, `a` = `1`. */
const BY_LEVELDB = Buffer.from('e99f78191100010100000000000000010000000101610131', 'hex');

/** Returns data without any all-zero sector. */
function bytes(random: Random, length: number): Buffer {
  const pattern = Buffer.from(Array.from({ length: 251 }, () => 1 + random.below(255)));
  return Buffer.alloc(length, pattern);
}

/** Many small records, and a few that take several blocks. */
function someRecords(random: Random): Buffer[] {
  return Array.from({ length: 3 + random.below(30) }, () =>
    bytes(random, random.below(8) === 0 ? random.below(3 * BLOCK) : 12 + random.below(900)),
  );
}

const kindsOf = (file: Buffer) => readLog(file).faults.map(({ kind }) => kind);
/** The number of records read, or -1 if they are not a prefix of those written. */
function countOf(file: Buffer, written: readonly Buffer[]): number {
  const { records } = readLog(file);
  return records.every((record, index) => written[index]?.equals(record.bytes) === true) ? records.length : -1;
}

describe('a write-ahead file', () => {
  it('a write-ahead file matches LevelDB’s format byte for byte', () => {
    const { records, faults } = readLog(BY_LEVELDB);
    expect(faults).toEqual([]);
    expect(records).toHaveLength(1);
    expect(records[0]?.bytes.toString('hex')).toBe('0100000000000000010000000101610131');
    expect(writeLog(records.map((record) => record.bytes))).toEqual(BY_LEVELDB);
  });

  it.each([1, 2, 3, 4, 5, 6])('a write-ahead file round-trips random records (seed %i)', (seed) => {
    const written = someRecords(new SeededRandom(seed));
    const file = writeLog(written);
    expect(kindsOf(file)).toEqual([]);
    expect(countOf(file, written)).toBe(written.length);
  });

  it.each([0, 1, 6, 7, 8])('a write-ahead file round-trips a record that leaves %i bytes free in its block', (left) => {
    const first = Buffer.alloc(BLOCK - 7 - left, 1);
    const written = [first, Buffer.from('second')];
    const file = writeLog(written);
    expect(kindsOf(file)).toEqual([]);
    expect(countOf(file, written)).toBe(2);
  });

  it.each([1, 2, 3, 4])('a write-ahead file truncated at any byte counts as torn, not corrupt (seed %i)', (seed) => {
    const random = new SeededRandom(seed);
    const written = someRecords(random);
    const file = writeLog(written);
    for (let round = 0; round < 8; round++) {
      const cut = file.subarray(0, random.below(file.length));
      expect(kindsOf(cut).filter((kind) => kind !== 'torn')).toEqual([]);
      expect(countOf(cut, written)).toBeGreaterThanOrEqual(0);
      // The file had grown, and its last pages were never written.
      const page = Math.floor(cut.length / 4096) * 4096;
      const unwritten = Buffer.concat([cut.subarray(0, page), Buffer.alloc(4096 + random.below(9000))]);
      expect(kindsOf(unwritten).filter((kind) => kind !== 'torn')).toEqual([]);
    }
  });

  it.each([1, 2, 3, 4])(
    'a flipped bit in a write-ahead file is reported, and all other records are kept (seed %i)',
    (seed) => {
      const random = new SeededRandom(seed);
      const written = someRecords(random);
      // An all-zero sector is indistinguishable from an unsynced write.
      if (seed % 2 === 0) written.push(Buffer.alloc(16_000), Buffer.alloc(9_000));
      const file = writeLog(written);
      for (let round = 0; round < 8; round++) {
        const at = random.below(file.length);
        const flipped = Buffer.from(file);
        flipped[at] = (flipped[at] ?? 0) ^ (1 << random.below(8));
        const { records, faults } = readLog(flipped);
        // LevelDB does not read the padding of a block either.
        if (faults.length === 0) expect(records.length).toBe(written.length);
        else expect(faults.map(({ kind }) => kind)).toContain('damaged');
        expect(records.length).toBeGreaterThanOrEqual(written.length - 1);
      }
    },
  );

  it('a write-ahead file that ends in zeros from any byte on counts as torn, not corrupt', () => {
    const written = [
      Buffer.from('first'),
      Buffer.from('second\x01'),
      Buffer.alloc(600, 'a'),
      Buffer.from('last\x04\0'),
    ];
    const file = writeLog(written);
    for (let from = 0; from <= file.length; from++) {
      for (const length of [from + 1, from + 6, from + 7, file.length, file.length + 3, 4096]) {
        const torn = Buffer.concat([file.subarray(0, from)], length);
        expect([from, length, kindsOf(torn).filter((kind) => kind !== 'torn')]).toEqual([from, length, []]);
        expect(countOf(torn, written)).toBeGreaterThanOrEqual(countOf(file.subarray(0, from), written));
      }
    }
  });

  it('reading a write-ahead file reports lost writes if a page reached the disk only half full', () => {
    const file = writeLog(Array.from({ length: 40 }, () => Buffer.alloc(193, 1)));
    for (let from = 0; from < 4096; from += 200)
      expect(kindsOf(Buffer.from(file).fill(0, from, 4096))).toEqual(['lost']);
  });

  it('reading a write-ahead file detects corruption in a last record that ends with a zero byte', () => {
    const file = writeLog([Buffer.from('first'), Buffer.from('a batch without headers\0')]);
    file.write('xyz', file.indexOf('batch'));
    expect(kindsOf(file)).toEqual(['damaged']);
  });

  it('reading a write-ahead file reports lost writes if unwritten pages lie between written ones', () => {
    const file = writeLog(Array.from({ length: 200 }, (_, index) => Buffer.alloc(300, 1 + (index % 200))));
    file.fill(0, 8192, 12_288);
    expect(kindsOf(file)).toEqual(['lost']);
  });

  it('detects an overwritten record in a write-ahead file, including the last one', () => {
    const file = writeLog([Buffer.from('first'), Buffer.from('second'), Buffer.from('third')]);
    for (const text of ['first', 'third']) {
      const changed = Buffer.from(file);
      changed.write('xyz', changed.indexOf(text));
      expect(kindsOf(changed)).toEqual(['damaged']);
    }
  });
});
