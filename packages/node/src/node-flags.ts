/** Turns a node's configuration file, environment and flags into configuration layers, lowest precedence first. */
import { formatAddress, fromAssignments, fromEnvironment } from '@barnabas/common/config';
import type { ConfigLayer } from '@barnabas/common/config';
import { loadYaml } from '@barnabas/common/node';
import { typedAssignment } from '@barnabas/common/text';
import { overriddenIn } from './listener-config.js';
import { KNOWN_KEYS } from './node-config.js';

export interface NodeFlags {
  readonly config?: string;
  readonly dataDir: string;
  readonly host?: string;
  readonly port?: number;
  readonly httpPort?: number;
  readonly brokerPort?: number;
  readonly brokers?: string;
  readonly kafkaPort?: number;
  readonly controllerPort?: number;
  readonly nodeId?: number;
  readonly clusterId?: string;
  readonly set?: readonly string[];
}

/** Environment variables of the CLI and of examples/clients, which are not configuration keys. */
const CLIENT_VARIABLES = [
  ...['BARNABAS_BOOTSTRAP', 'BARNABAS_PROFILE', 'BARNABAS_CONNECT_URL', 'BARNABAS_DEBUG'],
  ...['BARNABAS_CA', 'BARNABAS_CERTIFICATE', 'BARNABAS_LOGIN', 'BARNABAS_TOKEN'],
];

export function layersOf(
  flags: NodeFlags,
  environment: Readonly<Record<string, string | undefined>>,
): readonly ConfigLayer[] {
  return [
    ...(flags.config === undefined ? [] : [loadYaml(flags.config)]),
    fromEnvironment(environment, [...KNOWN_KEYS, ...overriddenIn(environment)], CLIENT_VARIABLES),
    flagLayer(flags),
    // Applied last, so that it overrides the shorthand flags.
    fromAssignments((flags.set ?? []).map(typedAssignment)),
  ];
}

/**
 * The flags that are shorthand for configuration keys. If only a host or a port is given, the other keeps its default.
 */
function flagLayer(flags: NodeFlags): ConfigLayer {
  const listener = (name: string, port: number | undefined, usualPort: number) => {
    if (port === undefined && flags.host === undefined) return undefined;
    return `${name}://${formatAddress({ host: flags.host ?? '127.0.0.1', port: port ?? usualPort })}`;
  };
  return {
    source: 'flag',
    values: {
      'node.id': flags.nodeId,
      'cluster.id': flags.clusterId,
      'gateway.listeners': listener('CLIENT', flags.port, 7600),
      'http.host': flags.host,
      'http.port': flags.httpPort,
      'broker.http.port': flags.httpPort,
      'controller.http.port': flags.httpPort,
      listeners: listener('CLIENT', flags.brokerPort, 7700),
      'kafka.listener': flags.kafkaPort === undefined ? undefined : listener('PLAINTEXT', flags.kafkaPort, 9092),
      'barnabas.brokers.per.machine': flags.brokers,
      'controller.listeners': listener('CONTROLLER', flags.controllerPort, 7800),
    },
    where: () => 'flags',
  };
}
