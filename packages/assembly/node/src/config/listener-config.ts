/**
 * Node-wide configuration keys: listener protocols and certificates, authentication, connection lifetimes, and HTTP for
 * roles without a co-located gateway. Keys that also exist in Kafka have Kafka's names and semantics.
 *
 * A key of `listenerConfig` can be overridden for a single listener as `listener.name.NAME.KEY`.
 */
import { DEFAULT_DISK_TIMEOUT_MS } from '@barnabas/common';
import {
  boolean,
  double,
  custom,
  defineConfig,
  enumeration,
  integer,
  key,
  list,
  listenerName,
  long,
  password,
  port,
  protocolMap,
  string,
} from '@barnabas/common/config';
import type { Assignments, ConfigLayer, ConfigOf } from '@barnabas/common/config';
import { CIPHER_SUITES } from '@barnabas/rpc';
import type { TlsVersion } from '@barnabas/rpc';
import { MIN_BUDGET_BYTES } from '../process/memory-budget.js';

/** The SASL mechanisms that a listener supports. */
const SASL_MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER', 'GSSAPI'] as const;

const pemType = (what: string) =>
  key(enumeration(['PEM']), { default: 'PEM', doc: `File format of the ${what}. JKS and PKCS12 are not supported.` });

export const listenerConfig = defineConfig({
  'ssl.keystore.type': pemType('keystore'),
  'ssl.keystore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A PEM file with the private key and certificate chain, or a directory with tls.key and tls.crt, such as a mounted Kubernetes Secret. Renewed files are reloaded within 10 s without closing open connections.',
  }),
  'ssl.keystore.certificate.chain': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The certificate and its chain as PEM text, instead of a file.',
  }),
  'ssl.keystore.key': key(password(), {
    default: null,
    sensitive: true,
    doc: 'The private key as PEM text, instead of a file.',
  }),
  'ssl.key.password': key(password(), { default: null, sensitive: true, doc: 'Password of the private key.' }),
  'ssl.truststore.type': pemType('truststore'),
  'ssl.truststore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A PEM file of trusted CA certificates. Default: the CAs that Node.js trusts.',
  }),
  'ssl.truststore.certificates': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Trusted CA certificates as PEM text, instead of a file.',
  }),
  'ssl.client.auth': key(enumeration(['none', 'requested', 'required']), {
    default: 'none',
    doc: 'Whether clients must present a certificate. The principal is the certificate’s subject; see ssl.principal.mapping.rules.',
  }),
  'barnabas.ssl.login.enable': key(boolean(), {
    default: false,
    doc: 'Whether a trusted client certificate is sufficient on a SASL_SSL listener with ssl.client.auth. Clients that present one may skip SASL and get the certificate’s principal; clients that use SASL get their user’s principal. Kafka always requires SASL on such listeners.',
  }),
  'barnabas.ssl.mode': key(enumeration(['required', 'preferred', 'allowed']), {
    default: 'required',
    doc:
      'Migrates a running cluster to TLS by setting what an SSL or SASL_SSL listener accepts and how this node ' +
      'connects to listeners of the same name. required: TLS only. preferred: connects with TLS and also ' +
      'accepts plaintext. allowed: connects in plaintext and also accepts TLS.',
  }),
  'ssl.enabled.protocols': key(
    list(enumeration(['TLSv1.2', 'TLSv1.3'] satisfies [TlsVersion, TlsVersion]), { min: 1, unique: true }),
    {
      default: ['TLSv1.2', 'TLSv1.3'],
      doc: 'Enabled TLS versions.',
    },
  ),
  'ssl.cipher.suites': key(list(enumeration(CIPHER_SUITES), { unique: true }), {
    default: [],
    doc: 'Enabled cipher suites, by their standard names. A TLS version with no suite in the list is disabled. Default: the Node.js defaults.',
  }),
  'ssl.endpoint.identification.algorithm': key(hostNameCheck(), {
    default: 'https',
    doc: 'Whether this node verifies the host name in a server’s certificate. An empty string disables verification.',
  }),
  'ssl.principal.mapping.rules': key(string({ minLength: 1 }), {
    default: 'DEFAULT',
    doc: 'Comma-separated rules that map a client certificate to a principal: RULE:pattern/replacement/[LU] or DEFAULT for its subject, and the same with URI or DNS in place of either word for its alternative names. The first matching rule applies.',
  }),
  'barnabas.ssl.groups.mapping.rules': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Rules that map a client certificate to groups, in the syntax of ssl.principal.mapping.rules. Each match of each rule adds a group. They apply when the certificate determines the principal.',
  }),
  'sasl.enabled.mechanisms': key(list(enumeration(SASL_MECHANISMS), { min: 1, unique: true }), {
    default: ['PLAIN'],
    doc: 'SASL mechanisms enabled on SASL_PLAINTEXT and SASL_SSL listeners: PLAIN (authorization: Basic user:password in base64), SCRAM-SHA-256, SCRAM-SHA-512 and GSSAPI (AuthenticationService/Authenticate), or OAUTHBEARER (authorization: Bearer JWT). PLAIN accepts users defined in the configuration and users created with "barnabas users".',
  }),
  'sasl.jaas.config': key(password(), {
    default: null,
    sensitive: true,
    doc:
      'JAAS configuration in Kafka’s format: `org.apache.kafka.common.security.plain.PlainLoginModule required ' +
      'username="node" password="…" user_alice="…" user_node="…";`. The user_ options define the users that ' +
      'may authenticate; username and password are this node’s credentials for connecting to other nodes.',
  }),
  'barnabas.sasl.plain.users': key(password(), {
    default: null,
    sensitive: true,
    doc:
      'Users that may authenticate with PLAIN, as a shorter alternative to sasl.jaas.config: ' +
      '`alice:secret,bob:hush`. If a password ends with a comma or has a colon after one, use JSON: `{"alice": "a,b:c"}`.',
  }),
  'barnabas.sasl.plain.users.location': key(string({ minLength: 1 }), {
    default: null,
    doc:
      'File with the users that may authenticate with PLAIN, in the format of barnabas.sasl.plain.users. It replaces ' +
      'that key, unless a listener overrides only that key. Changes to the file take effect without a restart.',
  }),
  'sasl.oauthbearer.jwks.endpoint.url': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Location of the JWKS used to verify token signatures: an https or file URL, or a path.',
  }),
  'sasl.oauthbearer.expected.audience': key(list(string({ minLength: 1 })), {
    default: [],
    doc: 'Accepted token audiences (the aud claim). If not set, tokens that were issued for other applications are accepted too, and the node warns.',
  }),
  'sasl.oauthbearer.expected.issuer': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Required token issuer (the iss claim).',
  }),
  'sasl.oauthbearer.scope.claim.name': key(string({ minLength: 1 }), {
    default: 'scope',
    doc: 'The claim that holds a token’s scopes.',
  }),
  'sasl.oauthbearer.sub.claim.name': key(string({ minLength: 1 }), {
    default: 'sub',
    doc: 'The claim that becomes the principal.',
  }),
  'barnabas.sasl.oauthbearer.groups.claim.name': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The claim that lists the user’s groups, such as groups or realm_access.roles. ACLs for Group:NAME then apply to the user. If not set, tokens carry no groups.',
  }),
  'sasl.oauthbearer.clock.skew.seconds': key(integer({ min: 0 }), {
    default: 30,
    doc: 'Allowed clock skew in seconds between this node and the token issuer.',
  }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': key(long({ min: 1000 }), {
    default: 3_600_000,
    doc: 'Interval between JWKS refreshes. An unknown key triggers an immediate refresh.',
  }),
  'barnabas.sasl.oauthbearer.required.scopes': key(list(string({ minLength: 1 })), {
    default: [],
    doc: 'Scopes that a token must have.',
  }),
  'barnabas.sasl.kubernetes.audience': key(string({ minLength: 1 }), {
    default: null,
    doc: 'If set, OAUTHBEARER accepts Kubernetes service account tokens that are projected for this audience (docs/security.md#workload-identity). Choose one that no other application uses.',
  }),
  'barnabas.sasl.kubernetes.jwks.url': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Location of the JWKS that verifies service account tokens: an https or file URL, or a path. Default: `https://kubernetes.default.svc/openid/v1/jwks`.',
  }),
  'barnabas.sasl.kubernetes.credentials.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A directory with the files ca.crt and token, used to fetch that JWKS over https. Default: the pod’s service account if barnabas.sasl.kubernetes.jwks.url is not set, and otherwise none.',
  }),
  'sasl.kerberos.service.name': key(string({ minLength: 1 }), {
    default: null,
    doc:
      'The Kerberos principal shared by all nodes, without its realm: barnabas/castle.example.org. GSSAPI over ' +
      'gRPC requires the npm package kerberos. Kafka clients configure only the part before the slash, which ' +
      'is also sufficient for a listener dedicated to them. The keytab then needs a key for each host name ' +
      'they use to reach a gateway: barnabas/gateway-1.example.org.',
  }),
  'barnabas.sasl.kerberos.keytab.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The keytab file for the principal in sasl.kerberos.service.name. It must be the same on all nodes.',
  }),
  'sasl.kerberos.principal.to.local.rules': key(string({ minLength: 1 }), {
    default: null,
    doc:
      'Comma-separated rules that map a Kerberos principal to a user: RULE:[n:format](pattern)s/from/to/ or ' +
      'DEFAULT, which takes the first component. The first matching rule applies. If not set, the user is the ' +
      'principal without the keytab’s realm, so ann/admin and ann are different users.',
  }),
  'connections.max.reauth.ms': key(long({ min: 0 }), {
    default: 0,
    doc: 'Maximum lifetime of a Kafka client’s SASL session. Clients re-authenticate on the same connection; those that cannot are disconnected. With 0, a session lasts until its credentials expire.',
  }),
  'connections.max.idle.ms': key(long({ min: 1000 }), {
    default: 600_000,
    doc: 'Idle connections are closed after this many milliseconds.',
  }),
  'barnabas.connections.max.age.ms': key(long({ min: 1000 }), {
    default: null,
    doc: 'Maximum connection age, with 10% jitter, so that a load balancer can spread clients over all nodes, including new ones. No calls are lost. If not set, it is 3,600,000 on gateways and unlimited elsewhere.',
  }),
  'barnabas.connections.max.age.grace.ms': key(long({ min: 0 }), {
    default: 600_000,
    doc: 'How long streams may continue on a connection that has reached its maximum age. Clients then reopen them on another connection.',
  }),
});

/** Parses ADDRESS:COUNT. The count follows the last colon. */
function connectionCounts() {
  return custom<ReadonlyMap<string, number>>({
    allowed: 'a comma-separated list of ADDRESS:COUNT',
    read(text) {
      const pairs = text.split(',').flatMap((pair): [string, number][] => {
        const [, address, count] = /^\s*(\S+):(\d{1,9})\s*$/.exec(pair) ?? [];
        return address === undefined ? [] : [[address, Number(count)]];
      });
      return text.trim() === '' ? new Map() : pairs.length === text.split(',').length ? new Map(pairs) : undefined;
    },
    write: (value) => [...value].map((pair) => pair.join(':')).join(','),
  });
}

/** Accepts the only algorithm that Kafka supports, or none. */
function hostNameCheck() {
  return custom<'https' | ''>({
    allowed: 'https, or an empty string',
    read: (text) => (text.trim().toLowerCase() === 'https' ? 'https' : text.trim() === '' ? '' : undefined),
    write: (value) => value,
  });
}

const MAX_BROKERS = 256;

/** Accepts a number, or the value that means one broker per processor. */
function brokerCount() {
  return custom<number | 'auto'>({
    allowed: `a whole number from 1 to ${MAX_BROKERS}, or auto`,
    read(text) {
      const count = /^\d{1,3}$/.test(text.trim()) ? Number(text) : 0;
      return text.trim() === 'auto' ? 'auto' : count >= 1 && count <= MAX_BROKERS ? count : undefined;
    },
    write: String,
  });
}

export const nodeConfig = defineConfig({
  'barnabas.brokers.per.machine': key(brokerCount(), {
    default: 1,
    doc: 'Number of brokers that the node runs. Each has its own process, because a broker uses about one CPU core. auto starts one per core (docs/operations.md#run-multiple-brokers-per-machine).',
  }),
  'barnabas.disk.timeout.ms': key(integer({ min: 0 }), {
    default: DEFAULT_DISK_TIMEOUT_MS,
    doc: 'How long a disk may complete no write before it counts as hung, and other nodes take over its work. Use the same value on all nodes. 0 disables the check.',
  }),
  'barnabas.memory.budget.bytes': key(long({ min: MIN_BUDGET_BYTES }), {
    default: null,
    doc: 'Memory that each process may use for connections, requests, responses, caches and buffers together. The process needs about twice this much, plus 128 MiB. Default: derived from the memory limit of the container, or else from the memory of the machine.',
  }),
  'listener.security.protocol.map': key(protocolMap(), {
    default: new Map(),
    doc:
      'Maps listener names to security protocols, as NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or ' +
      'SASL_SSL. A listener named after a protocol uses that protocol; any other unmapped listener uses ' +
      'PLAINTEXT.',
  }),
  'inter.broker.listener.name': key(listenerName(), {
    default: null,
    doc: 'The listener that other nodes use to reach this broker. If the broker has several listeners, only this one carries replication, and if it is named here or called INTERNAL it is reserved for nodes, with no ACLs or quotas. Default: INTERNAL if it exists, otherwise the first listener.',
  }),
  'controller.listener.names': key(list(listenerName(), { unique: true }), {
    default: [],
    doc: 'Names of the controller listeners. Other nodes connect to controllers with the protocol of the first one. Entries of listeners with these names belong to the node’s controller.',
  }),
  'barnabas.node.principals': key(list(string({ minLength: 1 }), { unique: true }), {
    default: [],
    doc: 'Principals of the cluster’s nodes, such as User:CN=node. If set, only they may use node-only listeners, including controller listeners. If not set, any principal that those listeners authenticate is accepted.',
  }),
  'barnabas.forwarding.principals': key(list(string({ minLength: 1 }), { unique: true }), {
    default: [],
    doc:
      'Principals that may forward calls on behalf of others, such as User:gateway. List the gateways and ' +
      'brokers that use authenticated listeners. If not set, every caller admitted on a node-only listener may ' +
      'forward, and barnabas.node.principals applies on other listeners.',
  }),
  'authorizer.class.name': key(
    enumeration(['StandardAuthorizer', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']),
    {
      default: null,
      doc: 'Set to StandardAuthorizer to enforce ACLs ("barnabas acls") on all listeners except node-only listeners. If not set, all operations are allowed.',
    },
  ),
  'super.users': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Principals that bypass ACLs, separated by semicolons: `User:admin;Group:operators`. Include brokers and gateways if they connect through a client listener.',
  }),
  'allow.everyone.if.no.acl.found': key(boolean(), {
    default: false,
    doc: 'Whether everyone may access a resource that has no ACLs.',
  }),
  'barnabas.authorizer.report.only': key(boolean(), {
    default: false,
    doc: 'Logs the operations that ACLs would deny, but allows them. Use it to test ACLs before enforcing them.',
  }),
  'audit.log.enable': key(boolean(), {
    default: null,
    doc: 'Whether this node records changes, denials and failed logins in the topic __audit_log (docs/audit.md). If not set, it does when authorizer.class.name is set.',
  }),
  'audit.log.disabled.alert': key(boolean(), {
    default: true,
    doc: 'Whether health checks and an alert report audit.log.enable=false on this node, if the cluster has an audit log.',
  }),
  'audit.log.connect.topics': key(list(string({ minLength: 1 })), {
    default: [],
    doc: 'Connect’s configuration, offset and status topics, so that the audit log records writes to them. Usual names need not be listed (docs/audit.md#actions).',
  }),
  'encryption.keys.location': key(string({ minLength: 1 }), {
    default: null,
    doc:
      'File with the keys that encrypt this node’s data at rest (docs/security.md#encryption-at-rest). Each ' +
      'line is NAME=KEY, where KEY is 32 bytes in base64. New data is encrypted with the first key. If not ' +
      'set, data is not encrypted.',
  }),
  'http.host': key(string({ minLength: 1 }), {
    default: '127.0.0.1',
    doc: 'The interface on which HTTP is served: /metrics, /healthz and /readyz.',
  }),
  'barnabas.dns.cache.ms': key(integer({ min: 0 }), {
    default: 0,
    doc: 'How long DNS caches may return an outdated address, or none, for a restarted broker or controller. For this long after startup the node is not ready, and a broker rejoins only if a partition is unavailable without it. A controller starts the session timeout of a broker that has not reached it only after this time. After a metadata rollback, its wait for broker reports also starts only after this time.',
  }),
  'broker.http.port': key(port(), {
    default: 7780,
    doc: 'HTTP port of a process that runs a broker but no gateway.',
  }),
  'controller.http.port': key(port(), {
    default: 7880,
    doc: 'HTTP port of a process that runs only a controller.',
  }),
  'http.ssl.enable': key(boolean(), {
    default: false,
    doc:
      'Enables TLS on the HTTP port: console, records, schemas, metrics and probes. Plaintext requests are ' +
      'rejected unless barnabas.ssl.mode is preferred or allowed. Certificates and TLS versions come from ' +
      'ssl.*, or from listener.name.http.ssl.* for this port only. Callers authenticate as they do without ' +
      'TLS. With ssl.client.auth a certificate alone is also accepted, unless the gateway’s SASL listener ' +
      'requires both. If certificates are required, only probes are exempt.',
  }),
  'http.metrics.require.credentials': key(boolean(), {
    default: false,
    doc:
      'Whether GET /metrics requires credentials and, with ACLs, DESCRIBE on the cluster. Metrics contain the names ' +
      'of all topics and groups. Callers authenticate as they do for the console. Probes stay open, and so do the ' +
      'metrics of a node that is only a controller, which contain no such names.',
  }),
  'barnabas.tracing.endpoint': key(string(), {
    default: '',
    doc: 'URL of the OTLP/HTTP collector that receives the spans of produce requests, such as `http://127.0.0.1:4318`. If empty, tracing is disabled.',
  }),
  'barnabas.tracing.sample.ratio': key(double({ min: 0, max: 1 }), {
    default: 1,
    doc: 'Fraction of requests without a trace context that are traced. Requests with a trace context follow the caller’s sampling decision.',
  }),
  'quota.window.num': key(integer({ min: 1 }), {
    default: 11,
    doc: 'Number of windows over which a caller’s usage is averaged for quotas. An idle caller may burst by the same amount.',
  }),
  'quota.window.size.seconds': key(integer({ min: 1 }), {
    default: 1,
    doc: 'Length of each quota window in seconds.',
  }),
  'controller.quota.window.num': key(integer({ min: 1 }), {
    default: 11,
    doc: 'Like quota.window.num, but for controller_mutation_rate.',
  }),
  'controller.quota.window.size.seconds': key(integer({ min: 1 }), {
    default: 1,
    doc: 'Like quota.window.size.seconds, but for controller_mutation_rate.',
  }),
  'max.connections': key(integer({ min: 1 }), {
    default: 10_000,
    doc: 'Maximum number of connections on each listener. Additional connections are closed immediately.',
  }),
  'max.connections.per.ip': key(integer({ min: 0 }), {
    default: 2 ** 31 - 1,
    doc: 'Maximum number of connections from one IP address, across all client listeners. Additional connections are closed immediately.',
  }),
  'max.connections.per.ip.overrides': key(connectionCounts(), {
    default: new Map(),
    doc: 'Per-address overrides of max.connections.per.ip: 10.0.0.1:100,10.0.0.2:0.',
  }),
  'max.connection.creation.rate': key(integer({ min: 1 }), {
    default: 2 ** 31 - 1,
    doc:
      'Maximum number of new connections per second, across all addresses and client listeners. Additional ' +
      'connections wait. Use "barnabas configs alter --ip" to set a rate per address.',
  }),
});

export type ListenerConfig = ConfigOf<typeof listenerConfig>;
export type NodeWideConfig = ConfigOf<typeof nodeConfig>;

const OVERRIDE = /^listener\.name\.([a-z][a-z0-9_]*)\.(.+)$/i;

/** The per-listener overrides, keyed by upper-case listener name, and the layers with those overrides removed. */
export interface SplitLayers {
  readonly layers: readonly ConfigLayer[];
  readonly overrides: ReadonlyMap<string, readonly ConfigLayer[]>;
}

export function splitOverrides(layers: readonly ConfigLayer[]): SplitLayers {
  const overrides = new Map<string, ConfigLayer[]>();
  const rest = layers.map((layer) => {
    const values: Record<string, unknown> = {};
    const byListener = new Map<string, Record<string, unknown>>();
    for (const [name, value] of Object.entries(layer.values)) {
      const [, listener, inner] = OVERRIDE.exec(name) ?? [];
      if (listener === undefined || inner === undefined) values[name] = value;
      else byListener.set(listener.toUpperCase(), { ...byListener.get(listener.toUpperCase()), [inner]: value });
    }
    for (const [listener, own] of byListener) {
      const where = (inner: string) =>
        layer.where?.(`listener.name.${listener.toLowerCase()}.${inner}`) ?? layer.source;
      overrides.set(listener, [...(overrides.get(listener) ?? []), { source: layer.source, values: own, where }]);
    }
    return { ...layer, values };
  });
  return { layers: rest, overrides };
}

/** The configuration of one listener: its overrides on top of the shared values. */
export function listenerConfigOf(given: Assignments, own: readonly ConfigLayer[] = []): ListenerConfig {
  const shared = [...given].filter(([name]) => listenerConfig.has(name));
  const layers = shared.map(
    ([name, { value, where }]): ConfigLayer => ({
      source: 'default',
      values: { [name]: value },
      ...(where === undefined ? {} : { where: () => where }),
    }),
  );
  const config = listenerConfig.parseLayers([...layers, ...own]);
  const overrides = (name: string): boolean => own.some(({ values }) => name in values);
  // A listener that names its own users must not accept those of the shared file.
  const hasOwnUsers = overrides('barnabas.sasl.plain.users') && !overrides('barnabas.sasl.plain.users.location');
  return hasOwnUsers ? { ...config, 'barnabas.sasl.plain.users.location': null } : config;
}

const OVERRIDE_VARIABLE = 'BARNABAS_LISTENER_NAME_';

/**
 * The per-listener keys that are set by environment variables such as `BARNABAS_LISTENER_NAME_CLIENT_SSL_KEYSTORE_KEY`.
 */
export function overriddenIn(environment: Readonly<Record<string, string | undefined>>): readonly string[] {
  return Object.keys(environment).flatMap((variable) => {
    if (!variable.startsWith(OVERRIDE_VARIABLE)) return [];
    const rest = variable.slice(OVERRIDE_VARIABLE.length);
    const inner = [...listenerConfig.names]
      .filter((name) => rest.endsWith(`_${name.replaceAll('.', '_').toUpperCase()}`))
      .sort((one, other) => other.length - one.length)[0];
    if (inner === undefined) return [];
    return [`listener.name.${rest.slice(0, -inner.length - 1).toLowerCase()}.${inner}`];
  });
}
