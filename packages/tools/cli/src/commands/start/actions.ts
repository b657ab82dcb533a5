/**
 * `barnabas start`: runs a node until shutdown is requested or one of its roles fails.
 *
 * Exits with status 0 after a clean shutdown and 1 after a fault. The first signal starts a graceful shutdown; the
 * second ends the process immediately (terminal.ts).
 */
import path from 'node:path';
import { formatAddress } from '@barnabas/common/config';
import type { LogLevel } from '@barnabas/common/node';
import { chooseRoles, layersOf, NodeLogLevel, readyReport, runNode } from '@barnabas/node';
import type { NodeFlags, RunningNode } from '@barnabas/node';
import type { Action, CommandContext } from '../../context/command-context.js';
import { commandLogger } from '../../terminal/log-lines.js';
import { stopRequest } from '../../context/stop-request.js';
import type { StopReason } from '../../context/stop-request.js';
import { noteNodeRetention } from '../../retention/retention-description.js';

interface StartFlags extends NodeFlags {
  readonly role?: readonly string[];
  readonly logLevel?: LogLevel;
  readonly graceMs: number;
  readonly drainMs: number;
  readonly stopWithStdin?: boolean;
}

/** If `barnabas up` was killed, its controllers stop at the same time, so a broker must not wait for them. */
const ORPHAN_GRACE_MS = 2_000;

export const start: Action<StartFlags> = async (context, _args, flags) => {
  noteNodeRetention(context, flags.set);
  const { terminal } = context;
  const logLevel = new NodeLogLevel(flags.logLevel ?? (terminal.stderrIsTerminal ? 'warn' : 'info'));
  const logger = commandLogger(terminal, () => logLevel.now);
  const { graceMs, drainMs } = flags;
  const graceFor = (reason: StopReason) => (reason === 'orphaned' ? Math.min(graceMs, ORPHAN_GRACE_MS) : graceMs);
  const roles = chooseRoles(flags.role ?? []);
  return await runNode({
    node: { roles, dataDir: flags.dataDir, layers: layersOf(flags, terminal.environment), logger, logLevel },
    stopRequested: stopRequest(context, flags.stopWithStdin === true).then(graceFor),
    graceMs,
    drainMs,
    onReady: (node) => announce(context, node),
  });
};

function announce(context: CommandContext, node: RunningNode): void {
  const { output } = context;
  const report = readyReport(node);
  if (context.json) output.json(report);
  else {
    const { roles, brokers = [], http } = report;
    const scheme = node.isHttpSecure ? 'https' : 'http';
    const places = Object.entries(roles).flatMap(([role, address]) =>
      role === 'broker' && brokers.length > 0
        ? brokers.map((broker) => [`broker ${broker.id}`, broker.address] as const)
        : [[role, address] as const],
    );
    for (const name of ['kafka', 'postgres'] as const) {
      const address = node[name];
      if (address !== undefined) places.push([name, formatAddress(address)]);
    }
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

/** The command that starts this program from the current directory. On npm, `barnabas` is another project. */
function programName(): string {
  const script = path.relative('', process.argv[1] ?? '');
  return script === '' || script.startsWith('..') ? 'barnabas' : /\.c?js$/.test(script) ? `node ${script}` : script;
}

function examples(bootstrap: string): string {
  const program = programName();
  const option = bootstrap === '127.0.0.1:7600' ? '' : ` --bootstrap ${bootstrap}`;
  return [
    '',
    'Try, in another terminal:',
    `  echo hello | ${program}${option} produce greetings`,
    `  ${program}${option} consume greetings --from-beginning`,
    '',
    'Press Ctrl-C to stop. The data is kept.',
  ].join('\n');
}
