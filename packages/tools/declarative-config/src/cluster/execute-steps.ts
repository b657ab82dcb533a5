/** Executes the steps of a plan in order, or has the cluster validate them where it can do so without applying them. */
import { BarnabasError } from '@barnabas/protocol';
import { formatScramCredential, makeScramCredential } from '@barnabas/rpc';
import type { Step } from '../core/index.js';
import type { Target } from './target.js';

export async function executeSteps(target: Target, steps: readonly Step[]): Promise<void> {
  for (const step of steps) await doStep(target, step);
}

async function doStep({ client, connectors }: Target, step: Step): Promise<void> {
  const admin = client.admin();
  switch (step.do) {
    case 'createTopic':
      await admin.createTopics([step.topic]);
      return;
    case 'addPartitions':
      return admin.createPartitions([{ name: step.topic, totalCount: step.totalCount }]);
    case 'moveReplicas':
      return admin.alterPartitionReassignments(step.partitions, { allowHealing: true });
    case 'deleteTopic':
      await admin.deleteTopics([step.topic]);
      return;
    case 'alterConfigs':
      return admin.incrementalAlterConfigs([{ resource: step.resource, ops: step.ops }]);
    case 'setPassword': {
      // Hashed here: the password is never sent.
      const value = formatScramCredential(await makeScramCredential(step.mechanism, step.password));
      const resource = { type: 'user' as const, name: step.user };
      return admin.incrementalAlterConfigs([{ resource, ops: [{ key: step.mechanism, value }] }]);
    }
    case 'alterShareGroup':
      return admin.shareGroups().alterConfig(step.group, step.config);
    case 'registerSchema':
      await admin.schemas().register(step.subject, step.schema);
      return;
    case 'alterCompatibility':
      return admin.schemas().alterSettings(step.subject, { compatibility: step.compatibility });
    case 'deleteSubject':
      await admin.schemas().delete(step.subject);
      return;
    case 'putConnector':
      return connectors.put(step.connector, step.config, step.initialState);
    case 'setConnectorState':
      return connectors.setState?.(step.connector, step.state);
    case 'deleteConnector':
      return connectors.delete(step.connector);
    case 'putSubscription':
      await admin.calls().putSubscription(step.subscription, { signingSecret: step.signingSecret });
      return;
    case 'deleteSubscription':
      return admin.calls().deleteSubscription(step.name);
    case 'registerService':
      await admin.calls().registerService(step.service, { signingSecret: step.signingSecret });
      return;
    case 'unregisterService':
      return admin.calls().unregisterService(step.name);
    case 'runSql':
      for await (const _row of client.sql(step.sql));
  }
}

/** Rejects with the error that the cluster would return, without changing anything. */
export async function validate({ client, connectors }: Target, steps: readonly Step[]): Promise<void> {
  const admin = client.admin();
  const validateOnly = { validateOnly: true };
  const changesCompatibility = steps.some((step) => step.do === 'alterCompatibility');
  for (const step of steps) {
    if (step.do === 'createTopic') await admin.createTopics([step.topic], validateOnly);
    if (step.do === 'addPartitions' && !steps.some((other) => allowsGrowth(other, step.topic))) {
      await admin.createPartitions([{ name: step.topic, totalCount: step.totalCount }], validateOnly);
    }
    if (step.do === 'alterConfigs') {
      await admin.incrementalAlterConfigs([{ resource: step.resource, ops: step.ops }], validateOnly);
    }
    if (step.do === 'putConnector') await connectors.validate(step.connector, step.config);
    // A referenced schema may be declared in the same run and not exist yet.
    if (step.do === 'registerSchema' && !changesCompatibility && (step.schema.references ?? []).length === 0) {
      const problems = await admin.schemas().check(step.subject, step.schema);
      if (problems.length > 0) throw new BarnabasError('INCOMPATIBLE_SCHEMA', problems.join('; '));
    }
  }
}

/** Whether the step lifts a key index's ban on adding partitions, which the cluster would still apply in a validation. */
function allowsGrowth(step: Step, topic: string): boolean {
  if (step.do !== 'alterConfigs' || step.resource.type !== 'topic' || step.resource.name !== topic) return false;
  return step.ops.some(({ key, value }) =>
    key === 'key.index.enable' ? value !== 'true' : key === 'key.index.allow.added.partitions' && value === 'true',
  );
}
