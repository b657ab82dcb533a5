/** Fetches the current state of declared objects from the cluster, one at a time. */
import type { BarnabasClient } from '@barnabas/client';
import { parseRule, ruleKey } from '@barnabas/metadata/acls';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { ScramClient, isScramMechanism } from '@barnabas/rpc';
import type {
  GroupConfigState,
  Mechanism,
  SchemaSpec,
  SqlState,
  SubjectState,
  Texts,
  TopicState,
  UserSpec,
  UserState,
} from '../core/index.js';
import { newSchemaOf, principalOf, quotaEntityOf, quoted } from '../core/index.js';

interface TopicQueryOptions {
  readonly withRecords?: boolean;
  /** The desired replication factor. Brokers are listed only if it differs from the current one. */
  readonly replicationFactor?: number | undefined;
}

/** Returns undefined if the topic does not exist. */
export async function topicState(
  client: BarnabasClient,
  name: string,
  { withRecords = false, replicationFactor }: TopicQueryOptions = {},
): Promise<TopicState | undefined> {
  const admin = client.admin();
  const topic = await unlessMissing(admin.describeTopics([name]), 'UNKNOWN_TOPIC_OR_PARTITION');
  const [described] = topic ?? [];
  if (described === undefined) return undefined;
  const [configs] = await admin.describeConfigs([{ type: 'topic', name }]);
  const overrides = (configs?.entries ?? []).filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG');
  const replicas = described.partitions.map((partition) =>
    partition.replicas.filter((id) => !partition.removingReplicas.includes(id)),
  );
  const isOther = replicationFactor !== undefined && replicas.some((ids) => ids.length !== replicationFactor);
  return {
    replicas,
    ...(isOther
      ? { brokers: (await admin.describeCluster()).brokers.filter((broker) => !broker.decommissioning) }
      : {}),
    config: Object.fromEntries(overrides.map(({ key, value }) => [key, value])),
    isInternal: described.internal,
    ...(withRecords ? { hasRecords: await hasRecords(client, name, described.partitions.length) } : {}),
  };
}

async function hasRecords(client: BarnabasClient, topic: string, partitions: number): Promise<boolean> {
  const listOffsets = (spec: 'earliest' | 'latest') =>
    client.admin().listOffsets(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, spec })));
  const [starts, ends] = await Promise.all([listOffsets('earliest'), listOffsets('latest')]);
  return starts.some(({ offset }, index) => offset !== ends[index]?.offset);
}

export async function userState(
  client: BarnabasClient,
  name: string,
  password: UserSpec['password'],
): Promise<UserState> {
  const principal = principalOf(name);
  const [{ users }, { rules }, quotas] = await Promise.all([
    client.router.callAnyNode((node, options) =>
      node.client(v1.AuthenticationServiceDefinition).describeUsers({ names: [name] }, options),
    ),
    client.router.callAnyNode((node, options) =>
      node.client(v1.AuthorizationServiceDefinition).describeAcls({}, options),
    ),
    client.admin().describeClientQuotas({ user: name }, { strict: true }),
  ]);
  const mechanisms = (users[0]?.credentials ?? []).map(({ mechanism }) => mechanism).filter(isScramMechanism);
  const exists = password !== undefined && mechanisms.includes(password.mechanism);
  return {
    mechanisms,
    groups: users[0]?.groups?.names,
    passwordMatches: exists ? await logsIn(client, name, password) : undefined,
    quotas: Object.fromEntries(Object.entries(quotas[0]?.quotas ?? {}).map(([key, value]) => [key, String(value)])),
    rules: rules
      .filter((rule) => rule.principal === principal)
      .map((rule) => parseRule(ruleKey(rule as Parameters<typeof ruleKey>[0]), rule.allow ? 'ALLOW' : 'DENY')),
  };
}

/** Tests the password by authenticating, since credentials cannot be read. Returns undefined without SCRAM support. */
async function logsIn(
  client: BarnabasClient,
  user: string,
  { mechanism, value }: { readonly mechanism: Mechanism; readonly value: string },
): Promise<boolean | undefined> {
  const exchange = new ScramClient(mechanism, user, value);
  try {
    await client.router.callAnyNode(async (node, options) => {
      const service = node.client(v1.AuthenticationServiceDefinition);
      const first = await service.authenticate({ mechanism, message: exchange.first, state: '' }, options);
      const message = await exchange.final(first.message);
      exchange.check((await service.authenticate({ mechanism, message, state: first.state }, options)).message);
    });
    return true;
  } catch (error) {
    if (!(error instanceof BarnabasError)) throw error;
    if (error.errorName === 'SASL_AUTHENTICATION_FAILED') return false;
    if (error.errorName === 'UNSUPPORTED_SASL_MECHANISM') return undefined;
    throw error;
  }
}

/** Without `spec`, checks only whether the subject exists. */
export async function subjectState(client: BarnabasClient, subject: string, spec?: SchemaSpec): Promise<SubjectState> {
  const schemas = client.admin().schemas();
  const latest = await unlessMissing(schemas.version(subject), 'RESOURCE_NOT_FOUND');
  const found =
    latest === undefined || spec === undefined
      ? undefined
      : await unlessMissing(schemas.lookup(subject, newSchemaOf(spec)), 'RESOURCE_NOT_FOUND');
  const { compatibility } = await schemas.settings(subject);
  return { version: found?.version, latestVersion: latest?.version, compatibility };
}

/** `path` identifies the quota entity. */
export async function quotaState(client: BarnabasClient, path: string): Promise<Texts> {
  const { user, clientId, ip } = quotaEntityOf(path);
  const filter = {
    ...(user === undefined ? {} : { user }),
    ...(clientId === undefined ? {} : { clientId }),
    ...(ip === undefined ? {} : { ip }),
  };
  const [found] = await client.admin().describeClientQuotas(filter, { strict: true });
  return Object.fromEntries(Object.entries(found?.quotas ?? {}).map(([key, value]) => [key, String(value)]));
}

export async function groupState(client: BarnabasClient, group: string): Promise<GroupConfigState> {
  const admin = client.admin();
  const [[described], shares] = await Promise.all([
    admin.describeConfigs([{ type: 'group', name: group }]),
    unlessMissing(admin.shareGroups().describe([group]), 'GROUP_ID_NOT_FOUND'),
  ]);
  const overrides = (described?.entries ?? []).filter(({ source }) => source === 'DYNAMIC_GROUP_CONFIG');
  return {
    consumerConfig: Object.fromEntries(overrides.map(({ key, value }) => [key, value])),
    shareConfig: shares?.[0]?.config ?? {},
  };
}

export async function tenantState(client: BarnabasClient, name: string): Promise<Texts> {
  const [tenant] = (await unlessMissing(client.admin().describeTenants({ names: [name] }), 'RESOURCE_NOT_FOUND')) ?? [];
  return tenant?.configs ?? {};
}

export async function mirrorState(client: BarnabasClient, link: string): Promise<Texts> {
  const { links } = await client.admin().describeMirrors();
  return links.find(({ name }) => name === link)?.configs ?? {};
}

export async function sqlState(client: BarnabasClient, name: string): Promise<SqlState | undefined> {
  const isMatch = (row: Readonly<Record<string, unknown>>): boolean =>
    String(row['name']).toLowerCase() === name.toLowerCase();
  for (const kind of ['STREAM', 'TABLE'] as const) {
    if (!(await rowsOf(client, `SHOW ${kind}S`)).some(isMatch)) continue;
    let statement = '';
    await rowsOf(client, `DESCRIBE ${quoted(name)}`, (message) => (statement = message));
    return { kind, statement };
  }
  const query = (await rowsOf(client, 'SHOW QUERIES')).find(isMatch);
  return query === undefined ? undefined : { kind: 'QUERY', statement: String(query['query']) };
}

async function rowsOf(
  client: BarnabasClient,
  sql: string,
  onMessage?: (message: string) => void,
): Promise<readonly Readonly<Record<string, unknown>>[]> {
  const rows: Readonly<Record<string, unknown>>[] = [];
  for await (const row of client.sql(sql, onMessage === undefined ? {} : { onMessage })) rows.push(row);
  return rows;
}

export async function unlessMissing<T>(
  requested: Promise<T>,
  missing: BarnabasError['errorName'],
): Promise<T | undefined> {
  try {
    return await requested;
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === missing) return undefined;
    throw error;
  }
}
