import { present } from '@barnabas/common';
import fc from 'fast-check';
import { FileDescriptorProto } from 'protobufjs/ext/descriptor';
import { framedValue } from '../format/call-frames.js';
import { callSchemaHeader, findKeyField, orderProtoFiles, RequestReader, ServiceSchema } from './index.js';

const TEXT = `syntax = "proto3"; package p;
enum Kind { NONE = 0; BIG = 5; }
message Inner { string id = 1; Inner next = 2; }
message Request {
  string text = 1; int32 small = 2; uint64 large = 3; sint64 signed = 4; sfixed32 fixed = 5; bool flag = 6; Kind kind = 7;
  Inner inner = 8; optional int32 maybe = 9; repeated int32 list = 10; map<string, Inner> map = 11; double real = 12;
  oneof choice { string one = 13; string other = 14; }
}
service S { rpc Call(Request) returns (Inner); }`;
const schemaOf = (text: string) => new ServiceSchema({ text, references: [] }, '', true);
const requestOf = (text: string) => present(schemaOf(text).methods[0], 'a method').request;
const type = requestOf(TEXT);
const read = (path: string, hex: string) =>
  new RequestReader(type, findKeyField(type, path)).read(Buffer.from(hex.replaceAll(' ', ''), 'hex'))?.toString();

describe('the key of a request', () => {
  it('is the text of the value that a decoder sees', () => {
    const values = fc.record({
      text: fc.string({ unit: 'grapheme' }),
      small: fc.integer(),
      large: fc.bigInt(0n, 2n ** 64n - 1n).map(String),
      signed: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String),
      fixed: fc.integer(),
      flag: fc.boolean(),
      kind: fc.constantFrom(0, 5),
      list: fc.array(fc.integer()),
      map: fc.constant({ a: { id: 'b' } }),
    });
    fc.assert(
      fc.property(values, values, (first, second) => {
        const bytes = Buffer.concat([first, second].map((value) => type.encode(type.fromObject(value)).finish()));
        const decoded = type.decode(bytes) as unknown as Record<string, unknown>;
        for (const name of ['text', 'small', 'large', 'signed', 'fixed', 'flag', 'kind'])
          expect(read(name, bytes.toString('hex'))).toBe(String(decoded[name]));
      }),
    );
  });

  it.each([
    ['small', '', '0'],
    ['small', '10 8000', '0'],
    ['text', '', ''],
    ['maybe', '', undefined],
    ['maybe', '4800', '0'],
    ['inner.id', '', undefined],
    ['inner.id', '4200', ''],
    ['inner.id', '4203 0a0161 4205 12030a0162', 'a'],
    ['one', '6a0161 720162', undefined],
    ['one', '720162 6a0161', 'a'],
    ['text', 'a306 0a0162 a406', ''],
  ])('%s in [%s] is %p', (path, hex, key) => expect(read(path, hex)).toBe(key));

  it.each(['list', 'map', 'real', 'inner', 'inner.nothing', 'text.length'])('cannot be %s', (path) => {
    expect(() => findKeyField(type, path)).toThrow();
  });
});

it.each([
  ['0a05 61', /truncated/],
  ['0a01 ff', /p.Request.text is not valid UTF-8/],
  ['5a03 0a01ff', /p.Request.map is not valid UTF-8/],
  ['08 01', /wire type 0 instead of 2/],
  ['00', /field number/],
  ['a706', /wire type 7/],
  ['a406', /wire type 4/],
  ['a306', /truncated/],
  ['5201 80', /truncated/],
  [`10${'80'.repeat(10)}01`, /longer than 10/],
  ['a306'.repeat(200), /nested/],
])('rejects the request %s', (hex, reason) => expect(() => read('text', hex)).toThrow(reason));

it('follows the rules of proto2 and editions', () => {
  const readerOf = (head: string, fields: string) =>
    new RequestReader(requestOf(`${head}\nmessage M { ${fields} } service S { rpc C(M) returns (M); }`));
  const proto2 = readerOf(
    'syntax = "proto2";',
    'required string a = 1; optional group G = 2 { optional int32 b = 3; }',
  );
  expect(proto2.read(Buffer.from('0a01ff13180114', 'hex'))).toBeUndefined();
  expect(() => proto2.read(Buffer.alloc(0))).toThrow('required field M.a is missing');
  expect(() => readerOf('edition = "2023";', 'string a = 1;').read(Buffer.from('0a01ff', 'hex'))).toThrow('UTF-8');
});

it.each([
  ['string id = 1; Inner', 'int32 id = 1; Inner', /p.Inner.id is int32/],
  ['rpc Call', 'rpc Other', /Call was removed/],
  ['returns (Inner)', 'returns (Request)', /response type/],
  ['Call(Request)', 'Call(stream Request)', /streaming/],
  ['message Inner {', 'message Inner { int32 added = 3;', /^$/],
])('compares a service in which %p became %p', (before, after, problem) => {
  expect(schemaOf(TEXT.replace(before, after)).problemsAfter(schemaOf(TEXT)).join()).toMatch(problem);
});

describe('.proto files', () => {
  const order = (...texts: string[]) => orderProtoFiles(texts.map((text, index) => ({ path: `${index}.proto`, text })));

  it('may have a byte order mark and CRLF', () => {
    expect(order(`\uFEFF${TEXT.replaceAll('\n', '\r\n')}`)).toEqual(order(TEXT));
  });

  it.each([
    [[Buffer.from(TEXT, 'utf16le').toString()], /0.proto is UTF-16/],
    [['import "1.proto";'], /0.proto imports 1.proto, which is missing/],
    [['import "1.proto";', 'import "0.proto";'], /cycle/],
    [['import "1.proto";', 'message {'], /Cannot parse 1.proto/],
  ])('are rejected with the cause (%#)', (texts, cause) => expect(() => order(...texts)).toThrow(cause));

  it('name a missing file of Google whose type they use', () => {
    const text = TEXT.replace('package p;', 'package p; import "google/type/money.proto";');
    expect(schemaOf(text).descriptors('a.proto')).toHaveLength(1);
    expect(() => schemaOf(text.replace('double', 'google.type.Money'))).toThrow('missing: google/type/money.proto');
  });
});

it('describes groups and features, and imports that define options', () => {
  const texts = {
    'a.proto': `edition = "2023"; import "b.proto";
      message A { int32 n = 1 [features.field_presence = IMPLICIT]; } service S { rpc C(A) returns (B); }`,
    'b.proto': `import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional bool x = 5000; }
      message B { optional group G = 1 { optional int32 n = 2; } extensions 9; } extend B { optional int32 e = 9; }`,
  };
  const files = orderProtoFiles(Object.entries(texts).map(([path, text]) => ({ path, text })));
  const references = files.slice(0, -1).map(({ path, text }) => ({ name: path, text }));
  const descriptors = new ServiceSchema({ text: texts['a.proto'], references }, '', true).descriptors('a.proto');
  expect(
    descriptors.map((bytes) => FileDescriptorProto.toObject(FileDescriptorProto.decode(bytes), { enums: String })),
  ).toMatchObject([
    { name: 'google/protobuf/descriptor.proto' },
    { messageType: [{ field: [{ name: 'g', type: 'TYPE_GROUP' }] }] },
    { name: 'a.proto', messageType: [{ field: [{ options: { features: { fieldPresence: 'IMPLICIT' } } }] }] },
  ]);
});

it('does not take a record for a call because it has the headers of one', () => {
  const [call, other] = [Buffer.from('\n\u0001a'), Buffer.from('{ }')];
  const headers = [{ key: 'barnabas.call.schema', value: callSchemaHeader(7, 'p.Inner', call) }];
  expect(framedValue(call, headers).readUInt32BE(1)).toBe(7);
  expect(framedValue(other, headers)).toBe(other);
});
