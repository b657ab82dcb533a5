/** `barnabas services list`, `describe` and `unregister`. */
import type { ServiceDescription, ServiceMethodDescription } from '@barnabas/client';
import type { Action, CommandContext } from '../../context/command-context.js';
import {
  STATUS_COLUMNS,
  noteProblems,
  printDescription,
  queueStatus,
  statusCells,
} from '../../push/delivery-status.js';
import { CliError, EXIT_FAILED } from '../../terminal/errors.js';
import { printable } from '../../terminal/printable.js';

/** Returns all services, or the one with this name. */
function servicesWithStatus(context: CommandContext, name?: string) {
  return context.withClient(async (client) => {
    const admin = client.admin();
    const [services, subscriptions] = await Promise.all([
      admin.calls().listServices(),
      admin.calls().listSubscriptions(),
    ]);
    const withStatus = async (service: ServiceDescription) => {
      const push = subscriptions.find((one) => one.service === service.name);
      const queue = await queueStatus(context, admin, service.topic);
      return { ...service, ...(push && { state: push.state, problem: push.problem }), ...queue };
    };
    return Promise.all(services.filter((one) => one.name === (name ?? one.name)).map(withStatus));
  });
}

export const list: Action<object> = async (context) => {
  const all = await servicesWithStatus(context);
  if (context.json) context.output.json(all);
  else if (all.length === 0) context.note('no services found; add one with "barnabas services register"');
  else {
    const rows = all.map((one) => [printable(one.name), one.topic, ...statusCells(one)]);
    context.output.table(['service', 'topic', ...STATUS_COLUMNS], rows, ['state']);
    noteProblems(context, all);
  }
};

export const describe: Action<object> = async (context, [name = '']) => {
  const [found] = await servicesWithStatus(context, name);
  if (found === undefined) {
    const text = `Service ${JSON.stringify(name)} is not registered. See "barnabas services list".`;
    throw new CliError(text, EXIT_FAILED, 'RESOURCE_NOT_FOUND');
  }
  if (context.json) context.output.json(found);
  else {
    printDescription(context, { service: name, topic: found.topic, owner: found.owner }, found);
    printMethods(context, found);
  }
};

export function printMethods({ output }: CommandContext, { methods }: ServiceDescription): void {
  const rows = methods.map((one) => [one.name, one.requestType, one.keyField || '-', responseOf(one)].map(printable));
  output.line('');
  output.table(['method', 'request', 'key', 'response'], rows);
}

function responseOf({ streaming, oneWay, responseType, outlivesCaller }: ServiceMethodDescription): string {
  if (streaming) return 'UNIMPLEMENTED (streaming)';
  return oneWay ? 'OK once stored' : `${responseType}${outlivesCaller ? ' (outlives its caller)' : ''}`;
}

export const unregister: Action<object> = async (context, [name = '']) => {
  await context.withClient((client) => client.admin().calls().unregisterService(name));
  if (context.json) context.output.json({ unregistered: name });
  else context.output.line(`unregistered service ${name}; its topics and subjects are kept`);
};
