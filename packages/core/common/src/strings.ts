/** Parsing and formatting that need no I/O, so that cores can use it too. */

/** One percent-encoded character, of one to four UTF-8 bytes. */
const ESCAPED_CHARACTER =
  /%[0-7][\da-f]|%[cd][\da-f]%[89ab][\da-f]|%e[\da-f](?:%[89ab][\da-f]){2}|%f[0-4](?:%[89ab][\da-f]){3}/gi;

function decodeValidEscapes(text: string): string {
  return text.replace(ESCAPED_CHARACTER, (escaped) => percentDecode(escaped, () => escaped));
}

/**
 * Decodes a URL component. If it is malformed, returns the result of `onInvalid`, which may throw instead. By default
 * only the invalid escapes are kept, so that a password such as `50%off=1` survives `new URL`, which escapes its `=`.
 */
export function percentDecode(text: string, onInvalid: (text: string) => string = decodeValidEscapes): string {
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
