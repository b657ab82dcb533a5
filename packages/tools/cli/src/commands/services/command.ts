/** Command and option definitions for `barnabas services …`. */
import type { Command } from 'commander';
import type { Run } from '../../context/command-context.js';
import { gather, keyValue, wholeNumber } from '../../options/parsers.js';
import { addTargetOptions } from '../../push/target-options.js';

const actions = () => import('./actions.js');

export function addServicesCommands(program: Command, run: Run): void {
  const services = program.command('services').description('serve your own gRPC services, and store their calls');
  const register = services
    .command('register')
    .description('register a service from its .proto files, or replace its registration')
    .argument('<proto-files...>', 'the file that defines the service; its imports are found automatically')
    .option(
      '-I, --proto-path <dir>',
      "directory that imports are relative to; may be repeated (default: the file's directory and its parents)",
      gather,
    )
    .option('--service <name>', 'service to register, if the files define several')
    .option('--target <url>', 'grpc://HOST:PORT or grpcs://HOST:PORT of the server (default: calls wait for workers)')
    .option('--key-field <field>', 'request field whose value is the key, such as customer.id (default: no key)')
    .option('--method-key-field <method=field>', 'key field of one method; may be repeated', keyValue)
    .option('--outlives-caller <method>', "deliver a method's calls even after their deadline; may be repeated", gather)
    .option('--topic <topic>', "topic that stores the calls (default: the service's name)")
    .option('--partitions <n>', 'partitions of the topic, if it is created', wholeNumber(1, 1_000_000));
  addTargetOptions(register).action(run(async () => (await import('./register.js')).register));
  services
    .command('list')
    .description('list services with their state, depth, dead letters and problems')
    .action(run(async () => (await actions()).list));
  services
    .command('describe <name>')
    .description("show a service's settings, status and methods")
    .action(run(async () => (await actions()).describe));
  services
    .command('unregister <name>')
    .description('stop serving a service and delivering its calls; its topics and subjects are kept')
    .action(run(async () => (await actions()).unregister));
}
