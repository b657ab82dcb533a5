/**
 * Finds the existing records that a configuration change would delete, and asks for confirmation on a terminal. The
 * change can apply to one topic, or to a broker default that affects all topics that do not override the key.
 */
import type { Admin, AlterConfigOp, ConfigEntry, ConfigResource } from '@barnabas/client';
import { listTopicSummaries, totalRecords } from '@barnabas/client/internals';
import { messageOf } from '@barnabas/common/values';
import { count, formatBytes } from '@barnabas/common/quantities';
import type { CommandContext } from '../context/command-context.js';
import { hasCode } from '../terminal/errors.js';
import { needsConfirmation, requireConfirmation } from '../context/confirm.js';
import type { ConfirmFlags } from '../context/confirm.js';
import { describeDuration } from './retention-description.js';

export interface ConfigChange {
  readonly resource: ConfigResource;
  readonly ops: readonly AlterConfigOp[];
}

/** The keys that can delete records, with their built-in defaults. The broker keys have the prefix `log.`. */
const DEFAULTS = {
  'cleanup.policy': 'delete',
  'retention.ms': '604800000',
  'retention.bytes': '-1',
  'remote.storage.enable': 'false',
  'remote.log.delete.on.disable': 'false',
} as const;
type Key = keyof typeof DEFAULTS;
type Settings = Record<Key, string>;
const KEYS = Object.keys(DEFAULTS) as Key[];

/**
 * Records that would expire within this time count as deleted by the change, since a mistake would not be noticed
 * sooner.
 */
const HORIZON_MS = 3_600_000;
const LOOKUP_OPTIONS = { timeoutMs: 5_000 };
const MAX_SHOWN = 10;

/** Throws unless the user confirms. Queries the cluster only if it can prompt. */
export async function confirmRecordLoss(
  context: CommandContext,
  admin: Admin,
  flags: ConfirmFlags,
  changes: readonly ConfigChange[],
): Promise<void> {
  if (!needsConfirmation(context, flags)) return;
  const losses = (await Promise.all(changes.map((change) => lossesOf(admin, change, Date.now())))).flat();
  if (losses.length === 0) return;
  const omittedNote = losses.length > MAX_SHOWN ? [`and ${losses.length - MAX_SHOWN} more`] : [];
  await requireConfirmation(context, flags, `delete ${[...losses.slice(0, MAX_SHOWN), ...omittedNote].join('; ')}`);
}

/** One phrase for each loss. */
async function lossesOf(admin: Admin, { resource, ops }: ConfigChange, nowMs: number): Promise<string[]> {
  if (resource.type !== 'topic' && resource.type !== 'broker') return [];
  const prefix = resource.type === 'broker' ? 'log.' : '';
  const relevant = ops.flatMap((op) => KEYS.filter((key) => prefix + key === op.key).map((key) => ({ ...op, key })));
  if (relevant.length === 0) return [];
  try {
    const topics = resource.type === 'topic' ? [resource] : await listTopicSummaries(admin);
    if (topics.length === 0) return [];
    const resources = topics.map(({ name }) => ({ type: 'topic' as const, name }));
    const described = await admin.describeConfigs(resources, { keys: KEYS });
    const fallbacks = relevant.some(({ op }) => op === 'delete') ? await fallbacksOf(admin, resource) : DEFAULTS;
    const losses = described.map(({ resource: { name }, entries }) => {
      const before = settingsOf(entries, '');
      const after = { ...before };
      for (const op of relevant) {
        const { source } = entries.find(({ key }) => key === op.key) ?? {};
        if (!isOverridden(source, resource)) after[op.key] = changedValue(after[op.key], op, fallbacks[op.key]);
      }
      return topicLosses(admin, name, before, after, nowMs);
    });
    return (await Promise.all(losses)).flat();
  } catch (error) {
    // The change itself reports an unknown topic.
    if (hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) return [];
    const reason = messageOf(error);
    return [
      `any records that the new ${relevant.map(({ key }) => key).join(' and ')} excludes (cannot count them: ${reason})`,
    ];
  }
}

function settingsOf(entries: readonly ConfigEntry[], prefix: string): Settings {
  const settings: Settings = { ...DEFAULTS };
  for (const key of KEYS) settings[key] = entries.find((entry) => entry.key === prefix + key)?.value ?? settings[key];
  return settings;
}

/**
 * The values that apply once the resource's overrides are removed. A broker's static configuration is not visible if a
 * dynamic default overrides it.
 */
async function fallbacksOf(admin: Admin, { type, name }: ConfigResource): Promise<Settings> {
  if (name === '') return DEFAULTS;
  const broker = type === 'broker' ? '' : String((await admin.describeCluster()).brokers[0]?.id ?? '');
  const [described] = await admin.describeConfigs([{ type: 'broker', name: broker }]);
  return settingsOf(described?.entries ?? [], 'log.');
}

/** Whether a topic's value comes from a level that takes precedence over the resource. */
function isOverridden(source: ConfigEntry['source'] | undefined, { type, name }: ConfigResource): boolean {
  if (type === 'topic') return false;
  return source === 'DYNAMIC_TOPIC_CONFIG' || (name === '' && source === 'DYNAMIC_BROKER_CONFIG');
}

const itemsOf = (list: string): string[] => list.split(',').map((item) => item.trim());

function changedValue(current: string, { op = 'set', value = '' }: AlterConfigOp, fallback: string): string {
  if (op === 'delete') return fallback;
  if (op === 'append') return `${current},${value}`;
  if (op === 'subtract')
    return itemsOf(current)
      .filter((item) => !itemsOf(value).includes(item))
      .join();
  return value;
}

function limitsOf(settings: Settings) {
  const policy = itemsOf(settings['cleanup.policy']);
  const limit = (text: string): number => (policy.includes('delete') && Number(text) >= 0 ? Number(text) : Infinity);
  const isTrue = (key: Key): boolean => settings[key].trim().toLowerCase() === 'true';
  return {
    ms: limit(settings['retention.ms']),
    bytes: limit(settings['retention.bytes']),
    compacts: policy.includes('compact'),
    isTiered: isTrue('remote.storage.enable'),
    deletesRemote: !isTrue('remote.storage.enable') && isTrue('remote.log.delete.on.disable'),
  };
}

async function topicLosses(
  admin: Admin,
  topic: string,
  from: Settings,
  to: Settings,
  nowMs: number,
): Promise<string[]> {
  const [before, after] = [limitsOf(from), limitsOf(to)];
  const startsCompaction = after.compacts && !before.compacts;
  const dropsRemote = after.deletesRemote && !before.deletesRemote;
  if (after.ms >= before.ms && after.bytes >= before.bytes && !startsCompaction && !dropsRemote) return [];
  const { partitions = [] } = (await admin.describeTopics([topic]))[0] ?? {};
  const offsets = async (spec: 'earliest' | 'latest' | { readonly timestamp: number }): Promise<number[]> => {
    const found = await admin.listOffsets(
      partitions.map(({ partition }) => ({ topic, partition, spec })),
      LOOKUP_OPTIONS,
    );
    return found.map(({ offset }) => offset);
  };
  const [starts, ends] = await Promise.all([offsets('earliest'), offsets('latest')]);
  const recordsBefore = (cuts: readonly number[]): Promise<number> => {
    const ranges = partitions.map(({ partition }, at) => {
      // An offset of -1 means that no record is that new.
      const to = (cuts[at] ?? -1) < 0 ? ends[at] : cuts[at];
      return { topic, partition, offset: starts[at] ?? 0, to, includesAborted: true };
    });
    return totalRecords(admin, ranges, LOOKUP_OPTIONS);
  };
  if ((await recordsBefore(ends)) === 0) return [];
  const losses: string[] = [];
  if (after.ms < before.ms) {
    const expiring = await recordsBefore(await offsets({ timestamp: Math.max(0, nowMs + HORIZON_MS - after.ms) }));
    const age = describeDuration(after.ms);
    if (expiring > 0) losses.push(`${count(expiring, 'record')} of ${topic} within an hour (retention: ${age})`);
  }
  // The size of a tiered partition includes remote segments, which brokers' directories do not show.
  if (after.bytes < before.bytes && (before.isTiered || (await largestReplica(admin, topic)) > after.bytes)) {
    losses.push(`all but the newest ${formatBytes(after.bytes)} of each partition of ${topic}`);
  }
  if (startsCompaction) losses.push(`all but the latest record of each key in ${topic}`);
  if (dropsRemote) losses.push(`the records of ${topic} that are only in remote storage`);
  return losses;
}

/** Infinity if no broker reports a size. */
async function largestReplica(admin: Admin, topic: string): Promise<number> {
  const brokers = await admin.describeLogDirs({ ...LOOKUP_OPTIONS, topics: [topic] });
  const replicas = brokers.flatMap(({ logDirs }) => logDirs.flatMap((dir) => dir.replicas));
  return replicas.length === 0 ? Infinity : replicas.reduce((max, { sizeBytes }) => Math.max(max, sizeBytes), 0);
}
