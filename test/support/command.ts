/** Runs the barnabas command in this process, with arguments as a user would type them. */
import { Readable, Writable } from 'node:stream';
import { main } from '@barnabas/cli';

export class Captured extends Writable {
  text = '';
  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

export interface CommandOptions {
  readonly bootstrap: string;
  readonly environment?: NodeJS.ProcessEnv;
  readonly stdin?: Readable;
  /** Receives standard output, for callers that need it before the command exits. */
  readonly stdout?: Captured;
  /** Lets the command ask for confirmation. */
  readonly isInteractive?: boolean;
  readonly interrupted?: AbortSignal;
}

/** Runs a command line to completion. */
export async function command(argv: readonly string[], options: CommandOptions) {
  const { bootstrap, environment = {}, stdin = Readable.from([]), stdout = new Captured() } = options;
  const { interrupted = new AbortController().signal, isInteractive = false } = options;
  const stderr = new Captured();
  const streams = {
    stdin,
    stdout,
    stderr,
    stdoutIsTerminal: false,
    stdinIsTerminal: isInteractive,
    stderrIsTerminal: isInteractive,
  };
  const code = await main(['--bootstrap', bootstrap, ...argv], {
    terminal: { ...streams, environment, interrupted },
  });
  return { code, out: stdout.text, err: stderr.text };
}
