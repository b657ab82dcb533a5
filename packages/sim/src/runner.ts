/**
 * Runs the seeds of one scenario for the test suite, which passes the scenario as an argument and sends the options.
 */
import type { RunOptions } from './kernel/report.js';
import { SCENARIOS } from './scenarios.js';

const scenario = SCENARIOS.find(({ name }) => name === process.argv[2]);
if (scenario === undefined) throw new Error(`there is no scenario ${process.argv[2] ?? ''}`);

process.on('message', (options: RunOptions) => {
  void scenario.run(options).then((report) => process.send?.(report));
});
