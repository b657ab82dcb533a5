/** The fields of JSON values by their dotted paths, for filters and for table columns. Pure. */
import { isObject } from '@barnabas/common';
import { stringifyJson } from '@barnabas/protocol';

/**
 * Returns the values at a path, one for each element of any array along it. Names may contain dots, and case is
 * ignored.
 */
export function valuesAt(value: unknown, path: string): readonly unknown[] {
  if (Array.isArray(value)) return value.flatMap((item) => valuesAt(item, path));
  if (!isObject(value)) return [];
  const requested = path.toLowerCase();
  return Object.entries(value).flatMap(([name, member]: [string, unknown]) => {
    const lowerName = name.toLowerCase();
    if (lowerName === requested) return [member];
    return requested.startsWith(`${lowerName}.`) ? valuesAt(member, path.slice(name.length + 1)) : [];
  });
}

const MAX_FIELDS = 40;
const MAX_FIELD_TEXT = 200;
const MAX_DEPTH = 3;

/** Flattens an object and its nested objects to `[path, text]` pairs. An array becomes a single string. */
export function fieldsOf(value: unknown, maxText = MAX_FIELD_TEXT): readonly (readonly [path: string, text: string])[] {
  const fields: (readonly [string, string])[] = [];
  const add = (members: object, prefix: string, depth: number): void => {
    for (const [name, member] of Object.entries(members)) {
      if (fields.length === MAX_FIELDS) return;
      if (isObject(member) && depth < MAX_DEPTH && Object.keys(member).length > 0) {
        add(member, `${prefix}${name}.`, depth + 1);
      } else {
        const text = typeof member === 'string' ? member : stringifyJson(member);
        fields.push([prefix + name, text.length > maxText ? `${text.slice(0, maxText)}…` : text]);
      }
    }
  };
  if (isObject(value)) add(value, '', 1);
  return fields;
}
