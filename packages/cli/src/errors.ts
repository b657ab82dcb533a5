/**
 * Converts any command failure to an exit status and a one-line message with the problem, the remedy and the error
 * code. Stack traces are printed only if BARNABAS_DEBUG is set.
 */
import { CliError, EXIT_FAILED, EXIT_USAGE } from '@barnabas/common/exit';
import type { BarnabasError, ErrorName } from '@barnabas/protocol';

export * from '@barnabas/common/exit';

export interface Explanation {
  readonly text: string;
  readonly exitCode: number;
  readonly code: string | undefined;
}

/** A failure said for this command line, where its own text does not name the command that helps. */
type Rephrase = (message: string, bootstrap: string) => string;

const unreachable: Rephrase = (message, bootstrap) =>
  `${message}: is a node running at ${bootstrap}? Start one with "barnabas start", or name another with --bootstrap host:port`;

/** Which command lists things that have a name. */
const LISTS: readonly (readonly [noun: string, command: string])[] = [
  ['subject', 'schemas'],
  ['tenant', 'tenants'],
  ['link', 'mirrors'],
];

const REPHRASED: Partial<Record<ErrorName, Rephrase>> = {
  NETWORK_EXCEPTION: unreachable,
  BROKER_NOT_AVAILABLE: unreachable,
  UNKNOWN_TOPIC_OR_PARTITION: (message) =>
    /\bpartition \d/.test(message)
      ? `${problemOf(message)}: see "barnabas topics describe NAME"`
      : `${problemOf(message)}: see "barnabas topics list", or create it with "barnabas topics create NAME"`,
  LEADER_NOT_AVAILABLE: (message) =>
    `${problemOf(message)}: see "barnabas topics describe --unavailable", and start the brokers that it needs`,
  BROKER_ID_NOT_REGISTERED: (message) => `${problemOf(message)}: see "barnabas brokers list"`,
  INVALID_REPLICA_ASSIGNMENT: (message) =>
    message.endsWith('is not registered') ? `${message}: see "barnabas brokers list"` : message,
  GROUP_ID_NOT_FOUND: (message) =>
    `${problemOf(message)}: see "barnabas ${message.includes('share group') ? 'share-groups' : 'groups'} list"`,
  TRANSACTIONAL_ID_NOT_FOUND: (message) => `${problemOf(message)}: see "barnabas transactions list"`,
  RESOURCE_NOT_FOUND: (message) => {
    const list = LISTS.find(([noun]) => message.startsWith(`there is no ${noun} `))?.[1];
    return list === undefined ? message : `${problemOf(message)}: see "barnabas ${list} list"`;
  },
  SASL_AUTHENTICATION_FAILED: (message) =>
    `${problemOf(message)}: give --profile a file with security.protocol, sasl.username and sasl.password, and see that they are right`,
  TOPIC_ALREADY_EXISTS: (message) => `${problemOf(message)}: choose another name, or add --if-not-exists`,
};

/** Messages say what is wrong, then after a colon what to do. */
function problemOf(message: string): string {
  const at = message.indexOf(': ');
  return at === -1 ? message : message.slice(0, at);
}

/** `bootstrap` tells where the command looked for a cluster. */
export function explain(error: unknown, bootstrap: () => string): Explanation {
  if (error instanceof CliError) return { text: error.message, exitCode: error.exitCode, code: error.code };
  if (error instanceof Error && error.name === 'ConfigError') {
    return { text: error.message, exitCode: EXIT_USAGE, code: 'INVALID_CONFIG' };
  }
  if (isBarnabasError(error)) {
    // One that stands for several names them all, and has no single advice to be replaced.
    const rephrase = 'results' in error ? undefined : REPHRASED[error.errorName];
    const text = rephrase?.(error.message, bootstrap()) ?? error.message;
    return { text, exitCode: EXIT_FAILED, code: error.errorName };
  }
  if ((error as NodeJS.ErrnoException | undefined)?.syscall === 'mkdtemp') {
    const text = `cannot create a temporary directory (${(error as Error).message}): set TMPDIR to a writable directory with enough free space`;
    return { text, exitCode: EXIT_FAILED, code: systemCode(error) };
  }
  return {
    text: error instanceof Error ? error.message : String(error),
    exitCode: EXIT_FAILED,
    code: systemCode(error),
  };
}

/** By its name, as above: packages are not loaded for commands that need nothing else of them. */
function isBarnabasError(error: unknown): error is BarnabasError {
  return error instanceof Error && error.name === 'BarnabasError';
}

/** ENOENT and its like. */
function systemCode(error: unknown): string | undefined {
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  return typeof code === 'string' ? code : undefined;
}

/** The line for standard error. */
export function errorLine({ text, code }: Explanation, json: boolean): string {
  if (json) return JSON.stringify({ error: { code: code ?? null, message: text } });
  const line = text.trim().replaceAll(/\s*\n\s*/g, '; ');
  return code === undefined ? `barnabas: ${line}` : `barnabas: ${line} [${code}]`;
}

/** Whether a failure carries this code from the error table. */
export function hasCode(error: unknown, code: string): boolean {
  return isBarnabasError(error) && error.errorName === code;
}
