/** Configuration keys of nodes, and of what is set in a running cluster. */
import { brokerConfig } from '@barnabas/broker/config';
import type { KeyDescription } from '@barnabas/common/config';
import { controllerConfig } from '@barnabas/controller/config';
import {
  clientMetricsConfig,
  groupConfig,
  mirrorConfig,
  quotaConfig,
  shareGroupConfig,
  tenantConfig,
  topicConfig,
} from '@barnabas/state/keys';
import { gatewayKeys, listenerConfig, nodeConfig } from '@barnabas/node/config';
import type { KeyEntry, Section } from './entries.js';

interface Definition {
  describe(): readonly KeyDescription[];
}

/** Each with its name, and what has these keys. */
const DEFINITIONS: readonly (readonly [name: string, definition: Definition, about: string])[] = [
  [
    'node',
    nodeConfig,
    'Keys of every process, whatever roles it has. "barnabas start" fills in node.id (1, or what the data directory says), metadata.log.dir and log.dir (in --data-dir), and controller.quorum.voters where a controller runs in the same process. It listens on 127.0.0.1 unless told otherwise.',
  ],
  [
    'listener',
    listenerConfig,
    'Keys of every listener, and of calls to other nodes by it. listener.name.NAME.KEY gives a key for the listener NAME alone.',
  ],
  ['controller', controllerConfig, 'Keys of controllers.'],
  [
    'broker',
    brokerConfig,
    'Keys of brokers. Those that may change: "barnabas configs alter --broker ID --set KEY=VALUE".',
  ],
  ['gateway', gatewayKeys, 'Keys of gateways.'],
  [
    'topic',
    topicConfig,
    'Keys of topics, given when a topic is created, or changed while the cluster runs: "barnabas configs alter --topic TOPIC --set KEY=VALUE".',
  ],
  ['group', groupConfig, 'Keys of a consumer group: "barnabas configs alter --group GROUP --set KEY=VALUE".'],
  [
    'share-group',
    shareGroupConfig,
    'Keys of a share group, before what its consumers ask for: "barnabas configs alter --group GROUP --set KEY=VALUE".',
  ],
  ['mirror', mirrorConfig, 'Keys of a link to another cluster: "barnabas mirrors alter LINK --set KEY=VALUE".'],
  [
    'client-metrics',
    clientMetricsConfig,
    'Keys of a subscription to clients’ metrics: "barnabas configs alter --client-metrics NAME --set KEY=VALUE".',
  ],
  [
    'quota',
    quotaConfig,
    'Keys of users, client ids and addresses: "barnabas configs alter --user NAME --set KEY=VALUE", or --client, or --ip.',
  ],
  ['tenant', tenantConfig, 'Keys of a tenant: "barnabas tenants".'],
];

export function keySections(): readonly Section[] {
  return DEFINITIONS.map(([name, definition, about]) => ({
    name,
    about,
    chapter: 'Configuration keys',
    entries: definition.describe().map(toEntry),
  }));
}

/** Words that say no more than the type. */
const OF_THE_TYPE =
  /^(a text|a text that is not empty|true or false|a comma-separated list, each a text that is not empty)$/;

function toEntry({ key, type, defaultValue, required, allowed, dynamic, doc }: KeyDescription): KeyEntry {
  return {
    kind: 'key',
    name: key,
    type,
    required,
    dynamic,
    default: defaultValue,
    meaning: doc,
    ...(OF_THE_TYPE.test(allowed) ? {} : { allowed }),
  };
}
