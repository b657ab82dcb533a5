// What pages say of the repository is there: every relative link leads to a file, and to a heading of it; every test
// that docs/non-obvious.md names for one of its rules exists under that name. Each invariant has a label of its own.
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

/** As GitHub names a page's headings. */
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
    if (!fs.existsSync(path.join(root, file))) problems.push(`${page} links to ${target}, which is not there`);
    else if (anchor !== undefined && file.endsWith('.md') && !anchorsOf(file).includes(anchor))
      problems.push(`${page} links to a heading #${anchor}, which ${file} does not have`);
  }
}

/** Apostrophes are written in two ways; a name that ends in … is a beginning. */
const plain = (text) =>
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
      files = tracked.filter((one) => one === source || one.endsWith(`/${source}`));
      if (files.length === 0) problems.push(`${NOTES} names ${source}, which is not there`);
    } else if (files.length > 0 && !files.some((file) => plain(read(file)).includes(plain(name)))) {
      problems.push(`${NOTES} names the test "${name}", which ${files.join(' or ')} does not have`);
    }
  }
}

/** ` *   P1  the high watermark never falls` in the header of a file, `- **R1** …` on a page. */
const INVARIANT = /^\s*(?:\*|\/\/) +([A-Z]{1,3}[1-9]\d?) {2,}\S|^- \*\*([A-Z]{1,3}[1-9]\d?)\*\*/gm;
const labelled = new Map();
for (const file of tracked.filter((one) => /\.(ts|md)$/.test(one) && !one.includes('/gen/'))) {
  for (const [, inSource, onPage] of read(file).matchAll(INVARIANT)) {
    const label = inSource ?? onPage;
    const other = labelled.get(label);
    labelled.set(label, other ?? file);
    if (other === undefined) continue;
    problems.push(`${file} has an invariant ${label}, and so has ${other}: give it another label`);
  }
}

if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exit(1);
}
