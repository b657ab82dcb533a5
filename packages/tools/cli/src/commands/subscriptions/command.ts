/** Command and option definitions for `barnabas subscriptions …`. */
import type { Command } from 'commander';
import type { Run } from '../../context/command-context.js';
import { addTargetOptions } from '../../push/target-options.js';

const actions = () => import('./actions.js');
const TARGET = 'an http:// or https:// URL, or grpc://HOST:PORT/package.Service/Method (grpcs:// with TLS)';

export function addSubscriptionsCommands(program: Command, run: Run): void {
  const subscriptions = program
    .command('subscriptions')
    .description("push a queue's records to an HTTP URL or a gRPC method");
  addTargetOptions(
    subscriptions
      .command('create <name>')
      .requiredOption('--target <url>', TARGET)
      .option('--topic <topic>', 'topic to deliver (default: the name)'),
  )
    .description('create a push subscription, which runs with your permissions; its share group has the same name')
    .action(run(async () => (await actions()).create));
  addTargetOptions(subscriptions.command('alter <name>').option('--target <url>', TARGET))
    .description('change the given settings of a subscription, and become its owner')
    .action(run(async () => (await actions()).alter));
  subscriptions
    .command('list')
    .description('list subscriptions with their state, depth, dead letters and problems')
    .action(run(async () => (await actions()).list));
  subscriptions
    .command('describe <name>')
    .description("show a subscription's settings and status")
    .action(run(async () => (await actions()).describe));
  subscriptions
    .command('delete <name>')
    .description('stop push delivery; the topic and the share group are kept')
    .action(run(async () => (await actions()).remove));
}
