/**
 * Runs all old conformance scenarios with the old drivers, which use the current libraries and a current cluster. They
 * run with the sizes of `conformance --short`, and without a proxy.
 */
import { transformSync } from '@swc/core';
import { python } from '../../conformance/toolchains.js';
import { GO_FOLDER, writeGoModule } from './go-tests.js';
import type { Failure, Part, PartInput } from './part.js';
import { withCurrentProbes } from './python-selection.js';
import { relativeImport } from './typescript-program.js';

const MAIN = 'test/dist/conformance/main.js';
const PYTHON_DRIVER = 'clients/python/tests/conformance_driver.py';
/** The limit of each wait only ends a scenario that hangs. In 0.3.0 it is too short for a busy machine. */
const WAIT_LIMIT = /^const TIMEOUT_MS = (?=120_000;)/m;

/** Compiles the old suite and the test code that it imports. */
function compileScenarios({ old, stage }: PartInput): void {
  const files = new Set(old.matching(/^test\/conformance\/.*(?<!\.test)\.ts$/));
  for (const file of files) {
    const { code } = transformSync(old.read(file).replace(WAIT_LIMIT, '$&10 * '), {
      swcrc: false,
      jsc: { parser: { syntax: 'typescript' }, target: 'es2022' },
      module: { type: 'commonjs' },
    });
    stage.write(file.replace(/^test(.*)\.ts$/, 'test/dist$1.js'), code);
    for (const [, specifier = ''] of code.matchAll(/\brequire\("(.*?)"\)/g)) {
      const imported = relativeImport(file, specifier);
      if (imported !== undefined) files.add(imported);
    }
  }
}

async function writeDrivers(input: PartInput): Promise<void> {
  const { old, current, stage } = input;
  for (const file of old.matching(/^clients\/(?:python\/tests\/conformance_|go\/internal\/cmd\/conformance\/)/)) {
    stage.write(file, file === PYTHON_DRIVER ? withCurrentProbes(file, old, current) : old.read(file));
  }
  writeGoModule(input);
  const goDriver = stage.path('go-driver');
  const build = await stage.run(GO_FOLDER, ['go', 'build', '-mod=mod', '-o', goDriver, './internal/cmd/conformance']);
  if (build.status !== 0)
    throw new Error(`The old Go driver does not compile with the current library:\n${build.text}`);
  const interpreter = await python();
  const drivers = {
    python: { command: interpreter, args: [stage.path(PYTHON_DRIVER), 'blocking'] },
    'python-asyncio': { command: interpreter, args: [stage.path(PYTHON_DRIVER), 'asyncio'] },
    go: { command: goDriver, args: [] },
    typescript: { command: process.execPath, args: [stage.path('test/dist/conformance/drivers/typescript.js')] },
  };
  // The old module would install the old libraries.
  // The old suite stops nginx only in an exit handler, which a signal would skip.
  stage.write(
    'test/dist/conformance/toolchains.js',
    `const drivers = ${JSON.stringify(drivers)};
exports.LIBRARIES = Object.keys(drivers);
exports.driverOf = async (library) => ({ ...drivers[library], environment: {} });
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130));\n`,
  );
}

export const conformance: Part = async (input) => {
  const { stage, isShort } = input;
  if (isShort) throw new Error('The part "conformance" has no short form. Run it without --short.');
  compileScenarios(input);
  await writeDrivers(input);
  const help = await stage.run('.', [process.execPath, MAIN, '--help']);
  let pending = /--scenarios a,b +any of (.*)/.exec(help.stdout)?.[1]?.split(', ');
  if (pending === undefined) throw new Error(`The old conformance suite does not list its scenarios:\n${help.text}`);
  const failures: Failure[] = [];
  // The old suite stops at its first failure, so it is started again for the scenarios after that one.
  while (pending.length > 0) {
    const args = ['--short', '--routes', 'direct', '--scenarios', pending.join()];
    const { status, stdout, text } = await stage.run('.', [process.execPath, MAIN, ...args], /^(?:ok|FAILED) /);
    if (status === 0) break;
    const [detail = '', scenario = ''] = /^FAILED +(.*)[\s\S]*/m.exec(stdout) ?? [];
    if (scenario !== 'sigterm' && !pending.includes(scenario)) throw new Error(`The old suite failed:\n${text}`);
    failures.push({ test: `scenario ${scenario}`, detail });
    pending = scenario === 'sigterm' ? [] : pending.slice(pending.indexOf(scenario) + 1);
  }
  return failures;
};
