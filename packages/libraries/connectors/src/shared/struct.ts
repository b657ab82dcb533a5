import { isObject } from '@barnabas/common';

/** Whether a value is a struct or JSON object, as opposed to an array, date, bytes, map or high-precision number. */
export function isStruct(value: unknown): value is Readonly<Record<string, unknown>> {
  if (!isObject(value)) return false;
  const others = [Date, Uint8Array, Map, Number];
  return !others.some((kind) => value instanceof kind);
}
