/**
 * `barnabas start`: runs a node until it is told to stop or one of its roles fails.
 *
 * Ends with 0 after a stop in good order, with 1 after a fault. The first signal stops within the
 * grace; the second ends the process at once (terminal.ts).
 */
import path from 'node:path';
import { formatAddress } from '@barnabas/common/config';
import type { LogLevel } from '@barnabas/common/node';
import { chooseRoles, endOnUnhandledErrors, layersOf, NodeLogLevel, serveUntil, startNode } from '@barnabas/node';
import type { NodeFlags, NodeOptions, RunningNode } from '@barnabas/node';
import type { Action, CommandContext } from '../command-context.js';
import { EXIT_OK } from '../errors.js';
import { commandLogger } from '../terminal/log-lines.js';
import { stopRequest } from '../terminal/stop-request.js';
import type { StopReason } from '../terminal/stop-request.js';

interface StartFlags extends NodeFlags {
  readonly role?: readonly string[];
  readonly logLevel?: LogLevel;
  readonly graceMs: number;
  readonly drainMs: number;
  readonly stopWithStdin?: boolean;
}

/** Where `barnabas up` was killed, its controllers go at the same time: a broker would wait for them in vain. */
const GRACE_OF_ORPHANS_MS = 2_000;

export const start: Action<StartFlags> = async (context, _args, flags) => {
  const { terminal } = context;
  const logLevel = new NodeLogLevel(flags.logLevel ?? (terminal.stderrIsTerminal ? 'warn' : 'info'));
  const logger = commandLogger(terminal, () => logLevel.now);
  const stopWatching = endOnUnhandledErrors(logger);
  try {
    const stopRequested = stopRequest(context, flags.stopWithStdin === true);
    const stopped = new AbortController();
    void stopRequested.then(() => stopped.abort());
    const node = await startUnless(stopped.signal, {
      roles: chooseRoles(flags.role ?? []),
      dataDir: flags.dataDir,
      layers: layersOf(flags, terminal.environment),
      logger,
      logLevel,
    });
    if (node === undefined) return EXIT_OK;
    announce(context, node);
    const { graceMs, drainMs } = flags;
    const mayTake = (reason: StopReason) => (reason === 'orphaned' ? Math.min(graceMs, GRACE_OF_ORPHANS_MS) : graceMs);
    return await serveUntil(node, { stopRequested: stopRequested.then(mayTake), graceMs, drainMs, logger });
  } finally {
    stopWatching();
  }
};

/** Undefined if the node is told to stop before it serves: one whose controllers are away may wait for ever. */
async function startUnless(signal: AbortSignal, options: NodeOptions): Promise<RunningNode | undefined> {
  try {
    return await startNode({ ...options, signal });
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  }
}

function announce(context: CommandContext, node: RunningNode): void {
  const { output } = context;
  const roles = Object.fromEntries([...node.addresses].map(([role, address]) => [role, formatAddress(address)]));
  const http = node.http === undefined ? undefined : formatAddress(node.http);
  const brokers = node.brokers.map((broker) => ({ ...broker, address: formatAddress(broker.address) }));
  if (context.json) {
    const { nodeId, clusterId, bootstrap } = node;
    const several = brokers.length === 0 ? {} : { brokers };
    output.json({ ready: true, nodeId, clusterId, pid: process.pid, roles, ...several, http, bootstrap });
  } else {
    const scheme = node.isHttpSecure ? 'https' : 'http';
    const places = Object.entries(roles).flatMap(([role, address]) =>
      role === 'broker' && brokers.length > 0
        ? brokers.map((broker) => [`broker ${broker.id}`, broker.address] as const)
        : [[role, address] as const],
    );
    if (http !== undefined) places.push(['http', `${scheme}://${http} (/health/ready, /metrics)`]);
    const site = http === undefined || !node.hasConsole ? undefined : `${scheme}://${http}/`;
    if (site !== undefined) places.push(['console', `${site} (open it in a browser)`]);
    const lines = places.map(([name, address]) => `  ${name.padEnd(11)} ${address}`);
    output.line(`Barnabas is running; data in ${node.dataDir}`);
    output.line(lines.join('\n'));
    if (node.bootstrap !== undefined) output.line(examples(node.bootstrap));
  }
  output.push();
}

/** This very program as a shell in the same directory starts it; on npm the name `barnabas` is another project's. */
function programFromHere(): string {
  const script = path.relative('', process.argv[1] ?? '');
  return script === '' || script.startsWith('..') ? 'barnabas' : /\.c?js$/.test(script) ? `node ${script}` : script;
}

function examples(bootstrap: string): string {
  const program = programFromHere();
  const option = bootstrap === '127.0.0.1:7600' ? '' : ` --bootstrap ${bootstrap}`;
  return [
    '',
    'Try, in another terminal:',
    `  echo hello | ${program}${option} produce greetings`,
    `  ${program}${option} consume greetings --from-beginning`,
    '',
    'Ctrl-C stops it; the data stays.',
  ].join('\n');
}
