/** The context passed to every command: the terminal, the global options, and a client that is created on demand. */
import type { ClientOptions, BarnabasClient } from '@barnabas/client';
import type { Timers } from '@barnabas/common';
import type { ByteOutput } from '../terminal/byte-output.js';
import type { Terminal } from '../terminal/terminal.js';

export type Connect = (options: ClientOptions) => BarnabasClient;

interface WithClientOptions {
  readonly bootstrap?: readonly string[];
  /** Time for the command to finish after Ctrl-C, in milliseconds. Default: 1,000. */
  readonly graceMs?: number;
  /** How long a silent bootstrap address is retried, in milliseconds. Default: 60,000. */
  readonly connectTimeoutMs?: number;
  /** The timeout of each call, including retries. Defaults to the client's default. */
  readonly defaultApiTimeoutMs?: number;
}

export interface CommandContext {
  readonly terminal: Terminal;
  readonly output: ByteOutput;
  /** Whether to print machine-readable JSON. */
  readonly json: boolean;
  readonly bootstrap: readonly string[];
  /** Whether connections to the cluster use TLS. */
  readonly isTls: boolean;
  /** Security settings, under Kafka's client keys. Undefined means plaintext. */
  readonly security: Readonly<Record<string, string>> | undefined;
  /** Replaces the system's timers between the polls of a wait. The simulator supplies it. */
  readonly timers?: Timers;
  /** Runs `use` with a client, and always closes the client afterwards. */
  withClient<T>(use: (client: BarnabasClient) => Promise<T>, options?: WithClientOptions): Promise<T>;
  /** Prints an informational line to standard error. */
  note(text: string): void;
}

/** The implementation of a command. Returns its exit status, or nothing for success. */
export type Action<Options> = (
  context: CommandContext,
  args: readonly string[],
  options: Options,
) => Promise<number | void>;

/** Wraps a lazily loaded action in the callback that commander invokes with the parsed arguments. */
export type Run = (load: () => Promise<Action<never>>) => (...parsed: unknown[]) => Promise<void>;
