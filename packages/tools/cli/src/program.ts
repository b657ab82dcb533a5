/**
 * The commander definition of the command line: commands, options and help. The implementations are loaded only
 * when a command runs, so that help and usage errors appear immediately.
 */
import { Command, Option } from 'commander';
import { addApplyCommands } from './commands/apply/command.js';
import { addBackupCommands } from './commands/backup/command.js';
import { addBenchCommands } from './commands/bench/command.js';
import { addBrokersCommands } from './commands/brokers/command.js';
import { addCertsCommands } from './commands/certs/command.js';
import { addClusterCommands } from './commands/cluster/command.js';
import { addCompletionCommands } from './commands/completion/command.js';
import { addConfigsCommands } from './commands/configs/command.js';
import { addConnectCommands } from './commands/connect/command.js';
import { addConsumeCommand } from './commands/consume/command.js';
import { addDoctorCommand } from './commands/doctor/command.js';
import { addExplainCommand } from './commands/explain/command.js';
import { addFindCommand } from './commands/find/command.js';
import { addFeaturesCommands } from './commands/features/command.js';
import { addHealingCommands } from './commands/healing/command.js';
import { addGroupsCommands } from './commands/groups/command.js';
import { addLeaderElectionCommand } from './commands/leader-election/command.js';
import { addCopiesCommands } from './commands/copies/command.js';
import { addLogCommands } from './commands/log/command.js';
import { addScrubCommands } from './commands/scrub/command.js';
import { addLogDirsCommands } from './commands/log-dirs/command.js';
import { addMirrorsCommands } from './commands/mirrors/command.js';
import { addOperatorCommand } from './commands/operator/command.js';
import { addProduceCommand } from './commands/produce/command.js';
import { addProfilesCommands } from './commands/profiles/command.js';
import { addQuorumCommands } from './commands/quorum/command.js';
import { addReassignCommands } from './commands/reassign/command.js';
import { addRebalanceCommand } from './commands/rebalance/command.js';
import { addSchemasCommands } from './commands/schemas/command.js';
import { addServicesCommands } from './commands/services/command.js';
import { addShareGroupsCommands } from './commands/share-groups/command.js';
import { addSqlCommand } from './commands/sql/command.js';
import { addStartCommand } from './commands/start/command.js';
import { addStorageCommands } from './commands/storage/command.js';
import { addStreamsCommands } from './commands/streams/command.js';
import { addSubscriptionsCommands } from './commands/subscriptions/command.js';
import { addTopicsCommands } from './commands/topics/command.js';
import { addTransactionsCommands } from './commands/transactions/command.js';
import { addUpCommand } from './commands/up/command.js';
import { addVerifiableCommands } from './commands/verifiable/command.js';
import type { Run } from './context/command-context.js';
import { addAclsCommands } from './commands/acls/command.js';
import { addDelegationTokensCommands } from './commands/delegation-tokens/command.js';
import { addTenantsCommands } from './commands/tenants/command.js';
import { addUsersCommands } from './commands/users/command.js';
import { EXIT_USAGE, errorLine } from './terminal/errors.js';
import { addKafkaOptions, kafkaHint } from './options/kafka-tool-options.js';
import { bootstrap } from './options/parsers.js';

const DEFAULT_BOOTSTRAP = '127.0.0.1:7600';

export interface GlobalOptions {
  readonly bootstrap: readonly string[];
  readonly profile?: string;
  readonly json?: boolean;
}

export interface ProgramOptions {
  readonly version: string;
  readonly run: Run;
  readonly writeOut: (text: string) => void;
  readonly writeError: (text: string) => void;
  /** Whether to print errors as JSON. Determined before parsing, so that parse errors can use it. */
  readonly json: boolean;
}

export function createProgram({ version, run, writeOut, writeError, json }: ProgramOptions): Command {
  const program = new Command('barnabas')
    .description("A distributed commit log with Kafka's model, served over gRPC.")
    .version(version, '-V, --version', 'print the version and the commit')
    .addOption(
      new Option('-b, --bootstrap <host:port>', 'address of a gateway or broker')
        .env('BARNABAS_BOOTSTRAP')
        .argParser(bootstrap)
        .default([DEFAULT_BOOTSTRAP], DEFAULT_BOOTSTRAP),
    )
    .option(
      '--profile <name>',
      'a profile from "barnabas profiles", or a file such as ./client.properties (env: BARNABAS_PROFILE)',
    )
    .option('--json', 'print machine-readable JSON')
    .configureHelp({ showGlobalOptions: true, sortSubcommands: false })
    .showHelpAfterError(false);
  addKafkaOptions(program);
  addStartCommand(program, run);
  addUpCommand(program, run);
  addApplyCommands(program, run);
  addOperatorCommand(program, run);
  addTopicsCommands(program, run);
  addProduceCommand(program, run);
  addConsumeCommand(program, run);
  addFindCommand(program, run);
  addSqlCommand(program, run);
  addSchemasCommands(program, run);
  addGroupsCommands(program, run);
  addStreamsCommands(program, run);
  addShareGroupsCommands(program, run);
  addServicesCommands(program, run);
  addSubscriptionsCommands(program, run);
  addTransactionsCommands(program, run);
  addConnectCommands(program, run);
  addMirrorsCommands(program, run);
  addBackupCommands(program, run);
  addClusterCommands(program, run);
  addDoctorCommand(program, run);
  addExplainCommand(program, run);
  addBrokersCommands(program, run);
  addLogDirsCommands(program, run);
  addScrubCommands(program, run);
  addReassignCommands(program, run);
  addRebalanceCommand(program, run);
  addLeaderElectionCommand(program, run);
  addQuorumCommands(program, run);
  addHealingCommands(program, run);
  addFeaturesCommands(program, run);
  addStorageCommands(program, run);
  addConfigsCommands(program, run);
  addLogCommands(program, run);
  addCopiesCommands(program, run);
  addUsersCommands(program, run);
  addTenantsCommands(program, run);
  addDelegationTokensCommands(program, run);
  addAclsCommands(program, run);
  addCertsCommands(program, run);
  addBenchCommands(program, run);
  addVerifiableCommands(program, run);
  addProfilesCommands(program, run);
  addCompletionCommands(program, run);
  program.addHelpText('after', EXAMPLES);
  for (const command of withSubcommands(program)) {
    command.exitOverride();
    // --help does the same, and a group has few enough commands to list.
    command.helpCommand(false);
    command.configureOutput({
      writeOut,
      writeErr: writeError,
      outputError: (text, write) => write(usageLine(text, command, json)),
    });
  }
  return program;
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

/** Formats commander's message, its suggestion and a pointer to the help as one line. */
function usageLine(text: string, command: Command, json: boolean): string {
  const problem = text
    .trim()
    .replace(/^error: /, '')
    .replaceAll(/\s*\n\s*/g, ' ')
    .replace(/\.$/, '');
  const hint = kafkaHint(problem, command);
  const message = `${hint === undefined ? problem : `${problem.replace(/ \(Did you mean .*\)$/, '')}: ${hint}`}; see "${fullName(command)} --help"`;
  return `${errorLine({ text: message, exitCode: EXIT_USAGE, code: undefined }, json)}\n`;
}

function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

const EXAMPLES = `
Examples:
  barnabas start                                      run everything in this process
  barnabas topics create clicks --partitions 8
  cat access.log | barnabas produce clicks
  barnabas consume clicks --last 10 -e                print the last ten records
  barnabas find clicks order-17                       search a topic
  barnabas groups explain billing                     diagnose consumer lag
  barnabas explain retention.ms                       look up a key, error or metric
`;
