/** Prints diagnostics for a stalled pipeline: the output of the commands that an operator would run. */
import { execFile } from 'node:child_process';
import { program } from '../../support/node-process.js';

const HANGS_AFTER_MS = 15_000;
const LONGEST_MS = 60_000;

export async function printDiagnostics(
  bootstrap: string,
  group: string,
  transactionalIds: readonly string[],
): Promise<void> {
  const commands = [
    ['groups', 'describe', group],
    ['transactions', 'list'],
    ...transactionalIds.map((id) => ['transactions', 'describe', id]),
    ['transactions', 'find-hanging', '--max-open-ms', String(HANGS_AFTER_MS)],
  ];
  for (const command of commands) console.log(`barnabas ${command.join(' ')}\n${await response(command, bootstrap)}`);
}

function response(command: readonly string[], bootstrap: string): Promise<string> {
  return new Promise((resolve) => {
    const env = { ...process.env, BARNABAS_BOOTSTRAP: bootstrap };
    execFile(process.execPath, [program, ...command], { env, timeout: LONGEST_MS }, (_, out, problem) =>
      resolve(out + problem),
    );
  });
}
