/**
 * Topic configuration in a fake cluster. The keys that decide whether and how a write is stored are enforced. The others
 * control storage and background work such as retention, so the fake acts as a cluster that has not run that work yet.
 */
import { BarnabasError, checkRecords, decodeRecords, setLogAppendTime, splitBatches } from '@barnabas/protocol';
import { unsupported } from './unsupported.js';

const INTEGER = /^[+-]?\d+$/;
const COUNT = /^\+?\d+$/;
const BOOLEAN = /^(true|false)$/i;
const REPLICAS = /^[\d\s:,*]*$/;
const VALIDATION = /^(none|subject|registered)$/;

/** The syntax of each key's value. */
const TOPIC_KEYS = new Map<string, RegExp>(
  Object.entries({
    'cleanup.policy': /^((delete|compact)(\s*,\s*(delete|compact))?)?$/,
    'compression.gzip.level': INTEGER,
    'compression.type': /^(producer|uncompressed|gzip|snappy|lz4|zstd)$/,
    'compression.zstd.level': COUNT,
    'delete.retention.ms': COUNT,
    'file.delete.delay.ms': COUNT,
    'flush.messages': COUNT,
    'flush.ms': COUNT,
    'follower.replication.throttled.replicas': REPLICAS,
    'key.index.allow.added.partitions': BOOLEAN,
    'key.index.enable': BOOLEAN,
    'key.schema.validation': VALIDATION,
    'leader.replication.throttled.replicas': REPLICAS,
    'local.retention.bytes': INTEGER,
    'local.retention.ms': INTEGER,
    'max.compaction.lag.ms': COUNT,
    'max.message.bytes': COUNT,
    'message.timestamp.after.max.ms': COUNT,
    'message.timestamp.before.max.ms': COUNT,
    'message.timestamp.type': /^(CreateTime|LogAppendTime)$/,
    'min.cleanable.dirty.ratio': /^[\d.e+-]+$/i,
    'min.compaction.lag.ms': COUNT,
    'min.insync.replicas': COUNT,
    'remote.log.copy.disable': BOOLEAN,
    'remote.log.delete.on.disable': BOOLEAN,
    'remote.storage.enable': BOOLEAN,
    'retention.bytes': INTEGER,
    'retention.ms': INTEGER,
    'segment.bytes': COUNT,
    'segment.jitter.ms': COUNT,
    'segment.ms': COUNT,
    'unclean.leader.election.enable': BOOLEAN,
    'value.schema.validation': VALIDATION,
  }),
);

/** Returns the value that is set for a topic key, on the topic or on its broker. */
export type TopicSettings = (key: string) => string | undefined;

/** The broker key that provides the default of an enforced topic key. */
export function brokerKeyOf(key: string): string {
  if (key === 'max.message.bytes') return 'message.max.bytes';
  return key === 'min.insync.replicas' ? key : `log.${key}`;
}

/** Throws INVALID_CONFIG for an unknown key or a malformed value. */
export function checkTopicConfig(entries: Iterable<readonly [string, string]>): void {
  for (const [key, value] of entries) {
    const syntax = TOPIC_KEYS.get(key);
    if (syntax?.test(String(value).trim()) === true) continue;
    const problem = syntax === undefined ? 'Unknown topic configuration key' : `Invalid value "${value}" for`;
    throw new BarnabasError('INVALID_CONFIG', `${problem} ${key}. See "barnabas explain ${key}".`);
  }
}

/** A fake topic has a key index unless it is disabled explicitly. */
export function checkKeyIndex(topic: string, settings: TopicSettings): void {
  if (settings('key.index.enable')?.toLowerCase() !== 'false') return;
  throw new BarnabasError('INVALID_REQUEST', `Topic ${topic} has no key index. Set key.index.enable=true on it.`);
}

/** Throws if the topic rejects the batches. Stamps them in place if it uses LogAppendTime, and returns that time or -1. */
export function admitBatches(batches: Buffer, settings: TopicSettings, nowMs: number): number {
  for (const part of ['key', 'value'] as const) {
    const key = `${part}.schema.validation`;
    if ((settings(key) ?? 'none') === 'none') continue;
    // A broker does not validate null.
    const data = [...splitBatches(batches)].filter(({ header }) => !header.isControl);
    if (data.some(({ bytes }) => decodeRecords(bytes).some((record) => record[part] !== null))) {
      throw unsupported(key, 'INVALID_REQUEST');
    }
  }
  const isStamped = settings('message.timestamp.type') === 'LogAppendTime';
  const isCompacted = settings('cleanup.policy')?.includes('compact') === true;
  const minMs = nowMs - Number(settings('message.timestamp.before.max.ms') ?? Infinity);
  const maxMs = nowMs + Number(settings('message.timestamp.after.max.ms') ?? Infinity);
  if (!isStamped && !isCompacted && minMs === -Infinity && maxMs === Infinity) return -1;
  for (const { at, header } of splitBatches(batches)) {
    if (header.isControl) continue;
    const { hasNullKey, earliestMs, latestMs } = checkRecords(batches, at);
    if (isCompacted && hasNullKey) {
      throw new BarnabasError('INVALID_RECORD', 'A compacted topic rejects records without a key. Set a key.');
    }
    if (isStamped) setLogAppendTime(batches, at, nowMs);
    else if (latestMs !== -1 && (earliestMs < minMs || latestMs > maxMs)) {
      throw new BarnabasError('INVALID_TIMESTAMP', `The topic accepts only timestamps from ${minMs} to ${maxMs}`);
    }
  }
  return isStamped ? nowMs : -1;
}
