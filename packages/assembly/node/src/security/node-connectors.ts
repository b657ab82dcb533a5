/** Connections to other nodes, with the TLS settings and credentials of this node's configuration. */
import { brokerConfig } from '@barnabas/broker/config';
import { noMetrics, silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { NODE_HEADERS, createConnector } from '@barnabas/rpc';
import type { Connector, ConnectorOptions } from '@barnabas/rpc';
import type { NodeConfig } from '../config/node-config.js';
import { NodeSecurity } from './node-security.js';

export function nodeCallOptions(
  security: NodeSecurity,
  listener: string,
): Pick<ConnectorOptions, 'tls' | 'interceptors'> {
  const tls = security.callsTo(listener);
  return { tls, interceptors: [...security.credentialsFor(listener), { headers: () => NODE_HEADERS }] };
}

/** For a command that calls other nodes on behalf of a stopped controller. */
export async function withNodeConnectors<T>(
  config: NodeConfig,
  use: (connectors: { readonly controllers: Connector; readonly brokers: Connector }) => Promise<T>,
): Promise<T> {
  const { node, given, overrides, nodeId } = config;
  const security = new NodeSecurity({ config: node, given, overrides, logger: silentLogger, metrics: noMetrics });
  const opened: Connector[] = [];
  const connectorTo = (listener: string): Connector => {
    const connector = createConnector({ clientId: `node-${nodeId}`, ...nodeCallOptions(security, listener) });
    opened.push(connector);
    return connector;
  };
  try {
    return await use({
      controllers: connectorTo(controllerListener(config)),
      brokers: connectorTo(calledBrokerListener(config, security, silentLogger)),
    });
  } finally {
    for (const connector of opened) connector.close();
    security.close();
  }
}

/** The name of the listener for traffic between brokers. */
export function interBrokerListener({ node, given }: NodeConfig): string {
  const listeners = given.get('listeners');
  const all = listeners === undefined ? [] : brokerConfig.parseValue('listeners', listeners.value);
  const names = all.map(({ name }) => name);
  return node['inter.broker.listener.name'] ?? (names.includes('INTERNAL') ? 'INTERNAL' : (names[0] ?? 'CLIENT'));
}

/**
 * The listener whose TLS settings and credentials apply to this node's calls to brokers. A dedicated controller has no
 * broker listeners, so only its protocol map shows that brokers are called on INTERNAL.
 */
export function calledBrokerListener(config: NodeConfig, security: NodeSecurity, logger: Logger): string {
  const { node, broker, gateway } = config;
  const isImplied = broker === undefined && gateway === undefined && node['inter.broker.listener.name'] === null;
  if (!isImplied || !node['listener.security.protocol.map'].has('INTERNAL')) return interBrokerListener(config);
  try {
    nodeCallOptions(security, 'INTERNAL');
    return 'INTERNAL';
  } catch (error) {
    logger.warn('This controller cannot authenticate to brokers, so an unclean election cannot compare their logs', {
      error,
      action: 'give it the TLS settings and credentials of the INTERNAL listener',
    });
    return interBrokerListener(config);
  }
}

/** The name of the listener on which controllers are contacted. */
export function controllerListener({ node, controller }: NodeConfig): string {
  return node['controller.listener.names'][0] ?? controller?.['controller.listeners'][0]?.name ?? 'CONTROLLER';
}
