/** Protocol Buffers: the project's own API as source and as descriptors, and the compatibility rules. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { FileDescriptorSet } from 'protobufjs/ext/descriptor';
import { protobuf, serializedProto } from './index.js';

const parse = (text: string, references: Readonly<Record<string, string>> = {}, isNew = true) =>
  protobuf.parse(
    { text, references: Object.entries(references).map(([name, other]) => ({ name, text: other })) },
    isNew,
  );
const names = { reader: 'the new schema', writer: 'version 1' };

test('a .proto source file and its binary descriptor count as the same schema', () => {
  const packages = path.join(__dirname, '../../../..');
  const generated = readFileSync(path.join(packages, 'core/rpc/src/gen/descriptors.ts'), 'utf8');
  const base64 = Array.from(generated.matchAll(/^ {2}'(.*)',$/gm), ([, line]) => line).join('');
  const set = FileDescriptorSet.decode(Buffer.from(base64, 'base64')) as unknown as {
    readonly file: readonly {
      readonly name: string;
      readonly constructor: { encode(of: unknown): { finish(): Uint8Array } };
    }[];
  };
  const root = path.join(packages, '../proto');
  const own = set.file.filter(({ name }) => name.startsWith('barnabas/'));
  const texts = Object.fromEntries(own.map(({ name }) => [name, readFileSync(path.join(root, name), 'utf8')]));
  expect(own.length).toBeGreaterThan(10);
  for (const file of own) {
    const descriptor = Buffer.from(file.constructor.encode(file).finish()).toString('base64');
    const [byText, byDescriptor] = [parse(texts[file.name] ?? '', texts), parse(descriptor, texts)];
    expect(byDescriptor.canonical).toBe(byText.canonical);
    // A descriptor is stored as equivalent source, from which an equivalent descriptor can be generated.
    expect(parse(byDescriptor.text, texts).canonical).toBe(byText.canonical);
    const references = Object.entries(texts).map(([name, text]) => ({ name, text }));
    expect(parse(serializedProto(byText.text, references), texts).canonical).toBe(byText.canonical);
  }
});

test('round-trips a proto2 schema with oneofs, maps and imported types through a descriptor', () => {
  const text = `syntax = "proto2"; package a; import "b.proto"; import "google/protobuf/timestamp.proto";
    message M { required string s = 1 [default = "x\\"y"]; optional b.E e = 2 [default = ONE]; oneof o { int32 i = 3; }
      map<string, b.E> m = 4; reserved 7, 9 to max; reserved "old"; optional google.protobuf.Timestamp at = 5; }`;
  const references = { 'b.proto': 'syntax = "proto3"; package b; enum E { ZERO = 0; ONE = 1; }' };
  const { canonical } = parse(text, references);
  expect(canonical).toContain('optional .b.E e = 2 [default = ONE];');
  const serialized = serializedProto(text, [{ name: 'b.proto', text: references['b.proto'] }]);
  expect(parse(serialized, references).canonical).toBe(canonical);
});

test.each([
  ['text that is not .proto source', 'hello, world', 'illegal'],
  ['text that is not a descriptor', 'hello', '.proto source or a base64-encoded FileDescriptorProto'],
  ['an unknown type', 'syntax = "proto3"; message M { N n = 1; }', 'undefined type N in M'],
  ['an import without a reference', 'syntax = "proto3"; import "x.proto";', 'import x.proto is not among'],
])('rejects %s as a Protobuf schema', (_name, text, reason) => {
  expect(() => parse(text)).toThrow(reason);
});

const message = (fields: string, rest = ''): string => `syntax = "proto3"; message M { ${fields} } ${rest}`;
test.each<[what: string, reader: string, writer: string, problem: string | undefined]>([
  ['an added field', message('int32 a = 1; int32 b = 2;'), message('int32 a = 1;'), undefined],
  ['a removed field', message(''), message('int32 a = 1;'), undefined],
  ['a renamed field', message('int32 b = 1;'), message('int32 a = 1;'), undefined],
  ['int32 to int64', message('int64 a = 1;'), message('int32 a = 1;'), undefined],
  ['int32 to an enum', message('E a = 1;', 'enum E { Z = 0; }'), message('int32 a = 1;'), undefined],
  [
    'int32 to sint32',
    message('sint32 a = 1;'),
    message('int32 a = 1;'),
    'field M.a is sint32 in the new schema and int32',
  ],
  [
    'a numeric field made repeated',
    message('repeated int32 a = 1;'),
    message('int32 a = 1;'),
    'field M.a is repeated int32 in',
  ],
  ['a string field made repeated', message('repeated string a = 1;'), message('string a = 1;'), undefined],
  [
    'a removed message',
    message(''),
    message('', 'message N {}'),
    'message N of version 1 is missing in the new schema',
  ],
  ['a removed nested message', message(''), message('message N {}'), 'message M.N of version 1 is missing'],
  [
    'a changed message type',
    message('N a = 1;', 'message N {} message O {}'),
    message('O a = 1;', 'message N {} message O {}'),
    'M.a',
  ],
  [
    'a changed package',
    'package a; message M {}',
    'package b; message M {}',
    'the package is a in the new schema and b in',
  ],
  [
    'one field moved into a oneof',
    message('oneof o { int32 a = 1; int32 b = 2; }'),
    message('int32 a = 1;'),
    undefined,
  ],
  [
    'two fields moved into a oneof',
    message('oneof o { int32 a = 1; int32 b = 2; }'),
    message('int32 a = 1; int32 b = 2;'),
    'a, b',
  ],
  [
    'a field removed from a oneof',
    message('oneof o { int32 a = 1; }'),
    message('oneof o { int32 a = 1; int32 b = 2; }'),
    'M.b of',
  ],
])('checks Protobuf compatibility for %s', (_name, reader, writer, problem) => {
  const problems = protobuf.problems(parse(reader), parse(writer), names);
  if (problem === undefined) expect(problems).toEqual([]);
  else expect(problems).toEqual([expect.stringContaining(problem)]);
});

test('the Protobuf compatibility check also covers imported messages', () => {
  const text = 'syntax = "proto3"; import "n.proto"; message M { n.N n = 1; }';
  const parseWith = (type: string) =>
    parse(text, { 'n.proto': `syntax = "proto3"; package n; message N { ${type} a = 1; }` });
  expect(protobuf.problems(parseWith('int64'), parseWith('int32'), names)).toEqual([]);
  expect(protobuf.problems(parseWith('string'), parseWith('int32'), names)).toEqual([
    'field n.N.a is string in the new schema and int32 in version 1',
  ]);
});
