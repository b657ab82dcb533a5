/** `barnabas services register`. */
import type { ServiceDescription, ServiceMethodSettings } from '@barnabas/client';
import type { Action, CommandContext } from '../../context/command-context.js';
import { readServiceFiles } from '../../input/proto-files.js';
import { changeOptionsOf, reportChange, targetOf } from '../../push/target-change.js';
import type { TargetFlags } from '../../push/target-options.js';
import { UsageError } from '../../terminal/errors.js';
import { printable } from '../../terminal/printable.js';
import { printMethods } from './actions.js';

interface RegisterFlags extends TargetFlags {
  readonly protoPath?: readonly string[];
  readonly service?: string;
  readonly keyField?: string;
  readonly methodKeyField?: Readonly<Record<string, string>>;
  readonly outlivesCaller?: readonly string[];
  readonly topic?: string;
  readonly partitions?: number;
}

export const register: Action<RegisterFlags> = async (context, files, flags) => {
  const { protoPath: protoPaths, service, keyField, topic, partitions, dryRun = false } = flags;
  const target = flags.target === undefined ? undefined : targetOf(flags);
  if (target === undefined && (flags.timeout ?? flags.maxConcurrency ?? flags.signingSecretFile) !== undefined)
    throw new UsageError('--timeout, --max-concurrency and --signing-secret-file require --target');
  const source = await readServiceFiles(context, { files, protoPaths, pathOption: '--proto-path', service });
  const options = target === undefined ? { validateOnly: dryRun } : await changeOptionsOf(context, flags);
  const wanted = { ...source, target, keyField, topic, partitions, methods: methodsOf(flags) };
  const change = await context.withClient(async (client) => {
    const calls = client.admin().calls();
    const before = (await calls.listServices()).find(({ name }) => name === source.name)?.target;
    const result = await calls.registerService(wanted, options);
    if (before !== undefined && target === undefined)
      context.note(printable(`without --target, calls are no longer delivered to ${before.url}`));
    return result;
  });
  if (context.json) return context.output.json({ dryRun, ...change });
  reportChange(context, { subject: `service ${source.name}`, done: 'registered', dryRun }, change);
  printMethods(context, change.service);
  if (!dryRun) printUsage(context, change.service);
};

function methodsOf({ methodKeyField = {}, outlivesCaller = [] }: RegisterFlags): readonly ServiceMethodSettings[] {
  const keys = new Map(Object.entries(methodKeyField));
  return [...new Set([...keys.keys(), ...outlivesCaller])].map((name) => ({
    name,
    keyField: keys.get(name),
    outlivesCaller: outlivesCaller.includes(name),
  }));
}

function printUsage({ output, bootstrap, isTls }: CommandContext, service: ServiceDescription): void {
  const { name, topic, target, methods } = service;
  const method = methods.find(({ streaming }) => !streaming)?.name;
  const fate = target === undefined ? 'wait for queue workers' : `are delivered to ${printable(target.url)}`;
  output.line(`\nCalls are stored in topic ${topic}, and ${fate}.`);
  output.line("Point the service's clients at a gateway, or try:");
  output.line(`  grpcurl${isTls ? '' : ' -plaintext'} -d '{}' ${bootstrap[0]} ${name}/${method}`);
}
