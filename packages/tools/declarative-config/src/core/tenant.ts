/**
 * Tenants: a prefix, users, limits and shared quotas. An undeclared part is left unchanged, and a declared part is
 * replaced in full.
 */
import { callerQuotas, tenantConfig } from '@barnabas/metadata';
import { defineConfig } from '@barnabas/common/config';
import { settingsAsTexts } from './check-fields.js';
import type { Values } from './check-fields.js';
import { settings } from './fields.js';
import type { ObjectField } from './fields.js';
import { plan, settingsStep } from './plan.js';
import type { Plan, Texts } from './plan.js';

const sharedQuotas = defineConfig(callerQuotas);

/** Maps field names in documents to configuration keys in the cluster. */
const LIMITS = { topics: 'max.topics', partitions: 'max.partitions', storedBytes: 'max.stored.bytes' } as const;

export interface TenantSpec {
  readonly prefix?: string;
  readonly users?: readonly string[];
  readonly limits?: Readonly<Partial<Record<keyof typeof LIMITS, number | string>>>;
  readonly quotas?: Values;
}

const limit = (doc: string) => ({ type: 'whole' as const, min: 0, max: Number.MAX_SAFE_INTEGER, doc });

export const tenantFields: ObjectField = {
  type: 'object',
  doc: 'Desired state of the tenant. Omitted fields are left unchanged.',
  fields: {
    prefix: {
      type: 'text',
      maxLength: 100,
      doc: "Prefix of the tenant's topic names. Default: the tenant name followed by a dot.",
    },
    users: {
      type: 'list',
      maxItems: 1_000,
      items: { type: 'text', maxLength: 255, doc: 'A user name.' },
      doc: 'Users with full access to names that have the prefix. Users that are not listed lose this access.',
    },
    limits: {
      type: 'object',
      doc: 'Resource limits, not counting replicas. An omitted limit is unlimited.',
      fields: {
        topics: limit('Maximum number of topics.'),
        partitions: limit('Maximum number of partitions across all topics of the tenant.'),
        storedBytes: { ...limit('Maximum number of bytes across all topics of the tenant.'), isSize: true },
      },
    },
    quotas: settings(
      'Per-node quotas shared by the users of the tenant. Quotas that are not listed are removed.',
      sharedQuotas,
    ),
  },
};

export function planTenant(name: string, { prefix, users, limits, quotas }: TenantSpec, actual: Texts): Plan {
  const exists = Object.keys(actual).length > 0;
  const own = prefix ?? (exists ? undefined : `${name}.`);
  const wanted: Values = {
    ...(own === undefined ? {} : { prefix: own }),
    ...(users === undefined || users.length === 0 ? {} : { users: users.join(';') }),
    ...Object.fromEntries(
      Object.entries(limits ?? {}).map(([given, value]) => [LIMITS[given as keyof typeof LIMITS], value]),
    ),
    ...quotas,
  };
  const preserved = [
    ...(own === undefined ? ['prefix'] : []),
    ...(users === undefined ? ['users'] : []),
    ...(limits === undefined ? Object.values(LIMITS) : []),
    ...(quotas === undefined ? Object.keys(callerQuotas) : []),
  ];
  const texts = settingsAsTexts(tenantConfig, wanted);
  return plan(exists, { steps: settingsStep({ type: 'tenant', name }, { wanted: texts, actual, preserved }) });
}

/** Plans the deletion of a tenant. Its topics are kept. */
export function planTenantRemoval(name: string, actual: Texts): Plan {
  const exists = Object.keys(actual).length > 0;
  return plan(exists, { steps: settingsStep({ type: 'tenant', name }, { wanted: {}, actual }) });
}
