/**
 * barnabas.internal.v1.AuditService: appends a node's audit records to the audit topic, if this broker leads it.
 *
 * Errors: those of Produce, for the whole call.
 */
import type { Clock, InvariantError } from '@barnabas/common';
import { produceOnce } from '@barnabas/api/log';
import type { ProduceHandler } from '@barnabas/api/log';
import { AUDIT_TOPIC } from '@barnabas/metadata';
import { errorFromProto, internal, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { Handlers, ServiceRegistration } from '@barnabas/rpc';

/** `handler` throws while the broker does not serve. */
export function auditService(
  handler: () => ProduceHandler,
  clock: Clock,
  onFault: (fault: InvariantError) => void,
): ServiceRegistration {
  const handlers: Handlers<typeof internal.AuditServiceDefinition> = {
    appendAuditRecords: async ({ requestId, records: texts }, { caller, peer, timeoutMs }) => {
      const produce = handler();
      const records = texts.map((text) => v1.Record.create({ value: Buffer.from(text) }));
      const payload = { $case: 'records', records: { records } } as const;
      const entries = [v1.ProduceEntry.create({ topic: AUDIT_TOPIC, partition: 0, payload })];
      const { results } = await produceOnce(v1.ProduceRequest.create({ acks: v1.Acks.ALL, requestId, entries }), {
        partitionsOf: async () => [1],
        now: () => clock.now(),
        timers: produce.timers,
        produce: (request) => produce.produce(request, { caller, peer, timeoutMs, internalTopic: AUDIT_TOPIC }),
      });
      const error = results[0]?.error;
      if (error !== undefined) throw errorFromProto(error);
      return {};
    },
  };
  return service(internal.AuditServiceDefinition, handlers, onFault);
}
