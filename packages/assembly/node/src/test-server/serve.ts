/**
 * `test-server --data-dir DIRECTORY [--port N] [--set KEY=VALUE]...`: a node with all roles on free loopback
 * ports, controlled only by its parent process. It reads no configuration from the environment.
 *
 * It prints `{"bootstrap", "dataDir"}` as one line when it is ready. Each line `reset` on standard input gets such a
 * line for an empty node, or `{"error"}`. It stops when standard input ends, and logs to standard error.
 */
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { messageOf } from '@barnabas/common';
import type { ConfigLayer } from '@barnabas/common/config';
import { EXIT_FAILED, EXIT_OK } from '@barnabas/common/exit';
import { createPinoLogger, PrometheusMetrics } from '@barnabas/common/node';
import { NodeLogLevel } from '../config/log-level.js';
import { layersOf } from '../config/node-flags.js';
import { exitOnUnhandledErrors } from '../lifecycle/shutdown.js';
import { startNode } from '../lifecycle/start-node.js';
import type { RunningNode } from '../lifecycle/start-node.js';
import { NodeRotation } from './node-rotation.js';

const OPTIONS = {
  'data-dir': { type: 'string' },
  port: { type: 'string', default: '0' },
  set: { type: 'string', multiple: true },
} as const;

/** Each test creates these topics again, and one node gains nothing from the usual 50 partitions. */
const DEFAULTS: ConfigLayer = {
  source: 'default',
  values: {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  },
};

/** Keys that place state outside the data directory, where the next node would find it. */
const EXTERNAL_STATE_KEYS = [
  'log.dir',
  'log.dirs',
  'metadata.log.dir',
  'sql.state.dir',
  'remote.log.storage.location',
  'controller.quorum.bootstrap.servers',
];

/** Delays the first spare node, so that it does not compete with the first test's setup. */
const FIRST_SPARE_DELAY_MS = 100;

const print = (message: object): void => void process.stdout.write(`${JSON.stringify(message)}\n`);
const announce = ({ bootstrap, dataDir }: RunningNode): void => print({ bootstrap, dataDir });

/** Resolves with the exit status. `onStarted` runs before the first node is announced. */
export async function serveTests(args: readonly string[], onStarted: () => Promise<void>): Promise<number> {
  try {
    const { 'data-dir': dataDir, port, set = [] } = parseArgs({ args: [...args], options: OPTIONS }).values;
    if (dataDir === undefined) throw new Error('The option --data-dir is required.');
    exitOnUnhandledErrors(createPinoLogger({ level: 'error' }));
    const input = createInterface({ input: process.stdin });
    const commands = input[Symbol.asyncIterator]();
    const stopped = new AbortController();
    input.once('close', () => stopped.abort());
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => input.close());
    // A node's timers do not keep the process alive while it stops.
    setInterval(() => undefined, 2 ** 30);
    const first = await start(dataDir, Number(port), set, stopped.signal);
    const nodes = new NodeRotation(first, (directory) => start(directory, 0, set, stopped.signal));
    const layers = layersOf({ dataDir, set }, {});
    const externalKey = EXTERNAL_STATE_KEYS.find((key) => layers.some(({ values }) => key in values));
    try {
      await onStarted();
      announce(first);
      await Promise.race([runCommands(commands, nodes, externalKey), nodes.failed]);
    } finally {
      await nodes.stop();
    }
    return EXIT_OK;
  } catch (error) {
    process.stderr.write(`barnabas test-server: ${messageOf(error)}\n`);
    return EXIT_FAILED;
  }
}

async function runCommands(
  commands: AsyncIterable<string>,
  nodes: NodeRotation,
  externalKey: string | undefined,
): Promise<void> {
  const timer = externalKey === undefined ? setTimeout(() => nodes.prepare(), FIRST_SPARE_DELAY_MS) : undefined;
  for await (const command of commands) {
    if (command !== 'reset') print({ error: `Unknown command ${JSON.stringify(command)}. The only command is reset.` });
    else if (externalKey !== undefined) {
      print({
        error: `${externalKey} keeps state outside the server's directory. Remove it, or start a server for each test.`,
      });
    } else {
      clearTimeout(timer);
      announce(await nodes.reset());
      nodes.prepare();
    }
  }
  clearTimeout(timer);
}

function start(dataDir: string, port: number, set: readonly string[], signal: AbortSignal): Promise<RunningNode> {
  const logLevel = new NodeLogLevel('warn');
  // A signal keeps its listeners, and thus their nodes, alive. So each start gets its own.
  const cancelled = new AbortController();
  const cancel = (): void => cancelled.abort();
  signal.addEventListener('abort', cancel);
  return startNode({
    dataDir,
    layers: [DEFAULTS, ...layersOf({ dataDir, port, set, httpPort: 0, brokerPort: 0, controllerPort: 0 }, {})],
    logger: createPinoLogger({ level: () => logLevel.now }),
    logLevel,
    // The observers behind process metrics cannot be stopped.
    metrics: new PrometheusMetrics({ processMetrics: false }),
    signal: cancelled.signal,
    isShortLived: true,
  }).finally(() => signal.removeEventListener('abort', cancel));
}
