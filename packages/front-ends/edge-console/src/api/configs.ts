/** Topic and broker configurations, and the format of a configuration change. */
import type { Admin } from '@barnabas/client';
import { humanValue, typedValues } from '@barnabas/common/text';
import { z } from 'zod';

export async function configsOf(admin: Admin, type: 'topic' | 'broker', name: string) {
  const [described] = await admin.describeConfigs([{ type, name }]);
  return (described?.entries ?? []).map((entry) => ({
    ...entry,
    human: entry.sensitive ? undefined : humanValue(entry.key, entry.value),
  }));
}

export const configValues = z.record(z.string().min(1), z.string());

/** Durations and sizes may have units, as on the command line. */
export const typedConfigValues = configValues.transform((values) => typedValues(values));

/** `set` assigns values to keys, and `reset` removes their overrides. */
export const configChange = (name: z.ZodType<string>) =>
  z.strictObject({ name, set: typedConfigValues.default({}), reset: z.array(z.string().min(1)).default([]) });
