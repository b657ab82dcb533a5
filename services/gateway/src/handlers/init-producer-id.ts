/**
 * LogService/InitProducerId. Any broker can allocate a producer id, so if one does not respond, the next is tried. A
 * duplicate request only wastes an id.
 *
 * Errors: BROKER_NOT_AVAILABLE (no broker is serving), or the error from the last broker tried.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { timeToTry } from '@barnabas/api/log';
import { v1 } from '@barnabas/protocol';
import type { CallContext } from '@barnabas/rpc';

export function initProducerId(
  router: ClusterRouter,
  request: v1.InitProducerIdRequest,
  context: Pick<CallContext, 'timeoutMs'> & Partial<Pick<CallContext, 'caller'>>,
): Promise<v1.InitProducerIdResponse> {
  return router.callAnyNode(
    (node, options) =>
      node.client(v1.LogServiceDefinition).initProducerId(request, { ...options, onBehalfOf: context.caller }),
    { timeoutMs: timeToTry(context) },
  );
}
