/**
 * Controller configuration, using Kafka's keys and defaults where they exist. Only keys that have an effect are
 * defined.
 */
import {
  addresses,
  advertisedListeners,
  boolean,
  defineConfig,
  integer,
  key,
  listeners,
  quorumVoters,
  string,
} from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';
import { dynamicBrokerConfig, groupLimitKeys, groupLimitRules, scrubKeys, topicDefaultKeys } from '@barnabas/metadata';
import type { ConfiguredBroker } from '@barnabas/metadata';
import type { ControllerSettings } from './core/index.js';

const oneListener = listeners();

export const controllerConfig = defineConfig(
  {
    'node.id': key(integer({ min: 0 }), { required: true, doc: 'The id of this node, unique among controllers.' }),
    'controller.listeners': key(oneListener, {
      default: [{ name: 'CONTROLLER', host: '127.0.0.1', port: 7800 }],
      doc: 'The controller’s single listener, used by brokers, gateways and the other controllers.',
    }),
    'controller.quorum.voters': key(quorumVoters(), {
      default: null,
      doc: 'The initial voters of a new cluster. They bootstrap it once all of them are running with empty storage. After that, the quorum tracks its own membership (see barnabas quorum), and the key can stay set. If neither this nor controller.quorum.bootstrap.servers is set, the controller runs standalone.',
    }),
    'controller.quorum.bootstrap.servers': key(addresses(), {
      default: null,
      doc: 'Controllers to contact to discover the quorum (KIP-853). Set it on a controller that joins an existing quorum and is not an initial voter.',
    }),
    'controller.advertised.listeners': key(advertisedListeners(), {
      default: null,
      doc: 'The address that this controller advertises to other nodes. Default: its entry in controller.quorum.voters, or its bound address.',
    }),
    'cluster.id': key(string({ minLength: 1 }), {
      default: null,
      doc:
        'The cluster id. A single controller generates one for a new cluster. Multiple controllers must all be ' +
        'given the same id, and a joining controller needs the existing cluster’s id unless its storage was ' +
        'formatted with it.',
    }),
    'barnabas.machine': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The machine that this controller runs on. Health checks report voters that share one. Default: the host name.',
    }),
    'broker.rack': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The rack or zone of this controller, for health checks. Default: that of a broker on the same machine.',
    }),
    'metadata.log.dir': key(string({ minLength: 1 }), { required: true, doc: 'The directory of the metadata log.' }),
    'metadata.log.max.record.bytes.between.snapshots': key(integer({ min: 1024 }), {
      default: 20 * 1024 * 1024,
      doc: 'Bytes written to the metadata log before a new snapshot is taken and the preceding log is deleted.',
    }),
    'controller.quorum.election.timeout.ms': key(integer({ min: 50 }), {
      default: 1000,
      doc: 'How long a controller waits without hearing from the leader before it starts an election. Random jitter adds up to 50%.',
    }),
    'broker.session.timeout.ms': key(integer({ min: 10 }), {
      default: 9000,
      doc: 'How long the controller waits for a heartbeat before it fences a broker and moves its leaderships. Writes pause for this long when a machine is lost. Brokers send at least four heartbeats in this time.',
    }),
    'num.partitions': key(integer({ min: 1 }), {
      default: 1,
      doc: 'Default number of partitions for new topics.',
    }),
    'default.replication.factor': key(integer({ min: 1 }), {
      default: 1,
      doc: 'Default replication factor for new topics.',
    }),
    'auto.create.topics.enable': key(boolean(), {
      default: true,
      doc: 'Whether a topic is created automatically when a client requests its metadata and allows auto-creation.',
    }),
    'create.topic.policy.class.name': key(string({ minLength: 1 }), {
      default: null,
      doc: 'Path of a JavaScript module that validates topic creation requests (KIP-108). It exports validate(request), which throws an error with the reason to reject a request. Must be the same on every controller (docs/operations.md).',
    }),
    'alter.config.policy.class.name': key(string({ minLength: 1 }), {
      default: null,
      doc: 'Like create.topic.policy.class.name, but validates configuration changes (KIP-133).',
    }),
    'delete.topic.enable': key(boolean(), { default: true, doc: 'Whether topics can be deleted.' }),
    'auto.leader.rebalance.enable': key(boolean(), {
      default: true,
      doc: 'Whether leadership automatically moves back to preferred leaders.',
    }),
    'leader.imbalance.check.interval.seconds': key(integer({ min: 1 }), {
      default: 300,
      doc: 'Interval in seconds between leader imbalance checks, if auto.leader.rebalance.enable is set.',
    }),
    'leader.imbalance.per.broker.percentage': key(integer({ min: 0, max: 100 }), {
      default: 10,
      doc: 'Leadership moves back to a broker when the percentage of its preferred partitions that it does not lead exceeds this value.',
    }),
    'barnabas.healing.delay.ms': key(integer({ min: 1000 }), {
      default: 900_000,
      doc: 'How long a broker must be down before self-healing moves its replicas. A third of it, at most 5 minutes, must also have passed since any broker started or stopped (docs/self-healing.md).',
    }),
    'barnabas.healing.max.moves': key(integer({ min: 1, max: 100 }), {
      default: 4,
      doc: 'The maximum number of partitions that self-healing moves at a time.',
    }),
    'barnabas.healing.throttled.rate': key(integer({ min: 1024 }), {
      default: 50_000_000,
      doc: 'Bytes per second that each broker may send, and may receive, for the moves of self-healing. It must exceed the write rate of the moving partitions.',
    }),
    'barnabas.healing.disk.usage.percentage': key(integer({ min: 20, max: 100 }), {
      default: 85,
      doc: 'Self-healing moves replicas off a disk that is fuller than this, to disks that stay 10 percentage points below it.',
    }),
    'min.insync.replicas': key(integer({ min: 1 }), {
      default: 1,
      doc: `${topicDefaultKeys['min.insync.replicas'].doc} The controller uses it in leader elections, so it should be the same on brokers and controllers.`,
    }),
    'unclean.leader.election.enable': key(boolean(), {
      default: false,
      doc: topicDefaultKeys['unclean.leader.election.enable'].doc,
    }),
    ...groupLimitKeys,
    ...scrubKeys,
  },
  [
    ...groupLimitRules,
    {
      key: 'controller.listeners',
      holds: (config) => config['controller.listeners'].length === 1,
      allowed: 'exactly one listener',
    },
    {
      key: 'controller.advertised.listeners',
      holds: (config) => (config['controller.advertised.listeners']?.length ?? 1) === 1,
      allowed: 'exactly one listener',
    },
    {
      key: 'cluster.id',
      holds: (config) => (config['controller.quorum.voters']?.length ?? 1) === 1 || config['cluster.id'] !== null,
      allowed: 'set to the same value on all controllers when there are several',
    },
  ],
);

export type ControllerConfig = ConfigOf<typeof controllerConfig>;

/** Extracts the settings that the controller's decisions depend on. */
export function settingsOf(config: ControllerConfig): ControllerSettings {
  return {
    numPartitions: config['num.partitions'],
    defaultReplicationFactor: config['default.replication.factor'],
    autoCreateTopics: config['auto.create.topics.enable'],
    deleteTopics: config['delete.topic.enable'],
    sessionTimeoutMs: config['broker.session.timeout.ms'],
    autoLeaderRebalance: config['auto.leader.rebalance.enable'],
    leaderImbalanceCheckMs: config['leader.imbalance.check.interval.seconds'] * 1000,
    leaderImbalancePercentage: config['leader.imbalance.per.broker.percentage'],
    healing: {
      delayMs: config['barnabas.healing.delay.ms'],
      maxMoves: config['barnabas.healing.max.moves'],
      bytesPerSecond: config['barnabas.healing.throttled.rate'],
      maxDiskUsage: config['barnabas.healing.disk.usage.percentage'] / 100,
    },
    groupLimits: config,
    defaults: defaultsOf(config),
  };
}

function defaultsOf(config: ControllerConfig): ConfiguredBroker {
  const given = {
    'min.insync.replicas': config['min.insync.replicas'],
    'unclean.leader.election.enable': config['unclean.leader.election.enable'],
  };
  const entries = dynamicBrokerConfig.entries(dynamicBrokerConfig.parse(given));
  return { id: '', entries: new Map(entries.map((entry) => [entry.key, entry])) };
}
