/**
 * State and the position that belongs to it expire together, or not at all. Streams applications, persistent queries
 * and sink connectors keep their state and output for ever, so they mark their commits, and the group coordinator does
 * not expire the offsets of such a group. The mark is in the commit's metadata, which needs no further permission, and
 * which mirrors, backups and earlier releases already preserve.
 */

/** The metadata of such a commit is this text, or starts with it and a space. */
export const RETAINED_OFFSET = 'barnabas:retain';

/** Whether a commit's metadata exempts its group's offsets from offsets.retention.minutes. */
export function isRetainedOffset(metadata: string): boolean {
  return metadata === RETAINED_OFFSET || metadata.startsWith(`${RETAINED_OFFSET} `);
}
