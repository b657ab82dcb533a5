/**
 * A command's interface to its process, which lets tests run commands in-process. Only processTerminal() accesses
 * `process`.
 */
import type { Readable, Writable } from 'node:stream';
import { onStopSignal } from '@barnabas/common/stop-signals';

export interface Terminal {
  readonly stdin: Readable;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Aborted by the first Ctrl-C, SIGTERM or SIGHUP, which asks the command to stop gracefully. */
  readonly interrupted: AbortSignal;
  /** Whether standard input is interactive. */
  readonly stdinIsTerminal?: boolean;
  /** Whether standard output and standard error, respectively, are terminals. */
  readonly stdoutIsTerminal: boolean;
  readonly stderrIsTerminal: boolean;
}

export interface ProcessTerminal extends Terminal {
  /** Restores the default signal handlers. */
  release(): void;
}

/** The real process. The first stop signal aborts `interrupted`; the second ends the process at once. */
export function processTerminal(): ProcessTerminal {
  const interruption = new AbortController();
  const release = onStopSignal((signal) => interruption.abort(signal));
  // A closed standard error must not end a command with an exception: there is nowhere left to report it.
  process.stderr.on('error', ignore);
  return {
    stdin: process.stdin,
    stdout: process.stdout,
    stderr: process.stderr,
    environment: process.env,
    interrupted: interruption.signal,
    stdinIsTerminal: process.stdin.isTTY,
    stdoutIsTerminal: process.stdout.isTTY,
    stderrIsTerminal: process.stderr.isTTY,
    release,
  };
}

function ignore(): void {}
