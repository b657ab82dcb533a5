/** Converts configuration resources, entries and changes between API types and wire messages. */
import { BarnabasError, quotaPath, v1 } from '@barnabas/protocol';
import type {
  AlterConfigOp,
  AlterConfigs,
  ClientQuota,
  ClientQuotaAlteration,
  ClientQuotaFilter,
  ConfigEntry,
  ConfigResource,
  ConfigSource,
} from './admin-types.js';

const TYPES: Readonly<Record<ConfigResource['type'], v1.ConfigResourceType>> = {
  topic: v1.ConfigResourceType.TOPIC,
  broker: v1.ConfigResourceType.BROKER,
  user: v1.ConfigResourceType.USER,
  acl: v1.ConfigResourceType.ACL,
  mirror: v1.ConfigResourceType.MIRROR,
  quota: v1.ConfigResourceType.CLIENT_QUOTA,
  'client-metrics': v1.ConfigResourceType.CLIENT_METRICS,
  group: v1.ConfigResourceType.GROUP,
  tenant: v1.ConfigResourceType.TENANT,
};

const OPS: Readonly<Record<NonNullable<AlterConfigOp['op']>, v1.AlterConfigOpType>> = {
  set: v1.AlterConfigOpType.SET,
  delete: v1.AlterConfigOpType.DELETE,
  append: v1.AlterConfigOpType.APPEND,
  subtract: v1.AlterConfigOpType.SUBTRACT,
};

const SOURCES: ReadonlyMap<v1.ConfigSource, ConfigSource> = new Map([
  [v1.ConfigSource.DYNAMIC_TOPIC_CONFIG, 'DYNAMIC_TOPIC_CONFIG'],
  [v1.ConfigSource.DYNAMIC_BROKER_CONFIG, 'DYNAMIC_BROKER_CONFIG'],
  [v1.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, 'DYNAMIC_DEFAULT_BROKER_CONFIG'],
  [v1.ConfigSource.STATIC_BROKER_CONFIG, 'STATIC_BROKER_CONFIG'],
  [v1.ConfigSource.DEFAULT_CONFIG, 'DEFAULT_CONFIG'],
  [v1.ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG, 'DYNAMIC_CLIENT_METRICS_CONFIG'],
  [v1.ConfigSource.DYNAMIC_GROUP_CONFIG, 'DYNAMIC_GROUP_CONFIG'],
]);

export function toWireResource({ type, name }: ConfigResource): v1.ConfigResource {
  return { type: TYPES[type], name };
}

export function fromWireResource(resource: v1.ConfigResource | undefined): ConfigResource {
  const { type, name } = resource ?? { type: v1.ConfigResourceType.UNSPECIFIED, name: '' };
  if (type === v1.ConfigResourceType.USER) return { type: 'user', name };
  if (type === v1.ConfigResourceType.CLIENT_QUOTA) return { type: 'quota', name };
  if (type === v1.ConfigResourceType.CLIENT_METRICS) return { type: 'client-metrics', name };
  if (type === v1.ConfigResourceType.GROUP) return { type: 'group', name };
  if (type === v1.ConfigResourceType.TENANT) return { type: 'tenant', name };
  if (type === v1.ConfigResourceType.ACL) return { type: 'acl', name: '' };
  if (type === v1.ConfigResourceType.MIRROR) return { type: 'mirror', name };
  return { type: type === v1.ConfigResourceType.BROKER ? 'broker' : 'topic', name };
}

export function fromWireEntry(entry: v1.ConfigEntry): ConfigEntry {
  return { ...entry, source: SOURCES.get(entry.source) ?? 'UNKNOWN' };
}

export function toWireAlteration({ resource, ops }: AlterConfigs): v1.AlterConfigsResource {
  return {
    resource: toWireResource(resource),
    ops: ops.map(({ key, op = 'set', value = '' }) => ({ key, type: OPS[op], value })),
  };
}

/** Quotas are altered like any other configuration. Throws INVALID_REQUEST for an entity that cannot have quotas. */
export function toWireQuotas({ entity, quotas }: ClientQuotaAlteration): v1.AlterConfigsResource {
  const name = quotaPath(entity);
  if (name === undefined) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      'A quota applies to a user, a client id, both of them, or an IP address alone',
    );
  }
  const ops = Object.entries(quotas).map(([key, value]): AlterConfigOp => {
    return value === null ? { key, op: 'delete' } : { key, value: String(value) };
  });
  return toWireAlteration({ resource: { type: 'quota', name }, ops });
}

const ENTITY_TYPES = { user: 'user', clientId: 'client-id', ip: 'ip' } as const;

export function toWireQuotaFilters(filter: ClientQuotaFilter): v1.ClientQuotaFilter[] {
  return (['user', 'clientId', 'ip'] as const).flatMap((part): v1.ClientQuotaFilter[] => {
    const wanted = filter[part];
    if (wanted === undefined) return [];
    const entityType = ENTITY_TYPES[part];
    if (wanted === true) return [{ entityType, match: undefined }];
    const match =
      wanted === null ? { $case: 'default' as const, default: true } : { $case: 'name' as const, name: wanted };
    return [{ entityType, match }];
  });
}

export function fromWireQuota({ entity, values }: v1.ClientQuota): ClientQuota {
  const nameOf = (type: string) => {
    const part = entity.find(({ entityType }) => entityType === type);
    return part === undefined ? undefined : (part.name ?? null);
  };
  const [user, clientId, ip] = [nameOf('user'), nameOf('client-id'), nameOf('ip')];
  return {
    entity: {
      ...(user !== undefined && { user }),
      ...(clientId !== undefined && { clientId }),
      ...(ip !== undefined && { ip }),
    },
    quotas: values,
  };
}
