import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { processTree, signalAll } from './process-tree';

const onLinux = process.platform === 'linux' ? it : it.skip;

onLinux('finds the children and grandchildren of a process', async () => {
  const shell = spawn('bash', ['-c', '(sleep 1000 & echo $!; wait) & wait'], { stdio: ['ignore', 'pipe', 'ignore'] });
  const [line] = (await once(shell.stdout, 'data')) as [Buffer];
  const pids = processTree(shell.pid ?? 0);
  expect(pids[0]).toBe(shell.pid);
  expect(pids).toContain(Number(line.toString()));
  const exited = once(shell, 'exit');
  signalAll(pids, 'SIGKILL');
  await exited;
});

it('listing and signalling a process tree tolerate processes that have exited', async () => {
  const child = spawn(process.execPath, ['-e', ''], { stdio: 'ignore' });
  await once(child, 'exit');
  expect(processTree(child.pid ?? 0)).toEqual([child.pid]);
  // SIGCONT is harmless if the pid has been reused.
  expect(() => signalAll([child.pid ?? 0], 'SIGCONT')).not.toThrow();
});

it.each([0, -1, Number.NaN])('does not signal a process group for the pid %d', (pid) => {
  expect(() => signalAll([pid], 'SIGCONT')).toThrow('not the number of a process');
});
