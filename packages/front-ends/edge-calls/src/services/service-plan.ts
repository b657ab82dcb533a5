/** Combines a service's .proto files with its settings, which decides how each method is served. */
import { messageOf } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { findKeyField, RequestReader } from '@barnabas/schemas/services';
import type { ServiceMethod, ServiceSchema } from '@barnabas/schemas/services';

export interface MethodPlan extends v1.DescribedMethod {
  readonly outlivesCaller: boolean;
  readonly reader: RequestReader;
}

export interface ServicePlan {
  readonly schema: ServiceSchema;
  readonly settings: v1.RegisteredService;
  /** By name, in the order of the .proto file. */
  readonly methods: ReadonlyMap<string, MethodPlan>;
}

const EMPTY = 'google.protobuf.Empty';

export const cannotRegister = (name: string, reason: string): BarnabasError =>
  new BarnabasError('INVALID_REQUEST', `Cannot register service ${name}: ${reason}`);

/** Throws INVALID_REQUEST if the settings do not fit the schema. */
export function planService(schema: ServiceSchema, settings: v1.RegisteredService): ServicePlan {
  const { name, methods } = schema;
  const unary = methods.filter(({ isStreaming }) => !isStreaming);
  if (unary.length === 0)
    throw cannotRegister(name, 'it has no unary method, and the calls of streaming methods cannot be stored.');
  for (const [index, { name: method }] of settings.methods.entries()) {
    if (!unary.some((candidate) => candidate.name === method))
      throw cannotRegister(name, `it has no unary method ${method}. Use ${unary.map((one) => one.name).join(', ')}.`);
    if (settings.methods.findIndex((other) => other.name === method) !== index)
      throw cannotRegister(name, `the settings of method ${method} are given twice.`);
  }
  const plans = methods.map((method) => planMethod(name, method, settings));
  const [first = ''] = settings.keyField.split('.');
  if (settings.keyField !== '' && !unary.some(({ request }) => request.fieldsArray.some((one) => one.name === first)))
    throw cannotRegister(name, `no request has the key field ${settings.keyField}. Spell it as in the .proto file.`);
  return { schema, settings, methods: new Map(plans.map((plan) => [plan.name, plan])) };
}

function planMethod(service: string, method: ServiceMethod, settings: v1.RegisteredService): MethodPlan {
  const { name, request, requestType, responseType, isStreaming: streaming } = method;
  const own = settings.methods.find((candidate) => candidate.name === name);
  const keyField = streaming ? '' : own?.keyField || settings.keyField;
  let keyPath: ReturnType<typeof findKeyField>;
  try {
    keyPath = keyField === '' ? undefined : findKeyField(request, keyField);
    if (keyPath === undefined && own?.keyField) throw new Error(`${requestType} has no such field`);
  } catch (error) {
    throw cannotRegister(
      service,
      `${keyField} cannot be the key of method ${name}: ${messageOf(error)}. Use a string, bytes, integer, bool or enum field.`,
    );
  }
  return {
    name,
    requestType,
    responseType,
    streaming,
    oneWay: !streaming && responseType === EMPTY,
    keyField: keyPath === undefined ? '' : keyField,
    outlivesCaller: own?.outlivesCaller === true,
    reader: new RequestReader(request, keyPath),
  };
}

/** Throws INCOMPATIBLE_SCHEMA if the change would break callers, stored calls or their order. */
export function checkChange(plan: ServicePlan, earlier: ServicePlan): void {
  const problems = [...plan.schema.problemsAfter(earlier.schema)];
  if (plan.settings.topic !== earlier.settings.topic)
    problems.push(`its calls are stored in topic ${earlier.settings.topic}, not ${plan.settings.topic}`);
  for (const { name, keyField, reader, streaming } of earlier.methods.values()) {
    const method = plan.methods.get(name);
    if (streaming || method === undefined || method.reader.keyIdentity === reader.keyIdentity) continue;
    const change =
      keyField === method.keyField
        ? `the number or type of ${keyField}`
        : `from ${keyField || 'none'} to ${method.keyField || 'none'}`;
    problems.push(`the key of method ${name} changed (${change}), which would reorder waiting calls`);
  }
  if (problems.length === 0) return;
  throw new BarnabasError(
    'INCOMPATIBLE_SCHEMA',
    `The change of service ${plan.schema.name} is incompatible: ${problems.join('; ')}. Register it under a new name, or unregister it once its calls have been delivered.`,
  );
}
