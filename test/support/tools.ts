/** scripts/tools.cjs, for suites whose options decide which external programs they need. */
import { createRequire } from 'node:module';
import path from 'node:path';
import { repository } from './node-process.js';

export const { requireTools } = createRequire(__filename)(path.join(repository, 'scripts', 'tools.cjs')) as {
  /** Installs the tools that are missing, or throws. Blocks. */
  readonly requireTools: (...names: readonly string[]) => void;
};
