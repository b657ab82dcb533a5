/** Runs the production code of `barnabas mirrors`, and admin calls. Each is a new process, and is repeated after faults. */
import { CliError } from '@barnabas/cli/parts';
import type { Action, CommandContext } from '@barnabas/cli/parts';
import type { BarnabasClient } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { OrdinaryLife } from '../life/ordinary-life.js';
import type { Site } from './site.js';

/** `done` lists errors which mean that an earlier attempt has succeeded. */
export async function call<T>(
  life: OrdinaryLife,
  site: Site,
  work: (client: BarnabasClient, process: ClientProcess) => Promise<T>,
  done?: RegExp,
): Promise<T | undefined> {
  const attempt = async (): Promise<T | undefined> => {
    const process = new ClientProcess(site.env, 'operator');
    try {
      return await work(process.client, process);
    } catch (error) {
      const isExpected = error instanceof BarnabasError || error instanceof CliError;
      if (isExpected && done?.test(error.message) === true) return undefined;
      // The error advises a retry, although its code is not retriable.
      if (isExpected && /(then retry|run the backup again)\.$/.test(error.message))
        throw new BarnabasError('BROKER_NOT_AVAILABLE', error.message);
      throw error;
    } finally {
      process.kill();
    }
  };
  return life.retry(attempt);
}

/** Returns what the command prints with --json. */
export function command<Flags>(
  life: OrdinaryLife,
  site: Site,
  [action, args, flags]: readonly [Action<Flags>, readonly string[], Flags],
  done?: RegExp,
): Promise<unknown> {
  const run = async (_: BarnabasClient, process: ClientProcess): Promise<unknown> => {
    let printed: unknown;
    await action(
      contextOf(site, process, (value) => (printed = value)),
      args,
      flags,
    );
    return printed;
  };
  return call(life, site, run, done);
}

export function contextOf(
  { world }: Site,
  { client, scope }: ClientProcess,
  print?: (value: unknown) => void,
): CommandContext {
  const context = {
    json: true,
    terminal: { interrupted: new AbortController().signal, stderrIsTerminal: false },
    output: { json: print, line: () => {} },
    timers: scope,
    withClient: <T>(use: (given: BarnabasClient) => Promise<T>) => use(client),
    note: (text: string) => world.trace.note(`  the command notes: ${text}`),
  };
  // The commands use no other part of the terminal.
  return context as unknown as CommandContext;
}
