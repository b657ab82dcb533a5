/**
 * Configures security for a node's listeners and for its calls to other nodes. Owns the node's certificates: those of
 * each listener are loaded once, and watched for changes until `close`.
 *
 * Invariant: a listener whose name or protocol specifies SSL or SASL never serves unauthenticated plaintext. A node
 * that lacks the required settings does not start.
 */
import { hostname } from 'node:os';
import type { Logger, Metrics } from '@barnabas/common';
import type { CallerAccess, PortAccess } from '@barnabas/api';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { isLoopback } from '@barnabas/common/config';
import type { Assignments, Listener, NamedAddress, SecurityProtocol } from '@barnabas/common/config';
import { systemClock, systemTimers } from '@barnabas/common/node';
import type { HttpTls } from '@barnabas/common/node';
import type { MetadataSource } from '@barnabas/metadata';
import {
  basicCredentials,
  CertificateStore,
  contextOptions,
  groupsOfPeer,
  isCertified,
  loginOf,
  parseJaas,
  principalOfPeer,
  ScramService,
  service as serviceOf,
} from '@barnabas/rpc';
import type {
  CertificateMapping,
  ChannelTls,
  ClientInterceptor,
  ConnectionAge,
  ConnectionGate,
  ListenerIdentity,
  ListenerTls,
  SaslMechanism,
  ScramDirectory,
  ServiceRegistration,
} from '@barnabas/rpc';
import { levelStoreFactory } from '@barnabas/store';
import {
  AccessControl,
  AccessMetrics,
  AuditLog,
  AuditTopic,
  BrokerArbiters,
  ConnectionQuotas,
  FollowedUsers,
  PlainUsers,
  QuotaControl,
  RejectionLog,
} from '@barnabas/access';
import { listenerConfigOf } from '../config/listener-config.js';
import type { ListenerConfig, NodeWideConfig, SplitLayers } from '../config/listener-config.js';
import {
  acceptsAnyAudience,
  authenticationOf,
  carriesGroups,
  certificateMapping,
  listenerError,
  withBasic,
} from './listener-authentication.js';
import type { Authentication } from './listener-authentication.js';
import type { RoleName } from '../config/role-set.js';

export interface NodeSecurityOptions {
  readonly config: NodeWideConfig;
  readonly given: Assignments;
  readonly overrides: SplitLayers['overrides'];
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The node's name in audit records. Default: the host name. */
  readonly nodeName?: string;
}

/** What a listener is used for. */
export interface ListenerUse {
  readonly role: RoleName;
  /** Only cluster nodes connect to it. */
  readonly isInternal: boolean;
  /** Only clients connect to it. */
  readonly isForClients: boolean;
  /** It serves a protocol other than gRPC, which authenticates once per connection. */
  readonly isForConnections?: boolean;
  /** The configuration key by which users know the listener, if not by its name. */
  readonly key?: string;
}

/** The security settings that a server needs for its listener. */
export interface ListenerSecurity {
  readonly protocol: SecurityProtocol;
  readonly tls: ListenerTls | undefined;
  readonly identity: ListenerIdentity;
  /** The mechanisms for per-connection authentication. gRPC calls are authenticated by `identity`. */
  readonly logins: readonly SaslMechanism[];
  readonly connectionAge: ConnectionAge;
  /** Absent where only nodes connect. */
  readonly connectionGate: ConnectionGate | undefined;
  /** Authentication and access control services, served in addition to the role's own. */
  readonly services: readonly ServiceRegistration[];
  /** Wraps a service with quota and ACL enforcement and the audit log, if enabled. */
  readonly guard: (service: ServiceRegistration) => ServiceRegistration;
}

/** The name of the Kafka port, unless it has a listener name of its own. */
const KAFKA = 'kafka';
/** The same for the PostgreSQL port. */
const POSTGRES = 'postgres';
/** The listener name of the HTTP port: `listener.name.http.…`. */
const HTTP = 'HTTP';

/** Gateways are stateless and numerous, so their clients are redistributed every hour. */
const GATEWAY_MAX_AGE_MS = 3_600_000;

export class NodeSecurity {
  /** The users in the metadata log, available once a role follows it. */
  readonly users = new FollowedUsers(systemClock, (user): boolean => this.#mayCarryGroups(user));
  readonly arbiters: BrokerArbiters;
  readonly auditTopic = new AuditTopic(this.users.image);
  readonly audit: AuditLog;
  readonly #stores = new Map<string, CertificateStore>();
  readonly #plainUsers: PlainUsers;
  readonly #access: AccessControl;
  readonly #quotas: QuotaControl;
  readonly #connections: ConnectionQuotas;
  readonly #counts: AccessMetrics;
  readonly #listenersWithoutAudience = new Set<string>();
  readonly #openListeners = new Set<string>();
  #isFollowing = false;

  constructor(private readonly options: NodeSecurityOptions) {
    const { config, logger } = options;
    this.#plainUsers = new PlainUsers(systemTimers, logger);
    this.audit = new AuditLog({
      isEnabled: config['audit.log.enable'] ?? config['authorizer.class.name'] !== null,
      isExpected: config['audit.log.enable'] === false && config['audit.log.disabled.alert'],
      node: options.nodeName ?? hostname(),
      sink: this.auditTopic,
      connectTopics: config['audit.log.connect.topics'],
      image: this.users.image,
      clock: systemClock,
      timers: systemTimers,
      logger,
      metrics: options.metrics,
    });
    this.#counts = new AccessMetrics(options.metrics, new RejectionLog(logger, systemClock), (...login) =>
      this.audit.failedLogin(...login),
    );
    this.arbiters = new BrokerArbiters(this.users.image, systemClock, logger);
    const superUsers = (config['super.users'] ?? '').split(';').map((principal) => principal.trim());
    this.#access = new AccessControl({
      image: this.users.image,
      superUsers: new Set(superUsers.filter((principal) => principal !== '')),
      allowEveryoneIfNoAclFound: config['allow.everyone.if.no.acl.found'],
      reportsOnly: config['barnabas.authorizer.report.only'],
      logger: logger.child({ log: 'audit' }),
      onDenied: this.audit.denied,
      onTokenRejected: (caller, error) =>
        this.audit.changed(caller, { action: 'CreateDelegationToken', resourceType: 'DELEGATION_TOKEN' }, error),
      clock: systemClock,
    });
    const windows = { count: config['quota.window.num'], seconds: config['quota.window.size.seconds'] };
    this.#connections = new ConnectionQuotas({
      image: this.users.image,
      windows,
      perAddress: config['max.connections.per.ip'],
      overrides: config['max.connections.per.ip.overrides'],
      creationRate: config['max.connection.creation.rate'],
      clock: systemClock,
    });
    this.#quotas = new QuotaControl({
      image: this.users.image,
      windows,
      mutationWindows: {
        count: config['controller.quota.window.num'],
        seconds: config['controller.quota.window.size.seconds'],
      },
      clock: systemClock,
      timers: systemTimers,
      metrics: options.metrics,
    });
  }

  /** Starts using the metadata that a role of the node follows. */
  follow(source: MetadataSource): void {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    this.users.follow(source);
    source.addPublisher?.({ name: 'access', publish: () => this.#access.reviewStreams() });
    source.addPublisher?.({ name: 'audit-disabled', publish: () => this.audit.recordIfDisabled() });
  }

  /** Throws a ConfigError that says what is missing. */
  listener(
    { name, host }: Listener,
    { role, isInternal, isForClients, isForConnections, key }: ListenerUse,
  ): ListenerSecurity {
    const { config, logger } = this.options;
    const ownConfig = this.#configOf(name);
    const protocol = this.#protocolOf(name);
    const acceptsPlaintext = ownConfig['barnabas.ssl.mode'] !== 'required';
    if (protocol.endsWith('SSL') && acceptsPlaintext && !isLoopback(host)) {
      logger.warn('Listener also accepts connections without TLS', {
        action: 'set barnabas.ssl.mode=required once all nodes and clients use TLS',
        listener: name,
        role,
      });
    }
    if (protocol === 'PLAINTEXT' && !isLoopback(host)) {
      logger.warn(
        'Listener is exposed to the network without protection: anyone who can reach it can read, write and delete data',
        {
          action: 'enable TLS and authentication (listener.security.protocol.map), or protect it with a firewall',
          listener: name,
          role,
        },
      );
    }
    const directory = role === 'controller' ? undefined : this.users;
    const authentication = protocol.startsWith('SASL_')
      ? this.#authenticationOf(name, ownConfig, directory, isForConnections)
      : undefined;
    const forwarding = new Set(config['barnabas.forwarding.principals']);
    const nodes = new Set(config['barnabas.node.principals']);
    const clientAuth = ownConfig['ssl.client.auth'];
    const mapping = certificateMapping(ownConfig);
    const requiresCredentials = authentication !== undefined || (protocol === 'SSL' && clientAuth === 'required');
    const isOpen = !requiresCredentials || (authentication === undefined && acceptsPlaintext);
    // A single server keeps its internal listeners on the loopback address instead (docs/one-server.md).
    if (isOpen && !(isInternal && isLoopback(host))) this.#openListeners.add(key ?? name);
    return {
      protocol,
      tls: protocol.endsWith('SSL')
        ? {
            certificates: this.#serverCertificates(name, ownConfig),
            clientAuth,
            versions: ownConfig['ssl.enabled.protocols'],
            cipherSuites: ownConfig['ssl.cipher.suites'],
            acceptsPlaintext,
          }
        : undefined,
      identity: {
        name,
        ...(clientAuth !== 'none' &&
        (protocol === 'SSL' || (protocol === 'SASL_SSL' && ownConfig['barnabas.ssl.login.enable']))
          ? mapping
          : {}),
        authenticator: authentication?.authenticator,
        // A caller admitted on an internal listener has full access, which includes acting on behalf of others.
        isForClients,
        mayForward: (principal) =>
          forwarding.size === 0 ? isInternal || nodes.has(principal) : forwarding.has(principal),
        admits: isInternal && nodes.size > 0 ? (principal) => nodes.has(principal) : undefined,
      },
      logins: authentication?.logins ?? [],
      connectionAge: {
        maxAgeMs: ownConfig['barnabas.connections.max.age.ms'] ?? (role === 'gateway' ? GATEWAY_MAX_AGE_MS : undefined),
        maxAgeGraceMs: ownConfig['barnabas.connections.max.age.grace.ms'],
        maxIdleMs: ownConfig['connections.max.idle.ms'],
      },
      connectionGate: isInternal ? undefined : this.#counts.gate(name, this.#connections),
      services:
        directory === undefined
          ? []
          : [
              (authentication?.service ?? new ScramService({ users: directory, mechanisms: [] })).registration,
              this.#access.registration,
              serviceOf(v1.SecurityServiceDefinition, {
                reportConnectEvent: async (request, context) => {
                  this.audit.reportConnectEvent(request, context);
                  return {};
                },
                describeSecurity: async () => ({
                  requiresCredentials,
                  openListeners: { names: [...this.#openListeners] },
                  acceptsAnyAudience: this.#listenersWithoutAudience.size > 0,
                  metricsRequireCredentials: config['http.metrics.require.credentials'],
                }),
              }),
            ],
      guard: (service) => {
        if (isInternal) return this.audit.guard(service);
        const shared = this.audit.guard(this.#quotas.guard(service));
        return config['authorizer.class.name'] === null ? shared : this.#access.guard(shared);
      },
    };
  }

  /**
   * A gateway's access settings for non-gRPC callers: those of the first listener that accepts passwords, or else of
   * one that needs no credentials. Access is denied if the listeners require certificates and none accepts passwords or
   * tokens.
   */
  callerAccess(listeners: readonly Listener[]): CallerAccess {
    const use: ListenerUse = { role: 'gateway', isInternal: false, isForClients: true };
    const withPasswords = this.#firstSaslListener(listeners);
    const chosen = withPasswords ?? listeners[0];
    if (chosen === undefined) return { refusal: 'the gateway has no listener', secure: () => [] };
    // This listener is not exposed, so it must not trigger the warning about unauthenticated listeners.
    const { services, guard } = this.listener({ ...chosen, host: '127.0.0.1' }, use);
    const acls = this.#access;
    const access: CallerAccess = {
      ...this.#certificateAuthenticator(withPasswords),
      groupsByRelevance: (groups) => acls.groupsByRelevance(groups),
      secure: (own) => [...own, ...services].map(guard),
      audit: this.audit,
      ...(this.options.config['authorizer.class.name'] !== null && {
        require: acls.require.bind(acls),
        permits: acls.permits.bind(acls),
        permitsOnSomeTopic: acls.permitsOnSomeTopic.bind(acls),
      }),
    };
    if (withPasswords !== undefined) {
      const ownConfig = withBasic(this.#configOf(withPasswords.name));
      return {
        ...access,
        authenticator: this.#authenticationOf(withPasswords.name, ownConfig, this.users).authenticator,
      };
    }
    const acceptsClientCertificates = listeners.some(
      ({ name }) => this.#protocolOf(name) === 'SSL' && this.#configOf(name)['ssl.client.auth'] === 'required',
    );
    const rejection =
      'client certificates are accepted over gRPC, and over HTTP with http.ssl.enable; present one, or add a SASL listener to the gateway';
    return acceptsClientCertificates ? { ...access, refusal: rejection } : access;
  }

  /**
   * Client certificate authentication over HTTP. Undefined if there is no certificate, or a password is also required.
   */
  #certificateAuthenticator(withPasswords: Listener | undefined): CertificateMapping | undefined {
    const ownConfig = this.#configOf(HTTP);
    if (!this.options.config['http.ssl.enable'] || ownConfig['ssl.client.auth'] === 'none') return undefined;
    if (withPasswords !== undefined && this.#configOf(withPasswords.name)['ssl.client.auth'] === 'required') {
      return undefined;
    }
    return certificateMapping(ownConfig);
  }

  #firstSaslListener(listeners: readonly Listener[]): Listener | undefined {
    return listeners.find(({ name }) => this.#protocolOf(name).startsWith('SASL_'));
  }

  /**
   * A gateway's access settings for Kafka clients: those of the listener with that name, or else those for non-gRPC
   * callers. `others` are the gateway's gRPC listeners.
   */
  kafkaAccess(listener: NamedAddress, others: readonly Listener[]): Partial<PortAccess> {
    const access = this.#connectionAccess(listener, others, KAFKA);
    if (this.options.given.has('max.connections')) return access;
    // Kafka has no default limit. The logs need most of the other file descriptors.
    const affordable = Math.floor((levelStoreFactory.openFilesLimit() ?? 0) / 4);
    return { ...access, maxConnections: Math.max(access.maxConnections ?? 0, affordable) };
  }

  /**
   * The same for PostgreSQL clients, which use SCRAM-SHA-256 or send a password. A password is accepted for any user,
   * as it is from other non-gRPC callers.
   */
  postgresAccess(listener: NamedAddress, others: readonly Listener[]): Partial<PortAccess> {
    const access = this.#connectionAccess(listener, others, POSTGRES);
    const name = listener.name ?? this.#firstSaslListener(others)?.name;
    if (name === undefined || !this.#protocolOf(name).startsWith('SASL_')) return access;
    const { logins, usesScram } = this.#authenticationOf(name, withBasic(this.#configOf(name)), this.users, true);
    const mechanisms = logins
      .filter((login) => login.name === 'SCRAM-SHA-256' || login.name === 'PLAIN')
      .map((login) => this.#counts.counted(listener.name ?? POSTGRES, login));
    if (!mechanisms.some((login) => login.name === 'SCRAM-SHA-256' || access.tls !== undefined)) {
      const reason =
        'without TLS they can only authenticate with SCRAM-SHA-256. Add it to sasl.enabled.mechanisms, or enable TLS on postgres.listener, as in SASL_SSL://host:port.';
      throw listenerError(name, 'PostgreSQL clients', reason);
    }
    return { ...access, mechanisms, usesScram };
  }

  #connectionAccess(
    { name, host, port }: NamedAddress,
    others: readonly Listener[],
    kind: typeof KAFKA | typeof POSTGRES,
  ): Partial<PortAccess> {
    const limits = {
      gate: this.#counts.gate(name ?? kind, this.#connections),
      maxConnections: this.options.config['max.connections'],
    };
    if (name === undefined) {
      const model = this.#firstSaslListener(others);
      if (model === undefined) return limits;
      const ownConfig = withBasic(this.#configOf(model.name));
      const { logins } = this.#authenticationOf(model.name, ownConfig, this.users, true);
      const mechanisms = logins.map((login) => this.#counts.counted(kind, login));
      return { ...limits, mechanisms, maxReauthMs: ownConfig['connections.max.reauth.ms'] };
    }
    const isPlaintext = this.#protocolOf(name) === 'PLAINTEXT';
    const use: ListenerUse = {
      role: 'gateway',
      isInternal: false,
      isForClients: true,
      isForConnections: true,
      key: `${kind}.listener`,
    };
    // The port logs its own warning if it is unauthenticated.
    const { protocol, tls, identity, logins, connectionAge } = this.listener(
      { name, port, host: isPlaintext ? '127.0.0.1' : host },
      use,
    );
    const requiresSasl = protocol.startsWith('SASL_');
    if (kind === KAFKA && requiresSasl && logins.length === 0) {
      throw listenerError(name, 'Kafka clients', 'set sasl.enabled.mechanisms');
    }
    return {
      ...limits,
      tls,
      mechanisms: logins.map((login) => this.#counts.counted(name, login)),
      maxReauthMs: this.#configOf(name)['connections.max.reauth.ms'],
      principalOf(peer) {
        if (!requiresSasl || isCertified(identity, peer)) return principalOfPeer(identity, peer);
        throw new BarnabasError('SASL_AUTHENTICATION_FAILED', `Listener ${name} requires authentication`);
      },
      groupsOf: (peer) => groupsOfPeer(identity, peer),
      isOpen: !requiresSasl && !(protocol === 'SSL' && tls?.clientAuth === 'required'),
      maxIdleMs: connectionAge.maxIdleMs,
    };
  }

  /** The TLS settings of the HTTP port; undefined for plaintext. */
  httpTls(): HttpTls | undefined {
    const { config, logger } = this.options;
    if (!config['http.ssl.enable']) return undefined;
    const ownConfig = this.#configOf(HTTP);
    const tls = {
      certificates: this.#serverCertificates(HTTP, ownConfig),
      versions: ownConfig['ssl.enabled.protocols'],
      cipherSuites: ownConfig['ssl.cipher.suites'],
    };
    const acceptsPlaintext = ownConfig['barnabas.ssl.mode'] !== 'required';
    if (acceptsPlaintext && !isLoopback(config['http.host'])) {
      logger.warn('HTTP port also accepts connections without TLS', {
        action: 'set barnabas.ssl.mode=required once all HTTP clients use TLS',
      });
    }
    return {
      context: () => contextOptions(tls),
      onChange: (listener) => tls.certificates.onChange(listener),
      clientAuth: ownConfig['ssl.client.auth'],
      acceptsPlaintext,
    };
  }

  /** The TLS settings for calls to other nodes' listeners with this name; undefined for plaintext. */
  callsTo(name: string): ChannelTls | undefined {
    const protocol = this.#protocolOf(name);
    const ownConfig = this.#configOf(name);
    if (!protocol.endsWith('SSL') || ownConfig['barnabas.ssl.mode'] === 'allowed') return undefined;
    return {
      certificates: this.#store(name, ownConfig),
      versions: ownConfig['ssl.enabled.protocols'],
      cipherSuites: ownConfig['ssl.cipher.suites'],
      checkHostName: ownConfig['ssl.endpoint.identification.algorithm'] === 'https',
    };
  }

  /** Interceptors that add credentials to calls to other nodes' listeners with this name. */
  credentialsFor(name: string): readonly ClientInterceptor[] {
    if (!this.#protocolOf(name).startsWith('SASL_')) return [];
    const login = loginOf(parseJaas(this.#configOf(name)['sasl.jaas.config'] ?? ''));
    if (login === undefined) {
      throw listenerError(
        name,
        'SASL',
        'this node has no credentials for it. Set username and password in sasl.jaas.config.',
      );
    }
    return [basicCredentials(login)];
  }

  close(): void {
    for (const store of this.#stores.values()) store.close();
    this.#plainUsers.close();
  }

  #authenticationOf(
    name: string,
    own: ListenerConfig,
    users: ScramDirectory | undefined,
    isForConnections = false,
  ): Authentication {
    const onChecked = (isAccepted: boolean, user?: string, address?: string) =>
      this.#counts.login(name, isAccepted, user, address);
    if (acceptsAnyAudience(own) && !this.#listenersWithoutAudience.has(name)) {
      this.#listenersWithoutAudience.add(name);
      this.options.logger.warn('Listener accepts OAuth tokens that were issued for other applications', {
        action: "set sasl.oauthbearer.expected.audience to the aud claim of this cluster's tokens",
        listener: name,
      });
    }
    const { arbiters } = this;
    return authenticationOf({ name, own, users, plainUsers: this.#plainUsers, isForConnections, onChecked, arbiters });
  }

  #mayCarryGroups(user: string): boolean {
    const { given, overrides } = this.options;
    const configs = ['', ...overrides.keys()].map((name) => this.#configOf(name));
    const hasSource = given.has('console.oidc.issuer.url') || configs.some(carriesGroups);
    return hasSource && !configs.some((own) => this.#plainUsers.of(own).get(user) !== undefined);
  }

  #protocolOf(name: string): SecurityProtocol {
    const mapped = this.options.config['listener.security.protocol.map'].get(name);
    const nameImpliesSecurity = /^(SSL|SASL)/.test(name);
    if (mapped === 'PLAINTEXT' && nameImpliesSecurity) {
      throw listenerError(
        name,
        mapped,
        'its name implies another protocol. Rename it in listeners and listener.security.protocol.map.',
      );
    }
    if (mapped !== undefined) return mapped;
    if (name === 'SSL' || name === 'SASL_SSL' || name === 'SASL_PLAINTEXT') return name;
    if (nameImpliesSecurity)
      throw listenerError(name, 'TLS or SASL', 'listener.security.protocol.map has no entry for it');
    return 'PLAINTEXT';
  }

  #configOf(name: string): ListenerConfig {
    return listenerConfigOf(this.options.given, this.options.overrides.get(name));
  }

  #serverCertificates(name: string, own: ListenerConfig): CertificateStore {
    if ((own['ssl.keystore.location'] ?? own['ssl.keystore.certificate.chain']) === null) {
      throw listenerError(
        name,
        'TLS',
        'it has no certificate. Set ssl.keystore.location to a PEM file with the key and certificate ("barnabas certs dev" creates one for development).',
      );
    }
    return this.#store(name, own);
  }

  #store(name: string, own: ListenerConfig): CertificateStore {
    const existingStore = this.#stores.get(name);
    if (existingStore !== undefined) return existingStore;
    const { logger, metrics } = this.options;
    const store = new CertificateStore({
      name,
      logger,
      metrics,
      sources: {
        keystoreLocation: own['ssl.keystore.location'] ?? undefined,
        certificateChain: own['ssl.keystore.certificate.chain'] ?? undefined,
        key: own['ssl.keystore.key'] ?? undefined,
        keyPassword: own['ssl.key.password'] ?? undefined,
        truststoreLocation: own['ssl.truststore.location'] ?? undefined,
        truststoreCertificates: own['ssl.truststore.certificates'] ?? undefined,
      },
    });
    this.#stores.set(name, store);
    return store;
  }
}
