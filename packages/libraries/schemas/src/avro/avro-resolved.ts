/** Turns an Avro schema with references into a self-contained one: each named type is defined where it is first used. */
import { isObject } from '@barnabas/common';

type Json = Readonly<Record<string, unknown>>;

const NAMED_KINDS = new Set(['record', 'error', 'enum', 'fixed']);

/** `schema` and `references` are in canonical form, in which all names are full names. */
export function inlineReferences(schema: unknown, references: readonly unknown[]): unknown {
  const definitions = new Map<string, Json>();
  const collect = (type: unknown): unknown => {
    if (isNamed(type)) definitions.set(String(type['name']), type);
    return mapChildren(type, collect);
  };
  for (const item of [...references, schema]) collect(item);
  const defined = new Set<string>();
  const inline = (type: unknown, outer: string): unknown => {
    const definition = typeof type === 'string' ? definitions.get(type) : isNamed(type) ? type : undefined;
    if (definition === undefined) return mapChildren(type, (child) => inline(child, outer));
    const { type: kind, name: given, ...rest } = definition;
    const name = String(given);
    if (defined.has(name)) return name;
    defined.add(name);
    const namespace = name.slice(0, Math.max(0, name.lastIndexOf('.')));
    const head = {
      type: kind,
      name: name.slice(name.lastIndexOf('.') + 1),
      ...(namespace === outer ? {} : { namespace }),
    };
    return mapChildren({ ...head, ...rest }, (child) => inline(child, namespace));
  };
  return inline(schema, '');
}

const isNamed = (type: unknown): type is Json => isObject(type) && NAMED_KINDS.has(String(type['type']));

function mapChildren(type: unknown, map: (child: unknown) => unknown): unknown {
  if (Array.isArray(type)) return type.map((branch) => map(branch));
  if (!isObject(type)) return type;
  if (type['type'] === 'array') return { ...type, items: map(type['items']) };
  if (type['type'] === 'map') return { ...type, values: map(type['values']) };
  if (type['type'] === 'record' || type['type'] === 'error') {
    const fields = (type['fields'] as readonly Json[]).map((field) => ({ ...field, type: map(field['type']) }));
    return { ...type, fields };
  }
  // A name with further attributes, which Avro ignores unless the name is that of a primitive.
  const target = isNamed(type) ? type['type'] : map(type['type']);
  return target === type['type'] ? type : target;
}
