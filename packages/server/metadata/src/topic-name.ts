/** Kafka's rules for topic names, in one place. */
import { SCHEMAS_TOPIC } from '@barnabas/protocol/shared-topic';

export { SCHEMAS_TOPIC, SHARED_TOPIC_REPLICATION } from '@barnabas/protocol/shared-topic';

/** Longest topic name: file systems allow 255 bytes, and a partition number follows the name. */
export const MAX_TOPIC_NAME_LENGTH = 249;

const VALID_NAME = /^[a-zA-Z0-9._-]+$/;

/** Describes why a topic name is invalid, or returns undefined if it is valid. */
export function topicNameProblem(name: string): string | undefined {
  if (name === '') return 'The topic name must not be empty';
  if (name === '.' || name === '..') return `A topic must not be named "${name}"`;
  if (name.length > MAX_TOPIC_NAME_LENGTH) {
    return `The topic name has ${name.length} characters, but at most ${MAX_TOPIC_NAME_LENGTH} are allowed`;
  }
  if (!VALID_NAME.test(name)) {
    return `Topic name ${JSON.stringify(name)} contains a character other than a-z, A-Z, 0-9, '.', '_' and '-'`;
  }
  return undefined;
}

/** Metric names replace '.' with '_', so `a.b` and `a_b` would collide. Undefined for a name with neither. */
export function collisionKey(name: string): string | undefined {
  return name.includes('.') || name.includes('_') ? name.replaceAll('.', '_') : undefined;
}

/** The audit log (docs/audit.md). Clients can read it, but only nodes can write to it. */
export const AUDIT_TOPIC = '__audit_log';

/** Barnabas's internal topics. */
const INTERNAL = new Set(['__consumer_offsets', '__transaction_state', '__share_group_state', AUDIT_TOPIC]);

export function isInternalTopic(name: string): boolean {
  return INTERNAL.has(name);
}

/** The topic that stores the definitions of SQL streams and tables (docs/sql.md). */
export const SQL_TOPIC = '_sql';

export function isSystemTopic(name: string): boolean {
  return isInternalTopic(name) || name === SCHEMAS_TOPIC || name === SQL_TOPIC;
}

/** The topic whose ACLs govern a registry subject: `orders` for `orders-value`, or else the subject's own name. */
export function topicOfSubject(subject: string): string {
  return subject.replace(/(?<=.)-(key|value)$/, '');
}
