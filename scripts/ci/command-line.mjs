// @ts-check
// The options of .ci/run, and the steps that they select.
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { LANES, Scheduler } from './scheduler.mjs';
import { StoredResults } from './stored-results.mjs';

/** @import { Repository } from './git.mjs' */
/** @import { Step } from './scheduler.mjs' */

const USAGE = `Usage: .ci/run [OPTIONS] [NAME...]

Runs the default lanes, or the named steps and lanes. A name may be a pattern such as '*-full', or the
first word of several steps, such as sim.

  --quick      Check what the current change can affect, and print why each step runs.
  --since REF  Skip the steps whose inputs are the same as in REF. With --quick, the change is all that differs
               from REF (default: the commit at which the branch left its upstream branch or main).
  --all        Also run the extended lane, which takes hours. Its fresh seeds and simulations run first.
  --resume     Skip the steps that have passed on the same inputs in this clone.
  --seed N     Seed for the steps that use a fresh one (default: random).
  --list       Print the selected steps instead of running them.
  --json       With --list, print their names as a JSON array.`;

/** A change of this file may have changed any step's command. */
const STEPS_FILE = 'scripts/ci/steps.mjs';

/** @type {(step: Step, changed: readonly string[]) => boolean} */
const isAffected = (step, changed) => changed.includes(STEPS_FILE) || changed.some(step.reads);

const OPTIONS = /** @type {const} */ ({
  quick: { type: 'boolean' },
  since: { type: 'string' },
  all: { type: 'boolean' },
  resume: { type: 'boolean' },
  seed: { type: 'string' },
  list: { type: 'boolean' },
  json: { type: 'boolean' },
  help: { type: 'boolean' },
});

/**
 * @typedef {object} Project
 * @property {Repository} repository
 * @property {readonly Step[]} steps
 * @property {(selected: readonly Step[]) => Step} setupFor
 * @property {(changed: readonly string[]) => { step: Step, reasons: readonly string[] }[]} quickSteps
 */

/** @type {(steps: readonly Step[], names: readonly string[]) => Step[]} */
function selectByName(steps, names) {
  const selected = names.flatMap((name) => {
    const pattern = new RegExp(
      `^${name
        .replace(/[^\w*?]/g, '\\$&')
        .replaceAll('*', '.*')
        .replaceAll('?', '.')}$`,
    );
    const named = steps.filter(
      (step) => pattern.test(step.name) || (step.isExtended ? 'extended' : step.lane) === name,
    );
    const matches = named.length > 0 ? named : steps.filter((step) => step.name.startsWith(`${name}-`));
    // The set-up always runs, so naming it selects nothing more.
    if (matches.length > 0 || Object.hasOwn(LANES, name) || name === 'setup') return matches;
    throw new Error(`No step or lane matches "${name}". Add --list --all to see the steps.`);
  });
  return steps.filter((step) => selected.includes(step));
}

/** @type {(project: Project, since: string | undefined, names: readonly string[], explain: (text: string) => void) => Step[]} */
function selectQuick({ repository, steps, quickSteps }, since, names, explain) {
  let base = since ?? repository.forkPoint();
  if (since === undefined && repository.changedSince(base).length === 0) {
    explain('There is no new change, so this run checks the last commit.');
    const parent = repository.commitOf('HEAD~');
    if (parent === undefined)
      throw new Error('This clone lacks the last commit\'s parent. Run "git fetch --deepen 1".');
    base = parent;
  }
  const changed = repository.changedSince(base);
  explain(`Files changed since ${repository.commitOf(base)}: ${changed.length}`);
  const planned = quickSteps(changed);
  const candidates = planned.map(({ step }) => step);
  const selected = names.length > 0 ? selectByName(candidates, names) : candidates;
  for (const { step, reasons } of planned) {
    if (selected.includes(step)) explain(`${step.name} runs because:\n  ${reasons.join('\n  ')}`);
  }
  const affected = steps.filter((step) => !step.isExtended && isAffected(step, changed));
  explain(
    `Before the change lands, ${affected.length} steps must pass in full: .ci/run --since ${repository.commitOf(base)}`,
  );
  return selected;
}

/** @type {(project: Project, args: string[]) => Promise<number>} */
async function run(project, args) {
  const { repository, steps } = project;
  const { values, positionals: names } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const { quick, since, all, resume, list, json } = values;
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  if (since !== undefined && repository.commitOf(since) === undefined) {
    throw new Error(`--since needs a commit of this clone, not "${since}".`);
  }
  if (quick && all) throw new Error('--quick cannot be combined with --all.');
  if (json && !list) throw new Error('--json requires --list.');
  if (!/^\d{1,9}$/.test(values.seed ?? '0')) throw new Error(`--seed needs up to nine digits, not "${values.seed}".`);
  const seed = Number(values.seed ?? randomInt(1_000_000, 1_000_000_000));
  const explain = json ? console.error : console.log;

  const lanes = Object.keys(LANES).filter((lane) => all || lane !== 'extended');
  let selected = quick
    ? selectQuick(project, since, names, explain)
    : selectByName(steps, names.length > 0 ? names : lanes);
  if (since !== undefined && !quick) {
    const changed = repository.changedSince(since);
    const unchanged = selected.filter((step) => !isAffected(step, changed));
    for (const { name } of unchanged) explain(`=== ${name}: skipped, unchanged since ${since}`);
    selected = selected.filter((step) => !unchanged.includes(step));
  }
  const stored = new StoredResults(repository, values.seed);
  /** @type {Map<Step, string>} */
  const passedOn = new Map();
  for (const step of resume ? selected : []) {
    const commit = stored.passedOn(step);
    if (commit !== undefined) passedOn.set(step, commit);
  }
  const pending = selected.filter((step) => !passedOn.has(step));
  if (list) {
    if (json) console.log(JSON.stringify(pending.map(({ name }) => name)));
    else for (const { lane, name, command } of pending) console.log(`${lane.padEnd(12)}${name.padEnd(22)}${command}`);
    return 0;
  }

  const rerun = (/** @type {string[]} */ failed) => {
    const isSeeded = selected.some(({ name, command }) => failed.includes(name) && command.includes('$SEED'));
    const scope = quick ? ['--quick', ...(since === undefined ? [] : ['--since', since])] : [];
    return ['.ci/run', ...scope, ...(isSeeded ? ['--seed', seed] : []), ...failed].join(' ');
  };
  const scheduler = new Scheduler({ root: repository.root, seed, stored, rerun });
  const setup = project.setupFor(pending.length > 0 ? pending : steps.filter(({ isExtended }) => !isExtended));
  return scheduler.run(pending.length > 0 || names.includes('setup') ? setup : undefined, selected, passedOn);
}

/** @type {(createProject: () => Project) => Promise<void>} */
export async function main(createProject) {
  // Node.js would exit with status 0 if the run waited for a promise that nothing can settle.
  process.exitCode = 2;
  try {
    process.exitCode = await run(createProject(), process.argv.slice(2));
  } catch (error) {
    console.error(`.ci/run: ${error instanceof Error ? error.message : String(error)}`);
  }
}
