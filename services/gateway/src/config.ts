/**
 * A gateway's configuration: Kafka's keys where Kafka has them. Those that begin with `gateway.` stand
 * apart from a broker's `listeners` and `compression.type`, because both may be in one process and file.
 */
import {
  address,
  addresses,
  defineConfig,
  enumeration,
  integer,
  key,
  list,
  listeners,
  long,
  namedAddress,
  port,
  quorumVoters,
  string,
} from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';
import { delegationTokenKeys } from '@barnabas/metadata';
import { COMPRESSION_TYPES } from '@barnabas/protocol';

const MiB = 1024 * 1024;

export const gatewayConfig = defineConfig(
  {
    // Where.
    'gateway.listeners': key(listeners(), {
      default: [{ name: 'CLIENT', host: '', port: 7600 }],
      doc: 'Where the gateway listens for gRPC.',
    }),
    'http.host': key(string({ minLength: 1 }), {
      default: '127.0.0.1',
      doc: 'The interface on which the gateway serves HTTP: health and metrics.',
    }),
    'http.port': key(port(), { default: 7680, doc: 'The port on which the gateway serves HTTP.' }),
    'kafka.listener': key(namedAddress(), {
      default: null,
      doc: 'Where a gateway or broker serves clients of Apache Kafka. Those of a broker find the other brokers there, and go to the leaders of partitions themselves; those of a gateway see the gateways of its kafka.gateway.set as brokers. SASL_SSL://host:port, SSL:// and SASL_PLAINTEXT:// speak that protocol, and any other NAME://host:port what listener.security.protocol.map says, with the settings of listeners of that name. host:port alone has no TLS, and takes the logins of the first of gateway.listeners (at a broker alone: of listeners) that asks for some; if none does, it admits every client, or none where they require certificates. Not set: nowhere.',
    }),
    'kafka.advertised.listener': key(address(), {
      default: null,
      doc: 'Where such clients reach this very node, and no other. Not set: at kafka.listener, or under the name of the machine where that is every interface.',
    }),
    'kafka.gateway.set': key(string({ minLength: 1 }), {
      default: null,
      doc: 'Gateways with the same name here, and the same TLS and login mechanisms at kafka.listener, appear to Kafka’s clients as the brokers of one cluster: each client must reach all of them. none: this gateway appears alone. Not set: gateways are one set if their listeners have the same name, and their advertised hosts differ at most in the numbers before the first dot (gateway-1.example.com, gateway-2.example.com) or in the last part of an IP address; loopback counts within one machine, and a gateway on every interface without kafka.advertised.listener appears alone.',
    }),
    'group.share.heartbeat.interval.ms': key(integer({ min: 1 }), {
      default: 5_000,
      doc: 'How often members of share groups that speak Kafka’s protocol are to be heard from.',
    }),
    'group.share.session.timeout.ms': key(integer({ min: 1 }), {
      default: 45_000,
      doc: 'How long such a member may be silent before it has to join again.',
    }),
    'console.allowed.hosts': key(list(string({ minLength: 1 }), { unique: true }), {
      default: [],
      doc: 'Host names under which the console, the HTTP API and schemas are served, such as that of a proxy before them. IP addresses, localhost, http.host and the names in its certificate, but for wildcards, are allowed without it.',
    }),
    'controller.quorum.voters': key(quorumVoters(), {
      default: null,
      doc: 'The controllers that vote, where the configuration says so. Who else votes by now they tell themselves.',
    }),
    'controller.quorum.bootstrap.servers': key(addresses(), {
      default: null,
      doc: 'Controllers to ask for the others, where the quorum says who votes (KIP-853). This or controller.quorum.voters must be given.',
    }),

    // How it writes for clients that send records instead of batches.
    'linger.ms': key(integer({ min: 0 }), {
      default: 0,
      doc: 'How long a record of a thin client waits for others to share its batch. Records that are there at once share one anyway.',
    }),
    'batch.size': key(integer({ min: 0 }), {
      default: 65_536,
      doc: 'A batch of the records of thin clients is sent when it has this size.',
    }),
    'gateway.compression.type': key(enumeration(COMPRESSION_TYPES), {
      default: 'none',
      doc: 'How the gateway compresses the batches that it makes of the records of thin clients.',
    }),
    'buffer.memory': key(long({ min: MiB }), {
      default: 64 * MiB,
      doc: 'The most bytes that one client may have on their way through the gateway.',
    }),

    // How long it tries.
    'request.timeout.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'How long the gateway waits for a leader to answer before the request counts as lost.',
    }),
    ...delegationTokenKeys,
    'delivery.timeout.ms': key(integer({ min: 1 }), {
      default: 120_000,
      doc: 'How long the gateway goes on trying to write a record of a thin client. Its own timeout_ms ends the wait for the answer.',
    }),

    // What one request, stream or client may cost.
    'message.max.bytes': key(integer({ min: 0 }), {
      default: 1_048_588,
      doc: 'The largest batch that the gateway makes of records for a topic without max.message.bytes of its own; as large as the brokers take.',
    }),
    'socket.request.max.bytes': key(integer({ min: 1 }), {
      default: 100 * MiB,
      doc: 'The most bytes of batches and records in one produce request.',
    }),
    'barnabas.request.max.records': key(integer({ min: 1 }), {
      default: 100_000,
      doc: 'The most records in one produce request of a thin client.',
    }),
    'queued.max.request.bytes': key(long({ min: 1 }), {
      default: 128 * MiB,
      doc: 'Bytes taken from clients and not yet written, over all of them. A client may have twice as many as are left free; beyond that the gateway stops reading its produce streams.',
    }),
    'barnabas.queued.max.stream.bytes': key(long({ min: 1 }), {
      default: 16 * MiB,
      doc: 'Bytes of one produce stream that may be on their way; beyond it the gateway stops reading that stream.',
    }),
    'barnabas.fetch.stream.buffer.bytes': key(integer({ min: 65_536 }), {
      default: 4 * MiB,
      doc: 'What the gateway holds for one fetch, consume or Subscribe stream whose client does not read; each leader may add one message.',
    }),
    'barnabas.fetch.buffer.bytes': key(long({ min: MiB }), {
      default: 256 * MiB,
      doc: 'What the gateway holds for all fetch, consume and Subscribe streams together. The more of it is given out, the smaller are the buffers of new streams; each has 65,536 bytes at least.',
    }),
    'barnabas.fetch.max.stream.subscriptions': key(integer({ min: 1 }), {
      default: 10_000,
      doc: 'The most partitions on one fetch stream.',
    }),
    'fetch.max.bytes': key(integer({ min: 1024 }), {
      default: 8 * MiB,
      doc: 'The most bytes of batches in one message of a fetch stream, whatever the client asks for.',
    }),
  },
  [
    {
      key: 'controller.quorum.voters',
      holds: (config) =>
        config['controller.quorum.bootstrap.servers'] !== null || config['controller.quorum.voters'] !== null,
      allowed: 'given, unless controller.quorum.bootstrap.servers is',
    },
    {
      key: 'group.share.heartbeat.interval.ms',
      holds: (config) => config['group.share.heartbeat.interval.ms'] < config['group.share.session.timeout.ms'],
      allowed: 'less than group.share.session.timeout.ms',
    },
    {
      key: 'delivery.timeout.ms',
      holds: (config) => config['delivery.timeout.ms'] >= config['linger.ms'] + config['request.timeout.ms'],
      allowed: 'at least linger.ms + request.timeout.ms',
    },
    {
      key: 'socket.request.max.bytes',
      holds: (config) => config['socket.request.max.bytes'] >= config['message.max.bytes'],
      allowed: 'at least message.max.bytes',
    },
  ],
);

export type GatewayConfig = ConfigOf<typeof gatewayConfig>;
