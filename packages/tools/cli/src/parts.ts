/** The commands for failover and failback, for the simulator. */
export * as mirrorCommands from './actions/mirrors.js';
export type { Action, CommandContext } from './command-context.js';
export { CliError } from './errors.js';
