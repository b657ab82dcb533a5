/** Runs the old Go tests in a module of their own, which depends on the current library as an application does. */
import path from 'node:path';
import { GO_CLIENT } from '../../conformance/toolchains.js';
import { GO_TESTS, namesOf, selectGoTests } from './go-selection.js';
import type { Failure, Part, PartInput } from './part.js';
import { printSelection } from './selection.js';

export const GO_FOLDER = 'clients/go';
const MODULE = 'previous.example/tests';

interface TestEvent {
  readonly Action: string;
  readonly Package?: string;
  readonly Test?: string;
  readonly Output?: string;
}

export function writeGoModule({ old, current, stage }: PartInput): void {
  const library = /^module (\S+)/m.exec(old.read(`${GO_FOLDER}/go.mod`))?.[1];
  const requirements = current.read(`${GO_FOLDER}/go.mod`).replace(/^module .*/m, `module ${MODULE}`);
  const dependency = `require ${library} v0.0.0\nreplace ${library} => ${JSON.stringify(GO_CLIENT)}\n`;
  stage.write(`${GO_FOLDER}/go.mod`, `${requirements}\n${dependency}`);
  stage.write(`${GO_FOLDER}/go.sum`, current.read(`${GO_FOLDER}/go.sum`));
}

export const goTests: Part = async (input) => {
  const { old, current, stage, isShort } = input;
  const selection = selectGoTests(old, isShort ? current.matching(GO_TESTS).map(current.read).join('\n') : undefined);
  printSelection(selection);
  if (selection.tests.length === 0) return [];
  writeGoModule(input);
  for (const [file, text] of selection.files) stage.write(file, text);
  const packageOf = (file: string): string => path.posix.dirname(file).replace(GO_FOLDER, MODULE);
  const packages = new Set(selection.tests.map(({ file }) => packageOf(file)));
  const args = ['test', '-mod=mod', '-vet=off', '-count=1', '-json', ...packages];
  const { status, stdout, text } = await stage.run(GO_FOLDER, ['go', ...args]);
  const events = (stdout.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line) as TestEvent);
  const outputOf = (selected: readonly TestEvent[]): string => selected.map(({ Output = '' }) => Output).join('');
  const failures = selection.tests.flatMap(({ file, text: source }): Failure[] => {
    const [name] = namesOf(source);
    const own = events.filter(({ Package, Test }) => Package === packageOf(file) && Test?.split('/')[0] === name);
    // A test has no events after a compile error, or after a panic in an earlier test.
    if (own.length === 0) throw new Error(`${name} did not run:\n${outputOf(events) || text}`);
    const hasPassed = own.some(({ Test, Action }) => Test === name && (Action === 'pass' || Action === 'skip'));
    return hasPassed ? [] : [{ test: `${file}: ${name}`, detail: outputOf(own) }];
  });
  if (status !== 0 && failures.length === 0)
    throw new Error(`go test exited with status ${status}:\n${outputOf(events)}`);
  console.log(`  ${selection.tests.length - failures.length} tests passed`);
  return failures;
};
