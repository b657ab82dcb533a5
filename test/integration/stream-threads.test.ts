/** Thread failures in a compiled streams application, without a cluster. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';

const STREAMS = path.join(__dirname, '../../packages/libraries/streams/dist/index.js');
const PROGRAM = `
  const { StreamThreads } = require(process.argv[1]);
  const threads = new StreamThreads(process.argv[2], { numStreamThreads: 1 });
  let failures = 0;
  threads.setUncaughtExceptionHandler(() => (++failures < 3 ? 'replace-thread' : 'shutdown-client'));
  threads.failed.catch(({ message }) => console.log(failures, message));
  threads.start();
`;

test('a failed stream thread is replaced for as long as the application requests it', async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-threads-'));
  const application = path.join(directory, 'application.cjs');
  fs.writeFileSync(application, 'exports.topology = undefined;');
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', PROGRAM, STREAMS, application]);
  expect(stdout).toMatch(/^3 .*must export topology and options\n$/);
  fs.rmSync(directory, { recursive: true });
});
