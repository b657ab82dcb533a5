/** barnabas.v1.LogService on a gateway: the shared handlers, backed by the router's connections to leaders. */
import { LogReaders, produceOnce } from '@barnabas/api/log';
import type { Deduplicate, ProduceHandler } from '@barnabas/api/log';
import { acceptsRequestSeries, requestScope } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, FaultListener, Handlers, ServiceRegistration } from '@barnabas/rpc';
import { RoutedLog } from './fetch/routed-log.js';
import type { RoutedLogParts } from './fetch/routed-log.js';
import { initProducerId } from './handlers/init-producer-id.js';
import { deleteRecords } from './handlers/leader-requests.js';
import { readKey } from './handlers/read-key.js';
import type { GatewayMetrics } from './metrics.js';

export interface LogServiceParts {
  readonly produce: ProduceHandler;
  readonly fetch: Omit<RoutedLogParts, 'onFault'>;
  readonly metrics: GatewayMetrics;
  readonly onFault: FaultListener;
}

/** The default timeout for creating a topic. */
const CREATION_MS = 30_000;

export class GatewayLogService {
  readonly registration: ServiceRegistration;
  readonly #produce: ProduceHandler;
  readonly #readers: LogReaders;

  constructor({ produce, fetch, metrics, onFault }: LogServiceParts) {
    const log = new RoutedLog({ ...fetch, onFault: (fault) => onFault(fault, v1.LogServiceDefinition.fullName) });
    const readers = new LogReaders(() => log);
    this.#produce = produce;
    this.#readers = readers;
    const deduplicate =
      (context: CallContext): Deduplicate =>
      (request, write) => {
        const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : CREATION_MS;
        const options = { timeoutMs, allowAutoTopicCreation: true };
        return produceOnce(request, {
          partitionsOf: async (topic) => {
            await fetch.view.ensureTopic(topic, options);
            return fetch.view.partitionCounts(topic, log.clock.now());
          },
          acceptsSeries: acceptsRequestSeries(fetch.view),
          principal: requestScope(context.caller.principal, fetch.view),
          now: () => log.clock.now(),
          timers: produce.timers,
          produce: write,
        });
      };
    const handlers: Handlers<typeof v1.LogServiceDefinition> = {
      produce: (request, context) => {
        const { requestId = '' } = request;
        if (requestId === '') return produce.produce(request, context);
        return deduplicate(context)(request, (one) => produce.produce(one, context));
      },
      produceStream: (stream, context) => produce.produceStream(stream, context, deduplicate(context)),
      ...readers.handlers,
      readKey: (request, context) => readKey(fetch, request, context),
      deleteRecords: (request, context) => deleteRecords(fetch, request, context),
      initProducerId: (request, context) => initProducerId(fetch.router, request, context),
    };
    this.registration = service(v1.LogServiceDefinition, handlers, onFault);
    metrics.sample({
      queuedBytes: () => produce.budget.usedBytes,
      fetchBufferedBytes: () => log.heldBytes,
      produceStreams: () => produce.openStreams,
      readers: () => readers.size,
    });
  }

  /**
   * Stops reading produce streams but completes the requests already received. Ends readers so that they reconnect
   * elsewhere.
   */
  stop(error: BarnabasError): void {
    void this.#produce.stop(error);
    this.#readers.stop(error);
  }
}
