/**
 * Presents the metadata image as a browsable tree of directories and files, named as in Kafka's metadata shell.
 * Directories are built lazily. The tree contains no secrets.
 *
 *   /image/topics/byName/NAME/0     the state of a partition; `id` and `name` are in the same directory
 *   /image/configs/TYPE/NAME/KEY    a configured value
 *   /local                          this controller's identity and log position
 */
import type { ConfigResource, MetadataImage, TopicImage } from '@barnabas/metadata';
import { AclAuthorizer, delegationTokenOf } from '@barnabas/metadata/acls';
import type { StoredMetadata } from './metadata-log.js';
import { displayConfigValue } from './display-record.js';

export interface MetadataFile {
  readonly kind: 'file';
  /** A JSON-serializable value. */
  readonly value: unknown;
}

export interface MetadataDirectory {
  readonly kind: 'directory';
  /** Sorted by name. */
  readonly children: ReadonlyMap<string, MetadataNode>;
}

export type MetadataNode = MetadataFile | MetadataDirectory;

type Entries = Iterable<readonly [name: string, node: MetadataNode]>;

/** The name shown for the default configuration of all brokers. */
const DEFAULT = '<default>';

export function metadataTree(stored: StoredMetadata): MetadataDirectory {
  const { image, clusterId, nodeId, directoryId, snapshotIndex, lastIndex, voters, problem } = stored;
  const local = { nodeId, clusterId, directoryId, snapshotIndex, lastIndex, voters, problem: problem ?? 'none' };
  return directory(() => [
    ['image', imageTree(image)],
    ['local', files(Object.entries(local))],
  ]);
}

function imageTree(image: MetadataImage): MetadataDirectory {
  const { configs } = image;
  return directory(() => [
    ['acls', aclTree(image)],
    ['clientQuotas', configTree(image, 'quota', quotaName)],
    [
      'cluster',
      directory(() => [
        ['id', file(image.clusterId)],
        ['brokers', brokerTree(image)],
      ]),
    ],
    [
      'configs',
      directory(() =>
        (['topic', 'broker', 'group', 'client-metrics'] as const).map((type) => [type, configTree(image, type)]),
      ),
    ],
    ['delegationTokens', files([...configs.users].flatMap(([id, set]) => withValue(id, delegationTokenOf(set))))],
    ['features', files(image.features)],
    ['mirrors', configTree(image, 'mirror')],
    ['producerIds', files([['nextProducerId', image.nextProducerId]])],
    [
      'provenance',
      files([
        ['offset', image.offset],
        ['term', image.term],
      ]),
    ],
    ['tenants', configTree(image, 'tenant')],
    ['topics', topicsTree(image)],
    ['users', configTree(image, 'user')],
  ]);
}

function topicsTree({ topics }: MetadataImage): MetadataDirectory {
  const directoryBy = (key: 'id' | 'name') =>
    directory(function* () {
      for (const topic of topics.values()) yield [topic[key], topicTree(topic)];
    });
  return directory(() => [
    ['byId', directoryBy('id')],
    ['byName', directoryBy('name')],
  ]);
}

function topicTree({ id, name, mirror, partitions }: TopicImage): MetadataDirectory {
  return files([
    ['id', id],
    ['name', name],
    ...withValue('mirror', mirror),
    ...partitions.map((partition, number) => [String(number), partition] as const),
  ]);
}

function brokerTree({ brokers }: MetadataImage): MetadataDirectory {
  return directory(function* () {
    for (const [id, broker] of brokers) {
      yield [String(id), file({ ...broker, features: Object.fromEntries(broker.features) })];
    }
  });
}

/** One file holds all ACLs of a resource, for example `TOPIC/clicks`. */
function aclTree({ configs }: MetadataImage): MetadataDirectory {
  const { all } = new AclAuthorizer(configs.of({ type: 'acl', name: '' }));
  const types = new Set(all.map(({ resourceType }) => resourceType));
  return directory(() =>
    [...types].map((type) => {
      const rules = all.filter(({ resourceType }) => resourceType === type);
      const names = new Set(rules.map(({ resourceName }) => resourceName));
      const rulesNamed = (name: string) => rules.filter(({ resourceName }) => resourceName === name);
      return [type, files([...names].map((name) => [name, rulesNamed(name)]))];
    }),
  );
}

function configTree(
  { configs }: MetadataImage,
  type: ConfigResource['type'],
  nameOf: (name: string) => string = (name) => name,
): MetadataDirectory {
  return directory(function* () {
    for (const [name, entries] of configs.all(type)) {
      const displayed = [...entries].map(([key, value]) => [key, displayConfigValue(type, key, value)] as const);
      yield [nameOf(name) || DEFAULT, files(displayed)];
    }
  });
}

/** Flattens a quota path such as `users/alice/clients/c1` into one name. */
function quotaName(path: string): string {
  return path.replaceAll(/(users|clients|ips)\/([^/]+)\/?/g, ',$1=$2').slice(1);
}

function withValue(name: string, value: unknown): readonly (readonly [string, unknown])[] {
  return value === undefined ? [] : [[name, value]];
}

function files(values: Iterable<readonly [name: string, value: unknown]>): MetadataDirectory {
  return directory(() => [...values].map(([name, value]) => [name, file(value)]));
}

const file = (value: unknown): MetadataFile => ({ kind: 'file', value });

function directory(entries: () => Entries): MetadataDirectory {
  let children: ReadonlyMap<string, MetadataNode> | undefined;
  return {
    kind: 'directory',
    get children() {
      children ??= new Map(
        [...entries()]
          .map(([name, node]) => [segment(name), node] as const)
          .sort(([one], [other]) => order(one, other)),
      );
      return children;
    },
  };
}

/** Escapes a name, since user and group names may contain `/` or be `.` or `..`. */
function segment(name: string): string {
  return /^\.{1,2}$/.test(name) ? name.replaceAll('.', '%2E') : name.replaceAll('%', '%25').replaceAll('/', '%2F');
}

/** Sorts numbers numerically, and before other names. */
function order(one: string, other: string): number {
  const [a, b] = [one, other].map((name) => (/^\d+$/.test(name) ? Number(name) : Infinity)) as [number, number];
  if (a !== b) return a - b;
  return one < other ? -1 : Number(one > other);
}
