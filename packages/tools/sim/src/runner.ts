/** The program behind RunnerProcess: runs each seed that its parent requests, and sends back the report. */
import type { RunRequest } from './runner-process.js';
import { SCENARIOS } from './scenarios.js';

process.on('message', (request: RunRequest) => {
  const scenario = SCENARIOS.find(({ name }) => name === request.scenario);
  if (scenario === undefined) throw new Error(`Unknown scenario "${request.scenario}"`);
  void scenario.run(request.options).then((report) => process.send?.(report));
});
