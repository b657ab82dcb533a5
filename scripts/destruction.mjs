// Checks that the servers and the CLI destroy data only in known places. A file with a destructive call must be in the
// table of docs/protocols/destruction.md and apply the rule, or be exempt below with its exact number of such calls.
// packages/core/store implements the calls, and is not checked.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const PAGE = 'docs/protocols/destruction.md';
const DESTRUCTIVE = new RegExp(
  [
    /\b(?:rm|unlink|ftruncate)(?:Sync)?\(|\btruncateSync\(|(?:await |fs\.)truncate\(/,
    /\.(?:deleteLog|truncateTo|truncateFullyAndStartAt|deleteRecordsBefore|deleteAll|salvage)\b/,
    /\bstorage\.(?:truncate|restartAt|rewrite)\(|\.(?:destroy|clear)\((?!\)|error\b|new )|type: 'del'/,
    /\b(?:objects|files|remote|store|storage)\??\.(?:delete|remove)\(/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
);
const APPLIES_RULE =
  /\bdecideDestruction\(|\.decide\(|\.permit(?:Below)?\(|\bDestruction(?:Permit|Decision)\b|\.verdict\b/;

const LOG = 'packages/server/log/src';
const NODE = 'packages/assembly/node/src';
const RAFT = 'packages/server/raft/src';
const EXEMPT = {
  [`${LOG}/compaction/segment-merger.ts`]: [2, 'segment summaries, not records'],
  [`${LOG}/compaction/segment-rewriter.ts`]: [1, 'carries out the decisions of compaction and retention'],
  [`${LOG}/compaction/transaction-markers.ts`]: [1, 'segment ends, not records'],
  [`${LOG}/directories/checkpoint-repair.ts`]: [1, 'checkpoints, not records'],
  [`${LOG}/directories/checkpoints.ts`]: [4, 'checkpoints, not records'],
  [`${LOG}/directories/log-disks.ts`]: [1, 'forwards the call to a directory'],
  [`${LOG}/directories/set-aside-logs.ts`]: [2, 'its own unfinished copy'],
  [`${LOG}/key-index/key-index.ts`]: [2, 'rebuilt from the log'],
  [`${LOG}/recovery/log-opener.ts`]: [2, 'an unsynced tail; salvage keeps copies of the damaged files'],
  [`${LOG}/recovery/repair-log.ts`]: [2, 'corrects leader epochs; unreadable batches whose loss was accepted'],
  [`${LOG}/repair/closed-repair.ts`]: [1, 'salvage keeps copies of the damaged files'],
  [`${LOG}/repair/derived-data.ts`]: [2, 'leader epochs and segment ends, not records'],
  [`${LOG}/storage/directory-storage.ts`]: [1, 'a key index, which is rebuilt from the log'],
  [`${LOG}/storage/partition-storage.ts`]: [5, 'implements the calls of LogStorage'],
  [`${LOG}/log-truncation.ts`]: [3, 'the implementation of truncation'],
  [`${NODE}/data-directory.ts`]: [1, 'a temporary file'],
  [`${NODE}/metadata-copies.ts`]: [1, 'temporary files'],
  [`${NODE}/process-lock.ts`]: [3, 'lock files'],
  [`${NODE}/reserved-space.ts`]: [2, 'a file without content'],
  [`${NODE}/test-server/module-cache.ts`]: [1, 'a temporary file'],
  [`${NODE}/test-server/node-rotation.ts`]: [1, 'temporary directories that the same test server has created'],
  [`${RAFT}/driver/snapshot-receiver.ts`]: [3, 'snapshots that were never installed'],
  [`${RAFT}/storage/accept-loss.ts`]: [1, 'the command copies the log first'],
  [`${RAFT}/storage/new-quorum.ts`]: [1, 'a marker, not log entries'],
  [`${RAFT}/storage/raft-storage.ts`]: [3, 'entries that a snapshot holds, or that overwrite-guard.ts has admitted'],
  [`${RAFT}/storage/recovery.ts`]: [4, 'leftovers of interrupted writes'],
  'services/broker/src/handlers/delete-records.ts': [1, 'moves the log start, to which log-start.ts applies the rule'],
  'services/broker/src/mirror/mirror-partition.ts': [1, 'moves the log start, to which log-start.ts applies the rule'],
  'services/controller/src/accept-loss.ts': [6, 'works on a copy, and renames the original log'],
  'services/controller/src/recover-quorum.ts': [1, 'its own unfinished log'],
  'services/controller/src/set-aside-log.ts': [1, 'its own unfinished copy'],
};

const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const codeOf = (file) => read(file).replace(/^\s*(?:\/\/|\/?\*).*$/gm, '');
const list = (folder, options) =>
  fs.readdirSync(path.join(root, folder), options).map((name) => `${folder}/${name.replaceAll(path.sep, '/')}`);
const sources = [...list('services'), ...list('packages/server'), ...list('packages/assembly'), 'packages/tools/cli']
  .filter((folder) => fs.existsSync(path.join(root, folder, 'src')))
  .flatMap((folder) => list(`${folder}/src`, { recursive: true }))
  .filter((file) => file.endsWith('.ts') && !/\.test\.ts$|\/test-(?:kit|support)/.test(file));
const rows = read(PAGE).match(/^\|.*/gm).join('\n');
const listed = new Set([...rows.matchAll(/\(\.\.\/\.\.\/([^)]+\.ts)\)/g)].map(([, file]) => file));

const problems = Object.keys(EXEMPT)
  .filter((file) => !sources.includes(file))
  .map((file) => `${file} does not exist. Remove its exemption from scripts/destruction.mjs.`);
for (const file of sources) {
  const code = codeOf(file);
  const calls = code.match(DESTRUCTIVE) ?? [];
  const [allowed = 0] = EXEMPT[file] ?? [];
  if (listed.has(file)) {
    if (!APPLIES_RULE.test(code)) problems.push(`${file} is listed in ${PAGE}, but does not apply the rule.`);
  } else if (calls.length !== allowed) {
    problems.push(
      `${file} has ${calls.length} destructive calls (${calls.join(' ')}), and ${allowed} are exempt. Apply the rule and list the file in ${PAGE}. If no committed data is affected, update scripts/destruction.mjs.`,
    );
  }
}
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
