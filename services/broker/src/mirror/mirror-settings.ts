/** Decides which settings a mirror takes from its source. Pure. Protocol: docs/protocols/mirroring.md, section 5. */
import type { TopicConfig } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';

/** One effective setting of the source topic. */
interface SourceSetting {
  readonly key: string;
  readonly value: string;
  readonly source: string;
}

export interface SettingRules {
  /** Whether the link keeps this key equal to the source's. */
  readonly isCopied: (key: string) => boolean;
  /** The configuration of a topic in this cluster that sets no key. */
  readonly defaults: TopicConfig;
}

/** Settings that refer to one cluster's brokers, and are therefore not copied. */
const CLUSTER_SPECIFIC = new Set(['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']);

const isLower = (local: string, source: string): boolean =>
  Number(local) >= 0 && (Number(source) < 0 || Number(local) < Number(source));

/** The keys that decide which records can be read, and whether the local value keeps fewer than the source's. */
const KEEPS_LESS = new Map<string, (local: string, source: string) => boolean>([
  ['cleanup.policy', (local, source) => local.split(',').some((policy) => !source.includes(policy))],
  ['retention.ms', isLower],
  ['retention.bytes', isLower],
  ['delete.retention.ms', isLower],
  ['min.compaction.lag.ms', isLower],
  ['key.index.enable', (local, source) => local === 'false' && source === 'true'],
]);

/** A mirror does not run without these keys, and no other rejected key holds them up. */
export const isEssential = (key: string): boolean => KEEPS_LESS.has(key);

/** The source's own settings, and those of its cluster's defaults that keep more than this cluster's. */
export function copiedSettings(source: readonly SourceSetting[], rules: SettingRules): Map<string, string> {
  const isWanted = (setting: SourceSetting): boolean =>
    setting.source === 'DYNAMIC_TOPIC_CONFIG' || defaultKeepsLess(setting, rules);
  const copied = source.filter((one) => rules.isCopied(one.key) && !CLUSTER_SPECIFIC.has(one.key) && isWanted(one));
  return new Map(copied.map(({ key, value }) => [key, value]));
}

/** Even if the link does not copy those keys, a new mirror keeps forever what its source keeps forever. */
export function initialSettings(source: readonly SourceSetting[], rules: SettingRules): Map<string, string> {
  const isForever = ({ key, value }: SourceSetting): boolean =>
    (key === 'cleanup.policy' && value === 'compact') || (key === 'retention.ms' && value === '-1');
  const forever = source.filter((setting) => isForever(setting) && defaultKeepsLess(setting, rules));
  return new Map([...forever.map(({ key, value }) => [key, value] as const), ...copiedSettings(source, rules)]);
}

export function settingChanges(
  wanted: ReadonlyMap<string, string>,
  set: ReadonlyMap<string, string>,
  { isCopied }: SettingRules,
): v1.AlterConfigOp[] {
  const keys = [...new Set([...wanted.keys(), ...set.keys()])];
  return keys
    .filter((key) => isCopied(key) && !CLUSTER_SPECIFIC.has(key) && wanted.get(key) !== set.get(key))
    .map((key) => ({
      key,
      value: wanted.get(key) ?? '',
      type: wanted.has(key) ? v1.AlterConfigOpType.SET : v1.AlterConfigOpType.DELETE,
    }));
}

function defaultKeepsLess({ key, value }: SourceSetting, { defaults }: SettingRules): boolean {
  return KEEPS_LESS.get(key)?.(String(defaults[key as keyof TopicConfig]), value) === true;
}
