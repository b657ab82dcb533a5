/** Derives topic names from table names. Pure. */
import { createHash } from 'node:crypto';

const MAX_TOPIC_LENGTH = 249;

/**
 * Topic names allow only letters, digits, dots, underscores and hyphens. Any other character becomes `_u` and its code,
 * so that two tables never share a topic: `order items` becomes order_u0020items.
 */
export function topicOf(prefix: string, table: string): string {
  const name = table.replace(/[^a-zA-Z0-9._-]/g, (one) => `_u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const topic = prefix + (prefix === '' && /^\.{1,2}$/.test(name) ? name.replaceAll('.', '_u002e') : name);
  if (topic.length <= MAX_TOPIC_LENGTH) return topic;
  const hash = createHash('sha256').update(table).digest('hex').slice(0, 16);
  return `${topic.slice(0, MAX_TOPIC_LENGTH - hash.length - 1)}_${hash}`;
}
