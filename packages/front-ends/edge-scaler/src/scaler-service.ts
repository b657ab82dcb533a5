/**
 * externalscaler.ExternalScaler: reports to KEDA how many workers a group needs. All requests are made as the caller,
 * so ACLs determine what it can see.
 *
 * Errors: INVALID_REQUEST for invalid trigger metadata, and the errors of the underlying requests (such as
 * TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION and COORDINATOR_NOT_AVAILABLE). On an error, KEDA keeps the
 * current number of workers.
 */
import { BarnabasError, keda, toBarnabasError } from '@barnabas/protocol';
import { copyContext, service } from '@barnabas/rpc';
import type { CallContext, CallOptions, FaultListener, ResponseStream, ServiceRegistration } from '@barnabas/rpc';
import type { Timers } from '@barnabas/common';
import type { LocalServer } from '@barnabas/edge/local-server';
import { groupProgress } from './group-progress.js';
import { LastOffsets, computeDemand } from './lag.js';
import type { Demand } from './lag.js';
import { metricName, readTrigger } from './trigger.js';

const CLIENT_ID = 'keda';
const TIMEOUT_MS = 15_000;
/** KEDA itself polls every 30 s unless configured otherwise: a stream is for operators who want workers sooner. */
const POLL_INTERVAL_MS = 2_000;

type Metadata = Readonly<Record<string, string>>;
type Stream = ResponseStream<keda.IsActiveResponse>;

export interface ScalerOptions {
  readonly timers: Timers;
  /** Returns undefined if the gateway cannot authenticate callers, in which case all of KEDA's calls are rejected. */
  readonly localServer: () => LocalServer | undefined;
  readonly onFault: FaultListener;
}

export class ScalerService {
  readonly registration: ServiceRegistration;
  readonly #parts: ScalerOptions;
  readonly #last = new LastOffsets();
  readonly #streams = new Set<Stream>();

  constructor(parts: ScalerOptions) {
    this.#parts = parts;
    const handlers = {
      isActive: async ({ scalerMetadata }: keda.ScaledObjectRef, context: CallContext) => {
        const { isActive } = await this.#observe(scalerMetadata, context);
        return { result: isActive };
      },
      streamIsActive: ({ scalerMetadata }: keda.ScaledObjectRef, stream: Stream, context: CallContext) =>
        this.#follow(scalerMetadata, stream, context),
      getMetricSpec: ({ scalerMetadata }: keda.ScaledObjectRef) => {
        const trigger = readTrigger(scalerMetadata);
        const { lagThreshold: target } = trigger;
        const spec = { metricName: metricName(trigger), targetSize: target, targetSizeFloat: target };
        return Promise.resolve({ metricSpecs: [spec] });
      },
      getMetrics: async ({ scaledObjectRef, metricName: name }: keda.GetMetricsRequest, context: CallContext) => {
        const { namespace = '', name: scaled = '', scalerMetadata = {} } = scaledObjectRef ?? {};
        const { metric } = await this.#observe(scalerMetadata, context, `${namespace}/${scaled}/${name}`);
        return { metricValues: [{ metricName: name, metricValue: metric, metricValueFloat: metric }] };
      },
    };
    this.registration = service(keda.ExternalScalerDefinition, handlers, parts.onFault);
  }

  /** Ends the streams gracefully, so that KEDA immediately reopens them on another gateway. */
  stop(): void {
    for (const stream of this.#streams) stream.end();
    this.#streams.clear();
  }

  /**
   * `scaled` identifies the object that is scaled by the result. It is undefined if KEDA asks only whether there is
   * work.
   */
  async #observe(metadata: Metadata, context: CallContext, scaled?: string): Promise<Demand> {
    const trigger = readTrigger(metadata);
    const localServer = this.#parts.localServer();
    if (localServer === undefined)
      throw new BarnabasError('UNSUPPORTED_VERSION', 'The KEDA scaler is not enabled on this gateway');
    const { caller } = context;
    const { channel, connector } = localServer.open({ ...caller, identity: undefined, clientId: CLIENT_ID });
    const options: CallOptions = { timeoutMs: context.timeoutMs ?? TIMEOUT_MS, signal: context.signal };
    try {
      const partitions = await groupProgress(trigger, channel, options);
      const tracksOffsets = trigger.excludesStuckPartitions && scaled !== undefined;
      // Callers choose the name, so each principal has its own history.
      const before = tracksOffsets ? this.#last.observe(`${caller.principal}\n${scaled}`, partitions) : undefined;
      return computeDemand(trigger, partitions, before);
    } finally {
      connector.close();
    }
  }

  #follow(metadata: Metadata, stream: Stream, context: CallContext): void {
    let lastReported: boolean | undefined;
    let isDone = false;
    stream.handle({
      onMessage: () => undefined,
      onClose: () => {
        isDone = true;
        this.#streams.delete(stream);
      },
    });
    this.#streams.add(stream);
    const observe = async (): Promise<void> => {
      try {
        const { isActive } = await this.#observe(metadata, copyContext(context, { timeoutMs: TIMEOUT_MS }));
        if (isActive !== lastReported) stream.write({ result: isActive });
        lastReported = isActive;
      } catch (error) {
        const rejection = toBarnabasError(error);
        // KEDA backs off further after each failed stream, so an established stream stays open during an election.
        if (lastReported === undefined || !rejection.retriable) return stream.end(rejection);
      }
      if (!isDone) this.#parts.timers.after(POLL_INTERVAL_MS, () => void (isDone || observe()));
    };
    void observe();
  }
}
