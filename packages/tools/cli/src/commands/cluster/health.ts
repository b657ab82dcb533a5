/** `barnabas cluster health`: reports the overall health of the cluster, and sets the exit status accordingly. */
import { diagnose, faultToleranceOf, healthStatusOf, summaryFacts } from '@barnabas/client/health';
import { count } from '@barnabas/common/quantities';
import type { Action } from '../../context/command-context.js';
import { EXIT_FAILED, EXIT_OK } from '../../terminal/errors.js';

export const clusterHealth: Action<object> = async (context) => {
  const facts = await context.withClient((client) => summaryFacts(client.admin()));
  const findings = diagnose(facts);
  const { notes } = faultToleranceOf(facts);
  const verdict = healthStatusOf(findings);
  const partitions = facts.summaries.reduce((sum, topic) => sum + topic.partitionCount, 0);
  if (context.json) {
    const { clusterId, brokers, quorum } = facts;
    const counts = { brokers: brokers.length, controllers: quorum?.voters.length ?? null, partitions };
    context.output.json({ verdict, clusterId, ...counts, findings, notes });
  } else {
    const controllers = facts.quorum === undefined ? '' : `, ${count(facts.quorum.voters.length, 'controller')}`;
    const size = `${count(facts.brokers.length, 'broker')}${controllers}, ${count(partitions, 'partition')}`;
    context.output.line(`${verdict}: cluster ${facts.clusterId}, ${size}`);
    for (const { severity, text, advice } of findings) context.output.line(`${severity}: ${text}\n  ${advice}`);
    for (const { text, advice } of notes) context.output.line(`note: ${text}\n  ${advice}`);
  }
  return findings.length === 0 ? EXIT_OK : EXIT_FAILED;
};
