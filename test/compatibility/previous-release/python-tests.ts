/** Runs the old pytest tests against the current Python library. */
import { python } from '../../conformance/toolchains.js';
import type { Part } from './part.js';
import { PYTHON_TESTS, selectPythonTests } from './python-selection.js';
import { printSelection } from './selection.js';

const FOLDER = 'clients/python';

export const pythonTests: Part = async ({ old, current, stage, isShort }) => {
  const currentTests = isShort ? current.matching(PYTHON_TESTS).map(current.read).join('\n') : undefined;
  const selection = selectPythonTests(old, currentTests);
  printSelection(selection);
  if (selection.tests.length === 0) return [];
  for (const [file, text] of selection.files) stage.write(file, text);
  stage.write(`${FOLDER}/pyproject.toml`, old.read(`${FOLDER}/pyproject.toml`));
  const args = ['-m', 'pytest', '-q', '-rfE', '--tb=short', '--continue-on-collection-errors'];
  const { status, stdout, text } = await stage.run(FOLDER, [await python(), ...args]);
  const summary = stdout.split(/^=+ short test summary info =+$/m)[1] ?? '';
  const reports = stdout.split(/^(?=_+ \S.* _+$|=+ short test summary)/m);
  const failures = [...summary.matchAll(/^(?:FAILED|ERROR) (.+?)(?: - .*)?$/gm)].map(([line, test = '']) => {
    const name = test.replace(/.*?::/, '');
    return {
      test: `${FOLDER}/${test}`,
      detail: reports.find((report) => report.split('\n')[0]?.includes(` ${name} `)) ?? line,
    };
  });
  if (status !== (failures.length === 0 ? 0 : 1)) throw new Error(`pytest exited with status ${status}:\n${text}`);
  console.log(`  ${stdout.trim().split('\n').at(-1)}`);
  return failures;
};
