/** Command and option definitions for `barnabas users …`. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { wholeNumber } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/users.js');
const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'];

export function addUsersCommands(program: Command, run: Run): void {
  const users = program
    .command('users')
    .description('manage users that authenticate with a password (SCRAM and PLAIN)');
  users
    .command('list')
    .description('list users and the mechanisms they have credentials for')
    .action(run(async () => (await actions()).list));
  users
    .command('set <name>')
    .description('add a user or change a password, which is read from the first line of standard input')
    .addOption(new Option('--mechanism <name>', 'the SASL mechanism').choices(MECHANISMS).default('SCRAM-SHA-512'))
    .option('--iterations <n>', 'number of hash iterations', wholeNumber(4096, 16_384), 4096)
    .action(run(async () => (await actions()).set));
  users
    .command('remove <name>')
    .description("remove a user; the user's open sessions end within seconds")
    .action(run(async () => (await actions()).remove));
}
