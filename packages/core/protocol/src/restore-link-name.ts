/** The names of the links through which brokers fetch a backup's records. Protocol: docs/protocols/backup.md. */

/** The link of a whole restore. The link that restores one topic adds a dash and 12 hexadecimal digits. */
export const RESTORE_LINK = 'barnabas-backup';

/** Whether a link belongs to a restore. */
export const isRestoreLink = (link: string): boolean => link.replace(/-[0-9a-f]{12}$/, '') === RESTORE_LINK;
