/**
 * Group configuration. It uses Kafka's keys, plus Barnabas keys for features that Kafka lacks. Keys that start with
 * `consumer.` or `streams.` apply to groups of that type. All other keys apply to share groups, where they override the
 * values that consumers request.
 */
import type { AlterConfigOp, RecordFilter } from '@barnabas/client';
import { groupConfig } from '@barnabas/metadata';
import { BarnabasError, isShareReset } from '@barnabas/protocol';
import {
  formatShareSetting,
  NO_SHARE_CONTROLS,
  parseShareFilter,
  SHARE_FILTER_SYNTAX,
  SHARE_GROUP_FIELDS as FIELDS,
} from '@barnabas/state/share-groups';
import { humanValue } from '@barnabas/common/text';
import type { CommandContext } from '../../context/command-context.js';
import { UsageError } from '../../terminal/errors.js';

type Key = keyof typeof FIELDS;
const KEYS = Object.keys(FIELDS) as Key[];
const CHOICES: Partial<Record<Key, readonly string[]>> = {
  'share.isolation.level': ['read_committed', 'read_uncommitted'],
  'barnabas.share.order': ['key', 'none'],
  'barnabas.share.paused': ['true', 'false'],
};
const REMOVED: Readonly<Record<string, unknown>> = NO_SHARE_CONTROLS;

export async function describeGroup(
  context: CommandContext,
  groupId: string,
  { all, keys }: { readonly all: boolean; readonly keys: readonly string[] },
): Promise<undefined> {
  for (const key of keys) if (!isForConsumers(key)) keyOf(key);
  const [group, described] = await context.withClient(async (client) => {
    const admin = client.admin();
    return Promise.all([
      firstIfExists(admin.shareGroups().describe([groupId])),
      admin.describeConfigs([{ type: 'group', name: groupId }]),
    ]);
  });
  const consumerEntries = (described[0]?.entries ?? []).map(({ key, value, source }) => {
    return { key, value, isSet: source === 'DYNAMIC_GROUP_CONFIG' };
  });
  const shareEntries = KEYS.flatMap((key) => {
    const isSet = group?.config[FIELDS[key]] !== undefined;
    if (group === undefined) return [];
    return [{ key: key as string, value: formatShareSetting({ ...NO_SHARE_CONTROLS, ...group }[FIELDS[key]]), isSet }];
  });
  // Consumer group keys do not apply to a share group, and vice versa.
  const groupEntries =
    group === undefined ? consumerEntries : [...shareEntries, ...consumerEntries.filter(({ isSet }) => isSet)];
  const entries = groupEntries.filter(({ key, isSet }) => (keys.length > 0 ? keys.includes(key) : all || isSet));
  if (context.json) context.output.json({ group: groupId, entries });
  else if (entries.length === 0) {
    context.note(`group ${groupId} has no overrides; use --all to show the defaults`);
  } else {
    const rows = entries.map(({ key, value, isSet }) => [
      key,
      value,
      isSet ? 'group' : 'consumers or default',
      (context.terminal.stdoutIsTerminal && humanValue(key, value)) || '',
    ]);
    context.output.table(['key', 'value', 'source', ''], rows);
  }
  return undefined;
}

export async function alterGroup(
  context: CommandContext,
  groupId: string,
  operations: readonly AlterConfigOp[],
): Promise<void> {
  const ops = operations.filter(({ key }) => isForConsumers(key));
  if (ops.length > 0 && ops.length < operations.length) {
    throw new UsageError(
      'Consumer group keys and share group keys cannot be altered together, because a group has only one type',
    );
  }
  if (ops.length > 0) {
    const resource = { type: 'group' as const, name: groupId };
    await context.withClient((client) => client.admin().incrementalAlterConfigs([{ resource, ops }]));
    return;
  }
  const changes = operations.map(({ key: name, op, value = '' }) => {
    const key = keyOf(name);
    if (op !== 'set' && op !== 'delete') throw new UsageError(`${key} is not a list. Use --set.`);
    return { field: FIELDS[key], value: op === 'delete' ? REMOVED[FIELDS[key]] : valueOf(key, value) };
  });
  await context.withClient(async (client) => {
    const groups = client.admin().shareGroups();
    const before = await firstIfExists(groups.describe([groupId]));
    const config: Record<string, unknown> = { ...before?.config };
    // The coordinator keeps these if they are absent. Sending them back could undo a concurrent change.
    for (const field of Object.keys(REMOVED)) delete config[field];
    for (const { field, value } of changes) {
      if (value === undefined) delete config[field];
      else config[field] = value;
    }
    await groups.alterConfig(groupId, config);
  });
}

/** Returns undefined if the share group does not exist. */
async function firstIfExists<T>(described: Promise<readonly T[]>): Promise<T | undefined> {
  try {
    return (await described)[0];
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'GROUP_ID_NOT_FOUND') return undefined;
    throw error;
  }
}

const isForConsumers = (key: string): boolean => /^(consumer|streams)\./.test(key);

function keyOf(name: string): Key {
  const key = KEYS.find((candidate) => candidate === name);
  if (key === undefined)
    throw new UsageError(
      `Unknown group configuration key ${name}. Valid keys: ${[...groupConfig.names, ...KEYS].join(', ')}.`,
    );
  return key;
}

function valueOf(key: Key, value: string): string | number | boolean | RecordFilter {
  if (key === 'barnabas.share.filter') {
    const filter = parseShareFilter(value);
    if (filter !== undefined) return filter;
    throw new UsageError(`${key} must be ${SHARE_FILTER_SYNTAX}, not ${value}`);
  }
  if (key === 'barnabas.share.max.records.per.second') {
    if (/^\d*\.?\d+$/.test(value) && Number(value) > 0) return Number(value);
    throw new UsageError(`${key} must be a positive number, not ${value}. Delete the key to remove the limit.`);
  }
  if (key === 'errors.deadletterqueue.topic.name') return value;
  if (key === 'share.auto.offset.reset') {
    if (isShareReset(value)) return value;
    throw new UsageError(`${key} must be earliest, latest or a duration such as by_duration:PT1H, not ${value}`);
  }
  const choices = CHOICES[key];
  if (choices !== undefined) {
    if (!choices.includes(value)) throw new UsageError(`${key} must be ${choices.join(' or ')}, not ${value}`);
    return key === 'barnabas.share.paused' ? value === 'true' : value;
  }
  // Zero is a valid backoff. For all other keys, it would select the default.
  const min = key === 'barnabas.share.retry.backoff.ms' ? 0 : 1;
  if (!/^\d{1,10}$/.test(value) || Number(value) < min) {
    throw new UsageError(`${key} must be an integer of at least ${min}, not ${value}`);
  }
  return Number(value);
}
