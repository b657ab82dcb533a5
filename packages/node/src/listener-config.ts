/**
 * Keys of a node as a whole: its listeners' protocols and certificates, who is known by what, how connections live, and
 * HTTP for roles that have no gateway beside them. Names and meanings are Kafka's where Kafka has them.
 *
 * A key of `listenerConfig` may be given for one listener alone, as `listener.name.NAME.KEY`; that wins.
 */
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

/** What a listener can check. */
const SASL_MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER', 'GSSAPI'] as const;

const pemType = (what: string) =>
  key(enumeration(['PEM']), { default: 'PEM', doc: `The form of the ${what}. Java's own forms are not read.` });

export const listenerConfig = defineConfig({
  'ssl.keystore.type': pemType('keystore'),
  'ssl.keystore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A PEM file with the private key, the certificate and its chain, or a directory with tls.key and tls.crt, as Kubernetes mounts a Secret. Renewed files are taken up within 10 s; open connections go on.',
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
  'ssl.key.password': key(password(), { default: null, sensitive: true, doc: 'Decrypts the private key.' }),
  'ssl.truststore.type': pemType('truststore'),
  'ssl.truststore.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A PEM file of the authorities that sign the certificates of others. Default: the authorities that Node.js trusts.',
  }),
  'ssl.truststore.certificates': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The authorities as PEM text, instead of a file.',
  }),
  'ssl.client.auth': key(enumeration(['none', 'requested', 'required']), {
    default: 'none',
    doc: 'Whether clients show a certificate. Their principal is its subject, see ssl.principal.mapping.rules.',
  }),
  'barnabas.ssl.login.enable': key(boolean(), {
    default: false,
    doc: 'On SASL_SSL listeners with ssl.client.auth: whether a certificate that the listener trusts is enough. Clients that show one need not log in, and have its principal; those that log in have that of their user. Kafka asks everyone for a login there.',
  }),
  'barnabas.ssl.mode': key(enumeration(['required', 'preferred', 'allowed']), {
    default: 'required',
    doc: 'For moving a running cluster to TLS: what an SSL or SASL_SSL listener takes, and how this node calls listeners of that name. required: TLS alone. preferred: calls by TLS, and takes plaintext too. allowed: calls in plaintext, and takes TLS too.',
  }),
  'ssl.enabled.protocols': key(
    list(enumeration(['TLSv1.2', 'TLSv1.3'] satisfies [TlsVersion, TlsVersion]), { min: 1, unique: true }),
    {
      default: ['TLSv1.2', 'TLSv1.3'],
      doc: 'The versions of TLS that are spoken.',
    },
  ),
  'ssl.cipher.suites': key(list(enumeration(CIPHER_SUITES), { unique: true }), {
    default: [],
    doc: 'The cipher suites that may be used, by their standard names. A version of TLS of which none is named is not spoken. Default: those that Node.js takes.',
  }),
  'ssl.endpoint.identification.algorithm': key(hostNameCheck(), {
    default: 'https',
    doc: 'Whether this node checks that the certificate of a server has the name under which it was called; an empty text turns that off.',
  }),
  'ssl.principal.mapping.rules': key(string({ minLength: 1 }), {
    default: 'DEFAULT',
    doc: 'How the subject of a client certificate becomes a principal: RULE:pattern/replacement/[LU] or DEFAULT, separated by commas; the first that matches decides.',
  }),
  'sasl.enabled.mechanisms': key(list(enumeration(SASL_MECHANISMS), { min: 1, unique: true }), {
    default: ['PLAIN'],
    doc: 'How clients of SASL_PLAINTEXT and SASL_SSL listeners may prove who they are: PLAIN (authorization: Basic user:password in base64), SCRAM-SHA-256, SCRAM-SHA-512 and GSSAPI (AuthenticationService/Authenticate), or OAUTHBEARER (authorization: Bearer JWT). PLAIN takes users of the configuration and those of "barnabas users".',
  }),
  'sasl.jaas.config': key(password(), {
    default: null,
    sensitive: true,
    doc: 'Kafka’s JAAS line: `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="…" user_alice="…" user_node="…";`. The user_ options are users that may come in; username and password are what this node calls others with.',
  }),
  'barnabas.sasl.plain.users': key(password(), {
    default: null,
    sensitive: true,
    doc: 'Users that may come in by PLAIN, more shortly: `alice:secret,bob:hush`.',
  }),
  'sasl.oauthbearer.jwks.endpoint.url': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The keys (JWKS) that tokens are signed with: an https or file address, or a path.',
  }),
  'sasl.oauthbearer.expected.audience': key(list(string({ minLength: 1 })), {
    default: [],
    doc: 'A token must be meant for one of these (aud). Not set: for anyone.',
  }),
  'sasl.oauthbearer.expected.issuer': key(string({ minLength: 1 }), {
    default: null,
    doc: 'By whom a token must be issued (iss).',
  }),
  'sasl.oauthbearer.scope.claim.name': key(string({ minLength: 1 }), {
    default: 'scope',
    doc: 'The claim that holds a token’s scopes.',
  }),
  'sasl.oauthbearer.sub.claim.name': key(string({ minLength: 1 }), {
    default: 'sub',
    doc: 'The claim that becomes the principal.',
  }),
  'sasl.oauthbearer.clock.skew.seconds': key(integer({ min: 0 }), {
    default: 30,
    doc: 'By how much the clocks of this node and of who issues tokens may differ.',
  }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': key(long({ min: 1000 }), {
    default: 3_600_000,
    doc: 'How often the keys are read again; an unknown one is looked for at once.',
  }),
  'barnabas.sasl.oauthbearer.required.scopes': key(list(string({ minLength: 1 })), {
    default: [],
    doc: 'Scopes that a token must have.',
  }),
  'sasl.kerberos.service.name': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The principal that all nodes share, without its realm: barnabas/castle.example.org. GSSAPI over gRPC needs the npm package kerberos. Clients of Apache Kafka set the part before the slash, which is enough for a listener of their own, and the keytab has a key for each name by which they reach a gateway: barnabas/gateway-1.example.org.',
  }),
  'barnabas.sasl.kerberos.keytab.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'The file with the key of that principal, the same on all nodes.',
  }),
  'sasl.kerberos.principal.to.local.rules': key(string({ minLength: 1 }), {
    default: null,
    doc: 'How a Kerberos principal becomes a user: RULE:[n:format](pattern)s/from/to/ or DEFAULT, which takes its first part, separated by commas; the first that matches decides. Not set: the principal without the realm of the keytab, so that ann/admin is not ann.',
  }),
  'connections.max.reauth.ms': key(long({ min: 0 }), {
    default: 0,
    doc: 'For clients of Apache Kafka: how long a login holds. They log in again over the same connection; those that cannot are disconnected. 0: as long as the credentials.',
  }),
  'connections.max.idle.ms': key(long({ min: 1000 }), {
    default: 600_000,
    doc: 'A connection without calls ends after this long.',
  }),
  'barnabas.connections.max.age.ms': key(long({ min: 1000 }), {
    default: null,
    doc: 'Connections end after this long, and 10 % more or less, so that a balancer spreads clients over all nodes, new ones too. Calls are not lost by it. Not set: 3,600,000 on gateways, no limit elsewhere.',
  }),
  'barnabas.connections.max.age.grace.ms': key(long({ min: 0 }), {
    default: 600_000,
    doc: 'How long streams may go on over a connection that has reached its greatest age. Clients open them again elsewhere.',
  }),
});

/** ADDRESS:COUNT, the count behind the last colon. */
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

/** Kafka's only algorithm, or none. */
function hostNameCheck() {
  return custom<'https' | ''>({
    allowed: 'https, or an empty text',
    read: (text) => (text.trim().toLowerCase() === 'https' ? 'https' : text.trim() === '' ? '' : undefined),
    write: (value) => value,
  });
}

const MAX_BROKERS = 256;

/** A number, or as many as there are processors. */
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
    doc: 'How many brokers the node runs, each in a process of its own, since one uses about one processor; auto: as many as there are processors (docs/operations.md#run-multiple-brokers-per-machine).',
  }),
  'listener.security.protocol.map': key(protocolMap(), {
    default: new Map(),
    doc: 'What each listener speaks: NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. A listener named after a protocol speaks it; any other that is not here speaks PLAINTEXT.',
  }),
  'inter.broker.listener.name': key(listenerName(), {
    default: null,
    doc: 'The listener by which nodes reach this broker. It alone carries replication, where the broker has others. One that is named here, or called INTERNAL, is then for nodes alone: without access rules and quotas. Default: INTERNAL if there is one, or else the first.',
  }),
  'controller.listener.names': key(list(listenerName(), { unique: true }), {
    default: [],
    doc: 'Listeners of controllers: others use the first one’s protocol to call controllers. Those of them that stand in listeners belong to the controller of the node.',
  }),
  'barnabas.node.principals': key(list(string({ minLength: 1 }), { unique: true }), {
    default: [],
    doc: 'Principals of the nodes, such as User:CN=node. Where set, no one else is let in at listeners for nodes alone, those of controllers included. Not set: everyone whom those listeners authenticate.',
  }),
  'barnabas.forwarding.principals': key(list(string({ minLength: 1 }), { unique: true }), {
    default: [],
    doc: 'Principals that may make calls for others, such as User:gateway: those of gateways and brokers, on listeners that authenticate. Not set: everyone who is let in at a listener that only nodes use, and barnabas.node.principals elsewhere.',
  }),
  'authorizer.class.name': key(
    enumeration(['StandardAuthorizer', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']),
    {
      default: null,
      doc: 'With StandardAuthorizer, access rules ("barnabas acls") decide what callers may do, on every listener but those for nodes alone. Not set: everyone may do everything.',
    },
  ),
  'super.users': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Principals that may do anything, separated by semicolons: `User:admin;User:gateway`. Brokers and gateways are among them where they call over a listener for clients.',
  }),
  'allow.everyone.if.no.acl.found': key(boolean(), {
    default: false,
    doc: 'Whether a resource without access rules is open to everyone.',
  }),
  'barnabas.authorizer.report.only': key(boolean(), {
    default: false,
    doc: 'Writes down what access rules would deny, and refuses nothing: for trying rules out.',
  }),
  'encryption.keys.location': key(string({ minLength: 1 }), {
    default: null,
    doc: 'A file with keys that encrypt what this node stores (docs/security.md#encryption-at-rest): NAME=KEY lines, each KEY 32 bytes in base64. The first encrypts what is new. Not set: nothing is encrypted.',
  }),
  'http.host': key(string({ minLength: 1 }), {
    default: '127.0.0.1',
    doc: 'The interface for HTTP: /metrics, /healthz and /readyz.',
  }),
  'broker.http.port': key(port(), {
    default: 7780,
    doc: 'The port for HTTP of a process with a broker and no gateway.',
  }),
  'controller.http.port': key(port(), {
    default: 7880,
    doc: 'The port for HTTP of a process with nothing but a controller.',
  }),
  'http.ssl.enable': key(boolean(), {
    default: false,
    doc: 'Serves HTTP by TLS: the console, records, schemas, metrics, probes. Requests without it are refused, unless barnabas.ssl.mode is preferred or allowed. Certificates and versions are those of ssl.*, or of listener.name.http.ssl.* for this port. Callers log in as without it; with ssl.client.auth also by a certificate alone, unless the gateway’s listener with SASL requires both. Where it is required, only probes come without one.',
  }),
  'barnabas.tracing.endpoint': key(string(), {
    default: '',
    doc: 'Where spans of produce requests go: a collector that takes OTLP over HTTP, `http://127.0.0.1:4318`. Empty: nothing is traced.',
  }),
  'barnabas.tracing.sample.ratio': key(double({ min: 0, max: 1 }), {
    default: 1,
    doc: 'Of requests that come without a trace context, the share that is traced. Others are where their caller traces them.',
  }),
  'quota.window.num': key(integer({ min: 1 }), {
    default: 11,
    doc: 'Over so many windows a quota of a caller must hold on average. A caller that was idle may take as much at once.',
  }),
  'quota.window.size.seconds': key(integer({ min: 1 }), {
    default: 1,
    doc: 'How long a window of quotas is.',
  }),
  'controller.quota.window.num': key(integer({ min: 1 }), {
    default: 11,
    doc: 'The same as quota.window.num for controller_mutation_rate.',
  }),
  'controller.quota.window.size.seconds': key(integer({ min: 1 }), {
    default: 1,
    doc: 'The same as quota.window.size.seconds for controller_mutation_rate.',
  }),
  'max.connections': key(integer({ min: 1 }), {
    default: 10_000,
    doc: 'Connections at once on each listener; further ones are closed as they come.',
  }),
  'max.connections.per.ip': key(integer({ min: 0 }), {
    default: 2 ** 31 - 1,
    doc: 'Connections at once from one address, over all listeners that clients use; further ones are closed as they come.',
  }),
  'max.connections.per.ip.overrides': key(connectionCounts(), {
    default: new Map(),
    doc: 'Other limits for some addresses: 10.0.0.1:100,10.0.0.2:0.',
  }),
  'max.connection.creation.rate': key(integer({ min: 1 }), {
    default: 2 ** 31 - 1,
    doc: 'New connections a second, over all addresses and listeners that clients use; further ones wait. "barnabas configs alter --ip" sets a rate for addresses.',
  }),
});

export type ListenerConfig = ConfigOf<typeof listenerConfig>;
export type NodeWideConfig = ConfigOf<typeof nodeConfig>;

const OVERRIDE = /^listener\.name\.([a-z][a-z0-9_]*)\.(.+)$/i;

/** Keys given for one listener alone, by its name in upper case; and the layers without them. */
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

/** The configuration of one listener: its own keys over those of all. */
export function listenerConfigOf(given: Assignments, own: readonly ConfigLayer[] = []): ListenerConfig {
  const shared = [...given].filter(([name]) => listenerConfig.has(name));
  const layers = shared.map(
    ([name, { value, where }]): ConfigLayer => ({
      source: 'default',
      values: { [name]: value },
      ...(where === undefined ? {} : { where: () => where }),
    }),
  );
  return listenerConfig.parseLayers([...layers, ...own]);
}

const OVERRIDE_VARIABLE = 'BARNABAS_LISTENER_NAME_';

/** Keys that variables of the environment may stand for beside the known ones: `BARNABAS_LISTENER_NAME_CLIENT_SSL_KEYSTORE_KEY`. */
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
