/** What a topic's name implies. */
import { SCHEMAS_TOPIC } from '@barnabas/protocol/shared-topic';

export { MAX_TOPIC_NAME_LENGTH, topicNameProblem } from '@barnabas/protocol/topic-name';
export { SCHEMAS_TOPIC, SHARED_TOPIC_REPLICATION } from '@barnabas/protocol/shared-topic';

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

/** The topic that stores push subscriptions and registered services (docs/durable-calls.md). */
export const CALLS_TOPIC = '_barnabas_calls';

export function isSystemTopic(name: string): boolean {
  return isInternalTopic(name) || name === SCHEMAS_TOPIC || name === SQL_TOPIC || name === CALLS_TOPIC;
}

/** The topic whose ACLs govern a registry subject: `orders` for `orders-value`, or else the subject's own name. */
export function topicOfSubject(subject: string): string {
  return subject.replace(/(?<=.)-(key|value)$/, '');
}
