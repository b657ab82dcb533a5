import { parse, Type } from 'protobufjs';
import { withFieldIndexes } from './linear-parse.js';

const message = (body: string) => `syntax = "proto3"; message M { ${body} }`;

test('parsing with field indexes gives the same result', () => {
  const text = message('int32 a = 1; oneof o { int32 b = 2; } message N { int32 a = 1; } optional int32 c = 3;');
  expect(withFieldIndexes(() => parse(text)).root.toJSON()).toEqual(parse(text).root.toJSON());
});

test('a duplicate field number is rejected, and the library is left unchanged', () => {
  const before = Object.getOwnPropertyDescriptor(Type.prototype, 'add');
  const text = message('oneof o { int32 a = 1; } message N {} int32 b = 1;');
  expect(() => withFieldIndexes(() => parse(text))).toThrow('duplicate id 1');
  expect(Object.getOwnPropertyDescriptor(Type.prototype, 'add')).toEqual(before);
});
