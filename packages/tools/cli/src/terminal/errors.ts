/**
 * Converts any command failure to an exit status and a one-line message with the problem, the remedy and the error
 * code. Stack traces are printed only if BARNABAS_DEBUG is set.
 */
import { messageOf } from '@barnabas/common/values';
import { CliError, EXIT_FAILED, EXIT_USAGE } from '@barnabas/common/exit';
import type { BarnabasError, ErrorName } from '@barnabas/protocol';
import { printable } from './printable.js';

export * from '@barnabas/common/exit';

export interface Explanation {
  readonly text: string;
  readonly exitCode: number;
  readonly code: string | undefined;
}

/** Rewrites an error message so that its remedy names a command line command. */
type Rephrase = (message: string, bootstrap: string) => string;

const unreachable: Rephrase = (message, bootstrap) =>
  /ETIMEDOUT|EHOSTUNREACH/.test(message)
    ? `${withoutPeriod(message)}. Check the network and the machines behind ${bootstrap}, or specify another address with --bootstrap host:port.`
    : `${withoutPeriod(message)}. Is a node running at ${bootstrap}? Start one with "barnabas start", or specify another address with --bootstrap host:port.`;

/** The command that lists each kind of named resource. */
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
      ? `${problemOf(message)}. See "barnabas topics describe NAME".`
      : `${problemOf(message)}. See "barnabas topics list", or create it with "barnabas topics create NAME".`,
  LEADER_NOT_AVAILABLE: (message) =>
    `${problemOf(message)}. See "barnabas topics describe --unavailable", and start the brokers that host the partition.`,
  BROKER_ID_NOT_REGISTERED: (message) => `${problemOf(message)}. See "barnabas brokers list".`,
  INVALID_REPLICA_ASSIGNMENT: (message) =>
    /is not registered\.?$/.test(message) ? `${withoutPeriod(message)}. See "barnabas brokers list".` : message,
  GROUP_ID_NOT_FOUND: (message) =>
    `${problemOf(message)}. See "barnabas ${/share group/i.test(message) ? 'share-groups' : 'groups'} list".`,
  TRANSACTIONAL_ID_NOT_FOUND: (message) => `${problemOf(message)}. See "barnabas transactions list".`,
  RESOURCE_NOT_FOUND: (message) => {
    const list = LISTS.find(([noun]) =>
      new RegExp(`^(there is no ${noun} |${noun} \\S+ does not exist)`, 'i').test(message),
    )?.[1];
    return list === undefined ? message : `${problemOf(message)}. See "barnabas ${list} list".`;
  },
  SASL_AUTHENTICATION_FAILED: (message) =>
    `${problemOf(message)}. Check security.protocol, sasl.username and sasl.password in the file given with --profile.`,
  TOPIC_ALREADY_EXISTS: (message) => `${problemOf(message)}. Choose another name, or add --if-not-exists.`,
};

/** Strips the remedy from a message. It follows the first sentence, or a colon unless that introduces the cause. */
function problemOf(message: string): string {
  const sentenceEnd = message.search(/\. [A-Z]/);
  const splitIndex = sentenceEnd !== -1 || /^(Cannot|Failed) /.test(message) ? sentenceEnd : message.indexOf(': ');
  return withoutPeriod(splitIndex === -1 ? message : message.slice(0, splitIndex));
}

function withoutPeriod(message: string): string {
  return message.replace(/\.$/, '');
}

/** `bootstrap` returns the address at which the command looked for a cluster. */
export function explain(error: unknown, bootstrap: () => string): Explanation {
  if (error instanceof CliError) return { text: error.message, exitCode: error.exitCode, code: error.code };
  if (error instanceof Error && error.name === 'ConfigError') {
    return { text: error.message, exitCode: EXIT_USAGE, code: 'INVALID_CONFIG' };
  }
  if (isBarnabasError(error)) {
    // An aggregate error lists all its failures and has no single remedy to replace.
    const rephrase = 'results' in error ? undefined : REPHRASED[error.errorName];
    const text = rephrase?.(error.message, bootstrap()) ?? error.message;
    return { text, exitCode: EXIT_FAILED, code: error.errorName };
  }
  if ((error as NodeJS.ErrnoException | undefined)?.syscall === 'mkdtemp') {
    const text = `Cannot create a temporary directory (${(error as Error).message}). Set TMPDIR to a writable directory with enough free space.`;
    return { text, exitCode: EXIT_FAILED, code: systemCode(error) };
  }
  return {
    text: messageOf(error),
    exitCode: EXIT_FAILED,
    code: systemCode(error),
  };
}

/** Checks the name instead of the class, to avoid loading the protocol package. */
function isBarnabasError(error: unknown): error is BarnabasError {
  return error instanceof Error && error.name === 'BarnabasError';
}

/** A system error code, such as ENOENT. */
function systemCode(error: unknown): string | undefined {
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  return typeof code === 'string' ? code : undefined;
}

/** The line for standard error. */
export function errorLine({ text, code }: Explanation, json: boolean): string {
  if (json) return JSON.stringify({ error: { code: code ?? null, message: text } });
  const line = printable(text.trim().replaceAll(/\s*\n\s*/g, '; '));
  return code === undefined ? `barnabas: ${line}` : `barnabas: ${line} [${code}]`;
}

/** Whether a failure carries this code from the error table. */
export function hasCode(error: unknown, code: string): boolean {
  return isBarnabasError(error) && error.errorName === code;
}

export function noSuchPartition(topic: string, partition: number, count: number): CliError {
  const text = `Topic ${topic} has no partition ${partition}. Choose from 0 to ${count - 1}.`;
  return new CliError(text, undefined, 'UNKNOWN_TOPIC_OR_PARTITION');
}
