/** Creates this node's span for a produce entry, and propagates the trace context in the entry's records. */
import { TRACEPARENT } from '@barnabas/common';
import type { Span, Tracer } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';

/** `traceparent` is that of the call; an entry may have its own. */
export function beginEntry(tracer: Tracer, entry: v1.ProduceEntry, traceparent: string | undefined): Span | undefined {
  const { topic, partition } = entry;
  const attributes = {
    'messaging.system': 'barnabas',
    'messaging.destination.name': topic,
    ...(partition === undefined ? {} : { 'messaging.destination.partition.id': String(partition) }),
  };
  const parent = entry.traceparent ?? traceparent;
  return tracer.begin({ name: `produce ${topic}`, kind: 'server', parent, attributes });
}

/** Adds this trace context as a header to records that have none, so that consumers can continue the trace. */
export function withContext(entry: v1.ProduceEntry, traceparent: string): v1.ProduceEntry {
  const { payload } = entry;
  if (payload?.$case !== 'records') return entry;
  const header = v1.Header.create({ key: TRACEPARENT, value: Buffer.from(traceparent) });
  const records = payload.records.records.map((record) =>
    record.headers.some(({ key }) => key === TRACEPARENT)
      ? record
      : { ...record, headers: [...record.headers, header] },
  );
  return { ...entry, payload: { $case: 'records', records: { records } } };
}
