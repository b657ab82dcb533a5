/**
 * `npm run suite -- model`: checks quorum.pml exhaustively with Spin. The product's rules must satisfy every property,
 * and each broken rule must violate one. Needs `spin` and `gcc` on the PATH.
 *
 *   --terms N     the highest term (default 3)
 *   --entries N   the longest log (default 4)
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { endWith, withDataDirectory } from '../../support/suite-helpers.js';

const MODEL = 'quorum.pml';
const BROKEN_RULES: readonly string[] = ['DERIVED_IDS', 'MAJORITY_FOUNDS', 'SWAP_VOTER', 'MIXED_HISTORIES'];

function run(cwd: string, program: string, ...args: readonly string[]): string {
  try {
    return execFileSync(program, args, { cwd, encoding: 'utf8' });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new Error(`${program} is not on the PATH. On Debian, install the packages spin and gcc.`, { cause: error });
  }
}

/** Returns the violated property, if any. Throws if the search neither finds one nor completes. */
function search(directory: string, rules: string, bounds: readonly string[]): string | undefined {
  run(directory, 'spin', `-D${rules}`, ...bounds, '-a', MODEL);
  run(directory, 'gcc', '-O1', '-w', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c');
  const output = run(directory, './pan', '-n');
  const violated = /assertion violated (leaderIsComplete|foundedOnce|committedIsKept)/.exec(output)?.[1];
  const isComplete = output.includes('errors: 0') && !/not completed|too small|out of memory/.test(output);
  if (violated === undefined && !isComplete) throw new Error(`The search did not complete:\n${output}`);
  console.log(`${rules}: violates ${violated ?? 'nothing'} in ${/(\S+) states, stored/.exec(output)?.[1]} states`);
  return violated;
}

endWith(() =>
  withDataDirectory(undefined, 'model', (directory) => {
    const { values } = parseArgs({
      options: { terms: { type: 'string', default: '3' }, entries: { type: 'string', default: '4' } },
    });
    const bounds = [`-DTERMS=${values.terms}`, `-DENTRIES=${values.entries}`];
    copyFileSync(path.join('test', 'faults', 'model', MODEL), path.join(directory, MODEL));
    const missed = BROKEN_RULES.filter((rules) => search(directory, rules, bounds) === undefined);
    const isSafe = search(directory, 'PRODUCT', bounds) === undefined;
    if (missed.length > 0) console.log(`BAD: the model does not detect ${missed.join(', ')}`);
    if (!isSafe) console.log(`BAD: replay the counterexample in ${directory} with "./pan -r"`);
    return Promise.resolve(isSafe && missed.length === 0 ? 0 : 1);
  }),
);
