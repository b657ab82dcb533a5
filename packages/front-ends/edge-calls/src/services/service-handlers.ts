/** The methods of CallService that manage registered services. */
import { isDeepStrictEqual } from 'node:util';
import { present } from '@barnabas/common';
import { requireSupport } from '@barnabas/edge/local-server';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import { isBuiltInService } from '@barnabas/rpc';
import type { Caller, Handlers } from '@barnabas/rpc';
import { orderProtoFiles, ServiceSchema } from '@barnabas/schemas/services';
import type { CallParts } from '../definitions/call-parts.js';
import { ownerOf, serviceRecord, subscriptionRecord } from '../definitions/definitions.js';
import type { DefinitionRecord, Definitions } from '../definitions/definitions.js';
import { deadLetterTopicOf } from '../push/owner-rights.js';
import type { Access } from '../push/owner-rights.js';
import { checkTarget, subscriptionValue } from '../push/subscription-settings.js';
import { cannotRegister, checkChange, planService } from './service-plan.js';
import type { ServicePlan } from './service-plan.js';
import { findFiles, storeFiles } from './service-schemas.js';
import type { ServicePlans } from './service-schemas.js';
import { checkCleanupPolicies, checkTopic, createTopics } from './service-topics.js';

type ServiceHandlers = Pick<
  Handlers<typeof v1.CallServiceDefinition>,
  'registerService' | 'listRegisteredServices' | 'unregisterService'
>;

export const onTopic = (operation: Access['operation'], resourceName: string): Access => ({
  operation,
  resourceType: 'TOPIC',
  resourceName,
});

export function serviceHandlers(parts: CallParts, plans: ServicePlans): ServiceHandlers {
  const { store, callers } = parts;
  return {
    registerService: (request, { caller }) => register(request, caller, parts, plans),

    async listRegisteredServices(_request, { caller }) {
      const values = await store.ensure(({ services }) => ({ records: [], answer: [...services] }));
      const visible = values
        .filter(([, { service }]) => callers?.permits?.(caller, onTopic('DESCRIBE', service?.topic ?? '')) ?? true)
        .toSorted(([one], [other]) => (one < other ? -1 : 1));
      return {
        services: await Promise.all(visible.map(async ([, value]) => describe(value, await planOf(value, plans)))),
      };
    },

    unregisterService: ({ name }, { caller }) =>
      store.change(({ services, subscriptions }) => {
        const current = services.get(name);
        if (current === undefined)
          throw new BarnabasError('RESOURCE_NOT_FOUND', `Service ${JSON.stringify(name)} is not registered.`);
        const topic = current.service?.topic ?? '';
        callers?.require?.(caller, rightsToChange(current, caller), 'UnregisterService');
        const delivery = subscriptions.get(topic)?.service === name ? [subscriptionRecord(topic)] : [];
        return { records: [serviceRecord(name), ...delivery], answer: {} };
      }),
  };
}

/** Every caller of a service has WRITE on its topic, so that alone must not suffice to change it. */
function rightsToChange({ service, owner }: internal.RegisteredServiceValue, { principal }: Caller): Access[] {
  return [onTopic(owner?.principal === principal ? 'WRITE' : 'ALTER_CONFIGS', service?.topic ?? '')];
}

/** Undefined if the schema has been deleted, so that the service can still be listed and registered again. */
async function planOf(value: internal.RegisteredServiceValue, plans: ServicePlans): Promise<ServicePlan | undefined> {
  try {
    return await plans.of(value);
  } catch (error) {
    if (error instanceof BarnabasError && !error.retriable) return undefined;
    throw error;
  }
}

function describe({ service, owner }: internal.RegisteredServiceValue, plan?: ServicePlan): v1.DescribedService {
  const methods = [...(plan?.methods.values() ?? [])];
  return v1.DescribedService.create({ service, owner: owner?.principal ?? '', methods });
}

async function register(
  request: v1.RegisterServiceRequest,
  caller: Caller,
  parts: CallParts,
  plans: ServicePlans,
): Promise<v1.RegisterServiceResponse> {
  const { store, callers, image, localServer } = parts;
  const { validateOnly, partitions } = request;
  requireSupport(image(), 'durableCalls');
  const files = orderProtoFiles(request.files);
  const plan = planOfRequest(request, files);
  const { name, topic, target } = plan.settings;
  const current = await store.ensure(({ services }) => ({ records: [], answer: services.get(name) }));
  const needs = [onTopic('WRITE', topic), onTopic('WRITE', deadLetterTopicOf(topic))];
  callers?.require?.(
    caller,
    current === undefined ? needs : [...rightsToChange(current, caller), ...needs],
    'RegisterService',
  );
  const earlier = current && (await planOf(current, plans));
  if (earlier !== undefined) checkChange(plan, earlier);
  checkCleanupPolicies(plan.settings, image());
  if (target !== undefined) await checkTarget(target, parts);

  const decideWith = (schemaId: number) => (definitions: Definitions) => {
    const stored = definitions.services.get(name);
    const decision = decide({ request, settings: plan.settings, schemaId, caller }, definitions, parts);
    // The checks above were made against `current`.
    if (decision.records.length === 0 || isDeepStrictEqual(stored, current)) return decision;
    throw new BarnabasError('OPERATION_NOT_ATTEMPTED', `Service ${name} was changed by another call. Retry.`);
  };
  const { channel, connector } = present(localServer(), 'the local server').open({ ...caller, identity: undefined });
  try {
    const registry = channel.client(v1.SchemaServiceDefinition);
    await store.read(decideWith(current?.schemaId ?? 0));
    const foundId = await findFiles(registry, topic, files);
    const hasNewTopics = await createTopics(channel, parts, { topic, partitions, validateOnly });
    const { value, changed, signingSecret } = validateOnly
      ? (await store.read(decideWith(foundId ?? 0))).answer
      : await store.change(decideWith(await storeFiles(registry, topic, files)));
    return {
      changed: changed || hasNewTopics,
      signingSecret: validateOnly ? undefined : signingSecret,
      service: describe(value, plan),
    };
  } finally {
    connector.close();
  }
}

function planOfRequest(request: v1.RegisterServiceRequest, files: ReturnType<typeof orderProtoFiles>): ServicePlan {
  const given = v1.RegisteredService.create(request.service);
  const references = files.slice(0, -1).map(({ path, text }) => ({ name: path, text }));
  const schema = new ServiceSchema({ text: files.at(-1)?.text ?? '', references }, given.name, true);
  const { name } = schema;
  if (isBuiltInService(name)) throw cannotRegister(name, 'its package is reserved for the services of Barnabas.');
  if (given.target === undefined && request.signingSecret !== undefined)
    throw cannotRegister(name, 'a signing secret requires a target.');
  const methods = given.methods.toSorted((one, other) => (one.name < other.name ? -1 : 1));
  return planService(schema, { ...given, name, topic: given.topic || name, methods });
}

interface Registration {
  readonly request: v1.RegisterServiceRequest;
  readonly settings: v1.RegisteredService;
  readonly schemaId: number;
  readonly caller: Caller;
}

/** The records that make the service and its subscription match the registration. */
function decide({ request, settings, schemaId, caller }: Registration, definitions: Definitions, parts: CallParts) {
  const { name, topic, target } = settings;
  checkTopic(settings, definitions);
  const owner = ownerOf(caller);
  const [stored, current] = [definitions.services.get(name), definitions.subscriptions.get(topic)];
  if (stored !== undefined && stored.service?.topic !== topic)
    throw cannotRegister(name, `its calls are stored in topic ${stored.service?.topic}. Unregister it first.`);
  const { signingSecret } = request;
  const delivery =
    target &&
    subscriptionValue(
      { subscription: { name: topic, topic, target }, service: name, signingSecret, current, owner },
      parts,
    );
  const service = { ...settings, target: delivery?.subscription?.target };
  const value = internal.RegisteredServiceValue.create({ service, owner, schemaId });
  const comparable = (one: internal.RegisteredServiceValue) =>
    internal.RegisteredServiceValue.create({ ...one, owner: { principal: one.owner?.principal ?? '' } });
  const records: DefinitionRecord[] = [];
  if (stored === undefined || !isDeepStrictEqual(comparable(stored), comparable(value)))
    records.push(serviceRecord(name, value));
  if (delivery !== current) records.push(subscriptionRecord(topic, delivery));
  const generated = current === undefined && signingSecret === undefined ? delivery?.signingSecret : undefined;
  return { records, answer: { value, changed: records.length > 0, signingSecret: generated } };
}
