/** Serializes Connect values as JSON, with dates in ISO 8601, bytes in base64, and numbers at full precision. */
import { stringifyJson } from '@barnabas/protocol';

export const toJson = stringifyJson;

export function isJsonText(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
