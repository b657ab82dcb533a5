/** The context passed to every command: the terminal, the global options, and a client that is created on demand. */
import type { ClientOptions, BarnabasClient } from '@barnabas/client';
import type { ByteOutput } from './terminal/byte-output.js';
import type { Terminal } from './terminal/terminal.js';

export type Connect = (options: ClientOptions) => BarnabasClient;

export interface WithClientOptions {
  readonly bootstrap?: readonly string[];
  /** Time for the command to finish after Ctrl-C, in milliseconds. Default: 1,000. */
  readonly graceMs?: number;
  /** For each call with its retries. Default: the client's own. */
  readonly defaultApiTimeoutMs?: number;
}

export interface CommandContext {
  readonly terminal: Terminal;
  readonly output: ByteOutput;
  /** Print JSON for machines. */
  readonly json: boolean;
  readonly bootstrap: readonly string[];
  /** Connections to the cluster are TLS. */
  readonly isTls: boolean;
  /** Security settings, under Kafka's client keys. Undefined means plaintext. */
  readonly security: Readonly<Record<string, string>> | undefined;
  /** Runs `use` with a client and closes the client whatever happens. */
  withClient<T>(use: (client: BarnabasClient) => Promise<T>, options?: WithClientOptions): Promise<T>;
  /** Prints an informational line to standard error. */
  note(text: string): void;
}

/** The implementation of a command. Returns its exit status, or nothing for success. */
export type Action<Options> = (
  context: CommandContext,
  args: readonly string[],
  options: Options,
) => Promise<number | undefined>;
