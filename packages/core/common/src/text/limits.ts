/** Limits for files that are read whole, such as configuration, documents, plans and schemas. */

export const MAX_FILE_BYTES = 16 * 1024 * 1024;
export const MAX_NESTING = 100;

export const tooLarge = (maxBytes: number): string => `it is larger than the limit of ${maxBytes / 1024 / 1024} MiB`;

/** Whether the text is JSON whose arrays and objects are nested deeper than MAX_NESTING. */
export function isJsonTooDeep(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false;
  let [depth, isInString] = [0, false];
  for (let index = 0; index < text.length && depth <= MAX_NESTING; index++) {
    const character = text[index];
    if (character === '"') isInString = !isInString;
    else if (isInString) index += character === '\\' ? 1 : 0;
    else if (character === '[' || character === '{') depth += 1;
    else if (character === ']' || character === '}') depth -= 1;
  }
  return depth > MAX_NESTING;
}
