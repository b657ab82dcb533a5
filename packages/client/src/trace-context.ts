/**
 * Carries the application's OpenTelemetry context from a producer to a consumer in record headers, with the propagator
 * that the application has registered. It starts no spans; tracing.ts does that for a client with a tracer of its own.
 *
 * `@opentelemetry/api` is an optional peer dependency, loaded only once the application has registered with it.
 */
import type * as OpenTelemetry from '@opentelemetry/api';
import type { ConsumerRecord, ProducerRecord, RecordBytes } from './records.js';

type Headers = ConsumerRecord['headers'];
type HeaderList = readonly { readonly key: string; readonly value: RecordBytes | null }[];

/** The global symbol under which every copy of the API stores its registrations. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');

let loaded: typeof OpenTelemetry | null | undefined;

function openTelemetry(): typeof OpenTelemetry | null {
  if (!(REGISTRY in globalThis)) return null;
  if (loaded !== undefined) return loaded;
  try {
    loaded = require('@opentelemetry/api') as typeof OpenTelemetry;
  } catch {
    process.emitWarning(
      'OpenTelemetry is in use, but @barnabas/client cannot load @opentelemetry/api, so records carry no trace context. Add it to your dependencies.',
    );
    loaded = null;
  }
  return loaded;
}

/** Adds the active context to the record's headers. A record that already has one of those headers keeps its own context. */
export function injectTraceContext(record: ProducerRecord): ProducerRecord {
  const api = openTelemetry();
  if (api === null) return record;
  const fields: Record<string, string> = {};
  api.propagation.inject(api.context.active(), fields);
  const added = Object.entries(fields).map(([key, value]) => ({ key, value }));
  if (added.length === 0) return record;
  const { headers = {} } = record;
  if (!Array.isArray(headers)) {
    return added.some(({ key }) => key in headers) ? record : { ...record, headers: { ...headers, ...fields } };
  }
  const list = headers as HeaderList;
  return list.some(({ key }) => Object.hasOwn(fields, key)) ? record : { ...record, headers: [...list, ...added] };
}

const HEADER_READER: OpenTelemetry.TextMapGetter<Headers> = {
  keys: (headers) => headers.map(({ key }) => key),
  get: (headers, name) => headers.findLast(({ key }) => key === name)?.value?.toString(),
};

/**
 * Runs `work` in the OpenTelemetry context of the record's producer, so that its spans join that trace. The handlers of
 * `consumer.run({ eachRecord })` and `queue.process` already run in this context. Without OpenTelemetry, it simply
 * calls `work`.
 */
export function withTraceContext<T>(record: Pick<ConsumerRecord, 'headers'>, work: () => T): T {
  const api = openTelemetry();
  if (api === null) return work();
  // Extract from the root context: a record without a context must not join the trace in which the consumer started.
  return api.context.with(api.propagation.extract(api.ROOT_CONTEXT, record.headers, HEADER_READER), work);
}
