/**
 * Parses the metadata of a KEDA trigger: what to measure, and the target value per worker. Keys, defaults and
 * validation match KEDA's Apache Kafka trigger, so migrating a manifest only requires changing the trigger's type and
 * address. `shareGroup` and comma-separated topic lists are extensions.
 */
import { BarnabasError } from '@barnabas/protocol';

export interface Trigger {
  /** The group whose lag or queue depth is measured. */
  readonly group: string;
  readonly isShareGroup: boolean;
  /** If empty, all topics that the group has consumed. */
  readonly topics: readonly string[];
  /** The partitions of the topic, or undefined for all of them. */
  readonly partitions: ReadonlySet<number> | undefined;
  readonly lagThreshold: number;
  readonly activationLagThreshold: number;
  /** The starting position of a group that has no committed offset. */
  readonly startsAt: 'latest' | 'earliest';
  /** A partition without a committed offset counts as having no lag. */
  readonly ignoresNewPartitions: boolean;
  /** Partitions whose offset has not advanced between two polls need no workers. */
  readonly excludesStuckPartitions: boolean;
  /** The upper bound on the number of workers. */
  readonly limit: 'partitions' | 'partitions-with-lag' | 'even' | 'none';
}

/** Keys for KEDA itself: its connection to the gateway, and the broker connection of its Kafka trigger. */
const UNUSED = [
  ...['scalerAddress', 'enableTLS', 'bootstrapServers', 'version', 'fullMetadata'],
  ...['caCert', 'tlsClientCert', 'tlsClientKey', 'tlsCertFile'],
  ...['tls', 'unsafeSsl', 'sasl', 'saslTokenProvider', 'awsRegion'],
];
/**
 * These keys do not apply to share groups, whose consumers share partitions and whose coordinator counts deliveries.
 */
const FOR_CONSUMER_GROUPS = [
  'allowIdleConsumers',
  'excludePersistentLag',
  'limitToPartitionsWithLag',
  'ensureEvenDistributionOfPartitions',
];
const KEYS = [
  ...['consumerGroup', 'shareGroup', 'topic', 'partitionLimitation', 'lagThreshold', 'activationLagThreshold'],
  ...['offsetResetPolicy', 'scaleToZeroOnInvalidOffset'],
  ...FOR_CONSUMER_GROUPS,
];
/** KEDA passes keys with this suffix with the value of the environment variable that they name. */
const FROM_ENVIRONMENT = 'FromEnv';
const DEFAULT_LAG = 10;
const MAX_PARTITIONS = 100_000;

/** Throws INVALID_REQUEST for the first invalid key or value. */
export function readTrigger(metadata: Readonly<Record<string, string>>): Trigger {
  const input = new Map<string, string>();
  for (const [key, value] of Object.entries(metadata)) {
    const name = key.endsWith(FROM_ENVIRONMENT) ? key.slice(0, -FROM_ENVIRONMENT.length) : key;
    if (KEYS.includes(name)) input.set(name, value.trim());
    else if (!UNUSED.includes(name)) throw invalid(`unknown key ${key}; the valid keys are ${KEYS.join(', ')}`);
  }
  const [consumerGroup, shareGroup] = [input.get('consumerGroup') ?? '', input.get('shareGroup') ?? ''];
  if ((consumerGroup === '') === (shareGroup === '')) throw invalid('set exactly one of consumerGroup and shareGroup');
  const isShareGroup = shareGroup !== '';
  const misplaced = FOR_CONSUMER_GROUPS.find((key) => isShareGroup && input.has(key));
  if (misplaced !== undefined)
    throw invalid(`${misplaced} applies only to consumer groups; remove it when shareGroup is set`);
  const topics = (input.get('topic') ?? '').split(',').flatMap((name) => name.trim() || []);
  const isTrue = (key: string) => readBoolean(key, input.get(key));
  const trigger: Trigger = {
    group: isShareGroup ? shareGroup : consumerGroup,
    isShareGroup,
    topics: [...new Set(topics)],
    partitions: topics.length === 0 ? undefined : readPartitions(input.get('partitionLimitation') ?? ''),
    lagThreshold: readNumber('lagThreshold', input.get('lagThreshold'), 1, DEFAULT_LAG),
    activationLagThreshold: readNumber('activationLagThreshold', input.get('activationLagThreshold'), 0, 0),
    startsAt: readStart(input.get('offsetResetPolicy'), isShareGroup),
    ignoresNewPartitions: isTrue('scaleToZeroOnInvalidOffset'),
    excludesStuckPartitions: isTrue('excludePersistentLag'),
    limit: isShareGroup ? 'none' : readLimit(isTrue),
  };
  const needsTopic = trigger.limit === 'partitions-with-lag' || trigger.limit === 'even';
  if (needsTopic && topics.length === 0) {
    throw invalid('limitToPartitionsWithLag and ensureEvenDistributionOfPartitions require a topic');
  }
  return trigger;
}

/** Uses the same metric name as KEDA's Apache Kafka trigger. */
export function metricName({ group, topics }: Trigger): string {
  const [topic] = topics;
  const name = topic !== undefined && topics.length === 1 ? `kafka-${topic}` : `kafka-${group}-topics`;
  // The name becomes part of a Kubernetes API path.
  return name.replaceAll(/[^\w-]/g, '-');
}

function readLimit(isTrue: (key: string) => boolean): Trigger['limit'] {
  const chosen = (
    [
      ['allowIdleConsumers', 'none'],
      ['limitToPartitionsWithLag', 'partitions-with-lag'],
      ['ensureEvenDistributionOfPartitions', 'even'],
    ] as const
  ).filter(([key]) => isTrue(key));
  const [first, second] = chosen;
  if (first !== undefined && second !== undefined)
    throw invalid(`${first[0]} and ${second[0]} cannot be used together`);
  return first?.[1] ?? 'partitions';
}

/** By default, share groups start at the oldest record, and consumer groups at the next new one. */
function readStart(value: string | undefined, isShareGroup: boolean): Trigger['startsAt'] {
  if (value === undefined || value === '') return isShareGroup ? 'earliest' : 'latest';
  if (value === 'latest' || value === 'earliest') return value;
  throw invalid(`offsetResetPolicy must be latest or earliest, not ${value}`);
}

function readBoolean(key: string, value = ''): boolean {
  const text = value.toLowerCase();
  if (text === 'true') return true;
  if (text === 'false' || text === '') return false;
  throw invalid(`${key} must be true or false, not ${value}`);
}

function readNumber(key: string, value: string | undefined, min: number, defaultValue: number): number {
  if (value === undefined || value === '') return defaultValue;
  const number = /^\d{1,15}$/.test(value) ? Number(value) : Number.NaN;
  if (number >= min) return number;
  throw invalid(`${key} must be an integer of at least ${min}, not ${value}`);
}

/** `1,2,10-12`. */
function readPartitions(text: string): ReadonlySet<number> | undefined {
  if (text === '') return undefined;
  const partitions = new Set<number>();
  for (const part of text.split(',')) {
    const [, first, last = first] = /^\s*(\d{1,9})\s*(?:-\s*(\d{1,9})\s*)?$/.exec(part) ?? [];
    const [from, to] = [Number(first), Number(last)];
    if (!(from <= to) || to - from >= MAX_PARTITIONS) {
      throw invalid(`partitionLimitation must be a list of partitions and ranges such as 1,2,10-12, not ${text}`);
    }
    for (let partition = from; partition <= to; partition += 1) partitions.add(partition);
  }
  return partitions;
}

const invalid = (reason: string) => new BarnabasError('INVALID_REQUEST', `Invalid trigger metadata: ${reason}`);
