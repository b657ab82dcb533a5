/** The node fixture: a real node in this process, with gRPC and LevelDB, configured for tests. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { formatWithOptions } from 'node:util';
import type { LogFacts, Logger } from '@barnabas/common';
import { PrometheusMetrics } from '@barnabas/common/node';
import { startNode } from '@barnabas/node';
import type { NodeOptions, RunningNode } from '@barnabas/node';
import { reservePort } from './ports.js';
import { afterTestFile, reportOnFailure } from './test-scope.js';

export type { RoleName, RunningNode } from '@barnabas/node';

export interface TestNodeOptions extends Partial<NodeOptions> {
  /** Keep the product's defaults instead of TEST_CONFIG, for comparisons with Apache Kafka. */
  readonly productDefaults?: boolean;
}

const ANY_PORTS = {
  'controller.listeners': 'CONTROLLER://127.0.0.1:0',
  listeners: 'CLIENT://127.0.0.1:0',
  'gateway.listeners': 'CLIENT://127.0.0.1:0',
  'http.port': 0,
  'broker.http.port': 0,
  'controller.http.port': 0,
};

/** Small internal topics, and a broker session that outlasts a busy machine. A test of expiry sets its own timeout. */
const TEST_CONFIG = {
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
  'broker.session.timeout.ms': 30_000,
};

const REPORTED_LINES = 60;

/**
 * Starts a node on unused ports; `config` overrides the defaults above. Without `dataDir` the node gets a temporary
 * directory, which is removed after the test file. Without `logger`, the end of its log is printed when a test fails.
 */
export async function startTestNode({ productDefaults, ...options }: TestNodeOptions = {}): Promise<RunningNode> {
  const config: Record<string, unknown> = { ...ANY_PORTS, ...(productDefaults ? {} : TEST_CONFIG), ...options.config };
  // For port 0, a controller probes for a port and binds it later.
  const listener = String(config['controller.listeners']);
  if (listener.endsWith(':0') && (options.roles?.includes('controller') ?? true)) {
    config['controller.listeners'] = `${listener.slice(0, -1)}${await reservePort()}`;
  }
  const dataDir = options.dataDir ?? temporaryDirectory();
  const node = await startNode({
    ...options,
    dataDir,
    config,
    logger: options.logger ?? reportedLogger(dataDir),
    metrics: options.metrics ?? new PrometheusMetrics({ processMetrics: false }),
  });
  // A fault must fail the test that caused it, not the process.
  node.failed.catch(() => {});
  return node;
}

function temporaryDirectory(): string {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-node-'));
  afterTestFile(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Keeps the last lines of the log. Each report empties it. */
function reportedLogger(name: string): Logger {
  const lines: (readonly unknown[])[] = [];
  reportOnFailure(() => {
    const format = (line: readonly unknown[]) => formatWithOptions({ breakLength: Infinity }, ...line);
    return lines.length === 0 ? '' : `Log of the node in ${name}:\n${lines.splice(0).map(format).join('\n')}`;
  });
  const loggerWith = (shared: LogFacts): Logger => {
    const logAt = (level: string) => (message: string, facts?: LogFacts) => {
      if (lines.push([new Date(), level, message, { ...shared, ...facts }]) > REPORTED_LINES) lines.shift();
    };
    const child = (facts: LogFacts) => loggerWith({ ...shared, ...facts });
    return { debug() {}, info: logAt('INFO'), warn: logAt('WARN'), error: logAt('ERROR'), child };
  };
  return loggerWith({});
}
