/** `barnabas configs …`. */
import type { AlterConfigOp, ClientQuota, ClientQuotaFilter, ConfigEntry, ConfigResource } from '@barnabas/client';
import { parseProperties } from '@barnabas/common/config';
import { quotaPath } from '@barnabas/protocol';
import { humanValue } from '@barnabas/common/text';
import type { Action, CommandContext } from '../../context/command-context.js';
import { CliError, EXIT_FAILED, EXIT_OK, UsageError, hasCode } from '../../terminal/errors.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import { readText } from '../../input/read-file.js';
import { confirmRecordLoss } from '../../retention/retention-loss.js';
import { noteRetention } from '../../retention/retention-description.js';
import { entityOf, quotaEntityOf, missingEntityNameError } from './config-entity.js';
import type { EntityFlags } from './config-entity.js';
import { alterGroup, describeGroup } from './group-configs.js';
import { chosenSummaries } from '../../connection/resolve-topics.js';

interface DescribeFlags extends EntityFlags {
  readonly all?: boolean;
  readonly key?: readonly string[];
}

export const describeConfigs: Action<DescribeFlags> = async (context, _args, flags) => {
  const { all = false, key: keys = [] } = flags;
  const entity = entityOf(flags);
  if (entity.kind === 'quotas') return describeQuotas(context, entity.filter, keys);
  if (entity.kind === 'group') return describeGroup(context, entity.groupId, { all, keys });
  if (entity.kind === 'subscriptions') return describeSubscriptions(context);
  if (entity.kind === 'logger') return describeLogger(context, entity.resource);
  if (entity.kind === 'all') return describeEach(context, entity.type, { all, keys });
  const { resource } = entity;
  const [described] = await context.withClient((client) => client.admin().describeConfigs([resource], { keys }));
  const entries = selectEntries(described?.entries ?? [], { all, keys });
  if (context.json) context.output.json({ resource, entries });
  else if (entries.length === 0)
    context.note(`${resource.type} ${resource.name} has no overrides; use --all to show the defaults`);
  else {
    context.output.table(['key', 'value', 'source', ''], entryRows(context, entries));
  }
  return undefined;
};

interface EntrySelection {
  readonly all: boolean;
  readonly keys: readonly string[];
}

/** Only overrides, unless the flags request more. */
const selectEntries = (entries: readonly ConfigEntry[], { all, keys }: EntrySelection): readonly ConfigEntry[] =>
  entries.filter(({ source }) => all || keys.length > 0 || source !== 'DEFAULT_CONFIG');

/** Units are added only on a terminal, because programs parse these rows. */
function entryRows({ terminal }: CommandContext, entries: readonly ConfigEntry[]): string[][] {
  return [...entries]
    .sort((left, right) => (left.key < right.key ? -1 : 1))
    .map(({ key, value, sensitive, source, readOnly }) => [
      key,
      sensitive ? '(hidden)' : value,
      source
        .toLowerCase()
        .replaceAll('_', ' ')
        .replace(/ config$/, ''),
      [sensitive || !terminal.stdoutIsTerminal ? undefined : humanValue(key, value), readOnly ? 'read only' : undefined]
        .filter(Boolean)
        .join(', '),
    ]);
}

/** Describes the resources that have entries to show. An unresponsive broker does not hide the others. */
async function describeEach(
  context: CommandContext,
  type: 'topics' | 'brokers',
  shown: EntrySelection,
): Promise<number> {
  let code = EXIT_OK;
  const described = await context.withClient(async (client) => {
    const admin = client.admin();
    const { keys } = shown;
    if (type === 'topics') {
      const topics = await chosenSummaries(admin, [], context.json || shown.all);
      return topics.length === 0
        ? []
        : admin.describeConfigs(
            topics.map(({ name }) => ({ type: 'topic', name })),
            { keys },
          );
    }
    const { brokers } = await admin.describeCluster();
    // '' is the cluster-wide default for all brokers.
    const responses = ['', ...brokers.map(({ id }) => String(id))].map((name) =>
      admin.describeConfigs([{ type: 'broker', name }], { keys }).catch((error: unknown) => {
        context.note(`cannot describe broker ${name}: ${(error as Error).message}`);
        code = EXIT_FAILED;
        return [];
      }),
    );
    return (await Promise.all(responses)).flat();
  });
  const matches = described
    .map(({ resource, entries }) => ({ resource, entries: selectEntries(entries, shown) }))
    .filter(({ entries }) => entries.length > 0);
  if (context.json) context.output.json(matches);
  else if (matches.length === 0) context.note(`${type} have no overrides; use --all to show the defaults`);
  else {
    const rows = matches.flatMap(({ resource: { name }, entries }) =>
      entryRows(context, entries).map((row) => [name === '' ? '<default>' : name, ...row]),
    );
    context.output.table([type === 'topics' ? 'topic' : 'broker', 'key', 'value', 'source', ''], rows);
  }
  return code;
}

/** Kafka has a log level per class. A Barnabas node has a single level, configured as log.level. */
const LOGGER = 'root';
const LEVEL = 'log.level';

async function describeLogger(context: CommandContext, resource: ConfigResource): Promise<undefined> {
  const [described] = await context.withClient((client) =>
    client.admin().describeConfigs([resource], { keys: [LEVEL] }),
  );
  const level = described?.entries.find(({ key }) => key === LEVEL)?.value.toUpperCase() ?? '';
  if (context.json) context.output.json({ resource, loggers: { [LOGGER]: level === '' ? null : level } });
  else if (level === '') context.note('no log level override is set; "barnabas start --log-level" applies');
  else context.output.table(['logger', 'level'], [[LOGGER, level]]);
  return undefined;
}

function loggerOperation({ key, ...op }: AlterConfigOp): AlterConfigOp {
  if (key !== LOGGER) throw new UsageError(`Unknown logger ${key}. A broker has only one logger: ${LOGGER}.`);
  return { ...op, key: LEVEL, ...(op.value === undefined ? {} : { value: op.value.toLowerCase() }) };
}

async function describeSubscriptions(context: CommandContext): Promise<undefined> {
  const described = await context.withClient(async (client) => {
    const admin = client.admin();
    const names = await admin.listClientMetricsResources();
    return admin.describeConfigs(names.map((name) => ({ type: 'client-metrics', name })));
  });
  const all = described.map(({ resource: { name }, entries }) => ({
    name,
    ...Object.fromEntries(entries.map(({ key, value }) => [key, value])),
  }));
  if (context.json) context.output.json(all);
  else if (all.length === 0) context.note('no client metrics subscriptions found');
  else {
    const keys = described[0]?.entries.map(({ key }) => key) ?? [];
    const rows = described.map(({ resource, entries }) => [resource.name, ...entries.map(({ value }) => value)]);
    context.output.table(['name', ...keys], rows);
  }
  return undefined;
}

async function describeQuotas(
  context: CommandContext,
  filter: ClientQuotaFilter,
  keys: readonly string[],
): Promise<undefined> {
  const found = await context.withClient((client) => client.admin().describeClientQuotas(filter, { strict: true }));
  const quotas = found.map(({ entity, quotas: all }) => {
    const displayed = Object.entries(all).filter(([key]) => keys.length === 0 || keys.includes(key));
    return { entity, quotas: Object.fromEntries(displayed) };
  });
  if (context.json) context.output.json(quotas);
  else if (quotas.length === 0) context.note('no quotas found');
  else
    context.output.table(
      ['user', 'client id', 'address', 'quota', 'value', ''],
      quotas.flatMap((quota) => quotaRows(context, quota)),
    );
  return undefined;
}

function quotaRows({ terminal }: CommandContext, { entity: { user, clientId, ip }, quotas }: ClientQuota): string[][] {
  const names = [user, clientId, ip].map((name) => (name === undefined ? '' : (name ?? '<default>')));
  return Object.entries(quotas).map(([key, value]) => [
    ...names,
    key,
    String(value),
    (terminal.stdoutIsTerminal && humanValue(key, String(value))) || '',
  ]);
}

interface AlterFlags extends EntityFlags, ConfirmFlags {
  readonly set?: Readonly<Record<string, string>>;
  readonly delete?: readonly string[];
  readonly append?: Readonly<Record<string, string>>;
  readonly subtract?: Readonly<Record<string, string>>;
  readonly addConfig?: Readonly<Record<string, string>>;
  readonly addConfigFile?: string;
  /** Each value is a comma-separated list of keys. */
  readonly deleteConfig?: readonly string[];
}

export const alterConfigs: Action<AlterFlags> = async (context, _args, flags) => {
  const entity = entityOf(flags);
  const ops = [...(await fileOperations(context, flags.addConfigFile)), ...operationsOf(flags)];
  if (ops.length === 0)
    throw new UsageError(
      'Nothing to alter. Use --set, --delete, --append, --subtract, --add-config, --add-config-file or --delete-config.',
    );
  const altered = ops.map(({ key }) => key);
  if (entity.kind === 'quotas') {
    const quotaEntity = quotaEntityOf(entity.filter);
    const resource = { type: 'quota' as const, name: quotaPath(quotaEntity) ?? '' };
    await context.withClient((client) => client.admin().incrementalAlterConfigs([{ resource, ops }]));
    if (context.json) context.output.json({ entity: quotaEntity, altered });
    else context.output.line(`altered quotas of ${resource.name}: ${altered.join(', ')}`);
    return;
  }
  if (entity.kind === 'group') {
    const { groupId } = entity;
    await alterGroup(context, groupId, ops);
    if (context.json) context.output.json({ group: groupId, altered });
    else context.output.line(`altered group ${groupId}: ${altered.join(', ')}`);
    return;
  }
  if (entity.kind === 'subscriptions') throw missingEntityNameError('client-metrics');
  if (entity.kind === 'all') throw missingEntityNameError(entity.type);
  const { resource } = entity;
  const own = entity.kind === 'logger' ? ops.map(loggerOperation) : ops;
  await context
    .withClient(async (client) => {
      const changes = [{ resource, ops: own }];
      await confirmRecordLoss(context, client.admin(), flags, changes);
      await client.admin().incrementalAlterConfigs(changes);
    })
    .catch(async (error: unknown) => {
      throw resource.type === 'broker' ? await explainReadOnlyError(error, own) : error;
    });
  if (context.json) context.output.json({ resource, altered });
  else {
    const name = resource.name === '' ? `default of all ${resource.type}s` : `${resource.type} ${resource.name}`;
    context.output.line(`altered ${name}: ${altered.join(', ')}`);
  }
  noteRetention(context, own);
};

/** Most broker keys are static. Report that, instead of suggesting a similar dynamic key. */
async function explainReadOnlyError(error: unknown, ops: readonly AlterConfigOp[]): Promise<unknown> {
  if (!hasCode(error, 'INVALID_CONFIG')) return error;
  const { brokerConfig } = await import('@barnabas/broker/config');
  const { message } = error as Error;
  const fixed = ops.find(
    ({ key }) => brokerConfig.names.has(key) && message.includes(`nknown configuration key "${key}"`),
  );
  if (fixed === undefined) return error;
  const remedy = "Set it in the broker's configuration and restart the broker.";
  return new CliError(
    `${fixed.key} cannot be changed while the broker is running. ${remedy}`,
    EXIT_FAILED,
    'INVALID_CONFIG',
  );
}

async function fileOperations(context: CommandContext, file: string | undefined): Promise<readonly AlterConfigOp[]> {
  if (file === undefined) return [];
  const { text } = await readText(context, file, {
    what: 'the file',
    make: 'Specify a file with one KEY=VALUE line per key.',
  });
  // As in Java, the last value of a repeated key wins.
  const values = new Map(parseProperties(text).map(({ key, value }) => [key, value]));
  return [...values].map(([key, value]) => ({ key, op: 'set', value }));
}

function operationsOf(flags: AlterFlags): readonly AlterConfigOp[] {
  const withValues = (op: 'set' | 'append' | 'subtract') =>
    Object.entries(flags[op] ?? {}).map(([key, value]) => ({ key, op, value }));
  const added = Object.entries(flags.addConfig ?? {}).map(([key, value]) => ({ key, op: 'set' as const, value }));
  const deleted = [...(flags.delete ?? []), ...(flags.deleteConfig ?? []).flatMap((keys) => keys.split(','))];
  const deletions = deleted.map((key) => ({ key: key.trim(), op: 'delete' as const }));
  return [...withValues('set'), ...added, ...deletions, ...withValues('append'), ...withValues('subtract')];
}
