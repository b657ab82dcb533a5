/**
 * Share group configuration. Kafka includes it in the group configuration, whereas the gRPC API keeps it separate and
 * replaces it as a whole.
 */
import { BarnabasError, errorFromProto, isShareReset, shareResetOf, shareResetToProto, v1 } from '@barnabas/protocol';
import type { ShareReset } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';

interface ShareKey {
  readonly field: keyof v1.ShareGroupSettings;
  readonly isText?: boolean;
  /** The names of the enum values, starting at 1. */
  readonly names?: readonly string[];
}

/** Kafka's keys, plus Barnabas keys for settings that Kafka lacks. */
const KEYS: ReadonlyMap<string, ShareKey> = new Map([
  ['share.delivery.count.limit', { field: 'deliveryCountLimit' }],
  ['share.record.lock.duration.ms', { field: 'recordLockDurationMs' }],
  ['share.auto.offset.reset', { field: 'autoOffsetReset' }],
  ['share.isolation.level', { field: 'isolationLevel', names: ['read_uncommitted', 'read_committed'] }],
  ['share.partition.max.record.locks', { field: 'partitionMaxRecordLocks' }],
  ['errors.deadletterqueue.topic.name', { field: 'deadLetterTopic', isText: true }],
  ['barnabas.share.order', { field: 'order', names: ['key', 'none'] }],
  ['barnabas.share.retry.backoff.ms', { field: 'retryBackoffMs' }],
  ['barnabas.share.retry.backoff.max.ms', { field: 'retryBackoffMaxMs' }],
]);

export const isShareKey = (key: string): boolean => KEYS.has(key);

/** A share group's effective configuration, by key; empty if the group does not exist. */
export async function shareSettingsOf(
  channel: Channel,
  groupId: string,
): Promise<readonly { readonly key: string; readonly value: string; readonly isSet: boolean }[]> {
  const { config, settings } = (await describeShareGroup(channel, groupId).catch(() => undefined)) ?? {};
  return [...KEYS].flatMap(([key, known]) => {
    const set = config && textOf(config, known);
    const value = set ?? (settings && textOf(settings, known));
    return value === undefined ? [] : { key, value, isSet: set !== undefined };
  });
}

/** Undefined if these settings do not set the key. */
function textOf(settings: v1.ShareGroupSettings, { field, names }: ShareKey): string | undefined {
  const value = field === 'autoOffsetReset' ? shareResetOf(settings) : settings[field];
  // For the backoff, 0 is a valid value.
  const isSet = field === 'retryBackoffMs' ? value !== undefined : Boolean(value);
  return isSet ? (names?.[Number(value) - 1] ?? String(value)) : undefined;
}

/** Throws INVALID_CONFIG for an invalid value. */
export async function alterShareSettings(
  channel: Channel,
  groupId: string,
  { ops, validateOnly }: { readonly ops: readonly v1.AlterConfigOp[]; readonly validateOnly: boolean },
): Promise<void> {
  let config = (await describeShareGroup(channel, groupId))?.config ?? v1.ShareGroupSettings.create();
  for (const { key, type, value } of ops) {
    const match = KEYS.get(key);
    if (match === undefined) continue;
    const isSet = type === v1.AlterConfigOpType.SET;
    const defaults = v1.ShareGroupSettings.create();
    if (match.field !== 'autoOffsetReset') {
      config = { ...config, [match.field]: isSet ? valueOf(key, match, value) : defaults[match.field] };
    } else if (isSet && !isShareReset(value)) {
      throw new BarnabasError(
        'INVALID_CONFIG',
        `${key} must be earliest, latest or by_duration:PnDTnHnMnS, not ${value}`,
      );
    } else {
      const { autoOffsetReset, autoOffsetResetDurationMs } = isSet ? shareResetToProto(value as ShareReset) : defaults;
      config = { ...config, autoOffsetReset, autoOffsetResetDurationMs };
    }
  }
  if (validateOnly) return;
  // The coordinator keeps these if they are absent. Sending them back could undo a concurrent change.
  config = { ...config, paused: undefined, maxRecordsPerSecond: undefined, filter: undefined };
  const { error } = await channel.client(v1.ShareServiceDefinition).alterShareGroupConfig({ groupId, config });
  if (error !== undefined) throw errorFromProto(error);
}

function valueOf(key: string, { isText, names }: ShareKey, value: string): string | number {
  if (isText === true) return value;
  const number = names === undefined ? Number(value) : names.indexOf(value) + 1;
  if (Number.isInteger(number) && value !== '' && (names === undefined || number > 0)) return number;
  throw new BarnabasError('INVALID_CONFIG', `${key} must be ${names?.join(' or ') ?? 'an integer'}, not ${value}`);
}

async function describeShareGroup(channel: Channel, groupId: string): Promise<v1.DescribedShareGroup | undefined> {
  const { groups } = await channel.client(v1.ShareServiceDefinition).describeShareGroups({ groupIds: [groupId] });
  const { error } = groups[0] ?? {};
  if (error !== undefined && error.code !== v1.ErrorCode.GROUP_ID_NOT_FOUND) throw errorFromProto(error);
  return groups[0];
}
