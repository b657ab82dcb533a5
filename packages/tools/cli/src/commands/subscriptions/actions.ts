/** `barnabas subscriptions …`. */
import type { Admin, PushSubscriptionDescription } from '@barnabas/client';
import type { Action } from '../../context/command-context.js';
import {
  STATUS_COLUMNS,
  noteProblems,
  printDescription,
  queueStatus,
  statusCells,
} from '../../push/delivery-status.js';
import { changeOptionsOf, reportChange, targetOf } from '../../push/target-change.js';
import type { TargetFlags } from '../../push/target-options.js';
import { CliError, EXIT_FAILED } from '../../terminal/errors.js';

export const create: Action<TargetFlags & { readonly topic?: string }> = async (context, [name = ''], flags) => {
  const { topic, dryRun = false } = flags;
  const subscription = { name, topic, target: targetOf(flags) };
  const options = await changeOptionsOf(context, flags);
  const change = await context.withClient(async (client) => {
    const calls = client.admin().calls();
    const exists = (await calls.listSubscriptions()).some((one) => one.name === name);
    const result = await calls.putSubscription(subscription, { ...options, validateOnly: dryRun || exists });
    if (!exists || !result.changed) return result;
    throw new CliError(
      `Subscription ${name} already exists with other settings. Change it with "barnabas subscriptions alter".`,
    );
  });
  if (context.json) context.output.json({ name, dryRun, ...change });
  else reportChange(context, { subject: `subscription ${name}`, done: 'created', dryRun }, change);
};

export const alter: Action<TargetFlags> = async (context, [name = ''], flags) => {
  const { dryRun = false } = flags;
  const options = await changeOptionsOf(context, flags);
  const change = await context.withClient(async (client) => {
    const admin = client.admin();
    const { topic, target } = await subscriptionNamed(admin, name);
    return admin.calls().putSubscription({ name, topic, target: targetOf(flags, target) }, options);
  });
  if (context.json) context.output.json({ name, dryRun, ...change });
  else reportChange(context, { subject: `subscription ${name}`, done: 'changed', dryRun }, change);
};

export const list: Action<object> = async (context) => {
  const all = await context.withClient(async (client) => {
    const admin = client.admin();
    const subscriptions = await admin.calls().listSubscriptions();
    return Promise.all(
      subscriptions.map(async (one) => ({ ...one, ...(await queueStatus(context, admin, one.name)) })),
    );
  });
  if (context.json) context.output.json(all);
  else if (all.length === 0) context.note('no subscriptions found; add one with "barnabas subscriptions create"');
  else {
    const rows = all.map((one) => [one.name, one.topic, ...statusCells(one)]);
    context.output.table(['subscription', 'topic', ...STATUS_COLUMNS], rows, ['state']);
    noteProblems(context, all);
  }
};

export const describe: Action<object> = async (context, [name = '']) => {
  const found = await context.withClient(async (client) => ({
    ...(await subscriptionNamed(client.admin(), name)),
    ...(await queueStatus(context, client.admin(), name)),
  }));
  const { topic, service, owner } = found;
  if (context.json) context.output.json(found);
  else printDescription(context, { subscription: name, topic, service, owner }, found);
};

export const remove: Action<object> = async (context, [name = '']) => {
  await context.withClient((client) => client.admin().calls().deleteSubscription(name));
  if (context.json) context.output.json({ deleted: name });
  else context.output.line(`deleted subscription ${name}; its topic and share group are kept`);
};

async function subscriptionNamed(admin: Admin, name: string): Promise<PushSubscriptionDescription> {
  const found = (await admin.calls().listSubscriptions()).find((one) => one.name === name);
  if (found !== undefined) return found;
  const text = `Push subscription ${JSON.stringify(name)} does not exist. See "barnabas subscriptions list".`;
  throw new CliError(text, EXIT_FAILED, 'RESOURCE_NOT_FOUND');
}
