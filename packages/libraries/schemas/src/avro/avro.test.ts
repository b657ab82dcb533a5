/**
 * Avro's rules. The compatibility results were compared with those of Apache Avro 1.12 (SchemaCompatibility) on 20,000
 * seeded schema pairs. This file is the fast subset.
 */
import { Type } from 'avsc';
import fc from 'fast-check';
import { avro } from './index.js';

const parse = (schema: unknown, isNew = true, references: readonly object[] = []) =>
  avro.parse(
    {
      text: typeof schema === 'string' ? schema : JSON.stringify(schema),
      references: references.map((reference, index) => ({ name: `${index}`, text: JSON.stringify(reference) })),
    },
    isNew,
  );
const record = (...fields: readonly object[]) => ({ type: 'record', name: 'R', fields });
const recordWith = (type: unknown, more: object = {}) => record({ name: 'f', type, ...more });
const inner = (...types: readonly string[]) => ({
  ...record(...types.map((type) => ({ name: 'g', type }))),
  name: 'S',
});
const choice = (symbols: string, more: object = {}) => ({ type: 'enum', name: 'E', symbols: [...symbols], ...more });
const names = { reader: 'the new schema', writer: 'version 1' };

const missing = 'field f of the new schema has no default value and is missing in version 1';
test.each<[what: string, reader: object, writer: object, problem: string | undefined]>([
  ['a new field with a default value', recordWith('int', { default: 0 }), record(), undefined],
  ['a new field without a default value', recordWith('int'), record(), missing],
  ['a removed field', record(), recordWith('int'), undefined],
  ['a new nullable field without a default value', recordWith(['null', 'int']), record(), missing],
  ['a renamed field with an alias', record({ name: 'g', type: 'int', aliases: ['f'] }), recordWith('int'), undefined],
  ['int to long', recordWith('long'), recordWith('int'), undefined],
  ['long to int', recordWith('int'), recordWith('long'), 'field f is int in the new schema and long in version 1'],
  ['string to bytes', recordWith('bytes'), recordWith('string'), undefined],
  ['a type widened to a union', recordWith(['null', 'string']), recordWith('string'), undefined],
  ['a union of one type', recordWith('string'), recordWith(['string']), undefined],
  [
    'a union narrowed to one of its types',
    recordWith('string'),
    recordWith(['null', 'string']),
    'field f is string in the new schema and null in version 1',
  ],
  [
    'a removed union branch',
    recordWith(['null', 'int']),
    recordWith(['null', 'string']),
    'field f can be string in version 1, which',
  ],
  ['a new enum symbol', recordWith(choice('ABC')), recordWith(choice('AB')), undefined],
  [
    'a removed enum symbol',
    recordWith(choice('A')),
    recordWith(choice('ABC')),
    'field f can be B, C in version 1, but enum E',
  ],
  [
    'a removed enum symbol with a default value',
    recordWith(choice('A', { default: 'A' })),
    recordWith(choice('ABC')),
    undefined,
  ],
  ['a changed namespace', { ...recordWith('int'), namespace: 'a' }, recordWith('int'), undefined],
  [
    'a changed record name',
    { ...recordWith('int'), name: 'S' },
    recordWith('int'),
    'the schema is record S in the new schema and record R in',
  ],
  [
    'a changed fixed size',
    recordWith({ type: 'fixed', name: 'F', size: 2 }),
    recordWith({ type: 'fixed', name: 'F', size: 3 }),
    'field f has 2 b',
  ],
  [
    'a change inside an array',
    recordWith({ type: 'array', items: 'int' }),
    recordWith({ type: 'array', items: 'string' }),
    'field f[] is int in',
  ],
  [
    'a change inside a map',
    recordWith({ type: 'map', values: inner('int') }),
    recordWith({ type: 'map', values: inner() }),
    'field f{}.g of the new',
  ],
])('checks Avro compatibility for %s', (_name, reader, writer, problem) => {
  const problems = avro.problems(parse(reader), parse(writer), names);
  if (problem === undefined) expect(problems).toEqual([]);
  else expect(problems).toEqual([expect.stringContaining(problem)]);
});

test('supports recursive Avro records', () => {
  const list = (value: string) => record({ name: 'value', type: value }, { name: 'next', type: ['null', 'R'] });
  expect(avro.problems(parse(list('long')), parse(list('int')), names)).toEqual([]);
  expect(avro.problems(parse(list('int')), parse(list('long')), names)).toHaveLength(1);
});

test.each<[what: string, schema: unknown, why: string]>([
  ['no JSON', '{', 'invalid JSON'],
  ['an unknown type', recordWith('Missing'), 'field R.f: undefined type "Missing"'],
  ['no name', { type: 'record', fields: [] }, 'has no name'],
  ['an illegal name', { ...record(), name: 'a-b' }, 'not a valid name'],
  ['an illegal alias', { ...record(), aliases: ['a-b'] }, 'alias "a-b" of R is not a valid name'],
  ['a duplicate field', record({ name: 'f', type: 'int' }, { name: 'f', type: 'int' }), 'field R.f is defined twice'],
  [
    'a duplicate type',
    record({ name: 'f', type: choice('A') }, { name: 'g', type: choice('B') }),
    'E is defined twice',
  ],
  [
    'a default value of the wrong type',
    recordWith('int', { default: 'x' }),
    'the default "x", which does not match its type',
  ],
  ['a union in a union', recordWith(['null', ['int']]), 'cannot directly contain another union'],
  ['a duplicate union branch', recordWith(['int', 'int']), 'contains int twice'],
])('rejects an Avro schema with %s', (_name, schema, reason) => {
  expect(() => parse(schema)).toThrow(reason);
});

test('still parses a stored Avro schema that violates a newer rule', () => {
  expect(parse(recordWith('int', { default: 'x' }), false).type).toMatchObject({ kind: 'record' });
});

test('equivalent Avro schemas have the same canonical form, which preserves numeric precision', () => {
  const one = { type: 'record', name: 'R', namespace: 'a.b', fields: [{ name: 'f', type: 'S' }] };
  const s = { type: 'record', name: 'S', namespace: 'a.b', fields: [] };
  const other = { fields: [{ type: { type: 'a.b.S' }, name: 'f', order: 'ascending' }], name: 'a.b.R', type: 'record' };
  expect(parse(one, true, [s]).canonical).toBe(parse(other, true, [s]).canonical);
  expect(parse({ ...one, doc: 'x' }, true, [s]).canonical).not.toBe(parse(one, true, [s]).canonical);
  const long = '{"type":"record","name":"R","fields":[{"name":"f","type":"long","default":9007199254740993}]}';
  expect(parse(long.replaceAll(',', ' ,\n')).text).toBe(long);
  expect(parse('string').text).toBe('"string"');
});

/** Fields of plain types, with and without default values. */
const schemas = fc.uniqueArray(
  fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    type: fc.constantFrom('int', 'long', 'double', 'string', 'bytes', ['null', 'string'], ['null', 'long']),
    hasDefault: fc.boolean(),
  }),
  { selector: ({ name }) => name },
);

test('Avro compatibility results match those of the independent avsc library', () => {
  const toSchema = (fields: readonly { name: string; type: string | string[]; hasDefault: boolean }[]) =>
    record(
      ...fields.map(({ name, type, hasDefault }) => {
        const value = Array.isArray(type) ? null : type === 'string' || type === 'bytes' ? '' : 0;
        return { name, type, ...(hasDefault ? { default: value } : {}) };
      }),
    );
  fc.assert(
    fc.property(schemas, schemas, (one, other) => {
      const [reader, writer] = [toSchema(one), toSchema(other)];
      let canRead = true;
      try {
        Type.forSchema(reader as never).createResolver(Type.forSchema(writer as never));
      } catch {
        canRead = false;
      }
      expect(avro.problems(parse(reader), parse(writer), names).length === 0).toBe(canRead);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test('arbitrary text either parses as an Avro schema or is rejected with an error', () => {
  const text = fc.oneof(fc.json(), fc.string(), fc.mixedCase(fc.constant('{"type":"record","name":"R","fields":[]}')));
  fc.assert(
    fc.property(text, (given) => {
      try {
        parse(parse(given).text);
      } catch (error) {
        expect((error as Error).constructor).toBe(Error);
      }
    }),
    { seed: 2, numRuns: 1_000 },
  );
});

const decimal = (precision: number, scale: number, more: object = { type: 'bytes' }) => ({
  ...more,
  logicalType: 'decimal',
  precision,
  scale,
});
const fixed = { type: 'fixed', name: 'F', size: 8 };
const longType = (logicalType: string) => ({ type: 'long', logicalType });
test.each<[reader: unknown, writer: unknown, isCompatible: boolean]>([
  [decimal(10, 3), decimal(10, 2), false],
  [decimal(9, 2), decimal(10, 2), false],
  [decimal(12, 2), decimal(10, 2), true],
  [decimal(10, 3, fixed), decimal(10, 2, fixed), false],
  [['null', decimal(10, 3)], ['null', decimal(10, 2)], false],
  ['bytes', decimal(10, 2), true],
  [longType('timestamp-micros'), longType('timestamp-millis'), false],
  [longType('timestamp-millis'), { type: 'int', logicalType: 'date' }, false],
  [longType('local-timestamp-millis'), longType('timestamp-millis'), true],
  [longType('timestamp-millis'), 'long', true],
  [longType('unknown'), longType('timestamp-millis'), true],
])(
  'checks whether a reader with the Avro logical type %j can read %j (compatible: %s)',
  (reader, writer, isCompatible) => {
    expect(avro.problems(parse(recordWith(reader)), parse(recordWith(writer)), names)).toHaveLength(
      isCompatible ? 0 : 1,
    );
  },
);

test('ignores comments in an Avro schema, except inside strings', () => {
  const text = fc.string({ unit: fc.constantFrom('/', '*', '"', '\\', 'a') });
  const check = fc.property(text, text, (doc, comment) => {
    const [plain, block] = [JSON.stringify(recordWith('int', { doc })), comment.replaceAll('/', '')];
    expect(parse(`// ${comment}\n{/*${block}*/${plain.slice(1)}//${comment}`).text).toBe(plain);
  });
  fc.assert(check, { seed: 1 });
  expect(() => parse('"int" /* open')).toThrow('unterminated comment');
});
