/** Parsing and formatting that need no I/O, so that cores can use it too. */

/**
 * Decodes a URL component. If it is malformed, returns the result of `onInvalid`, which may throw instead. By default
 * it is returned unchanged, so that a password such as `50%off` works without escaping.
 */
export function percentDecode(text: string, onInvalid: (text: string) => string = () => text): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return onInvalid(text);
  }
}

/** Splits a comma-separated list, trims its items and drops the empty ones. */
export function splitList(text: string): string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

/** Names a partition as Kafka does, such as `orders-0`. */
export function formatPartition({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}-${partition}`;
}

/** Returns the last part of a dotted name, such as a class name without its package. */
export const shortName = (name: string): string => name.slice(name.lastIndexOf('.') + 1);

/** Appends a part to a dotted name, which may be empty. */
export const dottedName = (parent: string, name: string): string => (parent === '' ? name : `${parent}.${name}`);
