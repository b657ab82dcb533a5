/** Loads compiled modules that their packages do not export. Most parsers are internal. */
import path from 'node:path';
import { repository } from '../../support/node-process.js';

/** A function or a class. `Result` describes only the members that the fuzzer uses. */
type Callable<Result> = ((...args: unknown[]) => Result) & (new (...args: unknown[]) => Result);

/** `module` is `FOLDER:FILE`, with a folder under packages/. Throws if the export was moved or renamed. */
export function internalValue<Value>(module: string, name: string): Value {
  const exported = require(path.join(repository, 'packages', `${module.replace(':', '/dist/')}.js`));
  if (exported[name] === undefined) throw new Error(`${module} does not export ${name}. Update the fuzz target.`);
  return exported[name];
}

export const internal = <Result = unknown>(module: string, name: string): Callable<Result> =>
  internalValue(module, name);
