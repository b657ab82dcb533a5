/** Starts what a suite runs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';

export interface ProgramOptions {
  readonly cwd: string;
  /** Beside the environment of this process. */
  readonly env: NodeJS.ProcessEnv;
  /** What it prints. */
  readonly log: string;
  /** After so long it is ended. */
  readonly limitMs?: number;
}

/** Resolves with its exit code; null: it was ended. It does not outlive this process. */
export async function runProgram(
  program: string,
  args: readonly string[],
  { cwd, env, log, limitMs }: ProgramOptions,
): Promise<number | null> {
  const output = fs.openSync(log, 'w');
  const child = spawn(program, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', output, output] });
  fs.closeSync(output);
  const end = () => child.kill('SIGKILL');
  const timer = limitMs === undefined ? undefined : setTimeout(end, limitMs);
  process.once('exit', end);
  try {
    const [code] = (await once(child, 'exit')) as [number | null];
    return code;
  } finally {
    clearTimeout(timer);
    process.off('exit', end);
  }
}
