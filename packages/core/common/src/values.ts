/** Checks and conversions of plain values. The CLI imports them as `@barnabas/common/values`, to start faster. */

/** Whether the value is an object other than null or an array. Class instances, such as buffers and dates, count. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns a property of an object or array, ignoring inherited ones such as `constructor`. */
export function ownProperty(value: unknown, name: string): unknown {
  const exists = typeof value === 'object' && value !== null && Object.hasOwn(value, name);
  return exists ? (value as Readonly<Record<string, unknown>>)[name] : undefined;
}

/** Copies a value with the keys sorted at every depth, so that equal values serialize alike. Only maps are sorted. */
export function sortKeys(
  value: unknown,
  isMap: (value: unknown) => value is Readonly<Record<string, unknown>>,
): unknown {
  if (Array.isArray(value)) return value.map((item) => sortKeys(item, isMap));
  if (!isMap(value)) return value;
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map((name) => [name, sortKeys(value[name], isMap)]));
}

/** Whether two lists have identical items in the same order. */
export function isSameList<Item>(one: readonly Item[], other: readonly Item[]): boolean {
  return one.length === other.length && one.every((item, index) => item === other[index]);
}

/** Returns the bytes as a Buffer, without copying them. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Converts a safe integer to a number, and leaves any other as a bigint. */
export function narrowInteger(value: bigint): number | bigint {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** Wraps a thrown value in an Error, unless it already is one. */
export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Returns the message of a thrown value, which need not be an Error. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}
