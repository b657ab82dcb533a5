/**
 * barnabas.v1.AdminService for brokers and gateways. Controller calls, as defined in admin-calls.ts, are forwarded to
 * the active controller. The response to a change waits until this node's image reflects it, so a client that stays on
 * the same node reads its own writes. Other calls are served by the nodes that have the data:
 *   configurations   describe-configs.ts
 *   replicas         describe-replicas.ts
 *   mirrors          describe-mirrors.ts, alter-mirrors.ts
 *   directories      log-dirs.ts
 *   memory           describe-memory.ts
 * Forwarded calls fail with the controller's errors, or with ControllerClient's if no controller responds. Without
 * a quorum, those that only read metadata are served locally (local-reads.ts).
 */
import { toBarnabasError, v1 } from '@barnabas/protocol';
import { REQUEST_ID_HEADER, service } from '@barnabas/rpc';
import type { CallContext, Handlers, ServiceRegistration } from '@barnabas/rpc';
import { forControllerCalls } from '@barnabas/metadata/admin';
import type { ControllerMethod } from '@barnabas/metadata/admin';
import { assertLoaded, isLoaded, describeClientQuotas } from '@barnabas/metadata';
import type { AdminController, ControllerCallOptions } from '@barnabas/metadata/follower';
import { alterMirrors } from './alter-mirrors.js';
import { describeConfigs } from './describe-configs.js';
import type { DescribeConfigsOptions } from './describe-configs.js';
import { describeMemory } from './describe-memory.js';
import type { DescribeMemoryOptions } from './describe-memory.js';
import { describeMirrors } from './describe-mirrors.js';
import type { DescribeMirrorsOptions } from './describe-mirrors.js';
import { describeReplicas } from './describe-replicas.js';
import type { DescribeReplicasOptions } from './describe-replicas.js';
import { timed } from '../forwarding.js';
import { requireMetadata } from '../metadata/metadata-gate.js';
import { LOCAL_READS } from './local-reads.js';
import { alterReplicaLogDirs, describeLogDirs } from './log-dirs.js';
import type { LogDirsOptions } from './log-dirs.js';

export interface AdminForwarderOptions
  extends DescribeConfigsOptions,
    DescribeReplicasOptions,
    DescribeMirrorsOptions,
    DescribeMemoryOptions,
    LogDirsOptions {
  readonly controller: AdminController & { readonly isLeaderless?: boolean };
}

type AdminHandlers = Handlers<typeof v1.AdminServiceDefinition>;

/** Maximum wait for a change to propagate to this node. After that, the response is sent anyway. */
const APPEARANCE_TIMEOUT_MS = 5_000;

/** Passes on the client's request id, by which the controller recognizes a retry. */
function forwarding(request: { readonly timeoutMs: number }, context: CallContext): ControllerCallOptions {
  const id = context.headers.get(REQUEST_ID_HEADER);
  return { ...timed(request, context), ...(id === undefined ? {} : { headers: { [REQUEST_ID_HEADER]: id } }) };
}

export function adminForwarder(options: AdminForwarderOptions): ServiceRegistration {
  const { source, controller } = options;
  const shown = async <R extends object>(result: Promise<R>): Promise<R> => {
    const response = await result;
    const { metadataOffset }: { readonly metadataOffset?: number } = response;
    if (metadataOffset !== undefined)
      await source.waitFor((image) => image.offset >= metadataOffset, APPEARANCE_TIMEOUT_MS);
    return response;
  };
  const forwarded = forControllerCalls<Pick<AdminHandlers, ControllerMethod>>((method) => async (request, context) => {
    const { timeoutMs = 0 }: { readonly timeoutMs?: number } = request;
    const local = isLoaded(source.image) ? LOCAL_READS[method] : undefined;
    if (local !== undefined && controller.isLeaderless === true) return local(source.image, request);
    try {
      return await shown<object>(controller[method](request, forwarding({ timeoutMs }, context)));
    } catch (error) {
      if (local === undefined || toBarnabasError(error).facts?.['noQuorum'] !== true) throw error;
      return local(source.image, request);
    }
  });
  const handlers: AdminHandlers = {
    ...forwarded,
    describeClientQuotas: async (request) => {
      assertLoaded(source.image);
      return describeClientQuotas(source.image, request);
    },
    describeConfigs: (request, context) => describeConfigs(options, request, context),
    describeReplicas: (request, context) => describeReplicas(options, request, context),
    alterMirrors: (request, context) =>
      shown(
        alterMirrors(options, request, context, (change) =>
          controller.alterMirrors(change, forwarding(request, context)),
        ),
      ),
    describeMirrors: (request, context) => describeMirrors(options, request, context),
    describeMemory: (request, context) => describeMemory(options, request, context),
    describeLogDirs: (request, context) => describeLogDirs(options, request, context),
    alterReplicaLogDirs: (request, context) => alterReplicaLogDirs(options, request, context),
  };
  // The other local handlers reject at once. Forwarded calls need no metadata, so they can diagnose a node without it.
  const methods = ['alterMirrors', 'describeMemory'] satisfies (keyof AdminHandlers)[];
  return requireMetadata(service(v1.AdminServiceDefinition, handlers), { source, methods });
}
