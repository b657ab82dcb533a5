/** Finds security settings that undermine each other, for `barnabas doctor`. */
import type { BarnabasClient } from '@barnabas/client';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { checkTokenAudience } from '@barnabas/client/health';
import type { Finding } from '@barnabas/client/health';

const TIMEOUT_MS = 8_000;

/**
 * The weakest settings among the nodes at these addresses. Skips a node that is unreachable, runs an earlier release, or
 * does not let the caller describe the cluster.
 */
export async function securityFacts(
  { router }: BarnabasClient,
  addresses: readonly string[],
): Promise<v1.DescribeSecurityResponse> {
  const describe = async (address: string): Promise<v1.DescribeSecurityResponse[]> => {
    try {
      return [
        await router
          .channel(address)
          .client(v1.SecurityServiceDefinition)
          .describeSecurity({}, { timeoutMs: TIMEOUT_MS }),
      ];
    } catch (error) {
      if (error instanceof BarnabasError) return [];
      throw error;
    }
  };
  const nodes = (await Promise.all([...new Set(addresses)].map(describe))).flat();
  const secured = nodes.filter((node) => node.requiresCredentials);
  return {
    requiresCredentials: secured.length > 0,
    metricsRequireCredentials: secured.every((node) => node.metricsRequireCredentials),
    acceptsAnyAudience: nodes.some((node) => node.acceptsAnyAudience === true),
    openListeners: { names: [...new Set(nodes.flatMap((node) => node.openListeners?.names ?? []))].sort() },
  };
}

export function checkSecurity(facts: v1.DescribeSecurityResponse): readonly Finding[] {
  return [...checkListeners(facts), ...checkTokenAudience(facts), ...checkMetrics(facts)];
}

function checkListeners({ requiresCredentials, openListeners }: v1.DescribeSecurityResponse): readonly Finding[] {
  const names = openListeners?.names ?? [];
  if (!requiresCredentials || names.length === 0) return [];
  return [
    {
      check: 'open-listeners',
      severity: 'warning',
      text: `some listeners require credentials, but these accept anyone who can reach them: ${names.join(', ')}`,
      advice:
        'require a password or a client certificate on each (listener.security.protocol.map); --kafka-port has no authentication, so use kafka.listener instead',
      items: names,
    },
  ];
}

function checkMetrics({ metricsRequireCredentials }: v1.DescribeSecurityResponse): readonly Finding[] {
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
