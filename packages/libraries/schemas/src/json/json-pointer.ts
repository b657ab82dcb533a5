/** Evaluates JSON Pointers (RFC 6901) in the URI fragment form that `$ref` uses. */
import { isObject, percentDecode } from '@barnabas/common';

/** Returns the target of a reference such as `#/$defs/a~1b`, or undefined if it does not point into `root`. */
export function resolvePointer(root: unknown, reference: string): unknown {
  const [first, ...parts] = reference.split('/');
  if (first !== '#') return undefined;
  let value = root;
  for (const part of parts) {
    const key = percentDecode(part).replaceAll('~1', '/').replaceAll('~0', '~');
    value = Array.isArray(value) ? value[Number(key)] : isObject(value) ? value[key] : undefined;
  }
  return value;
}
