/** Derives from a node's configuration which brokers it runs as child processes, and their settings. */
import { readdirSync } from 'node:fs';
import { brokerConfig, logDirectories } from '@barnabas/broker/config';
import type { Assignments, ConfigLayer } from '@barnabas/common/config';
import type { LogLevel } from '@barnabas/common/node';
import { usableProcessors } from '@barnabas/common/system';
import { gatewayConfig } from '@barnabas/gateway/config';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { NodeConfig } from '../config/node-config.js';
import { startBrokerProcess } from './broker-process.js';
import { MachineBrokers } from './brokers.js';
import { toPlainLayer } from './messages.js';
import { orphanedBrokerIds, highestBrokerNumber, planBrokers } from './plan.js';
import type { KafkaConfig } from './plan.js';

export interface MachineOptions {
  readonly config: NodeConfig;
  /** The layers from which the configuration was read. */
  readonly layers: readonly ConfigLayer[];
  readonly dataDir: string;
  readonly logLevel: LogLevel;
  readonly environment: ServerEnvironment;
}

function brokerCountOf({ broker, node }: NodeConfig): number {
  if (broker === undefined) return 0;
  const wanted = node['barnabas.brokers.per.machine'];
  if (wanted !== 'auto') return wanted;
  // A machine that now has fewer processors still holds the logs of all its earlier brokers.
  return Math.max(usableProcessors(), highestBrokerNumber(logDirectories(broker).flatMap(foldersIn)));
}

/** The number of processes that share the node's memory. A parent that only supervises its brokers needs no share. */
export function processCountOf(config: NodeConfig): number {
  const brokers = brokerCountOf(config);
  if (brokers <= 1) return 1;
  return config.gateway === undefined && config.controller === undefined ? brokers : brokers + 1;
}

/** Undefined if the node runs its broker in-process, or has no broker. */
export function brokersOfMachine(options: MachineOptions): MachineBrokers | undefined {
  const { config, layers, dataDir, logLevel, environment } = options;
  const { broker } = config;
  if (broker === undefined) return undefined;
  const folders = logDirectories(broker).flatMap(foldersIn);
  const count = brokerCountOf(config);
  for (const id of orphanedBrokerIds(broker, count, folders)) {
    const action = `raise barnabas.brokers.per.machine, or start that broker and run "barnabas brokers decommission ${id}"; until then, its directory may hold the only copy of some partitions`;
    environment.logger.warn('Found logs of a broker that is not started on this machine', { action, nodeId: id });
  }
  if (count === 1) return undefined;
  const brokers = planBrokers(broker, count, kafkaOf(config.given));
  const voters = brokerConfig.format('controller.quorum.voters', broker['controller.quorum.voters']);
  const shared = {
    'cluster.id': config.clusterId,
    'barnabas.brokers.per.machine': '1',
    'barnabas.memory.budget.bytes': environment.memory.limitBytes,
    // The brokers have no other way to learn about a controller in this process.
    ...(voters !== null && { 'controller.quorum.voters': voters }),
  };
  return new MachineBrokers({
    brokers,
    environment,
    startProcess: ({ id, values }) => {
      const ownLayer: ConfigLayer = { source: 'flag', values: { ...shared, ...values } };
      const plainLayers = [...layers, ownLayer].map(toPlainLayer);
      return startBrokerProcess({ type: 'start', nodeId: id, dataDir, layers: plainLayers, logLevel }, count);
    },
  });
}

function kafkaOf(given: Assignments): KafkaConfig {
  const [listener, advertised] = [given.get('kafka.listener'), given.get('kafka.advertised.listener')];
  return {
    'kafka.listener': listener ? gatewayConfig.parseValue('kafka.listener', listener.value) : null,
    'kafka.advertised.listener': advertised
      ? gatewayConfig.parseValue('kafka.advertised.listener', advertised.value)
      : null,
  };
}

function foldersIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    // This is the first start, or a disk failure that the broker will report.
    return [];
  }
}
