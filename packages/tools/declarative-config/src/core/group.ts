/** Consumer groups, share groups and links to other clusters. Only their configuration is declared. */
import type { RecordFilter, ShareGroupConfig } from '@barnabas/client';
import { boolean, custom, defineConfig, double, enumeration, integer, key, string } from '@barnabas/common/config';
import { groupConfig, mirrorConfig } from '@barnabas/metadata';
import { isShareReset, shareResetOf, shareResetToProto } from '@barnabas/protocol';
import type { ShareReset } from '@barnabas/protocol';
import { settingsAsTexts } from './check-fields.js';
import type { Values } from './check-fields.js';
import { plan, planSettings, settingsStep } from './plan.js';
import type { Plan, Texts } from './plan.js';
import {
  formatShareSetting,
  NO_SHARE_CONTROLS,
  parseShareFilter,
  SHARE_FILTER_SYNTAX,
  SHARE_GROUP_FIELDS,
} from './share-group-fields.js';

/** Normalized, so that one hour and 60 minutes compare equal. */
const beginning = custom<ShareReset>({
  allowed: 'earliest, latest, or a duration such as by_duration:PT1H',
  read: (text) => (isShareReset(text) ? shareResetOf(shareResetToProto(text)) : undefined),
  write: (reset) => reset,
});

const filter = custom<RecordFilter>({
  allowed: SHARE_FILTER_SYNTAX,
  read: parseShareFilter,
  write: formatShareSetting,
});

const PAUSED = 'barnabas.share.paused';

/** Kafka's share group keys, plus keys for features that Kafka lacks. */
export const shareGroupConfig = defineConfig({
  'share.delivery.count.limit': key(integer({ min: 1 }), {
    default: null,
    doc: 'Maximum number of delivery attempts for a record.',
  }),
  'share.record.lock.duration.ms': key(integer({ min: 1 }), {
    default: null,
    doc: 'How long a consumer may hold a record before it is redelivered.',
  }),
  'share.auto.offset.reset': key(beginning, {
    default: null,
    doc: 'Where the group starts in partitions for which it has no offset.',
  }),
  'share.isolation.level': key(enumeration(['read_committed', 'read_uncommitted']), {
    default: null,
    doc: 'Whether records of open and aborted transactions are also delivered. By default they are not.',
  }),
  'share.partition.max.record.locks': key(integer({ min: 1 }), {
    default: null,
    doc: 'Maximum number of unacknowledged records per partition in the group.',
  }),
  'errors.deadletterqueue.topic.name': key(string({ minLength: 1 }), {
    default: null,
    doc: 'Dead-letter topic for records that are rejected, exceed the delivery limit or expire.',
  }),
  'barnabas.share.order': key(enumeration(['key', 'none']), {
    default: null,
    doc: 'Whether records with the same key are delivered one at a time, in order.',
  }),
  'barnabas.share.retry.backoff.ms': key(integer({ min: 0 }), {
    default: null,
    doc: 'Delay before the first redelivery of a released record.',
  }),
  'barnabas.share.retry.backoff.max.ms': key(integer({ min: 1 }), {
    default: null,
    doc: 'Maximum redelivery delay. The delay grows with each attempt.',
  }),
  [PAUSED]: key(boolean(), {
    default: null,
    doc: 'Whether deliveries are paused. If this key is not listed, a pause by an operator remains in effect.',
  }),
  'barnabas.share.max.records.per.second': key(double({ min: 0.001 }), {
    default: null,
    doc: "Maximum deliveries per second, across all of the group's consumers.",
  }),
  'barnabas.share.filter': key(filter, {
    default: null,
    doc: 'Only matching records are delivered. The group counts the others as finished.',
  }),
});

export interface GroupSpec {
  readonly config: Values;
}

export interface GroupConfigState {
  readonly consumerConfig: Texts;
  readonly shareConfig: ShareGroupConfig;
}

export function planGroup(
  name: string,
  { config }: GroupSpec,
  { consumerConfig, shareConfig }: GroupConfigState,
): Plan {
  const isForConsumers = ([given]: readonly [string, unknown]) => groupConfig.names.has(given);
  const all = Object.entries(config);
  const wanted = {
    consumerConfig: settingsAsTexts(groupConfig, Object.fromEntries(all.filter(isForConsumers))),
    shareConfig: settingsAsTexts(shareGroupConfig, Object.fromEntries(all.filter((entry) => !isForConsumers(entry)))),
  };
  const shares = Object.fromEntries(
    Object.entries(SHARE_GROUP_FIELDS).flatMap(([given, field]) =>
      shareConfig[field] === undefined ? [] : [[given, formatShareSetting(shareConfig[field])]],
    ),
  );
  const exists = Object.keys(consumerConfig).length + Object.keys(shares).length > 0;
  if (Object.keys(wanted.consumerConfig).length > 0 && Object.keys(wanted.shareConfig).length > 0) {
    const blockers = ['spec.config mixes consumer group keys and share group keys, but a group has only one type'];
    return plan(exists, { blockers });
  }
  const resource = { type: 'group' as const, name };
  const steps = [
    ...settingsStep(resource, { wanted: wanted.consumerConfig, actual: consumerConfig }),
    // The API replaces all of them at once.
    ...settingsStep(resource, {
      wanted: wanted.shareConfig,
      actual: { [PAUSED]: 'false', ...shares },
      preserved: [PAUSED],
    }).map(({ change }) => ({
      do: 'alterShareGroup' as const,
      group: name,
      config: { ...removedControls(shareConfig), ...shareConfigOf(wanted.shareConfig) },
      change,
    })),
  ];
  return plan(exists, { steps });
}

function removedControls({ maxRecordsPerSecond, filter: current }: ShareGroupConfig): ShareGroupConfig {
  return {
    ...(maxRecordsPerSecond !== undefined && { maxRecordsPerSecond: NO_SHARE_CONTROLS.maxRecordsPerSecond }),
    ...(current !== undefined && { filter: NO_SHARE_CONTROLS.filter }),
  };
}

function shareConfigOf(texts: Texts): ShareGroupConfig {
  const read = shareGroupConfig.parsePartial(texts) as Values;
  const fields = Object.entries(SHARE_GROUP_FIELDS).flatMap(([given, field]) =>
    read[given] === undefined ? [] : [[field, read[given]] as const],
  );
  return Object.fromEntries(fields);
}

export interface MirrorSpec {
  readonly config: Values;
}

export function planMirror(name: string, { config }: MirrorSpec, actual: Texts): Plan {
  return planSettings({ type: 'mirror', name }, settingsAsTexts(mirrorConfig, config), actual);
}
