/**
 * The OTLP services, which write exports from OpenTelemetry SDKs and collectors to the configured topics. They produce
 * as the caller, so producer ACLs and quotas apply. A service is disabled if its topic name is empty.
 *
 * An export succeeds once all of it is acknowledged with acks=all. A record that is too large for its topic is split.
 * Permanently rejected data is counted in `partial_success`. The whole export fails with a LogService/Produce error if
 * nothing was written, or if any part failed with a retriable error. The client must then resend the whole export,
 * which can create duplicates.
 */
import { mapInSteps, runSliced } from '@barnabas/common';
import type { Clock, Steps } from '@barnabas/common';
import { timeToTry } from '@barnabas/api/log';
import { BarnabasError, errorFromProto, otlp, REQUEST_LIMITS, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, FaultListener, ServiceClient, ServiceRegistration } from '@barnabas/rpc';
import type { LocalServer } from '@barnabas/edge/local-server';
import { valuesToJson } from './json-conversion.js';
import { countOf, splitInHalf, OTLP_SIGNALS, PARTS_PER_STEP, partsOf } from './records.js';
import type { OtlpEncoding, TelemetryPart } from './records.js';

export interface OtlpSettings {
  /** An empty name disables that signal. */
  readonly topics: Readonly<Record<otlp.Signal, string>>;
  readonly encoding: OtlpEncoding;
  /** The signals whose records have keys. */
  readonly keyed: readonly otlp.Signal[];
}

export interface OtlpServiceOptions {
  readonly settings: OtlpSettings;
  readonly clock: Clock;
  /** Returns undefined if the gateway cannot authenticate callers, in which case all exports are rejected. */
  readonly localServer: () => LocalServer | undefined;
  readonly onFault: FaultListener;
}

const CLIENT_ID = 'otlp';
const MAX_ENTRIES = REQUEST_LIMITS.produceEntries;

/** The signals that have a topic. */
export function servedSignals({ topics }: OtlpSettings): readonly otlp.Signal[] {
  return OTLP_SIGNALS.filter((signal) => topics[signal] !== '');
}

export function otlpServices(parts: OtlpServiceOptions): readonly ServiceRegistration[] {
  return servedSignals(parts.settings).map((signal) => {
    const handler = (request: otlp.ExportRequest, context: CallContext) => write(parts, signal, request, context);
    return service(otlp.SERVICES[signal], { export: handler }, parts.onFault);
  });
}

async function write(
  { settings, clock, localServer: localServerOf }: OtlpServiceOptions,
  signal: otlp.Signal,
  { resources }: otlp.ExportRequest,
  context: CallContext,
): Promise<otlp.ExportResponse> {
  if (!otlp.hasItems(resources)) return {};
  const localServer = localServerOf();
  if (localServer === undefined) throw new BarnabasError('UNSUPPORTED_VERSION', 'OTLP is not enabled on this gateway');
  const { clientId } = context.caller;
  const caller = { ...context.caller, clientId: clientId === '' ? CLIENT_ID : clientId };
  const { channel, connector } = localServer.open({ identity: undefined, ...caller });
  const log = channel.client(v1.LogServiceDefinition);
  const deadline = clock.monotonic() + timeToTry(context);
  const rejections: Rejection[] = [];
  let hasWritten = false;
  try {
    const { timers, memory } = localServer.environment;
    const beforeStart = (): void => {
      if (clock.monotonic() < deadline && !context.signal.aborted) return;
      throw new BarnabasError(
        'REQUEST_TIMED_OUT',
        'The export was not converted to JSON in time. Retry, or send smaller exports.',
      );
    };
    const encode = (part: TelemetryPart): Buffer => otlp.encodeResources(part.resources);
    let waiting = await runSliced(timers, partsOf(signal, resources, settings.keyed.includes(signal)));
    while (waiting.length > 0) {
      const encoded = await runSliced(timers, mapInSteps(waiting, PARTS_PER_STEP, encode));
      const values =
        settings.encoding === 'otlp_proto'
          ? encoded
          : await valuesToJson(timers, signal, encoded, { memory, beforeStart });
      const records = waiting.map(({ key }, index) => v1.Record.create({ key, value: values[index] }));
      const timeoutMs = Math.max(1, Math.round(deadline - clock.monotonic()));
      const failed = await produce(log, { topic: settings.topics[signal], records, timeoutMs }, context.signal);
      hasWritten ||= failed.size < waiting.length;
      if (failed.size === 0) break;
      waiting = await runSliced(timers, partsToRetry(waiting, failed, rejections));
    }
  } finally {
    connector.close();
  }
  const [first] = rejections;
  if (first === undefined) return {};
  if (!hasWritten) throw first.error;
  const rejected = rejections.reduce((sum, { part }) => sum + countOf(signal, part), 0);
  return { partialSuccess: { rejected, errorMessage: first.error.message } };
}

/** Splits the parts that were too large, and adds the other failed ones to `rejections`. Throws a retriable error. */
function* partsToRetry(
  parts: readonly TelemetryPart[],
  failed: ReadonlyMap<number, BarnabasError>,
  rejections: Rejection[],
): Steps<TelemetryPart[]> {
  const retried: TelemetryPart[] = [];
  for (const [index, part] of parts.entries()) {
    const error = failed.get(index);
    if (error === undefined) continue;
    if (error.retriable) throw error;
    const halves = error.errorName === 'MESSAGE_TOO_LARGE' ? yield* splitInHalf(part) : undefined;
    if (halves === undefined) rejections.push({ part, error });
    else retried.push(...halves);
  }
  return retried;
}

interface Rejection {
  readonly part: TelemetryPart;
  readonly error: BarnabasError;
}

interface WriteResult {
  readonly topic: string;
  readonly records: v1.Record[];
  readonly timeoutMs: number;
}

/** Returns the errors of the records that were not written, by record index. */
async function produce(
  log: ServiceClient<v1.LogServiceDefinition>,
  { topic, records, timeoutMs }: WriteResult,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, BarnabasError>> {
  // Use one entry per record, up to the request's limit, because the records of an entry share one error message.
  const size = Math.ceil(records.length / MAX_ENTRIES);
  const entries = Array.from({ length: Math.ceil(records.length / size) }, (_, index) => {
    const payload = {
      $case: 'records' as const,
      records: { records: records.slice(index * size, (index + 1) * size) },
    };
    return { topic, payload };
  });
  const request = { ...v1.ProduceRequest.create({ acks: v1.Acks.ALL, timeoutMs }), entries };
  const { results } = await log.produce(request, { signal });
  const failed = new Map<number, BarnabasError>();
  for (const { entry, error, recordIndexes } of results) {
    if (error === undefined) continue;
    const knownError = errorFromProto(error);
    const all = Array.from({ length: Math.min(size, records.length - entry * size) }, (_, index) => index);
    for (const index of recordIndexes.length > 0 ? recordIndexes : all) failed.set(entry * size + index, knownError);
  }
  return failed;
}
