/** The example's service on a cluster: its registration, and the state of its queue. */
import type { BarnabasClient, ShareGroupDescription } from '@barnabas/client';
import { command } from '../../support/command.js';
import { until, waitFor } from '../../support/until.js';
import { PROTO } from './programs.js';

/** The name of the service, and also of its topic, share group and subscription. */
export const SERVICE = 'shop.v1.Orders';

export async function barnabas(bootstrap: string, ...args: string[]): Promise<void> {
  const { code, err } = await command(args, { bootstrap });
  if (code !== 0) throw new Error(`barnabas ${args.join(' ')} failed: ${err}`);
}

export const register = (bootstrap: string, target: string): Promise<void> =>
  barnabas(bootstrap, 'services', 'register', PROTO, '--target', `grpc://${target}`, '--key-field', 'customer_id');

export const groupOf = (client: BarnabasClient): Promise<ShareGroupDescription> =>
  until(
    async () =>
      (await client.admin().shareGroups().describe([SERVICE])).find(({ partitions }) => partitions.length > 0),
    { what: 'the share group', retryErrors: true, intervalMs: 200 },
  );

export const depthOf = async (client: BarnabasClient): Promise<number> =>
  (await groupOf(client)).partitions.reduce((sum, { depth }) => sum + depth, 0);

export const untilDelivered = (client: BarnabasClient, progress: () => number): Promise<void> =>
  waitFor('an empty queue', async () => (await depthOf(client)) === 0, { progress, timeoutMs: 90_000 });

export const untilState = (client: BarnabasClient, wanted: string): Promise<boolean> =>
  until(async () => (await client.admin().calls().listSubscriptions()).some(({ state }) => state === wanted), {
    what: `a subscription in the state ${wanted}`,
    retryErrors: true,
    intervalMs: 200,
  });

/** Prints the anomalies, and returns whether there are none. */
export function report(anomalies: readonly string[]): boolean {
  for (const anomaly of anomalies.slice(0, 20)) console.log(`BAD: ${anomaly}`);
  if (anomalies.length > 20) console.log(`BAD: ${anomalies.length - 20} more`);
  return anomalies.length === 0;
}
