/** Client quotas. A quota's name in the cluster is its entity path, such as `users/ann/clients/web`. */
import { parseQuotaPath, quotaConfig } from '@barnabas/metadata';
import { QUOTA_DEFAULT, quotaPath } from '@barnabas/protocol';
import type { QuotaEntity } from '@barnabas/protocol';
import { settingsAsTexts } from './check-fields.js';
import type { Values } from './check-fields.js';
import { planSettings } from './plan.js';
import type { Plan, Texts } from './plan.js';

export interface ClientQuotaSpec {
  readonly quotas: Values;
}

/** Returns `otherwise` if the spec names no entity, and undefined if it combines an address with another entity. */
export function quotaNameOf({ user, clientId, ip }: Values, otherwise: string): string | undefined {
  const partOf = (given: unknown) => (given === QUOTA_DEFAULT ? null : given === undefined ? undefined : String(given));
  if (user === undefined && clientId === undefined && ip === undefined) return otherwise;
  return quotaPath({ user: partOf(user), clientId: partOf(clientId), ip: partOf(ip) });
}

/** Throws INVALID_REQUEST for an invalid IP address. */
export const quotaEntityOf = (name: string): QuotaEntity => parseQuotaPath(name);

export function planClientQuota(name: string, { quotas }: ClientQuotaSpec, actual: Texts): Plan {
  return planSettings({ type: 'quota', name }, settingsAsTexts(quotaConfig, quotas), actual);
}
