/** Finds security settings that undermine each other, for `barnabas doctor`. */
import type { BarnabasClient } from '@barnabas/client';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { Finding } from './diagnose.js';

const TIMEOUT_MS = 8_000;

/** Undefined if the node runs an earlier release, or the caller may not describe the cluster. */
export async function securityFacts({ router }: BarnabasClient): Promise<v1.DescribeSecurityResponse | undefined> {
  try {
    return await router.callAnyNode(
      (node, call) => node.client(v1.SecurityServiceDefinition).describeSecurity({}, call),
      {
        timeoutMs: TIMEOUT_MS,
      },
    );
  } catch (error) {
    if (error instanceof BarnabasError) return undefined;
    throw error;
  }
}

export function checkSecurity({ metricsRequireCredentials }: v1.DescribeSecurityResponse): readonly Finding[] {
  if (metricsRequireCredentials) return [];
  return [
    {
      check: 'open-metrics',
      severity: 'warning',
      text: 'clients need credentials, but GET /metrics shows the names of all topics and groups to anyone',
      advice: 'give Prometheus a user with DESCRIBE on the cluster, then set http.metrics.require.credentials=true',
      items: [],
    },
  ];
}
