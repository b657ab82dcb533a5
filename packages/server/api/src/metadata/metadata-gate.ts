/**
 * Keeps calls from their handlers until the node has loaded its metadata. A unary call waits for that. A stream, and a
 * call that runs out of time, fail with BROKER_NOT_AVAILABLE.
 */
import { isLoaded, notLoadedError } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import { timeToTry } from '@barnabas/rpc';
import type { CallContext, ServiceRegistration } from '@barnabas/rpc';

export interface MetadataGate {
  readonly source: Pick<MetadataSource, 'image' | 'waitFor'>;
  /** Whether the image is recent enough. Default: any loaded image is. */
  readonly isCurrent?: (image: MetadataImage) => boolean;
  /** The keys of the methods to guard. Default: all. */
  readonly methods?: readonly string[];
  /** The longest wait of a unary call. Default: 30 seconds. */
  readonly maxWaitMs?: number;
}

type Handler = (...args: unknown[]) => unknown;

export function requireMetadata(registration: ServiceRegistration, gate: MetadataGate): ServiceRegistration {
  const { source, isCurrent = isLoaded, methods, maxWaitMs } = gate;
  let hasOpened = false;
  const isOpen = (): boolean => (hasOpened ||= isCurrent(source.image));
  const handlers = { ...registration.handlers };
  for (const [name, { requestStream, responseStream }] of Object.entries(registration.definition.methods)) {
    if (methods?.includes(name) === false) continue;
    const handler = handlers[name] as Handler;
    const afterWaiting = async (request: unknown, context: CallContext): Promise<unknown> => {
      const isReady = await source.waitFor(isCurrent, timeToTry(context, maxWaitMs));
      // A caller that has given up may have retried elsewhere.
      if (!isReady || context.signal.aborted) throw notLoadedError();
      return handler(request, context);
    };
    handlers[name] = (...args: unknown[]) => {
      if (isOpen()) return handler(...args);
      if (requestStream || responseStream) throw notLoadedError();
      return maxWaitMs === 0 ? Promise.reject(notLoadedError()) : afterWaiting(args[0], args[1] as CallContext);
    };
  }
  return { ...registration, handlers };
}
