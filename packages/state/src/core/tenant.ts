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

/** Names in documents, and keys in the cluster. */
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
  doc: 'What the tenant is to have. What is left out stays as it is.',
  fields: {
    prefix: { type: 'text', maxLength: 100, doc: 'How the names of its topics begin. Default: its name and a dot.' },
    users: {
      type: 'list',
      maxItems: 1_000,
      items: { type: 'text', maxLength: 255, doc: 'A user.' },
      doc: 'Who may do everything with names that begin so. Others may no longer.',
    },
    limits: {
      type: 'object',
      doc: 'How much it may have, replicas not counted. A limit that is left out is none.',
      fields: {
        topics: limit('Topics.'),
        partitions: limit('Partitions of all its topics.'),
        storedBytes: { ...limit('Bytes in all its topics.'), isSize: true },
      },
    },
    quotas: settings('What its users may take of each node together. All others are taken away.', sharedQuotas),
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
  const spared = [
    ...(own === undefined ? ['prefix'] : []),
    ...(users === undefined ? ['users'] : []),
    ...(limits === undefined ? Object.values(LIMITS) : []),
    ...(quotas === undefined ? Object.keys(callerQuotas) : []),
  ];
  const texts = settingsAsTexts(tenantConfig, wanted);
  return plan(exists, { steps: settingsStep({ type: 'tenant', name }, { wanted: texts, actual, spared }) });
}

/** Its topics stay. */
export function planTenantRemoval(name: string, actual: Texts): Plan {
  const exists = Object.keys(actual).length > 0;
  return plan(exists, { steps: settingsStep({ type: 'tenant', name }, { wanted: {}, actual }) });
}
