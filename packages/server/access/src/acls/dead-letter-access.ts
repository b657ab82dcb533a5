/**
 * The permissions for a share group's dead letters, which depend on the group's state. They are those that a caller
 * would need to do the same by consuming and producing, as the redrive of 0.3.0 does:
 *
 *   list     READ on the dead letter topic
 *   discard  also READ on the group, or on `GROUP.redrive`, in which 0.3.0 keeps its progress
 *   redrive  also WRITE on the group's topics
 */
import type { Access } from '@barnabas/metadata/acls';
import { each, group } from '@barnabas/metadata/admin';
import type { CallContext } from '@barnabas/rpc';
import { isMissing } from './share-settings.js';
import type { ShareHandlers } from './share-settings.js';

export const DEAD_LETTER_METHODS: ReadonlySet<string> = new Set([
  'listDeadLetters',
  'discardDeadLetters',
  'redriveDeadLetters',
]);

export async function deadLetterPermissions(
  method: string,
  groupId: string,
  isAllowed: (access: Access) => boolean,
  shares: ShareHandlers,
  context: CallContext,
): Promise<Access[]> {
  const [described] = (await shares.describeShareGroups({ groupIds: [groupId] }, context)).groups;
  const { settings, partitions = [] } = described === undefined || isMissing(described.error) ? {} : described;
  const read = each('READ', 'TOPIC', settings?.deadLetterTopic ? [settings.deadLetterTopic] : []);
  if (method === 'listDeadLetters') return read;
  const close = group('READ', `${groupId}.redrive`).every(isAllowed) ? [] : group('READ', groupId);
  const written = method === 'redriveDeadLetters' ? [...new Set(partitions.map(({ topic }) => topic))] : [];
  return [...close, ...read, ...each('WRITE', 'TOPIC', written)];
}
