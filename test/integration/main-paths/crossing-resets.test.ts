/** This test is in main-paths so that the `lts` suite runs it: HTTP/2 differs between Node.js releases. */
import { spawnSync } from 'node:child_process';
import { repository } from '../../support/node-process.js';

/** glibc overwrites freed memory, so that any later use of it is likely to crash. */
const POISON = { GLIBC_TUNABLES: 'glibc.malloc.tcache_count=0', MALLOC_PERTURB_: '165' };

test.each(['client', 'server'])('a %s survives cancelling streams while its peer resets them', (side) => {
  const result = spawnSync(process.execPath, ['test/support/crossing-resets.cjs', side, '200'], {
    cwd: repository,
    env: { ...process.env, ...POISON },
    encoding: 'utf8',
    timeout: 45_000,
  });
  expect(result).toMatchObject({ status: 0, stdout: '1200', stderr: '' });
});
