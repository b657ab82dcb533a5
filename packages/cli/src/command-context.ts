/** The context passed to every command: the terminal, the global options, and a client that is created on demand. */
import type { ClientOptions, BarnabasClient } from '@barnabas/client';
import type { ByteOutput } from './terminal/byte-output.js';
import type { Terminal } from './terminal/terminal.js';

export type Connect = (options: ClientOptions) => BarnabasClient;

export interface WithClientOptions {
  readonly bootstrap?: readonly string[];
  /** After Ctrl-C the command has this long to end in its own way. Default 1,000. */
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
  /** The keys of Kafka's clients that say how connections are protected; undefined: plaintext. */
  readonly security: Readonly<Record<string, string>> | undefined;
  /** Runs `use` with a client and closes the client whatever happens. */
  withClient<T>(use: (client: BarnabasClient) => Promise<T>, options?: WithClientOptions): Promise<T>;
  /** A line for the person beside the output, on standard error. */
  note(text: string): void;
}

/** What a command does. Returns its exit code, or nothing for success. */
export type Action<Options> = (
  context: CommandContext,
  args: readonly string[],
  options: Options,
) => Promise<number | undefined>;
