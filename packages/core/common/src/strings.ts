/** String parsing that needs no I/O, so that cores can use it too. */

/** Decodes a URL component. If it is malformed, returns the result of `onInvalid`, which may throw instead. */
export function percentDecode(text: string, onInvalid: (text: string) => string): string {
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
