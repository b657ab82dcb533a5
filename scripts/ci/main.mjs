// @ts-check
// The program behind .ci/run. It needs no installed dependencies: its first step installs them.
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { main } from './command-line.mjs';
import { Repository } from './git.mjs';
import { quickSteps } from './quick.mjs';
import { SourceGraph } from './source-graph.mjs';
import { defineSteps, setupFor } from './steps.mjs';

await main(() => {
  const repository = new Repository(path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..'));
  const files = repository.files();
  const graph = new SourceGraph(repository.root, files);
  const steps = defineSteps(graph, files);
  return {
    repository,
    steps,
    setupFor,
    quickSteps: (changed) => quickSteps({ repository, graph, files, changed }, steps),
  };
});
