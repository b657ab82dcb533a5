/** The commands for failover, failback, backups and restores, for the simulator. */
export * as mirrorCommands from './actions/mirrors.js';
export type { BackupFiles, Catalog } from './backup/backup-directory.js';
export { createBackup } from './backup/create-backup.js';
export { generationSchema } from './backup/generation.js';
export type { Generation, Segment } from './backup/generation.js';
export { restoreBackup } from './backup/restore-backup.js';
export { serveSegments } from './backup/segment-server.js';
export type { StartServer } from './backup/segment-server.js';
export type { Action, CommandContext } from './command-context.js';
export { CliError } from './errors.js';
