/**
 * Fuzzes all record batch readers with randomly corrupted batches and random bytes.
 *
 *   node packages/core/protocol/dist/record-batch/fuzz.js --inputs 1000000 --seed 1
 *
 * For every input, it asserts that only the expected BarnabasErrors are thrown, that decoded data meets the reader's
 * guarantees and lies within the input, that surrounding bytes have no effect (no over-read), and that the time limit
 * is met. Half of the corrupted batches get a recomputed CRC, so that the corruption reaches the code after the CRC
 * check. A failure prints the input in hex and the seed that reproduces it.
 */
import { performance } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { assert, SeededRandom } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { BarnabasError } from '../errors.js';
import type { ErrorName } from '../error-table.js';
import { FUZZ_MAX_DECOMPRESSED_BYTES, makeCorpus, makeInput } from './fuzz-inputs.js';
import { forEachBatch, setLogAppendTime, validateBatch } from './header.js';
import { decodeRecords, iterateRecords } from './records.js';
import { readControlRecord } from './control.js';
import type { BatchHeader, StoredRecord } from './types.js';

export interface FuzzOptions {
  readonly inputs: number;
  readonly seed: number;
  /** The time limit per input. It is generous, to detect hangs without failing on a busy machine. */
  readonly maxMillis?: number;
}

export interface FuzzReport {
  readonly inputs: number;
  /** The number of inputs per outcome: 'accepted' or an error name. */
  readonly outcomes: ReadonlyMap<string, number>;
  readonly slowestMillis: number;
}

const POISON_BYTES = 64;

const EXPECTED: ReadonlySet<ErrorName> = new Set([
  'CORRUPT_MESSAGE',
  'INVALID_RECORD',
  'MESSAGE_TOO_LARGE',
  'UNSUPPORTED_COMPRESSION_TYPE',
  'UNSUPPORTED_FOR_MESSAGE_FORMAT',
]);

/** Runs the fuzzer. Throws at the first failed assertion. */
export function fuzz(options: FuzzOptions): FuzzReport {
  const { inputs, seed, maxMillis = 5_000 } = options;
  const random = new SeededRandom(seed);
  const corpus = makeCorpus(random);
  const outcomes = new Map<string, number>();
  let slowestMillis = 0;
  for (let index = 0; index < inputs; index++) {
    const input = makeInput(random, corpus);
    const started = performance.now();
    const outcome = check(input, random, () => `input ${index} of seed ${seed}: ${input.toString('hex')}`);
    const millis = performance.now() - started;
    assert(millis <= maxMillis, 'an input took too long', { millis, index, seed, hex: input.toString('hex') });
    slowestMillis = Math.max(slowestMillis, millis);
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
  }
  return { inputs, outcomes, slowestMillis };
}

/** Reads an input twice, surrounded by different bytes, and compares the results. */
function check(input: Buffer, random: Random, describe: () => string): string {
  try {
    const first = read(padWithPoison(input, 0x00));
    const second = read(padWithPoison(input, 0xff));
    assert(first === second, 'the bytes around the input changed the outcome', { first, second });
    patchIfValid(Buffer.from(input), random);
    return first.startsWith('accepted') ? 'accepted' : (first.split(':', 1)[0] ?? '');
  } catch (error) {
    throw new Error(`${String(error)}\n${describe()}`, { cause: error });
  }
}

/** Returns the input as a view into a buffer of poison bytes. */
function padWithPoison(input: Buffer, poison: number): Buffer {
  const buffer = Buffer.alloc(input.length + 2 * POISON_BYTES, poison);
  input.copy(buffer, POISON_BYTES);
  return buffer.subarray(POISON_BYTES, POISON_BYTES + input.length);
}

/** Describes the result of reading: the accepted content, or the error's name and message. */
function read(input: Buffer): string {
  try {
    let digest = 'accepted';
    forEachBatch(input, (_header, at) => {
      const header = validateBatch(input, at);
      digest += ` ${readRecords(input, at, header)}`;
    });
    return digest;
  } catch (error) {
    return outcomeOf(error);
  }
}

function outcomeOf(error: unknown): string {
  if (error instanceof BarnabasError && EXPECTED.has(error.errorName)) return `${error.errorName}: ${error.message}`;
  throw error;
}

function readRecords(input: Buffer, at: number, header: BatchHeader): string {
  const options = { maxDecompressedBytes: FUZZ_MAX_DECOMPRESSED_BYTES };
  const records = decodeRecords(input, at, options);
  assert(records.length === header.recordCount, 'the record count matches the header', { count: records.length });
  let previous = header.baseOffset - 1;
  let bytes = 0;
  for (const record of records) {
    assert(record.offset > previous && record.offset <= header.lastOffset, 'offsets increase within the batch');
    assert(Number.isSafeInteger(record.timestamp), 'timestamps are safe integers');
    previous = record.offset;
    bytes += sizeOf(record, header, input);
  }
  const allowed = header.compression === 'none' ? header.sizeInBytes : FUZZ_MAX_DECOMPRESSED_BYTES;
  assert(bytes <= allowed, 'the decoded size is within bounds', { bytes, allowed });
  const [first] = iterateRecords(input, at, options);
  assert(first?.offset === records[0]?.offset, 'both ways of reading agree');
  return `${records.length}/${bytes}/${header.isControl ? readControls(records) : ''}`;
}

function readControls(records: readonly StoredRecord[]): string {
  try {
    return records.map((record) => readControlRecord(record).kind).join();
  } catch (error) {
    return outcomeOf(error);
  }
}

/** Returns the total size of a record's fields. In an uncompressed batch, each must be a view of the input. */
function sizeOf(record: StoredRecord, header: BatchHeader, input: Buffer): number {
  const parts = [record.key, record.value, ...record.headers.map((each) => each.value)];
  let size = 0;
  for (const part of parts) {
    if (part === null) continue;
    size += part.length;
    if (header.compression !== 'none') continue;
    const start = part.byteOffset - input.byteOffset;
    assert(part.buffer === input.buffer, 'views refer to the input buffer');
    assert(start >= 0 && start + part.length <= input.length, 'views lie within the input');
  }
  return size;
}

/** A valid batch must remain valid after a leader has patched it. */
function patchIfValid(input: Buffer, random: Random): void {
  try {
    validateBatch(input);
  } catch (error) {
    outcomeOf(error);
    return;
  }
  const timestamp = random.below(2 ** 32);
  setLogAppendTime(input, 0, timestamp);
  assert(validateBatch(input).maxTimestamp === timestamp, 'a batch stays valid under log append time');
}

function main(): void {
  const { values } = parseArgs({ options: { inputs: { type: 'string' }, seed: { type: 'string' } } });
  const inputs = Number(values.inputs ?? 100_000);
  const seed = Number(values.seed ?? 1);
  const started = performance.now();
  const report = fuzz({ inputs, seed });
  const seconds = (performance.now() - started) / 1000;
  process.stdout.write(`${inputs} inputs of seed ${seed} in ${seconds.toFixed(1)} s, slowest `);
  process.stdout.write(`${report.slowestMillis.toFixed(1)} ms\n`);
  for (const [outcome, count] of [...report.outcomes].sort((a, b) => b[1] - a[1])) {
    process.stdout.write(`${String(count).padStart(9)} ${outcome}\n`);
  }
}

if (require.main === module) main();
