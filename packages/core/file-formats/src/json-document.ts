/** Validates a user-supplied JSON document against a schema, and reports an error in one line with its location. */
import { isDeepStrictEqual } from 'node:util';
import { parseJsonWithLocation } from '@barnabas/common/json-syntax';
import { messageOf } from '@barnabas/common/values';

/** The part of a zod schema that is used here. */
interface Schema<T> {
  safeParse(
    json: unknown,
  ):
    | { success: true; data: T }
    | { success: false; error: { issues: readonly { path: readonly PropertyKey[]; message: string }[] } };
}

/** `toError` builds the error from a description of the problem. */
export function parseJson<T>(text: string, schema: Schema<T>, toError: (problem: string) => Error): T {
  let json: unknown;
  try {
    json = parseJsonWithLocation(text);
  } catch (error) {
    throw toError(`it is not valid JSON (${messageOf(error)})`);
  }
  const parsed = schema.safeParse(json);
  // JSON.parse silently keeps the last value of a repeated key. That is harmless if the first gives the same result.
  for (const key of repeatedKeysIn(text).names) {
    const withFirst = schema.safeParse(JSON.parse(repeatedKeysIn(text, key).renamed));
    if (parsed.success && !(withFirst.success && isDeepStrictEqual(withFirst.data, parsed.data)))
      throw toError(`an object has the key ${key} twice`);
  }
  if (parsed.success) return parsed.data;
  const [first] = parsed.error.issues;
  throw toError(`at ${first?.path.join('.') || 'the top level'}: ${first?.message ?? 'invalid value'}`);
}

/** Finds the repeated keys, and turns the repetitions of `hidden` into comments. The text must be valid JSON. */
function repeatedKeysIn(
  text: string,
  hidden?: string,
): { readonly names: ReadonlySet<string>; readonly renamed: string } {
  const objects: Set<string>[] = [];
  const names = new Set<string>();
  const renamed = text.replaceAll(/("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}]/g, (token, key: string, colon?: string) => {
    if (token === '{') objects.push(new Set());
    else if (token === '}') objects.pop();
    if (colon === undefined) return token;
    const isRepeated = objects.at(-1)?.has(key) === true;
    objects.at(-1)?.add(key);
    if (isRepeated) names.add(key);
    return isRepeated && key === hidden ? '"//":' : token;
  });
  return { names, renamed };
}
