/**
 * The Kafka listener (kafka.listener) of a node that runs a gateway, a broker, or both.
 *
 * Requests are handled by a gateway's services, which cover the whole cluster. A broker without a co-located gateway
 * gets an internal one that opens no other port. Requests for the local broker's own data go directly to that broker,
 * which also registers the port so that clients can discover it. A gateway without a broker joins its gateway set,
 * whose members appear to clients as brokers.
 *
 *   listen    before the broker registers    incoming connections wait
 *   serve     once the roles are serving
 *   drain     clients move to other gateways
 *   close     after the broker has handed over its partitions
 */
import { hostname } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isWildcardHost } from '@barnabas/common/hosts';
import { gatewayConfig } from '@barnabas/gateway/config';
import type { Gateway, GatewayConfig, GatewaySet } from '@barnabas/gateway';
import type { KafkaListener, knownGateways } from '@barnabas/kafka';
import { KAFKA_ENDPOINT } from '@barnabas/metadata';
import type { MetadataSource } from '@barnabas/metadata';
import { accessOf, LocalServer } from '@barnabas/api';
import type { PortAccess } from '@barnabas/api';
import { toBarnabasError } from '@barnabas/protocol';
import type { Role, ServerEnvironment } from '@barnabas/rpc';
import { gatewaySetName } from './gateway-set-name.js';
import type { NodeConfig } from '../config/node-config.js';
import type { NodeSecurity } from '../security/node-security.js';

export interface KafkaPortParts {
  readonly config: NodeConfig;
  readonly environment: ServerEnvironment;
  readonly security: NodeSecurity;
  /** For a broker without a gateway: creates a gateway that opens no port. */
  readonly innerGateway: (config: GatewayConfig) => Gateway;
}

interface Endpoint {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** Loaded only on nodes that have a Kafka listener. */
const kafkaCode = () => import('@barnabas/kafka');

/** How long forwarded writes may take after their clients are disconnected. Their partitions may have no leader left. */
const FORWARDED_WRITES_MS = 1_000;

export class KafkaPort {
  #listener: KafkaListener | undefined;
  #access: PortAccess | undefined;
  #inner: Gateway | undefined;
  #set: GatewaySet | undefined;
  #closed: Promise<void> | undefined;
  readonly #localServers: LocalServer[] = [];
  readonly #gateway: GatewayConfig;

  private constructor(private readonly parts: KafkaPortParts) {
    this.#gateway = gatewayOf(parts.config);
  }

  /** Undefined if the node has no Kafka listener. */
  static of(parts: KafkaPortParts): KafkaPort | undefined {
    const { gateway, broker } = parts.config;
    if (gateway === undefined && broker === undefined) return undefined;
    return gatewayOf(parts.config)['kafka.listener'] === null ? undefined : new KafkaPort(parts);
  }

  /**
   * Rejects if the port cannot be bound. Nodes may share one configuration file, so if a gateway has the port, its
   * broker runs without it.
   */
  async listen(): Promise<void> {
    const { config, environment, security } = this.parts;
    const { 'kafka.listener': listener, 'kafka.advertised.listener': advertised } = this.#gateway;
    if (listener === null) return;
    const { KafkaListener } = await kafkaCode();
    const others = this.#others;
    this.#access = { ...accessOf(security.callerAccess(others)), ...security.kafkaAccess(listener, others) };
    const kafka = new KafkaListener({
      listener,
      environment,
      advertised: advertised ?? undefined,
      access: this.#access,
      maxRequestBytes: this.#gateway['socket.request.max.bytes'],
      sharePace: {
        heartbeatIntervalMs: this.#gateway['group.share.heartbeat.interval.ms'],
        sessionTimeoutMs: this.#gateway['group.share.session.timeout.ms'],
      },
    });
    try {
      await kafka.listen();
      this.#listener = kafka;
    } catch (error) {
      if (config.gateway !== undefined) throw error;
      environment.logger.warn('Broker does not serve Kafka clients', {
        action: 'set a separate kafka.listener for the broker if Kafka clients should connect to it',
        error: toBarnabasError(error),
      });
    }
  }

  /** The endpoints that the broker registers. Available after `listen`. */
  get endpoints(): readonly Endpoint[] {
    const { 'kafka.listener': listener, 'kafka.advertised.listener': advertised } = this.#gateway;
    if (listener === null || this.#listener === undefined) return [];
    const localAddress = {
      host: isWildcardHost(listener.host) ? hostname() : listener.host,
      port: this.#listener.port,
    };
    return [{ name: KAFKA_ENDPOINT, ...(advertised ?? localAddress) }];
  }

  /** Call once the process's roles are serving. `source` is the metadata that they follow. */
  async serve(roles: { readonly gateway?: Gateway; readonly broker?: Role }, source: MetadataSource): Promise<void> {
    if (this.#listener === undefined) return;
    const { config, environment, security, innerGateway } = this.parts;
    const { knownMetadata } = await kafkaCode();
    const { broker } = roles;
    let { gateway } = roles;
    if (gateway === undefined) {
      gateway = this.#inner = innerGateway(this.#gateway);
      await gateway.start({ host: '', port: 0 });
    }
    const callers = security.callerAccess(this.#others);
    const own = broker && { id: config.nodeId, rack: config.broker?.['broker.rack'] ?? '' };
    const localServer = new LocalServer(callers, gateway.services, environment);
    const localBrokerServer = broker && new LocalServer(callers, broker.services, environment, { givesMessages: true });
    this.#localServers.push(localServer, ...(localBrokerServer === undefined ? [] : [localBrokerServer]));
    const gateways = broker === undefined ? await this.#join(gateway) : undefined;
    this.#listener.serve({
      localServer,
      ownServer: localBrokerServer,
      metadata: { ...knownMetadata(source, own), gateways },
    });
  }

  /** Signals that the node is about to shut down. */
  drain(): void {
    void this.#set?.leave();
  }

  /** After `serve`, rejects if the internal gateway fails. Never resolves. */
  get failed(): Promise<never> {
    return this.#inner?.failed ?? new Promise(() => undefined);
  }

  close(graceMs: number): Promise<void> {
    this.#closed ??= this.#close(graceMs);
    return this.#closed;
  }

  async #close(graceMs: number): Promise<void> {
    if (graceMs > 0) await this.#set?.leave();
    // Sends the responses to the writes that the broker has just completed.
    await nextTurn();
    this.#set?.close();
    this.#listener?.close();
    for (const localServer of this.#localServers) localServer.close();
    await this.#inner?.stop(Math.min(graceMs, FORWARDED_WRITES_MS));
  }

  /** Undefined if the gateway joins no set. */
  async #join(gateway: Gateway): Promise<ReturnType<typeof knownGateways> | undefined> {
    const { 'kafka.listener': listener, 'kafka.advertised.listener': advertised } = this.#gateway;
    const [[endpoint], access] = [this.endpoints, this.#access];
    if (listener === null || endpoint === undefined || access === undefined) return undefined;
    const address = { host: endpoint.host, port: endpoint.port };
    const host = advertised === null && isWildcardHost(listener.host) ? undefined : address.host;
    const given = this.#gateway['kafka.gateway.set'];
    const name = gatewaySetName({ given, listenerName: listener.name, host, machine: hostname(), access });
    if (name === undefined) return undefined;
    const set = gateway.setOf({ set: name, address });
    this.#set = set;
    await set.join();
    return (await kafkaCode()).knownGateways(address, () => set.alive);
  }

  /** The listeners whose authentication settings also apply to this port. */
  get #others() {
    const { gateway, broker } = this.parts.config;
    return gateway?.['gateway.listeners'] ?? broker?.listeners ?? [];
  }
}

const gatewayOf = ({ gateway, given }: NodeConfig): GatewayConfig => gateway ?? gatewayConfig.resolve(given);
