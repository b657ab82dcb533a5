/** Lists the fields that a JSON schema declares. Each subschema is read at most once for each depth. */
import { formatAlternatives, isFields } from '../codec/value-codec.js';
import type { FieldType } from '../codec/value-codec.js';
import { resolvePointer } from './json-pointer.js';

/** Limits the references that are followed, which may form a cycle. */
const MAX_DEPTH = 6;

/** The types other than null that a value may have, or undefined if they are not stated. */
type Types = readonly FieldType[] | undefined;

/** Omits the fields whose type the schema does not state plainly. */
export function fieldsOf(root: unknown): Map<string, FieldType> {
  const fields = new Map<string, FieldType>();
  const typesOf = subschemaReader<Types>(root, ({ type, items, oneOf, anyOf = oneOf }, read) => {
    if (type === undefined) {
      const branches = Array.isArray(anyOf) ? anyOf.map(read) : [undefined];
      if (branches.includes(undefined)) return undefined;
      const types = branches.flatMap((branch) => branch ?? []);
      return types.length === 0 ? [] : [formatAlternatives(types)];
    }
    return [type].flat().flatMap((name): FieldType[] => {
      if (name === 'array') return [{ items: formatAlternatives(read(items) ?? []) }];
      return name === 'null'
        ? []
        : [(['boolean', 'integer', 'number', 'string'] as const).find((item) => item === name) ?? 'any'];
    });
  });
  const addFields = subschemaReader(root, ({ properties, allOf }, read) => {
    for (const part of Array.isArray(allOf) ? allOf : []) read(part);
    for (const [name, property] of Object.entries(isFields(properties) ? properties : {})) {
      const types = typesOf(property);
      if (types !== undefined) fields.set(name, formatAlternatives(types));
    }
  });
  addFields(root);
  return fields;
}

/** Follows references within the document, and caches the results, because many paths can lead to one subschema. */
function subschemaReader<T>(
  root: unknown,
  compute: (node: Readonly<Record<string, unknown>>, read: (child: unknown) => T | undefined) => T,
): (given: unknown) => T | undefined {
  const caches = Array.from({ length: MAX_DEPTH + 1 }, () => new Map<unknown, T>());
  const read = (given: unknown, depth: number): T | undefined => {
    const reference = isFields(given) ? given['$ref'] : undefined;
    const node = typeof reference === 'string' && reference.startsWith('#/') ? resolvePointer(root, reference) : given;
    const cache = caches[depth];
    if (!isFields(node) || cache === undefined) return undefined;
    if (cache.has(node)) return cache.get(node);
    const result = compute(node, (child) => read(child, depth + 1));
    cache.set(node, result);
    return result;
  };
  return (given) => read(given, 0);
}
