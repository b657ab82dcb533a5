/** What a topic's name implies. */
import { CALLS_TOPIC, SHARED_TOPICS, SQL_TOPIC } from '@barnabas/protocol/shared-topic';

export { MAX_TOPIC_NAME_LENGTH, topicNameProblem } from '@barnabas/protocol/topic-name';
export {
  CALLS_TOPIC,
  SCHEMAS_TOPIC,
  SHARED_TOPIC_REPLICATION,
  SHARED_TOPICS,
  SQL_TOPIC,
} from '@barnabas/protocol/shared-topic';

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

export function isSystemTopic(name: string): boolean {
  return isInternalTopic(name) || SHARED_TOPICS.includes(name);
}

/**
 * Whether an operation on the topic also requires ALTER on the cluster. Nodes run the definitions in these topics with
 * the rights of the principal that each record names. CALLS_TOPIC also holds signing secrets, as does its mirror under
 * a link's prefix.
 */
export function requiresClusterAlter(name: string, operation: string): boolean {
  if (operation === 'WRITE') return name === SQL_TOPIC || name === CALLS_TOPIC;
  return operation === 'READ' && name.endsWith(CALLS_TOPIC);
}

/** The subject of a file that a registered service imports. It belongs to the service's topic. */
export const importSubject = (topic: string, path: string): string => `${topic}-import:${path}`;

/** The reverse of `importSubject`. Undefined for other subjects. */
export const importingTopic = (subject: string): string | undefined => /^([\w.-]+)-import:/.exec(subject)?.[1];

/** The topic whose ACLs govern a registry subject: `orders` for `orders-value`, or else the subject's own name. */
export function topicOfSubject(subject: string): string {
  return importingTopic(subject) ?? subject.replace(/(?<=.)-(key|value)$/, '');
}
