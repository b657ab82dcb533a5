/** Parses arrays in PostgreSQL's text representation. */

/** Parses text such as `{1,"a b",NULL}`. Returns undefined if it is not an array. */
export function arrayItems(text: string): readonly (string | null)[] | undefined {
  const inner = /^\s*\{([\s\S]*)\}\s*$/.exec(text)?.[1];
  if (inner === undefined) return undefined;
  const items = inner.match(/"(?:[^"\\]|\\[\s\S])*"?|[^,"]+/g) ?? [];
  if (items.some((item) => item.startsWith('"') && !/^"(?:[^"\\]|\\[\s\S])*"$/.test(item))) return undefined;
  // Blanks around a quoted item are not an item.
  return items
    .filter((item) => item.trim() !== '')
    .map((item) => {
      if (item.startsWith('"')) return item.slice(1, -1).replace(/\\([\s\S])/g, '$1');
      return /^null$/i.test(item.trim()) ? null : item.trim();
    });
}
