/** Numeric functions, and conditional functions that choose between values of any type. */
import { BarnabasError } from '@barnabas/protocol';
import { roundAway, roundEven, roundTo } from '../../values/convert.js';
import { BIGINT, DOUBLE, isNumeric, NUMERIC, variantOf, VARCHAR } from '../../values/types.js';
import { calculate } from '../arithmetic.js';
import { as, orderOf, strict, unified } from '../operands.js';
import type { Compiled } from '../scope.js';
import { checkCount, define, double, fixed, numeric } from './function-helpers.js';
import type { FunctionDefinition, FunctionFactory } from './function-helpers.js';

/** Doubles round half to even. Exact numbers, such as literals, round half away from zero. */
const rounded: FunctionFactory = (given, at) => {
  const [value] = given;
  const isExact = value?.type.kind !== 'DOUBLE' || variantOf(value.type) === 'numeric';
  if (given.length !== 2) return numeric(isExact ? roundAway : roundEven)(given, at);
  return fixed([DOUBLE, BIGINT], NUMERIC, roundTo)(given, at);
};

const truncate: FunctionFactory = (given, at) => {
  if (given.length !== 2) return numeric(Math.trunc)(given, at);
  return fixed([DOUBLE, BIGINT], NUMERIC, (value: number, digits: number) => {
    const shifted = Number(`${value}e${digits}`);
    return Number.isNaN(shifted) ? value : Number(`${Math.trunc(shifted)}e${-digits}`);
  })(given, at);
};

const remainder: FunctionFactory = (given, at) => {
  checkCount(given, 2, 2, at);
  const [a, b] = given as [Compiled, Compiled];
  return calculate('%', a, b, at);
};

const extremum =
  (sign: 1 | -1): FunctionFactory =>
  (given, at) => {
    checkCount(given, 1, Infinity, at);
    const values = unified(given, at);
    return {
      type: values[0]?.type ?? given[0]?.type ?? VARCHAR,
      evaluate: (row) => {
        const nonNull = values.map(({ evaluate }) => evaluate(row)).filter((value) => value !== null);
        const better = (one: unknown, other: unknown): unknown =>
          (orderOf(one, other) ?? 0) * sign <= 0 ? one : other;
        return nonNull.reduce<unknown>(better, nonNull[0] ?? null);
      },
    };
  };

const coalesce: FunctionFactory = (given, at) => {
  checkCount(given, 1, Infinity, at);
  const values = unified(given, at);
  return {
    type: values[0]?.type ?? VARCHAR,
    evaluate: (row) => {
      for (const { evaluate } of values) {
        const value = evaluate(row);
        if (value !== null) return value;
      }
      return null;
    },
  };
};

const nullIf: FunctionFactory = (given, at) => {
  checkCount(given, 2, 2, at);
  const [value, other] = unified(given, at) as [Compiled, Compiled];
  return {
    type: value.type,
    evaluate: (row) => {
      const [one, same] = [value.evaluate(row), other.evaluate(row)];
      return one !== null && same !== null && orderOf(one, same) === 0 ? null : one;
    },
  };
};

const isDistinct: FunctionFactory = (given, at) => {
  checkCount(given, 2, 2, at);
  const [one, other] = unified(given, at) as [Compiled, Compiled];
  return {
    type: { kind: 'BOOLEAN' },
    evaluate: (row) => {
      const [a, b] = [one.evaluate(row), other.evaluate(row)];
      return a === null || b === null ? a !== b : orderOf(a, b) !== 0;
    },
  };
};

const ANGLES: readonly (readonly [name: string, text: string, compute: (value: number) => number])[] = [
  ['SIN', 'The sine of an angle in radians.', Math.sin],
  ['COS', 'The cosine of an angle in radians.', Math.cos],
  ['TAN', 'The tangent of an angle in radians.', Math.tan],
  ['ASIN', 'The inverse sine, in radians.', Math.asin],
  ['ACOS', 'The inverse cosine, in radians.', Math.acos],
  ['ATAN', 'The inverse tangent, in radians.', Math.atan],
  ['RADIANS', 'Converts degrees to radians.', (value) => (value * Math.PI) / 180],
  ['DEGREES', 'Converts radians to degrees.', (value) => (value * 180) / Math.PI],
];

export const NUMBERS: readonly FunctionDefinition[] = [
  define(
    'ABS',
    'number',
    'The absolute value.',
    numeric(Math.abs, (value) => (value < 0n ? -value : value)),
  ),
  define('CEIL', 'number', 'Rounds up to an integer.', numeric(Math.ceil)),
  define('FLOOR', 'number', 'Rounds down to an integer.', numeric(Math.floor)),
  define(
    'ROUND',
    'number[, digits]',
    'Rounds to the nearest integer, or to the given number of decimal places.',
    rounded,
  ),
  define(
    'SIGN',
    'number',
    '-1, 0 or 1.',
    numeric(Math.sign, (value) => (value < 0n ? -1n : 1n)),
  ),
  define('SQRT', 'number', 'The square root.', double(Math.sqrt)),
  define('LN', 'number', 'The natural logarithm.', double(Math.log)),
  define('EXP', 'number', 'e to the power of the number.', double(Math.exp)),
  define(
    'POWER',
    'base, exponent',
    'base to the power of exponent.',
    fixed([DOUBLE, DOUBLE], DOUBLE, (base: number, exponent: number) =>
      Number.isFinite(base ** exponent) ? base ** exponent : undefined,
    ),
  ),
  define('TRUNC', 'number[, digits]', 'Truncates to an integer, or to the given number of decimal places.', truncate),
  define('MOD', 'number, divisor', 'The remainder of a division.', remainder),
  define('LOG', 'number', 'The base-10 logarithm.', double(Math.log10)),
  define('PI', '', 'The number π.', () => ({ type: DOUBLE, evaluate: () => Math.PI })),
  ...ANGLES.map(([name, text, compute]) => define(name, 'number', text, double(compute))),
  define('ATAN2', 'y, x', 'The inverse tangent of y/x, in radians.', fixed([DOUBLE, DOUBLE], DOUBLE, Math.atan2)),
  define('CBRT', 'number', 'The cube root.', double(Math.cbrt)),
  define('GREATEST', 'value, …', 'The largest non-NULL argument.', extremum(-1)),
  define('LEAST', 'value, …', 'The smallest non-NULL argument.', extremum(1)),
  define('COALESCE', 'value, …', 'The first non-NULL argument.', coalesce),
  define('NULLIF', 'value, other', 'NULL if the arguments are equal, otherwise the first one.', nullIf),
];

/** The functions that implement numeric operators. */
export const NUMBER_OPERATORS: readonly FunctionDefinition[] = [
  define('IS_DISTINCT', 'value, other', 'IS DISTINCT FROM.', isDistinct),
  define(
    '&',
    'number, other',
    'Bitwise AND.',
    bits((a, b) => a & b),
  ),
  define(
    '|',
    'number, other',
    'Bitwise OR.',
    bits((a, b) => a | b),
  ),
];

function integerOf(value: unknown): bigint {
  try {
    return BigInt(value as number);
  } catch {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A bitwise operator needs integers, not ${String(value)}. Cast it to BIGINT.`,
    );
  }
}

function bits(compute: (a: bigint, b: bigint) => bigint): FunctionFactory {
  return (given, at) => {
    const values = given.map((compiled) => (isNumeric(compiled.type) ? compiled : as(compiled, BIGINT, at)));
    return strict(values, BIGINT, ([a, b]) => Number(compute(integerOf(a), integerOf(b))));
  };
}
