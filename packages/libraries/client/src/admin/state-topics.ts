/** A topic that holds the only copy of some state must not expire records, whoever created or altered it. */
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { Admin } from './admin.js';

export interface StateTopicOptions {
  /** Accepts a topic that is compacted and also has a retention limit. */
  readonly allowsExpiryIfCompacted?: boolean;
  /** Reports a retention limit instead of removing it. */
  readonly onlyWarns?: boolean;
  readonly warn: (message: string, action: string) => void;
}

const LIMITS = ['retention.ms', 'retention.bytes'];

/**
 * Removes the retention limits of an existing topic whose cleanup.policy is not `compact`. It does not enable
 * compaction, which would delete records if the topic was named by mistake. Rejects with INVALID_CONFIG if the topic
 * expires records and cannot be altered.
 */
export async function preventExpiry(
  admin: Pick<Admin, 'describeConfigs' | 'incrementalAlterConfigs'>,
  topic: string,
  { allowsExpiryIfCompacted = false, onlyWarns = false, warn }: StateTopicOptions,
): Promise<void> {
  const resource = { type: 'topic', name: topic } as const;
  const described = await admin
    .describeConfigs([resource], { keys: ['cleanup.policy', ...LIMITS] })
    .catch(toBarnabasError);
  if (described instanceof BarnabasError) {
    const action = 'check that its cleanup.policy is compact, or grant DescribeConfigs on it';
    return warn(`Cannot check whether topic ${topic} keeps its records: ${described.message}`, action);
  }
  const values = new Map(described[0]?.entries.map(({ key, value }) => [key, value]));
  const policy = values.get('cleanup.policy') ?? '';
  if (!policy.includes('delete') || (allowsExpiryIfCompacted && policy.includes('compact'))) return;
  const limits = LIMITS.filter((key) => Number(values.get(key)) >= 0);
  const problem = `Topic ${topic} stores state, but its cleanup.policy is ${policy}`;
  const action = 'set its cleanup.policy to compact';
  if (onlyWarns) return limits.length === 0 ? undefined : warn(`${problem}, so retention deletes that state`, action);
  if (limits.length === 0) return warn(`${problem}, so it grows without limit`, action);
  try {
    await admin.incrementalAlterConfigs([{ resource, ops: limits.map((key) => ({ key, value: '-1' })) }]);
  } catch (error) {
    const text = `${problem}, so retention would delete that state. Set its cleanup.policy to compact. Removing its retention limits failed: ${toBarnabasError(error).message}`;
    throw new BarnabasError('INVALID_CONFIG', text, { topic }, { cause: error });
  }
  warn(`${problem}; set ${limits.join(' and ')} to -1, so that retention deletes no more of it`, action);
}
