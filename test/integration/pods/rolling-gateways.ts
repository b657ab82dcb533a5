/**
 * Replaces gateways one by one, like their Deployment, while clients keep connecting. No connection may be refused, and
 * no call may fail.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Pods } from './pods.js';
import { Service } from './service.js';

/** Kubernetes signals a pod immediately, but updates the endpoints only after this delay. */
const ENDPOINT_LAG_MS = 2_000;
const CLIENTS = 4;

export interface RollingOptions {
  readonly pods: Pods;
  readonly start: (ordinal: number) => Promise<void>;
  readonly authority: string;
}

/** `castle-gateway-0` is running before and after. Returns the number of clients that connected. */
export async function replaceGateways({ pods, start, authority }: RollingOptions): Promise<number> {
  const service = new Service();
  const bootstrap = await service.listen();
  const endpoint = (ordinal: number) => pods.addressOf(`castle-gateway-${ordinal}`, 7600);
  service.add(endpoint(0));
  const security = {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.certificates': authority,
    'sasl.username': 'admin',
    'sasl.password': 'secret',
  };
  const failures: string[] = [];
  let isDone = false;
  const connect = async () => {
    while (!isDone) {
      // Each client has its own connection. The service counts its retries.
      const client = new BarnabasClient({ bootstrap, security });
      const response = client.admin().describeCluster();
      await response.catch((error: unknown) => void failures.push(String(error)));
      await client.close(0);
    }
  };
  const clients = Promise.all(Array.from({ length: CLIENTS }, connect));
  try {
    for (const [old, fresh] of [
      [0, 1],
      [1, 0],
    ] as const) {
      await start(fresh);
      await pods.ready(`castle-gateway-${fresh}`);
      service.add(endpoint(fresh));
      const stopped = pods.stop(`castle-gateway-${old}`);
      await sleep(ENDPOINT_LAG_MS);
      service.remove(endpoint(old));
      await stopped;
    }
  } finally {
    isDone = true;
    await clients;
    service.close();
  }
  if (service.refused > 0) throw new Error(`gateways that stop have refused ${service.refused} of ${service.taken}`);
  if (failures.length > 0) throw new Error(`${failures.length} calls have failed: ${failures[0]}`);
  return service.taken;
}
