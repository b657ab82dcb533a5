import { fromJsonSchema } from './json-schema';

const convert = (root: unknown) => fromJsonSchema(root, (_schema, value) => value);

test.each(['#/$defs/a~1b', '#/$defs/a%20b', '#/$defs/union/anyOf/1'])('follows the reference %s', ($ref) => {
  const text = { type: 'string' };
  const $defs = { 'a/b': text, 'a b': text, union: { anyOf: [{ type: 'integer' }, text] } };
  expect(convert({ $defs, properties: { from: { $ref }, to: { $ref } }, required: ['from'] })).toEqual({
    type: 'struct',
    fields: [
      { name: 'from', schema: text },
      { name: 'to', schema: { ...text, optional: true } },
    ],
  });
});

test('treats a recursive schema as schemaless without expanding it', () => {
  let visits = 0;
  const node = {
    get $ref() {
      if (++visits > 100) throw new Error('The schema is expanded repeatedly');
      return '#';
    },
  };
  expect(convert({ properties: { left: node, right: node, parent: node } })).toBeUndefined();
});

test('converts a definition once, however many paths lead to it', () => {
  const levels = Array.from({ length: 10 }, (_, level) => {
    const $ref = `#/$defs/${level + 1}`;
    return { properties: { left: { $ref }, right: { $ref } } };
  });
  const $defs = Object.fromEntries([...levels, { type: 'string', default: '' }].entries());
  const parseDefault = jest.fn(() => '');
  expect(fromJsonSchema({ $defs, $ref: '#/$defs/0' }, parseDefault)?.type).toBe('struct');
  expect(parseDefault).toHaveBeenCalledTimes(1);
});
