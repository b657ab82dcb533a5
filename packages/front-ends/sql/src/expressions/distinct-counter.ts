/**
 * Counts distinct values: exactly up to 512, and beyond that with HyperLogLog, with an error of about 1.6%. The state
 * is either a list of hashes or 4,096 one-byte registers (Flajolet et al., 2007).
 */
import { createHash } from 'node:crypto';

const HASH_BYTES = 8;
const REGISTERS = 4_096;
const REGISTER_BITS = 12n;
const MAX_HASHES = REGISTERS / HASH_BYTES;
const BIAS = 0.7213 / (1 + 1.079 / REGISTERS);

export const NO_VALUES = Buffer.alloc(0);

const isExact = (state: Buffer): boolean => state.length < REGISTERS;

export function countValue(state: Buffer, value: string): Buffer {
  return addHash(state, createHash('sha1').update(value).digest().subarray(0, HASH_BYTES));
}

function addHash(state: Buffer, hash: Buffer): Buffer {
  if (isExact(state)) {
    for (const storedHash of hashesOf(state)) if (storedHash.equals(hash)) return state;
    const longer = Buffer.concat([state, hash]);
    return longer.length < REGISTERS ? longer : registersOf(longer);
  }
  return raised(state, hash);
}

function hashesOf(state: Buffer): readonly Buffer[] {
  return Array.from({ length: Math.min(MAX_HASHES, state.length / HASH_BYTES) }, (_, index) =>
    state.subarray(index * HASH_BYTES, (index + 1) * HASH_BYTES),
  );
}

function registersOf(hashes: Buffer): Buffer {
  return hashesOf(hashes).reduce((registers, hash) => raised(registers, hash), Buffer.alloc(REGISTERS));
}

/** The first bits select the register, which keeps the longest run of zeros seen after them. */
function raised(registers: Buffer, hash: Buffer): Buffer {
  const bits = hash.readBigUInt64BE();
  const register = Number(bits >> (64n - REGISTER_BITS));
  const rest = BigInt.asUintN(64, bits << REGISTER_BITS);
  const zeros = rest === 0n ? 64 - Number(REGISTER_BITS) : 64 - rest.toString(2).length;
  if ((registers[register] ?? 0) > zeros) return registers;
  const copy = Buffer.from(registers);
  copy[register] = zeros + 1;
  return copy;
}

export function mergeCounts(a: Buffer, b: Buffer): Buffer {
  if (isExact(b)) return hashesOf(b).reduce(addHash, a);
  if (isExact(a)) return mergeCounts(b, a);
  return Buffer.from(a.map((register, index) => Math.max(register, b[index] ?? 0)));
}

export function distinctCount(state: Buffer): number {
  if (isExact(state)) return state.length / HASH_BYTES;
  let sum = 0;
  let empty = 0;
  for (const register of state) {
    sum += 2 ** -register;
    if (register === 0) empty += 1;
  }
  const estimate = (BIAS * REGISTERS * REGISTERS) / sum;
  return Math.round(estimate <= 2.5 * REGISTERS && empty > 0 ? REGISTERS * Math.log(REGISTERS / empty) : estimate);
}
