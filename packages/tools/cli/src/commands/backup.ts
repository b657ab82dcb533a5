/** Command and option definitions for `barnabas backup …`. */
import type { Command } from 'commander';
import { encryptionKeys } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/backup.js');

export function addBackupCommands(program: Command, run: Run): void {
  const backup = program
    .command('backup')
    .description('back up a running cluster to a directory, or restore it to a new cluster');
  backup
    .command('create <directory>')
    .description('back up topics, configuration, group offsets, users and ACLs; updates an existing backup')
    .option('--no-users', 'exclude users')
    .option(
      '--node-config <file>',
      'gateway configuration for reaching the controllers, which hold the password hashes',
    )
    .option(
      '--users-from <directory>',
      "read the password hashes from a broker's data directory, for when no controller runs",
    )
    .addOption(encryptionKeys())
    .action(run(async () => (await actions()).create));
  backup
    .command('restore <directory>')
    .description('restore a backup to an empty cluster, preserving offsets')
    .option(
      '--listen <host:port>',
      'address at which the brokers can reach this machine (default: 127.0.0.1, any port)',
    )
    .addOption(encryptionKeys())
    .action(run(async () => (await actions()).restore));
}
