// Checks references in the documentation: every relative link points to an existing file and heading, every test that
// docs/non-obvious.md cites exists under that title, and every invariant label is unique.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const tracked = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard'], {
  cwd: root,
  encoding: 'utf8',
})
  .split('\n')
  .filter((file) => file !== '' && fs.existsSync(path.join(root, file)));
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const problems = [];

/** Returns the anchors that GitHub generates for a page's headings. */
function anchorsOf(page) {
  const seen = new Map();
  const text = read(page).replaceAll(/^```[\s\S]*?^```/gm, '');
  return [...text.matchAll(/^#{1,6} +(.+?) *$/gm)].map(([, heading]) => {
    const plainText = heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
    const anchor = plainText.replaceAll(/[^\p{L}\p{N}\p{M} _-]/gu, '').replaceAll(' ', '-');
    const times = seen.get(anchor) ?? 0;
    seen.set(anchor, times + 1);
    return times === 0 ? anchor : `${anchor}-${times}`;
  });
}

for (const page of tracked.filter((file) => file.endsWith('.md'))) {
  for (const [, target, anchor] of read(page).matchAll(/(?<!\\)\]\(([^)\s#]*)(?:#([^)\s]*))?\)/g)) {
    if (/^[a-z]+:/.test(target)) continue;
    const file = target === '' ? page : path.relative(root, path.resolve(root, path.dirname(page), target));
    if (!fs.existsSync(path.join(root, file))) problems.push(`${page} links to ${target}, which does not exist`);
    else if (anchor !== undefined && file.endsWith('.md') && !anchorsOf(file).includes(anchor))
      problems.push(`${page} links to a heading #${anchor}, which ${file} does not have`);
  }
}

/** Normalizes the two kinds of apostrophe. A title that ends in … matches as a prefix. */
const normalize = (text) =>
  text
    .replaceAll(/\\?['’]/g, "'")
    .replace(/…$/, '')
    .trim();
const NOTES = 'docs/non-obvious.md';
for (const paragraph of read(NOTES).split('\n\n')) {
  const [, named = ''] = /Tests?: ([\s\S]*)$/.exec(paragraph) ?? [];
  let files = [];
  for (const [, source, name] of named.matchAll(/`([^`]+\.ts)`|"([^"]+)"/g)) {
    if (source !== undefined) {
      files = tracked.filter((item) => item === source || item.endsWith(`/${source}`));
      if (files.length === 0) problems.push(`${NOTES} names ${source}, which does not exist`);
    } else if (files.length > 0 && !files.some((file) => normalize(read(file)).includes(normalize(name)))) {
      problems.push(`${NOTES} names the test "${name}", which ${files.join(' or ')} does not have`);
    }
  }
}

/** ` *   P1  the high watermark never falls` in the header of a file, `- **R1** …` on a page. */
const INVARIANT = /^\s*(?:\*|\/\/) +([A-Z]{1,3}[1-9]\d?) {2,}\S|^- \*\*([A-Z]{1,3}[1-9]\d?)\*\*/gm;
const labelled = new Map();
for (const file of tracked.filter((item) => /\.(ts|md)$/.test(item) && !item.includes('/gen/'))) {
  for (const [, inSource, onPage] of read(file).matchAll(INVARIANT)) {
    const label = inSource ?? onPage;
    const other = labelled.get(label);
    labelled.set(label, other ?? file);
    if (other === undefined) continue;
    problems.push(`${file} reuses the invariant label ${label} of ${other}: choose another label`);
  }
}

if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exit(1);
}
