// The table "Common settings" of docs/configuration.md is the only list of the keys that are not advanced.
import fs from 'node:fs';
import path from 'node:path';

const PAGE = 'docs/configuration.md';
/** The sections that the table draws on. Others, such as `mirror`, reuse some names with another meaning. */
const SECTIONS = new Set(['node', 'listener', 'controller', 'broker', 'gateway', 'topic']);

/** The entries of `sections` that the table lists. Throws if it has an unknown key or a stale default. */
export function commonSettings(root, sections, defaultOf) {
  const parts = fs.readFileSync(path.join(root, PAGE), 'utf8').split(/^## /m);
  const [, , ...rows] = parts.find((part) => part.startsWith('Common settings'))?.match(/^\|.*/gm) ?? [];
  if (rows.length === 0) throw new Error(`${PAGE} has no table under "Common settings"`);
  const entries = sections.flatMap((section) => (SECTIONS.has(section.name) ? section.entries : []));
  return new Set(
    rows.flatMap((row) => {
      const [, key, stated] = row.split('|').map((cell) => cell.trim());
      const matches = entries.filter(({ name }) => `\`${name}\`` === key);
      if (matches.length === 0) throw new Error(`${PAGE} lists ${key}, which is not a node or topic key`);
      const actual = matches.map(defaultOf).find((value) => value !== stated);
      if (actual !== undefined) throw new Error(`${PAGE} gives ${key} the default ${stated}, but it is ${actual}`);
      return matches;
    }),
  );
}
