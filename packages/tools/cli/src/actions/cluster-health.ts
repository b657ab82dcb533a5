/** `barnabas cluster health`: reports the overall health of the cluster, and sets the exit status accordingly. */
import type { Action } from '../command-context.js';
import { EXIT_FAILED, EXIT_OK } from '../errors.js';
import { clusterFacts } from '../health/cluster-facts.js';
import { isCritical, diagnose } from '../health/diagnose.js';
import type { Finding } from '../health/diagnose.js';
import { count } from '../text/quantities.js';

export type HealthStatus = 'healthy' | 'degraded' | 'unhealthy';

export function healthStatusOf(findings: readonly Finding[]): HealthStatus {
  if (findings.length === 0) return 'healthy';
  return findings.some(isCritical) ? 'unhealthy' : 'degraded';
}

export const clusterHealth: Action<object> = async (context) => {
  const facts = await context.withClient((client) => clusterFacts(client.admin()));
  const findings = diagnose(facts);
  const verdict = healthStatusOf(findings);
  const partitions = facts.topics.reduce((sum, topic) => sum + topic.partitions.length, 0);
  if (context.json) {
    const { clusterId, brokers, quorum } = facts;
    const counts = { brokers: brokers.length, controllers: quorum?.voters.length ?? null, partitions };
    context.output.json({ verdict, clusterId, ...counts, findings });
  } else {
    const controllers = facts.quorum === undefined ? '' : `, ${count(facts.quorum.voters.length, 'controller')}`;
    const size = `${count(facts.brokers.length, 'broker')}${controllers}, ${count(partitions, 'partition')}`;
    context.output.line(`${verdict}: cluster ${facts.clusterId}, ${size}`);
    for (const { severity, text, advice } of findings) context.output.line(`${severity}: ${text}\n  ${advice}`);
  }
  return findings.length === 0 ? EXIT_OK : EXIT_FAILED;
};
