/**
 * Dynamic configuration of topics and brokers. The changes to one resource are atomic. Each resource succeeds or fails
 * independently.
 *
 * Errors per resource: INVALID_REQUEST (duplicate resource or key, unknown type), UNKNOWN_TOPIC_OR_PARTITION,
 * BROKER_ID_NOT_REGISTERED, INVALID_CONFIG (unknown key, reported with the closest known one; invalid value; APPEND or
 * SUBTRACT on a key that is not a list), POLICY_VIOLATION.
 */
import { splitList } from '@barnabas/common';
import {
  AUDIT_TOPIC,
  checkAuditTopicConfig,
  checkedConfigValue,
  checkGroupConfig,
  checkGroupLimits,
  checkQuotaKey,
  describeConfigKey,
  parseQuotaPath,
  requireSupport,
  withEntry,
} from '@barnabas/metadata';
import type { ConfigResource, MetadataImage } from '@barnabas/metadata';
import { TOKEN_GROUPS, USER_GROUPS } from '@barnabas/metadata/acls';
import { BarnabasError, fitsIdLimit, MAX_ID_LENGTH, internal, v1 } from '@barnabas/protocol';
import { planConfigChange } from './config-effects.js';
import { Plan, reply, rejection } from './decision.js';
import type { Decision } from './decision.js';
import { planKeyIndex } from './growth-control.js';
import { MAX_CONFIG_RESOURCES_PER_REQUEST, MAX_CONFIG_VALUE_LENGTH } from './limits.js';
import { checkLink } from './mirror-control.js';
import type { ControllerSettings } from './settings.js';
import { checkTenant } from './tenant-control.js';
import { entriesRemovedWith } from './user-removal.js';

type Results = v1.IncrementalAlterConfigsResult[];

export function alterConfigs(
  image: MetadataImage,
  request: v1.IncrementalAlterConfigsRequest,
  { defaults, policies, groupLimits }: Pick<ControllerSettings, 'defaults' | 'policies' | 'groupLimits'>,
  sliceSize = Infinity,
  emptyTopicIds?: ReadonlySet<string>,
): Decision<Results> {
  if (request.resources.length > MAX_CONFIG_RESOURCES_PER_REQUEST) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request may change at most ${MAX_CONFIG_RESOURCES_PER_REQUEST} resources`,
    );
  }
  const plan = new Plan(image);
  const counts = new Map<string, number>();
  for (const { resource } of request.resources) counts.set(idOf(resource), (counts.get(idOf(resource)) ?? 0) + 1);
  let isUnfinished = false;
  const results = request.resources.map(({ resource, ops }): v1.IncrementalAlterConfigsResult => {
    // The request will be decided again, which changes nothing for the resources that are done.
    if (isUnfinished) return { resource, error: undefined };
    try {
      if ((counts.get(idOf(resource)) ?? 0) > 1) {
        throw new BarnabasError('INVALID_REQUEST', 'The request names this resource more than once');
      }
      const changed = requireResource(plan.image, resource);
      const before = plan.image;
      const records = recordsFor(before, changed, ops);
      const after = entriesAfter(before, changed, records);
      if (changed.type === 'mirror') checkLink(before, changed.name, after);
      if (changed.type === 'topic') checkTiering(after);
      if (changed.type === 'topic')
        records.push(...planKeyIndex(before, changed.name, records, defaults, emptyTopicIds));
      if (changed.type === 'topic' && changed.name === AUDIT_TOPIC) checkAuditTopicConfig(changesOf(records));
      if (changed.type === 'group') {
        checkGroupLimits(changesOf(records), groupLimits);
        checkGroupConfig(after);
      }
      if (changed.type === 'tenant') checkTenant(before, changed.name, after);
      if (changed.type === 'user') {
        checkUserName(changed.name, after);
        if (after.has(USER_GROUPS)) requireSupport(before, 'userGroups');
        if (after.has(TOKEN_GROUPS)) requireSupport(before, 'credentials');
        // Tokens first, each as a unit: a user may have more of them than fit in one.
        const removed = new Map<string, internal.MetadataRecord[]>();
        for (const { user: name, key } of entriesRemovedWith(before, changed.name, after)) {
          removed.set(name, [...(removed.get(name) ?? []), configRecord({ type: 'user', name }, key, undefined)]);
        }
        records.push(...(removed.get(changed.name) ?? []));
        removed.delete(changed.name);
        plan.addAll([...removed.values()]);
      }
      // As in Kafka, the policy covers only topics and brokers. Caller permissions have their own rules.
      if (changed.type === 'topic' || changed.type === 'broker') {
        policies?.alterConfig({ resource: changed, configs: changesOf(records) });
      }
      isUnfinished = !planConfigChange(plan, changed, records, defaults, request.validateOnly ? Infinity : sliceSize);
      return { resource, error: undefined };
    } catch (error) {
      return { resource, error: rejection(error) };
    }
  });
  return request.validateOnly ? reply(results) : plan.decideSlice(results, isUnfinished);
}

function changesOf(records: readonly internal.MetadataRecord[]): Record<string, string | undefined> {
  const changes = records.flatMap(({ record }) =>
    record?.$case === 'config' ? [[record.config.key, record.config.value] as const] : [],
  );
  return Object.fromEntries(changes);
}

/** Returns the configuration records for a new topic. */
export function initialTopicConfig(
  topic: string,
  configs: Readonly<Record<string, string>>,
): internal.MetadataRecord[] {
  const checked = Object.entries(configs).map(([key, value]) => [key, checkedValue('topic', key, value)] as const);
  checkTiering(new Map(checked));
  return checked.map(([key, value]) => configRecord({ type: 'topic', name: topic }, key, value));
}

/** Compaction rewrites segments, but segments in tiered storage are immutable. */
function checkTiering(entries: ReadonlyMap<string, string>): void {
  if (entries.get('remote.storage.enable') !== 'true' || entries.get('cleanup.policy')?.includes('compact') !== true)
    return;
  throw new BarnabasError('INVALID_CONFIG', 'remote.storage.enable requires cleanup.policy=delete');
}

function idOf(resource: v1.ConfigResource | undefined): string {
  return `${resource?.type ?? 0}/${resource?.name ?? ''}`;
}

function requireResource(image: MetadataImage, resource: v1.ConfigResource | undefined): ConfigResource {
  switch (resource?.type) {
    case v1.ConfigResourceType.TOPIC:
      if (image.topics.named(resource.name) !== undefined) return { type: 'topic', name: resource.name };
      throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${JSON.stringify(resource.name)} does not exist`);
    case v1.ConfigResourceType.BROKER:
      if (isKnownBroker(image, resource.name)) return { type: 'broker', name: resource.name };
      throw new BarnabasError('BROKER_ID_NOT_REGISTERED', `Broker ${JSON.stringify(resource.name)} is not registered`);
    case v1.ConfigResourceType.ACL:
      requireSupport(image, 'users');
      if (resource.name === '') return { type: 'acl', name: '' };
      throw new BarnabasError(
        'INVALID_REQUEST',
        'The ACL resource must not have a name, because each key identifies its own resource',
      );
    case v1.ConfigResourceType.USER:
      requireSupport(image, 'users');
      if (/^[^\s\p{Cc}]\P{Cc}{0,254}$/u.test(resource.name)) return { type: 'user', name: resource.name };
      throw new BarnabasError('INVALID_REQUEST', 'A user name must have 1 to 255 printable characters');
    case v1.ConfigResourceType.MIRROR:
      requireSupport(image, 'mirrors');
      if (/^[a-zA-Z0-9._-]{1,100}$/.test(resource.name)) return { type: 'mirror', name: resource.name };
      throw new BarnabasError('INVALID_REQUEST', "A link name must have 1 to 100 letters, digits, '.', '_' or '-'");
    case v1.ConfigResourceType.CLIENT_QUOTA:
      requireSupport(image, 'quotas');
      parseQuotaPath(resource.name);
      return { type: 'quota', name: resource.name };
    case v1.ConfigResourceType.CLIENT_METRICS:
      requireSupport(image, 'clientMetrics');
      if (/^[a-zA-Z0-9._-]{1,100}$/.test(resource.name)) return { type: 'client-metrics', name: resource.name };
      throw new BarnabasError(
        'INVALID_REQUEST',
        "The name of a client metrics subscription must have 1 to 100 letters, digits, '.', '_' or '-'",
      );
    case v1.ConfigResourceType.GROUP:
      requireSupport(image, 'groupConfigs');
      if (resource.name !== '' && fitsIdLimit(resource.name)) return { type: 'group', name: resource.name };
      throw new BarnabasError('INVALID_REQUEST', `A group id must have 1 to ${MAX_ID_LENGTH} bytes`);
    case v1.ConfigResourceType.TENANT:
      requireSupport(image, 'tenants');
      if (/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,98}$/.test(resource.name)) return { type: 'tenant', name: resource.name };
      throw new BarnabasError(
        'INVALID_REQUEST',
        "A tenant name must have 1 to 99 letters, digits, '.', '_' or '-', and must start with a letter or digit",
      );
    case v1.ConfigResourceType.UNSPECIFIED:
    case undefined:
    default:
      throw new BarnabasError(
        'INVALID_REQUEST',
        'The type of a configuration resource must be TOPIC, BROKER, USER, ACL, MIRROR, CLIENT_QUOTA, CLIENT_METRICS, GROUP or TENANT',
      );
  }
}

function entriesAfter(
  image: MetadataImage,
  resource: ConfigResource,
  records: readonly internal.MetadataRecord[],
): ReadonlyMap<string, string> {
  let after = image.configs.of(resource);
  for (const { record } of records) {
    if (record?.$case === 'config') after = withEntry(after, record.config.key, record.config.value) ?? new Map();
  }
  return after;
}

/** PLAIN and SCRAM use these characters as separators. Certificates and service accounts have them in their names. */
function checkUserName(name: string, entries: ReadonlyMap<string, string>): void {
  if (!/[:,=]/.test(name) || [...entries.keys()].every((key) => key === USER_GROUPS)) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    'The name of a user with a password must have no colons or commas, and no "="',
  );
}

function isKnownBroker(image: MetadataImage, name: string): boolean {
  return name === '' || (/^(0|[1-9]\d*)$/.test(name) && image.brokers.has(Number(name)));
}

function recordsFor(
  image: MetadataImage,
  resource: ConfigResource,
  ops: readonly v1.AlterConfigOp[],
): internal.MetadataRecord[] {
  const current = image.configs.of(resource);
  const seen = new Set<string>();
  const records: internal.MetadataRecord[] = [];
  for (const op of ops) {
    if (seen.has(op.key)) throw new BarnabasError('INVALID_REQUEST', `The request changes ${op.key} more than once`);
    seen.add(op.key);
    if (resource.type === 'quota') checkQuotaKey(parseQuotaPath(resource.name), op.key);
    const value = valueAfter(resource.type, op, current.get(op.key));
    if (value !== current.get(op.key)) records.push(configRecord(resource, op.key, value));
  }
  return records;
}

/** Returns the value after the operation, or undefined to revert to the default. */
function valueAfter(
  kind: ConfigResource['type'],
  op: v1.AlterConfigOp,
  current: string | undefined,
): string | undefined {
  switch (op.type) {
    case v1.AlterConfigOpType.UNSPECIFIED:
    case v1.AlterConfigOpType.SET:
      return checkedValue(kind, op.key, op.value);
    case v1.AlterConfigOpType.DELETE:
      // A key that is set can always be deleted, even if this version no longer knows it.
      if (current === undefined) describeConfigKey(kind, op.key);
      return undefined;
    case v1.AlterConfigOpType.APPEND: {
      const elements = listOf(kind, op.key, current);
      const added = splitList(op.value).filter((element) => !elements.includes(element));
      return checkedValue(kind, op.key, [...elements, ...added].join(','));
    }
    case v1.AlterConfigOpType.SUBTRACT: {
      const removed = new Set(splitList(op.value));
      const remainingElements = listOf(kind, op.key, current).filter((element) => !removed.has(element));
      return checkedValue(kind, op.key, remainingElements.join(','));
    }
    default:
      throw new BarnabasError('INVALID_REQUEST', `Unknown operation type for configuration key ${op.key}`);
  }
}

/** Returns the value in its stored form. Throws INVALID_CONFIG. */
function checkedValue(kind: ConfigResource['type'], key: string, value: string): string {
  if (value.length > MAX_CONFIG_VALUE_LENGTH) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `The value of configuration key ${key} must have at most ${MAX_CONFIG_VALUE_LENGTH} characters`,
    );
  }
  return checkedConfigValue(kind, key, value);
}

function listOf(kind: ConfigResource['type'], key: string, current: string | undefined): string[] {
  const { type, defaultValue } = describeConfigKey(kind, key);
  if (type !== 'LIST') {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `Configuration key ${key} is not a list. Use SET instead of APPEND or SUBTRACT.`,
    );
  }
  return splitList(current ?? defaultValue ?? '');
}

export function configRecord(
  { type, name }: ConfigResource,
  key: string,
  value: string | undefined,
): internal.MetadataRecord {
  const kinds = internal.ConfigRecordResourceType;
  const resourceType = {
    topic: kinds.TOPIC,
    broker: kinds.BROKER,
    user: kinds.USER,
    acl: kinds.ACL,
    mirror: kinds.MIRROR,
    quota: kinds.CLIENT_QUOTA,
    'client-metrics': kinds.CLIENT_METRICS,
    group: kinds.GROUP,
    tenant: kinds.TENANT,
  }[type];
  return {
    record: {
      $case: 'config',
      config: { resourceType, resourceName: name, key, ...(value === undefined ? {} : { value }) },
    },
  };
}
