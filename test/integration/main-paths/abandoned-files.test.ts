/** Among the main paths, because those also run on the newest supported release of Node.js. */
import { spawnSync } from 'node:child_process';
import { repository } from '../../support/node-process.js';

const PROGRAM = `
  const { open } = require('@barnabas/common/disk-io');
  const { setImmediate: nextTurn } = require('node:timers/promises');
  (async () => {
    const files = [new WeakRef(await open('package.json')), new WeakRef(await open('package.json'))];
    await files[1].deref().close();
    for (let round = 0; round < 3; round++) await nextTurn().then(() => gc());
    console.log(files.map((file) => (file.deref() === undefined ? 'collected' : 'kept')).join());
  })();
`;

test('a file that is never closed does not end the process, and a closed one is collected', () => {
  const result = spawnSync(process.execPath, ['--expose-gc', '-e', PROGRAM], { cwd: repository, encoding: 'utf8' });
  expect(result).toMatchObject({ status: 0, stdout: 'kept,collected\n', stderr: '' });
});
