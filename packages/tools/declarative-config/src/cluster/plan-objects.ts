/** Builds plans for declared objects of every kind: fetches the current state, and has the pure core compare it. */
import {
  planClientQuota,
  planConnector,
  planConnectorRemoval,
  planGroup,
  planMirror,
  planSchema,
  planSchemaRemoval,
  planService,
  planServiceRemoval,
  planSqlRemoval,
  planSqlStatement,
  planSubscription,
  planSubscriptionRemoval,
  planTenant,
  planTenantRemoval,
  planTopic,
  planTopicRemoval,
  planUser,
  planUserRemoval,
  targetStateOf,
} from '../core/index.js';
import type {
  ClientQuotaSpec,
  ConnectorSpec,
  ConnectorState,
  Declaration,
  GroupSpec,
  KindName,
  MirrorSpec,
  Plan,
  SchemaSpec,
  ServiceSpec,
  SqlStatementSpec,
  SubscriptionSpec,
  TenantSpec,
  TopicSpec,
  UserSpec,
} from '../core/index.js';
import { findService, findSubscription, serviceState, subscriptionState, withServiceKeys } from './call-state.js';
import {
  groupState,
  mirrorState,
  quotaState,
  sqlState,
  subjectState,
  tenantState,
  topicState,
  userState,
} from './current-state.js';
import type { Connectors, Target } from './target.js';

/** `spec` must contain resolved passwords and schemas instead of references to them: see sources.ts. */
export async function planFor(
  { client, connectors }: Target,
  declaration: Declaration,
  { resetPasswords }: { readonly resetPasswords: boolean },
): Promise<Plan> {
  const { kind, name } = declaration;
  // The spec has been validated against its kind.
  const spec: unknown = declaration.spec;
  switch (kind) {
    case 'Topic': {
      const desiredSpec = spec as TopicSpec;
      const state = await topicState(client, name, desiredSpec);
      return planTopic(name, desiredSpec, await withServiceKeys(client, name, state));
    }
    case 'User': {
      const desiredSpec = spec as UserSpec;
      const state = await userState(client, name, desiredSpec.password);
      return planUser(
        name,
        desiredSpec,
        resetPasswords ? { ...state, passwordMatches: state.passwordMatches ?? false } : state,
      );
    }
    case 'Schema': {
      const desiredSpec = spec as SchemaSpec;
      return planSchema(name, desiredSpec, await subjectState(client, name, desiredSpec));
    }
    case 'ClientQuota':
      return planClientQuota(name, spec as ClientQuotaSpec, await quotaState(client, name));
    case 'Tenant':
      return planTenant(name, spec as TenantSpec, await tenantState(client, name));
    case 'Group':
      return planGroup(name, spec as GroupSpec, await groupState(client, name));
    case 'Mirror':
      return planMirror(name, spec as MirrorSpec, await mirrorState(client, name));
    case 'Connector':
      return planConnector(name, spec as ConnectorSpec, await connectorState(connectors, name));
    case 'SqlStatement':
      return planSqlStatement(name, spec as SqlStatementSpec, await sqlState(client, name));
    case 'RegisteredService':
      return planService(name, spec as ServiceSpec, await serviceState(client, name, spec as ServiceSpec));
    case 'PushSubscription': {
      const desiredSpec = spec as SubscriptionSpec;
      return planSubscription(name, desiredSpec, await subscriptionState(client, name, desiredSpec));
    }
  }
}

async function connectorState(connectors: Connectors, name: string): Promise<ConnectorState | undefined> {
  const config = await connectors.get(name);
  return config && { config, state: targetStateOf((await connectors.status?.(name))?.connector.state) };
}

export interface RemovalOptions {
  /** Allows deletion of topics that contain records. */
  readonly mayDeleteRecords: boolean;
}

export async function planRemoval(
  { client, connectors }: Target,
  { kind, name }: { readonly kind: KindName; readonly name: string },
  { mayDeleteRecords }: RemovalOptions,
): Promise<Plan> {
  switch (kind) {
    case 'Topic':
      return planTopicRemoval(name, await topicState(client, name, { withRecords: true }), mayDeleteRecords);
    case 'User':
      return planUserRemoval(name, await userState(client, name, undefined));
    case 'Schema':
      return planSchemaRemoval(name, await subjectState(client, name));
    case 'ClientQuota':
      return planClientQuota(name, { quotas: {} }, await quotaState(client, name));
    case 'Tenant':
      return planTenantRemoval(name, await tenantState(client, name));
    case 'Group':
      return planGroup(name, { config: {} }, await groupState(client, name));
    case 'Mirror':
      return planMirror(name, { config: {} }, await mirrorState(client, name));
    case 'Connector':
      return planConnectorRemoval(name, await connectors.get(name));
    case 'SqlStatement':
      return planSqlRemoval(name, await sqlState(client, name));
    case 'RegisteredService':
      return planServiceRemoval(name, await findService(client, name));
    case 'PushSubscription':
      return planSubscriptionRemoval(name, await findSubscription(client, name));
  }
}
