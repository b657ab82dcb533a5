// What Jest tests get when they import fast-check. Every property has a seed, and `numRuns` is the count of a full run
// (see ../run-count.ts). Set TEST_SEED to explore with another seed than the default, or than the one that a test
// names.
const fc = require('fast-check/original');
const { runs } = require('../run-count');

const DEFAULT_SEED = 1;
const DEFAULT_RUNS = 100;
const chosenSeed = process.env.TEST_SEED === undefined ? undefined : Number(process.env.TEST_SEED);
if (chosenSeed !== undefined && !Number.isInteger(chosenSeed)) {
  throw new Error(`TEST_SEED is "${process.env.TEST_SEED}". Set it to an integer.`);
}

fc.configureGlobal({ seed: chosenSeed ?? DEFAULT_SEED });

const scaled = (run) => (property, parameters) => {
  const { numRuns = DEFAULT_RUNS, examples = [], seed = DEFAULT_SEED } = parameters ?? {};
  // Examples count as runs, and all of them must run.
  const count = Math.min(numRuns, runs(numRuns) + examples.length);
  return run(property, { ...parameters, seed: chosenSeed ?? seed, numRuns: count });
};

const wrapped = { ...fc, assert: scaled(fc.assert), check: scaled(fc.check) };
module.exports = { ...wrapped, default: wrapped, __esModule: true };
