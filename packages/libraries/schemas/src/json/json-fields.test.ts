import { fieldsOf } from './json-fields';

test('lists inherited fields and merges the types of unions', () => {
  const fields = fieldsOf({
    $defs: { base: { properties: { id: { type: 'integer' } } } },
    allOf: [{ $ref: '#/$defs/base' }],
    properties: {
      price: { anyOf: [{ type: 'integer' }, { oneOf: [{ type: 'null' }] }, { type: 'number' }] },
      tags: { type: ['array', 'null'], items: { type: 'string' } },
      unknown: { anyOf: [{ type: 'string' }, {}] },
    },
  });
  expect(Object.fromEntries(fields)).toEqual({ id: 'integer', price: 'number', tags: { items: 'string' } });
});

test.each(['anyOf', 'allOf'])('does not follow every path through a recursive %s', (keyword) => {
  const reference = { $ref: '#/$defs/node' };
  let reads = 0;
  const node = {
    get [keyword]() {
      reads++;
      return Array(4).fill(reference);
    },
  };
  const fields = fieldsOf({ $defs: { node }, allOf: [reference], properties: { a: reference, b: { type: 'string' } } });
  expect([...fields]).toEqual([['b', 'string']]);
  expect(reads).toBeLessThan(20); // Two passes over each depth, instead of over 1,000 paths.
});

test('uses the last declaration of a field that is inherited twice', () => {
  const allOf = [{ $ref: '#/$defs/base' }];
  const fields = fieldsOf({
    $defs: { base: { properties: { id: { type: 'integer' } } } },
    allOf: [{ allOf, properties: { id: { type: 'number' } } }, { allOf }],
  });
  expect([...fields]).toEqual([['id', 'integer']]);
});
