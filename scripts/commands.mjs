// Parses every barnabas command in the manual, in messages and help texts, in alerts and in the chart, with the real
// command tree. The manual's kubectl and helm commands must also name their namespace. Needs a build.
//
//   node scripts/commands.mjs [FILE...]
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { blocksOf, findCommands } from './commands/find.mjs';
import { problemOf } from './commands/parse.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
/** Tests contain wrong commands on purpose. Generated code repeats its source, and the command reference shows usages. */
const SKIPPED =
  /^(test|scripts)\/|\/(tests|test-kit|gen)\/|[._]test\.|\.(pb\.go|binpb|vec)$|CMakeLists|^docs\/reference\/commands\.md$/;

function trackedFiles() {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root });
  return String(listed)
    .split('\0')
    .filter((file) => file !== '' && !SKIPPED.test(file) && fs.existsSync(path.join(root, file)));
}

/** The chart is installed into a namespace of its own, so a command without one does not find the release. */
function* withoutNamespace(page) {
  for (const { text, line, language } of blocksOf(page)) {
    if (language === undefined) continue;
    for (const match of text.matchAll(/\b(?:kubectl|helm) (?:.*\\\n)*.*/g)) {
      const isClusterWide =
        /^kubectl (create namespace|delete node|drain|uncordon) |^helm (package|lint|template)/.test(match[0]);
      if (isClusterWide || / (-n|--namespace|-A)\b/.test(match[0])) continue;
      yield { line: line + text.slice(0, match.index).split('\n').length - 1, command: match[0] };
    }
  }
}

const problems = [];
let count = 0;
for (const file of process.argv.length > 2 ? process.argv.slice(2) : trackedFiles()) {
  const content = fs.readFileSync(path.resolve(root, file), 'utf8');
  for (const { line, command } of file.endsWith('.md') ? withoutNamespace(content) : []) {
    problems.push(`${file}:${line}: ${command}\n    the namespace is missing`);
  }
  for (const command of /barnabas[a-z-]* /.test(content) ? findCommands(file, content) : []) {
    const problem = problemOf(command);
    count += 1;
    if (problem !== undefined)
      problems.push(`${file}:${command.line}: barnabas ${command.words.join(' ')}\n    ${problem}`);
  }
}
if (problems.length > 0) {
  console.error(`${problems.join('\n')}\nCorrect these commands. Write a placeholder in upper case, such as NAME.`);
  process.exit(1);
}
console.log(`${count} commands parse`);
