/** The configuration that brokers and gateways share, as the two roles that serve clients. */
import { DAY_MS, KiB, MiB } from '@barnabas/common';
import { addresses, integer, key, long, quorumVoters, string } from '@barnabas/common/config';
import type { ConfigKeys, ConfigRule, ValuesOf } from '@barnabas/common/config';

/** These keys apply to every node that serves clients, because any of them can issue tokens. */
const delegationTokenKeys = {
  'delegation.token.max.lifetime.ms': key(long({ min: 1 }), {
    default: 7 * DAY_MS,
    doc: 'Maximum lifetime of a delegation token, after which it cannot be renewed.',
  }),
  'delegation.token.expiry.time.ms': key(long({ min: 1 }), {
    default: DAY_MS,
    doc: 'How long a delegation token is valid before it must be renewed.',
  }),
} as const satisfies ConfigKeys;

/** Descriptions of the keys that have the same type and default in both roles, but a different effect. */
export interface RoleDescriptions {
  readonly 'request.timeout.ms': string;
  readonly 'barnabas.queued.max.stream.bytes': string;
  readonly 'barnabas.fetch.stream.buffer.bytes': string;
}

export function clientApiKeys(descriptions: RoleDescriptions) {
  return {
    'controller.quorum.voters': key(quorumVoters(), {
      default: null,
      doc: 'A static list of voting controllers. Later membership changes are discovered from them.',
    }),
    'controller.quorum.bootstrap.servers': key(addresses(), {
      default: null,
      doc: 'Controllers to contact to discover a dynamic quorum (KIP-853). Either this or controller.quorum.voters is required.',
    }),
    'broker.rack': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The rack or zone of this broker or gateway. If the brokers set replica.selector.class, the node serves its consumers from replicas in this rack.',
    }),
    'request.timeout.ms': key(integer({ min: 1 }), { default: 30_000, doc: descriptions['request.timeout.ms'] }),
    ...delegationTokenKeys,
    'socket.request.max.bytes': key(integer({ min: 1 }), {
      default: 100 * MiB,
      doc: 'Maximum bytes of batches and records in one produce request.',
    }),
    'barnabas.queued.max.stream.bytes': key(long({ min: 1 }), {
      default: 16 * MiB,
      doc: descriptions['barnabas.queued.max.stream.bytes'],
    }),
    'fetch.max.bytes': key(integer({ min: KiB }), {
      default: 8 * MiB,
      doc: 'Maximum bytes of batches in one fetch stream message, regardless of what the client requests.',
    }),
    'barnabas.fetch.stream.buffer.bytes': key(integer({ min: 64 * KiB }), {
      default: 4 * MiB,
      doc: descriptions['barnabas.fetch.stream.buffer.bytes'],
    }),
  };
}

/** Each role defines message.max.bytes itself, because on a broker it is also a topic default. */
type ClientApiConfig = ValuesOf<ReturnType<typeof clientApiKeys>> & { readonly 'message.max.bytes': number };

export const clientApiRules: readonly ConfigRule<ClientApiConfig>[] = [
  {
    key: 'controller.quorum.voters',
    holds: (config) =>
      config['controller.quorum.bootstrap.servers'] !== null || config['controller.quorum.voters'] !== null,
    allowed: 'set, unless controller.quorum.bootstrap.servers is set',
  },
  {
    key: 'socket.request.max.bytes',
    holds: (config) => config['socket.request.max.bytes'] >= config['message.max.bytes'],
    allowed: 'at least message.max.bytes',
  },
];
