/** The error with which a fake cluster rejects everything that it does not model. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import type { Handlers, ServiceDefinition, ServiceRegistration } from '@barnabas/rpc';

/** `name` replaces UNSUPPORTED_VERSION where the client would take that for a reason to try another node. */
export function unsupported(
  feature: string,
  name: 'UNSUPPORTED_VERSION' | 'INVALID_REQUEST' = 'UNSUPPORTED_VERSION',
): BarnabasError {
  return new BarnabasError(name, `FakeCluster does not support ${feature}. Use TestServer, which runs a real node.`);
}

/** Handlers that reject every method of a service. */
export function unsupportedMethods<S extends ServiceDefinition>(definition: S): Handlers<S> {
  return rejectAll(definition, (method) => unsupported(method));
}

/** The public services of which a fake node serves no method. */
export function unsupportedServices(): ServiceRegistration[] {
  const rejecting = <S extends ServiceDefinition>(definition: S, ...error: Parameters<typeof unsupported>) =>
    service(
      definition,
      rejectAll(definition, () => unsupported(...error)),
    );
  return [
    rejecting(v1.ShareServiceDefinition, 'queues'),
    rejecting(v1.SchemaServiceDefinition, 'the schema registry'),
    rejecting(v1.SqlServiceDefinition, 'SQL', 'INVALID_REQUEST'),
    rejecting(v1.CallServiceDefinition, 'durable calls', 'INVALID_REQUEST'),
    rejecting(v1.AuthenticationServiceDefinition, 'authentication'),
    rejecting(v1.AuthorizationServiceDefinition, 'authorization'),
    rejecting(v1.DelegationTokenServiceDefinition, 'delegation tokens'),
    rejecting(v1.SecurityServiceDefinition, 'security'),
    rejecting(v1.HistoryServiceDefinition, 'the history of metrics'),
    rejecting(v1.TelemetryServiceDefinition, 'client metrics'),
  ];
}
