// Reads the code blocks of the manual, for the suites that run them.
import fs from 'node:fs';

/** `page` is relative to the repository's root. */
export function blocksOf(page) {
  const markdown = fs.readFileSync(new URL(`../${page}`, import.meta.url), 'utf8');
  return [...markdown.matchAll(/```(\w+)\n([\s\S]*?)```/g)].map(([, language, text]) => ({ language, text }));
}
