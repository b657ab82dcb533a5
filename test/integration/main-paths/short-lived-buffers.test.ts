/** This test is in main-paths so that the `lts` suite runs it. On Node.js 20, it passes without any V8 settings. */
import { spawnSync } from 'node:child_process';
import { repository } from '../../support/node-process.js';

/** Like a node that forwards records, it allocates three times as many bytes in buffers as on the heap. */
const PROGRAM = `
  require('@barnabas/node/runtime-tuning').tuneV8();
  // The settings apply from the next collection on. A node has several while it loads its code.
  gc({ type: 'minor' });
  const { setImmediate: nextTurn } = require('node:timers/promises');
  (async () => {
    for (let turn = 0; turn < 5000; turn++) {
      globalThis.request = [Buffer.allocUnsafeSlow(192 * 1024), new Array(8 * 1024).fill(turn)];
      await nextTurn();
    }
  })();
`;
/** These make the collections independent of the machine's memory and speed. */
const FLAGS = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=256',
  '--single-threaded-gc',
  '--no-memory-reducer',
];

test('short-lived buffers are freed without a full garbage collection', () => {
  const result = spawnSync(process.execPath, [...FLAGS, '--expose-gc', '--trace-gc', '-e', PROGRAM], {
    cwd: repository,
    encoding: 'utf8',
    timeout: 45_000,
  });
  expect(result).toMatchObject({ status: 0, stderr: '' });
  expect(result.stdout.match(/Scavenge/g)?.length).toBeGreaterThan(10);
  expect(result.stdout).not.toContain('Mark-Compact');
});
