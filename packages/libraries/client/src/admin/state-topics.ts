/**
 * A topic that holds the only copy of some state must not delete records that its owner needs, whoever created or
 * altered it. Owners call `preventExpiry` at startup, and `watchStateTopics` while they run. The brokers themselves
 * apply this rule to `_sql` and `_schemas` (effective-config.ts).
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Admin } from './admin.js';

type ConfigAdmin = Pick<Admin, 'describeConfigs' | 'incrementalAlterConfigs'>;
type Configs = Readonly<Record<string, string | undefined>>;
/** A topic's effective settings, and the keys that it sets itself. */
type Settings = { readonly values: Configs; readonly ownKeys: readonly string[] };
type Warn = (message: string, action: string) => void;

/** What the owner of a topic needs. */
export interface StateTopicNeeds {
  /** The configuration with which the owner would create the topic. Default: `cleanup.policy=compact`. */
  readonly configs?: Configs | undefined;
  /** Accepts a topic that should be only compacted, and also has a retention limit. */
  readonly allowsExpiryIfCompacted?: boolean;
  /** Reports a retention limit instead of removing it. */
  readonly onlyWarns?: boolean;
  /** Leaves a topic alone that sets one of the limits itself, instead of inheriting it from the cluster. */
  readonly keepsOwnLimits?: boolean;
}

export interface StateTopicOptions extends StateTopicNeeds {
  readonly warn: Warn;
}

/** A topic that stores state, and what its owner needs. */
export interface StateTopic extends StateTopicNeeds {
  /** The topic's name. */
  readonly name: string;
}

interface Defect {
  readonly problem: string;
  readonly action: string;
  /** The settings that stop the deletion. If there are none, the topic deletes nothing, but is not compacted. */
  readonly repairs: readonly { readonly key: string; readonly value: string }[];
}

const NO_SETTINGS: Settings = { values: {}, ownKeys: [] };
const POLICY = 'cleanup.policy';
const LIMITS = ['retention.ms', 'retention.bytes'];
/** Much shorter than the default of log.retention.check.interval.ms, so that a repair usually precedes any deletion. */
const CHECK_INTERVAL_MS = 5_000;

/**
 * Raises or removes the retention limits of an existing topic that would delete its owner's state. It does not enable
 * compaction, which would delete records if the topic was named by mistake. Rejects with INVALID_CONFIG if the topic
 * expires records and cannot be altered.
 */
export async function preventExpiry(admin: ConfigAdmin, topic: string, options: StateTopicOptions): Promise<void> {
  const described = await describe(admin, [topic]).catch(toBarnabasError);
  if (described instanceof BarnabasError) {
    const action = `check that its cleanup.policy is ${options.configs?.[POLICY] ?? 'compact'}, or grant DescribeConfigs on it`;
    return options.warn(`Cannot check whether topic ${topic} keeps its records: ${described.message}`, action);
  }
  const defect = defectOf({ ...options, name: topic }, described[0] ?? NO_SETTINGS);
  if (defect !== undefined) await repair(admin, { ...options, name: topic }, defect, options.warn);
}

/**
 * Repeats `preventExpiry` periodically for topics that are altered while their owner runs, until it is cancelled. A
 * defect that cannot be repaired is reported once. A topic whose configuration the owner may not read is dropped.
 */
export function watchStateTopics(admin: ConfigAdmin, timers: Timers, topics: readonly StateTopic[], warn: Warn): Timer {
  const watched = new Set(topics);
  const reported = new Map<string, string>();
  let timer: Timer | undefined;
  const report: Warn = (message, action) => watched.size > 0 && warn(message, action);

  const handle = async (topic: StateTopic, actual: Settings): Promise<void> => {
    const defect = defectOf(topic, actual);
    if (defect === undefined) return void reported.delete(topic.name);
    const state = JSON.stringify(actual);
    if (reported.get(topic.name) === state) return;
    try {
      await repair(admin, topic, defect, report);
      if (defect.repairs.length > 0 && topic.onlyWarns !== true) return;
    } catch (thrown) {
      const { message, cause } = toBarnabasError(thrown);
      if (toBarnabasError(cause).retriable) return;
      report(message, defect.action);
    }
    reported.set(topic.name, state);
  };
  const check = async (some: readonly StateTopic[]): Promise<void> => {
    const names = some.map(({ name }) => name);
    const described = await describe(admin, names).catch(toBarnabasError);
    if (!(described instanceof BarnabasError)) {
      for (const [index, topic] of some.entries()) await handle(topic, described[index] ?? NO_SETTINGS);
    } else if (some.length > 1 && isAboutTopic(described)) {
      for (const topic of some) await check([topic]);
    } else if (described.errorName === 'TOPIC_AUTHORIZATION_FAILED') {
      for (const topic of some) watched.delete(topic);
    }
  };
  const schedule = (): void => {
    if (watched.size > 0) timer = timers.after(CHECK_INTERVAL_MS, () => void check([...watched]).then(schedule));
  };
  schedule();
  return {
    cancel: () => {
      watched.clear();
      timer?.cancel();
    },
  };
}

const isAboutTopic = ({ errorName }: BarnabasError): boolean =>
  errorName === 'TOPIC_AUTHORIZATION_FAILED' || errorName === 'UNKNOWN_TOPIC_OR_PARTITION';

async function describe(admin: ConfigAdmin, topics: readonly string[]): Promise<readonly Settings[]> {
  const resources = topics.map((name) => ({ type: 'topic', name }) as const);
  const described = await admin.describeConfigs(resources, { keys: [POLICY, ...LIMITS] });
  return described.map(({ entries }) => ({
    values: Object.fromEntries(entries.map(({ key, value }) => [key, value])),
    ownKeys: entries.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG').map(({ key }) => key),
  }));
}

function defectOf(topic: StateTopic, { values: actual, ownKeys }: Settings): Defect | undefined {
  const { name, configs = {}, allowsExpiryIfCompacted, keepsOwnLimits } = topic;
  const [policy, needed] = [actual[POLICY] ?? '', configs[POLICY] ?? 'compact'];
  // An owner that chooses deletion without a limit accepts the cluster's.
  if (needed !== 'compact' && configs['retention.ms'] === undefined) return undefined;
  const problem = `Topic ${name} stores state, but its cleanup.policy is ${policy}`;
  const neededLimit = (key: string): number => (needed === 'compact' ? -1 : Number(configs[key] ?? -1));
  const tooLow = LIMITS.filter((key) => {
    const limit = Number(actual[key]);
    return limit >= 0 && (neededLimit(key) < 0 || limit < neededLimit(key));
  });
  if (keepsOwnLimits === true && tooLow.some((key) => ownKeys.includes(key))) return undefined;
  const repairs = tooLow.map((key) => ({ key, value: String(neededLimit(key)) }));
  if (needed === 'compact') {
    if (!policy.includes('delete') || (allowsExpiryIfCompacted === true && policy.includes('compact')))
      return undefined;
    return { problem, action: 'set its cleanup.policy to compact', repairs };
  }
  // The owner needs every record until it deletes them itself, so compaction would lose some.
  if (needed === 'delete' && neededLimit('retention.ms') < 0 && policy.includes('compact')) {
    const all = [{ key: POLICY, value: needed }, ...repairs];
    return { problem, action: `set its ${settingsOf(all)}`, repairs: all };
  }
  if (!policy.includes('delete') || repairs.length === 0) return undefined;
  const limits = tooLow.map((key) => `${key} is ${actual[key]}`).join(' and ');
  return {
    problem: `Topic ${name} stores state, but its ${limits}`,
    action: `set its ${settingsOf(repairs)}`,
    repairs,
  };
}

async function repair(admin: ConfigAdmin, topic: StateTopic, defect: Defect, warn: Warn): Promise<void> {
  const { problem, action, repairs } = defect;
  if (topic.onlyWarns === true) {
    return repairs.length === 0 ? undefined : warn(`${problem}, so retention deletes that state`, action);
  }
  if (repairs.length === 0) return warn(`${problem}, so it grows without limit`, action);
  try {
    await admin.incrementalAlterConfigs([{ resource: { type: 'topic', name: topic.name }, ops: repairs }]);
  } catch (error) {
    const text = `${problem}, so the cluster would delete that state. S${action.slice(1)}. Altering it failed: ${toBarnabasError(error).message}`;
    throw new BarnabasError('INVALID_CONFIG', text, { topic: topic.name }, { cause: error });
  }
  const isPolicyRight = (topic.configs?.[POLICY] ?? 'compact') !== 'compact';
  warn(
    `${problem}; set ${settingsOf(repairs)}, so that no more of it is deleted`,
    isPolicyRight ? 'do not change the retention or the cleanup.policy of this topic' : action,
  );
}

const settingsOf = (settings: Defect['repairs']): string =>
  settings.map(({ key, value }) => `${key} to ${value}`).join(' and ');
