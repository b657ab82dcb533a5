/**
 * Validates a client's subscription before it takes effect, and fills in defaults.
 *
 * Throws INVALID_GROUP_ID, INVALID_TOPIC_EXCEPTION or INVALID_REQUEST. The coordinator checks the rest: that the
 * pattern compiles, that the assignor exists, and that the client may read the topics.
 */
import { topicNameProblem } from '@barnabas/metadata';
import { BarnabasError, checkFilter, checkMaxRecordBytes, v1 } from '@barnabas/protocol';
import type { MembershipOptions, ResumedMember } from '@barnabas/client/internals';
import type { SubscriptionSettings } from './core/index.js';

const MAX_ID_LENGTH = 255;
const MAX_TOPICS = 10_000;
const MAX_PATTERN_LENGTH = 1_000;
const MAX_RESUMED = 100_000;
/** Kafka's defaults of max.poll.interval.ms and auto.commit.interval.ms. */
const MAX_POLL_INTERVAL_MS = 300_000;
const AUTO_COMMIT_INTERVAL_MS = 5_000;
const ONLY_THE_CLIENT_COMMITS = -1;
/** The offset in `assigned` for a partition that has no position yet. */
const NO_OFFSET = -1;
const BY_ACK_CREDIT = { records: 5_000, bytes: 8 * 1024 * 1024 };
const NO_CREDIT = { records: 0, bytes: 0 };

const CHOICES = {
  delivery: v1.DeliveryMode,
  creditMode: v1.CreditMode,
  isolationLevel: v1.IsolationLevel,
  autoOffsetReset: v1.AutoOffsetReset,
} as const;
type Choice = keyof typeof CHOICES;

export interface CheckedStart {
  readonly membership: Omit<MembershipOptions, 'clientHost'>;
  readonly settings: SubscriptionSettings;
  readonly isolationLevel: v1.IsolationLevel;
  readonly rackId: string;
  readonly filter?: v1.RecordFilter | undefined;
  readonly maxRecordBytes?: number | undefined;
}

/** `topicIdOf` returns a topic name's current id, or empty if unknown. It is used for positions without an id. */
export function checkStart(start: v1.SubscribeStart, topicIdOf: (topic: string) => string): CheckedStart {
  const { groupId, topics, pattern, instanceId, rackId, clientId, assignor, memberId = '', incarnation = 0 } = start;
  if (groupId.length < 1 || groupId.length > MAX_ID_LENGTH) {
    throw new BarnabasError('INVALID_GROUP_ID', `group_id must have 1 to ${MAX_ID_LENGTH} characters`, {
      length: groupId.length,
    });
  }
  for (const [name, value] of Object.entries({ instanceId, rackId, clientId, assignor, memberId })) {
    if (value.length > MAX_ID_LENGTH) throw invalid(`${snakeCase(name)} must have at most ${MAX_ID_LENGTH} characters`);
  }
  checkSubscription(topics, pattern);
  for (const [field, values] of Object.entries(CHOICES)) checkChoice(field, values, start[field as Choice]);
  const { maxPollIntervalMs, autoCommitIntervalMs } = start;
  if (maxPollIntervalMs < 0)
    throw invalid('max_poll_interval_ms must not be negative. Use 0 for the default of 300,000.');
  if (autoCommitIntervalMs < ONLY_THE_CLIENT_COMMITS) {
    throw invalid(
      'auto_commit_interval_ms must be a duration, 0 for the default of 5,000, or -1 to commit only with SubscribeCommit',
    );
  }
  if (incarnation < 0)
    throw invalid(`Invalid incarnation ${incarnation}. Use 1 for the first stream, and add 1 for each later stream.`);
  const resume = start.resume && resumeOf(start.resume, topicIdOf);
  const settings = {
    ...settingsOf(start),
    resumed: resume?.owned ?? [],
    maxPollIntervalMs: maxPollIntervalMs || MAX_POLL_INTERVAL_MS,
  };
  const membership = {
    groupId,
    topics,
    pattern,
    instanceId,
    rackId,
    clientId,
    assignor,
    rebalanceTimeoutMs: settings.maxPollIntervalMs,
    isResumable: true,
    ...(resume && { resume }),
    ...(memberId !== '' && { joinAs: { memberId, incarnation: incarnation || 1 } }),
  };
  const { isolationLevel, filter } = start;
  if (filter !== undefined) checkFilter(filter);
  return {
    membership,
    settings,
    isolationLevel,
    rackId,
    filter,
    maxRecordBytes: checkMaxRecordBytes(start.maxRecordBytes),
  };
}

/** Also called when the client changes its subscription. */
export function checkSubscription(topics: readonly string[], pattern: string): void {
  if (topics.length === 0 && pattern === '') {
    throw invalid('A subscription requires at least one topic or a pattern');
  }
  if (topics.length > MAX_TOPICS)
    throw invalid(`A subscription may name at most ${MAX_TOPICS} topics. Use a pattern to match more.`);
  if (pattern.length > MAX_PATTERN_LENGTH)
    throw invalid(`A pattern must have at most ${MAX_PATTERN_LENGTH} characters`);
  for (const topic of topics) {
    const problem = topicNameProblem(topic);
    if (problem !== undefined) throw new BarnabasError('INVALID_TOPIC_EXCEPTION', problem);
  }
}

/** Rejects enum values that this node does not know, so that a newer client learns that they are unsupported. */
function checkChoice(field: string, values: Readonly<Record<string, string | number>>, value: number): void {
  if (typeof values[value] === 'string') return;
  const known = Object.entries(values).flatMap(([name, one]) => (typeof one === 'number' ? `${name} (${one})` : []));
  throw invalid(`Unknown ${snakeCase(field)} ${value}: expected one of ${known.join(', ')}`);
}

function settingsOf(start: v1.SubscribeStart): Omit<SubscriptionSettings, 'maxPollIntervalMs' | 'resumed'> {
  const { autoCommitIntervalMs } = start;
  const creditMode = start.creditMode === v1.CreditMode.EXPLICIT ? 'explicit' : 'by-ack';
  return {
    delivery: start.delivery === v1.DeliveryMode.AT_MOST_ONCE ? 'at-most-once' : 'at-least-once',
    creditMode,
    credit: creditOf(start, creditMode),
    autoCommitIntervalMs:
      autoCommitIntervalMs === ONLY_THE_CLIENT_COMMITS ? undefined : autoCommitIntervalMs || AUTO_COMMIT_INTERVAL_MS,
    autoOffsetReset: resetOf(start.autoOffsetReset),
  };
}

function creditOf({ credit }: v1.SubscribeStart, creditMode: SubscriptionSettings['creditMode']): v1.SubscribeCredit {
  if (credit === undefined) return creditMode === 'by-ack' ? BY_ACK_CREDIT : NO_CREDIT;
  const { records, bytes } = credit;
  if (records < 0 || bytes < 0) throw invalid('Credit must not be negative');
  if (creditMode === 'by-ack' && (records === 0 || bytes === 0)) {
    throw invalid(
      'With credit BY_ACK, the initial credit sets the window, so its records and bytes must both be greater than 0',
    );
  }
  return credit;
}

function resetOf(reset: v1.AutoOffsetReset): SubscriptionSettings['autoOffsetReset'] {
  if (reset === v1.AutoOffsetReset.EARLIEST) return 'earliest';
  if (reset === v1.AutoOffsetReset.LATEST) return 'latest';
  return reset === v1.AutoOffsetReset.NONE ? 'none' : 'nearest';
}

interface Resume extends ResumedMember {
  readonly owned: SubscriptionSettings['resumed'];
}

function resumeOf(resume: v1.SubscribeResume, topicIdOf: (topic: string) => string): Resume {
  const { memberId, memberEpoch, incarnation } = resume;
  if (memberId.length < 1 || memberId.length > MAX_ID_LENGTH) {
    throw invalid(`resume.member_id must be the id from the joined message, with 1 to ${MAX_ID_LENGTH} characters`);
  }
  if (memberEpoch < 1)
    throw invalid(
      'resume.member_epoch must be the epoch from the joined message or the latest assigned message, and at least 1',
    );
  if (incarnation < 2) {
    throw invalid(
      'resume.incarnation must be at least 2: the incarnation from the joined message, plus 1 for each attempt',
    );
  }
  if (resume.owned.length > MAX_RESUMED) throw invalid(`resume.owned must have at most ${MAX_RESUMED} partitions`);
  const owned = resume.owned.flatMap(({ leaderEpoch = -1, ...position }) => {
    const { topic, topicId, partition, offset } = position;
    if (topicNameProblem(topic) !== undefined || partition < 0 || offset < NO_OFFSET) {
      throw invalid(`resume.owned has an invalid position: ${topic}-${partition} at offset ${offset}`);
    }
    // The client has echoed the offset that it was given. The partition starts as if it were not listed.
    return offset === NO_OFFSET ? [] : { ...position, topicId: topicId || topicIdOf(topic), leaderEpoch };
  });
  return { memberId, memberEpoch, incarnation, owned };
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (character) => `_${character.toLowerCase()}`);
}

function invalid(reason: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', reason);
}
