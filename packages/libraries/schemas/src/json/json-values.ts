/** Encodes and decodes JSON records that conform to a JSON schema. Numbers keep their full precision. */
import { isObject } from '@barnabas/common';
import { parseJson, stringifyJson } from '@barnabas/protocol';
import { formatAlternatives, isFields } from '../codec/value-codec.js';
import type { FieldType, ValueCodec } from '../codec/value-codec.js';
import type { SchemaSource } from '../schema.js';
import { makeValidator, parseJsonSchema, withKnownDraft } from './json-document.js';
import type { Node } from './json-document.js';
import { resolvePointer } from './json-pointer.js';
import { JsonShapes } from './json-shapes.js';

/** With `reader`, decoded values are adapted to that schema and validated against it. */
export function jsonCodec(source: SchemaSource, reader?: SchemaSource): ValueCodec {
  const schema = parseJsonSchema(source, false);
  const read = reader === undefined ? schema : parseJsonSchema(reader, false);
  const [shapes, readShapes] = [new JsonShapes(schema), new JsonShapes(read)];
  const validateRead = reader === undefined ? undefined : validatorOf(reader);
  let validate: ((json: string) => void) | undefined;
  const title = isObject(schema.root) ? schema.root['title'] : undefined;
  return {
    encode: (value) => {
      shapes.check(value);
      const encoded = stringifyJson(value);
      (validate ??= validatorOf(source))(encoded);
      return Buffer.from(encoded);
    },
    decode: (bytes) => {
      const text = bytes.toString();
      if (reader === undefined && !/\d{16}/.test(text)) return JSON.parse(text) as unknown;
      const value = readShapes.adapt(parseJson(text), reader !== undefined);
      validateRead?.(stringifyJson(value));
      return value;
    },
    fields: () => new Map(fieldsOf(read.root, read.root, 0)),
    typeName: () => (typeof title === 'string' ? title : undefined),
  };
}

/** Validates the serialized form that readers receive, in which dates are strings, for example. */
function validatorOf({ text, references }: SchemaSource): (json: string) => void {
  const root = JSON.parse(text) as Node;
  const validator = makeValidator(root);
  const base = isObject(root) ? String(root['$id'] ?? '') : '';
  for (const { name, text: other } of references) {
    const schema = withKnownDraft(JSON.parse(other) as Node);
    // Register it under the name by which it is referenced, regardless of its own $id.
    const $id = URL.canParse(name, base) ? new URL(name, base).href : name;
    if (isObject(schema)) validator.addSchema({ ...schema, $id }, $id);
  }
  const validate = validator.compile(withKnownDraft(root));
  return (json) => {
    if (validate(JSON.parse(json)) === true) return;
    const reason = validator.errorsText(validate.errors?.slice(0, 3), { dataVar: 'the record' });
    throw new Error(reason.replaceAll('the record/', 'field /'));
  };
}

/** Limits the references that are followed, which may form a cycle. */
const MAX_DEPTH = 6;

/** Follows a reference within the document. */
function resolveReference(node: unknown, root: unknown): unknown {
  const reference = isFields(node) ? node['$ref'] : undefined;
  if (typeof reference !== 'string' || !reference.startsWith('#/')) return node;
  return resolvePointer(root, reference);
}

/** Omits the fields whose type the schema does not state plainly. */
function fieldsOf(given: unknown, root: unknown, depth: number): readonly (readonly [string, FieldType])[] {
  const node = resolveReference(given, root);
  if (!isFields(node) || depth > MAX_DEPTH) return [];
  const { properties, allOf } = node;
  const own = Object.entries(isFields(properties) ? properties : {}).flatMap(([name, property]) => {
    const types = typesOf(property, root, 0);
    return types === undefined ? [] : [[name, formatAlternatives(types)] as const];
  });
  return [...(Array.isArray(allOf) ? allOf : []).flatMap((part) => fieldsOf(part, root, depth + 1)), ...own];
}

/** The types other than null that a value may have, or undefined if they are not stated. */
function typesOf(given: unknown, root: unknown, depth: number): readonly FieldType[] | undefined {
  const node = resolveReference(given, root);
  if (!isFields(node) || depth > MAX_DEPTH) return undefined;
  const { type, items, oneOf, anyOf = oneOf } = node;
  if (type === undefined) {
    const branches = Array.isArray(anyOf) ? anyOf.map((branch) => typesOf(branch, root, depth + 1)) : [undefined];
    return branches.includes(undefined) ? undefined : branches.flatMap((types) => types ?? []);
  }
  return [type].flat().flatMap((name): FieldType[] => {
    if (name === 'array') return [{ items: formatAlternatives(typesOf(items, root, depth + 1) ?? []) }];
    return name === 'null'
      ? []
      : [(['boolean', 'integer', 'number', 'string'] as const).find((item) => item === name) ?? 'any'];
  });
}
