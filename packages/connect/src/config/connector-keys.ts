/** The keys that every connector has, with Kafka Connect's names and defaults. */
import type { ConfigKey } from '../api.js';
import { atLeast, key, oneOf } from './keys.js';

/** Of sources and sinks. */
export const COMMON_KEYS: readonly ConfigKey[] = [
  key('name', 'string', undefined, 'high', 'Globally unique name to use for this connector.', (value) =>
    isConnectorName(String(value)) ? undefined : 'String must be non-empty and contain no control characters or /',
  ),
  key(
    'connector.class',
    'string',
    undefined,
    'high',
    'Name of the connector’s class, as "barnabas connect plugins" lists it.',
  ),
  key('tasks.max', 'int', '1', 'high', 'Maximum number of tasks to use for this connector.', atLeast(1)),
  key('key.converter', 'class', '', 'low', 'Converter of record keys. Default the worker’s key.converter.'),
  key('value.converter', 'class', '', 'low', 'Converter of record values. Default the worker’s value.converter.'),
  key('header.converter', 'class', '', 'low', 'Converter of header values. Default the worker’s header.converter.'),
  key('transforms', 'list', '', 'low', 'Aliases of the transformations to apply to records, in order.'),
  key('predicates', 'list', '', 'low', 'Aliases of the predicates that transformations use.'),
  key(
    'errors.retry.timeout',
    'long',
    '0',
    'medium',
    'How long a failed conversion or transformation is retried, if its error is retriable. -1: without limit. ms.',
    atLeast(-1),
  ),
  key('errors.retry.delay.max.ms', 'long', '60000', 'medium', 'The longest pause between retries. ms.', atLeast(1)),
  key(
    'errors.tolerance',
    'string',
    'none',
    'medium',
    '"none": a record that cannot be handled fails the task. "all": it is skipped, and reported as errors.log.enable and errors.deadletterqueue.topic.name say.',
    oneOf('none', 'all'),
  ),
  key('errors.log.enable', 'boolean', 'false', 'medium', 'Log each tolerated error.'),
  key(
    'errors.log.include.messages',
    'boolean',
    'false',
    'medium',
    'Log topic, partition, offset and time of the records that failed.',
  ),
];

export const SOURCE_KEYS: readonly ConfigKey[] = [
  key(
    'exactly.once.support',
    'string',
    'requested',
    'medium',
    '"required" refuses the connector where the worker’s exactly.once.source.support is not "enabled".',
    oneOf('requested', 'required'),
  ),
  key(
    'transaction.boundary',
    'string',
    'poll',
    'medium',
    'When a transaction ends: "poll", after each batch of the task; "interval", after transaction.boundary.interval.ms.',
    oneOf('poll', 'interval'),
  ),
  key(
    'transaction.boundary.interval.ms',
    'long',
    '1000',
    'low',
    'How long a transaction takes, where transaction.boundary is "interval". ms.',
    atLeast(1),
  ),
  key(
    'topic.creation.groups',
    'list',
    '',
    'low',
    'Groups of topics that are made in their own way: the first whose topic.creation.GROUP.include, and not …exclude, matches the name. Each has …partitions, …replication.factor and keys of topics, such as …cleanup.policy; so has the group default, for all others.',
  ),
  key(
    'topic.creation.default.partitions',
    'int',
    '1',
    'low',
    'Partitions of topics that the connector writes to and that do not exist. -1: the cluster’s default.',
    (value) =>
      Number(value) === -1 || Number(value) >= 1 ? undefined : 'Number of partitions must be -1 or at least 1',
  ),
  key(
    'topic.creation.default.replication.factor',
    'int',
    '-1',
    'low',
    'Their replication factor. -1: the cluster’s default.',
    (value) => (Number(value) === -1 || Number(value) >= 1 ? undefined : 'Replication factor must be -1 or at least 1'),
  ),
];

export const SINK_KEYS: readonly ConfigKey[] = [
  key('topics', 'list', '', 'high', 'Topics to read, with commas between them.'),
  key('topics.regex', 'string', '', 'high', 'Regular expression (RE2) that whole names of topics match.'),
  key(
    'errors.deadletterqueue.topic.name',
    'string',
    '',
    'medium',
    'Topic for records that cannot be handled, where errors.tolerance is "all". Empty: none.',
  ),
  key(
    'errors.deadletterqueue.topic.replication.factor',
    'int',
    '3',
    'medium',
    'Replication factor of that topic where it does not exist; at most the number of brokers.',
    atLeast(1),
  ),
  key(
    'errors.deadletterqueue.context.headers.enable',
    'boolean',
    'false',
    'medium',
    'Add headers __connect.errors.* that say where and why the record failed.',
  ),
];

export function commonKeys(type: 'source' | 'sink'): readonly ConfigKey[] {
  return [...COMMON_KEYS, ...(type === 'source' ? SOURCE_KEYS : SINK_KEYS)];
}

function isConnectorName(name: string): boolean {
  return name !== '' && !/[\u0000-\u001f/]/.test(name);
}
