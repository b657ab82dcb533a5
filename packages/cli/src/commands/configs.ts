/** `barnabas configs …`: names and options, with those of Kafka's kafka-configs beside shorter ones. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { configList, gather, keyValue, setting, takesBoth, wholeNumber, yes } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/configs.js');

export function addConfigsCommands(program: Command, run: Run): void {
  const configs = program
    .command('configs')
    .description(
      'show and change the configuration of topics, brokers, groups and subscriptions to clients’ metrics, and quotas of users, clients and addresses',
    );
  withEntity(configs.command('describe').description('show a configuration, or quotas'))
    .option('--all', 'defaults too, not only what was set')
    .option('--key <key>', 'only this key; may be repeated', gather)
    .action(run(async () => (await actions()).describeConfigs));
  takesBoth(withEntity(configs.command('alter').description('change a configuration, or quotas')), 'set')
    .option('--set <key=value>', 'set a key, such as retention.ms=7d; may be repeated', setting)
    .option('--delete <key>', 'give a key back to its default; may be repeated', gather)
    .option('--append <key=value>', 'add to a list; may be repeated', keyValue)
    .option('--subtract <key=value>', 'take from a list; may be repeated', keyValue)
    .option('--add-config <key=value,…>', 'set several keys; a list in brackets: k1=v1,k2=[v2,v3]', configList)
    .option('--add-config-file <file>', 'set all keys of a properties file; - reads standard input')
    .option('--delete-config <key,…>', 'give several keys back to their defaults', gather)
    .addOption(yes())
    .action(run(async () => (await actions()).alterConfigs));
}

const ENTITY_TYPES = ['topics', 'brokers', 'broker-loggers', 'groups', 'users', 'clients', 'ips', 'client-metrics'];

function withEntity(command: Command): Command {
  command
    .option('-t, --topic <name>', 'of this topic')
    .addOption(new Option('--broker <id>', 'of this broker').argParser(wholeNumber(0, 2 ** 31 - 1)).conflicts('topic'))
    .option('--group <id>', 'of this share group')
    .option('--user <name>', 'quotas of this user')
    .option('--client <id>', 'quotas of this client id, or of the user with it')
    .option('--ip <address>', 'quotas of this address')
    .option('--client-metrics <name>', 'of this subscription to clients’ metrics')
    .option('--user-defaults', 'quotas of users that have none of their own')
    .option('--client-defaults', 'quotas of client ids that have none of their own')
    .option('--ip-defaults', 'quotas of addresses that have none of their own')
    .addOption(
      new Option(
        '--entity-type <type>',
        'of what: all of them, unless one is named; users and clients together are a user with a client id',
      ).argParser((type: string, before: readonly string[] | undefined) => {
        if (!ENTITY_TYPES.includes(type)) command.error(`error: --entity-type is one of ${ENTITY_TYPES.join(', ')}`);
        return gather(type, before);
      }),
    )
    .option('--entity-name <name>', 'of which; one for each type, in their order')
    .option('--entity-default', 'the default of all that have nothing of their own, in the place of a name');
  // Names and defaults belong to the types in the order in which they stand.
  const names: (string | null)[] = [];
  const add = (name: string | null) => {
    names.push(name);
    command.setOptionValue('entityNames', names);
  };
  command.on('option:entity-name', add);
  command.on('option:entity-default', () => add(null));
  return command;
}
