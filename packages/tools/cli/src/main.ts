/**
 * The barnabas command: parses the arguments, runs the command, and converts the outcome to an exit status and at most
 * one line on standard error.
 *
 *   0  success       2  invalid arguments
 *   1  failure     130  interrupted before completion
 */
import { messageOf } from '@barnabas/common/values';
import { CommanderError } from 'commander';
import type { Command } from 'commander';
import { BUILD_VERSION } from '@barnabas/common/build-info';
import type { Action, CommandContext, Connect } from './context/command-context.js';
import { EXIT_FAILED, EXIT_OK, EXIT_USAGE, errorLine, explain } from './terminal/errors.js';
import { assertReachable } from './connection/reachability.js';
import { isTls, targetOf } from './connection/select-cluster.js';
import type { Target } from './connection/select-cluster.js';
import { createProgram } from './program.js';
import type { GlobalOptions } from './program.js';
import { interruptible } from './terminal/interruption.js';
import { ByteOutput } from './terminal/byte-output.js';
import type { TableView } from './terminal/byte-output.js';
import { painter } from './terminal/colours.js';
import { processTerminal } from './terminal/terminal.js';
import type { Terminal } from './terminal/terminal.js';

const HOLD_MS = 2 ** 30;
/** How long to keep waiting for the cluster after Ctrl-C. */
const GRACE_MS = 1_000;
const CLOSE_MS = 10_000;

export interface MainDependencies {
  readonly terminal?: Terminal;
  /** The client factory. Defaults to the real client. */
  readonly connect?: Connect;
}

/** Runs one command line (without `node` and the script) and resolves to its exit code. */
export async function main(argv: readonly string[], dependencies: MainDependencies = {}): Promise<number> {
  if (dependencies.terminal !== undefined) return runMain(argv, dependencies.terminal, dependencies.connect);
  const terminal = processTerminal();
  try {
    return await runMain(argv, terminal, dependencies.connect);
  } finally {
    terminal.release();
  }
}

async function runMain(argv: readonly string[], terminal: Terminal, connect: Connect | undefined): Promise<number> {
  const printNote = (text: string) => void terminal.stderr.write(`${text}\n`);
  const output = new ByteOutput(terminal.stdout, tableView(terminal, printNote));
  let exitCode = EXIT_OK;
  const writeError = (text: string) => void terminal.stderr.write(text);
  /** Resolved lazily, because commands that use no cluster need no profile. */
  let target: (() => Target) | undefined;
  const program = createProgram({
    version: BUILD_VERSION,
    writeOut: (text) => output.text(text),
    writeError,
    json: argv.includes('--json'),
    run:
      (load) =>
      async (...parsed) => {
        const command = parsed.at(-1) as Command;
        const globals = command.optsWithGlobals<GlobalOptions>();
        target = lazy(() =>
          targetOf({
            bootstrap: globals.bootstrap,
            profile: globals.profile,
            environment: terminal.environment,
            bootstrapSource: program.getOptionValueSource('bootstrap'),
          }),
        );
        const context = createContext(terminal, output, { json: globals.json === true, target }, connect);
        // A command's definition and its action share options by name only, because commander's options are untyped.
        const action = (await load()) as Action<unknown>;
        exitCode = (await action(context, command.args, globals)) ?? EXIT_OK;
      },
  });
  try {
    await program.parseAsync([...argv], { from: 'user' });
  } catch (error) {
    exitCode = report(error, { program, target, writeError, terminal });
  }
  return flush(output, exitCode, writeError);
}

/** The width assumed for a terminal that does not report one. */
const DEFAULT_COLUMNS = 80;

function tableView({ stdout, stdoutIsTerminal, environment }: Terminal, note: (text: string) => void): TableView {
  const { columns = DEFAULT_COLUMNS } = stdout as { readonly columns?: number };
  return { columns: stdoutIsTerminal ? columns : undefined, paint: painter(stdoutIsTerminal, environment), note };
}

interface ReportParts {
  readonly program: Command;
  readonly target: (() => Target) | undefined;
  readonly writeError: (text: string) => void;
  readonly terminal: Terminal;
}

function report(error: unknown, { program, target, writeError, terminal }: ReportParts): number {
  // Commander has already printed its message. Help and version output are not failures.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT_OK : EXIT_USAGE;
  const { json } = program.opts<GlobalOptions>();
  const explanation = explain(error, () => target?.().bootstrap.join(',') ?? '');
  const line = errorLine(explanation, json === true);
  const paint = painter(terminal.stderrIsTerminal, terminal.environment);
  writeError(`${line.replace(/^barnabas:/, (name) => paint('red', name))}\n`);
  if (terminal.environment['BARNABAS_DEBUG'] && error instanceof Error) writeError(`${error.stack ?? ''}\n`);
  return explanation.exitCode;
}

async function flush(output: ByteOutput, exitCode: number, writeError: (text: string) => void): Promise<number> {
  try {
    await output.flush();
    return exitCode;
  } catch (error) {
    writeError(`barnabas: Cannot write to standard output: ${messageOf(error)}\n`);
    return exitCode === EXIT_OK ? EXIT_FAILED : exitCode;
  }
}

/** Computes the value on first use. */
function lazy<T>(make: () => T): () => T {
  let made: { readonly value: T } | undefined;
  return () => (made ??= { value: make() }).value;
}

function createContext(
  terminal: Terminal,
  output: ByteOutput,
  { json, target }: { readonly json: boolean; readonly target: () => Target },
  connect: Connect | undefined,
): CommandContext {
  const note = (text: string) => void terminal.stderr.write(`${text}\n`);
  return {
    terminal,
    output,
    json,
    get bootstrap() {
      return target().bootstrap;
    },
    get isTls() {
      return isTls(target());
    },
    get security() {
      return target().security;
    },
    note,
    async withClient(use, { bootstrap = target().bootstrap, graceMs = GRACE_MS, connectTimeoutMs, ...more } = {}) {
      const { interrupted } = terminal;
      const paint = painter(terminal.stderrIsTerminal, terminal.environment);
      const warn = (line: string) => note(`${paint('yellow', 'warning:')} ${line}`);
      if (connect === undefined)
        await assertReachable(bootstrap, isTls(target()), {
          onWaiting: warn,
          interrupted,
          timeoutMs: connectTimeoutMs,
        });
      const { createClient, warningEnvironment } = await import('./connection/load-client.js');
      const environment = warningEnvironment(warn);
      const { clientId, security } = target();
      const client = (connect ?? createClient)({ bootstrap, clientId, security, environment, ...more });
      // Keep the process alive, because the client's own timers do not do so between connections.
      const hold = setInterval(() => undefined, HOLD_MS);
      try {
        return await interruptible(use(client), interrupted, graceMs);
      } catch (error) {
        if (interrupted.aborted) throw error;
        const { withTopicSuggestion } = await import('./connection/topic-suggestion.js');
        throw await withTopicSuggestion(client, error);
      } finally {
        clearInterval(hold);
        await client.close(interrupted.aborted ? GRACE_MS : CLOSE_MS);
      }
    },
  };
}
