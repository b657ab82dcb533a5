/**
 * Converts telemetry to records in the format of the OpenTelemetry Collector's Kafka exporter: one record per request
 * or, when keys are enabled, one per trace, or one per resource for logs and metrics.
 */
import { createHash } from 'node:crypto';
import { KEEP_TURN, mapInSteps } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { otlp, RequestBudget } from '@barnabas/protocol';

export const OTLP_ENCODINGS = ['otlp_proto', 'otlp_json'] as const;
export type OtlpEncoding = (typeof OTLP_ENCODINGS)[number];
export const OTLP_SIGNALS = ['logs', 'metrics', 'traces'] as const satisfies readonly otlp.Signal[];

/** The contents of one record. */
export interface TelemetryPart {
  readonly key: Buffer | undefined;
  readonly resources: readonly Uint8Array[];
}

export const PARTS_PER_STEP = 1_000;

export function* partsOf(
  signal: otlp.Signal,
  resources: readonly Uint8Array[],
  hasKeys: boolean,
): Steps<TelemetryPart[]> {
  if (!hasKeys) return [{ key: undefined, resources }];
  if (signal !== 'traces')
    return yield* mapInSteps(resources, PARTS_PER_STEP, (resource) => ({
      key: keyOfResource(resource),
      resources: [resource],
    }));
  const traces = new Map<string, otlp.TelemetryItem[]>();
  const budget = new RequestBudget();
  let count = 0;
  for (const item of otlp.eachItem(resources)) {
    if (++count % PARTS_PER_STEP === 0) yield KEEP_TURN;
    const id = otlp.traceIdOf(item.bytes);
    const existing = traces.get(id);
    // Each trace gets its own copy of its resources and scopes.
    const previous = existing?.at(-1);
    if (previous?.resource !== item.resource) budget.charge('expandedBytes', item.resource.length);
    if (previous?.scope !== item.scope) budget.charge('expandedBytes', item.scope.length);
    if (existing === undefined) traces.set(id, [item]);
    else existing.push(item);
  }
  return yield* mapInSteps([...traces], PARTS_PER_STEP, ([id, items]) => ({
    key: Buffer.from(id),
    resources: otlp.resourcesOf(items),
  }));
}

/** A 16-byte key, as in the exporter, although the bytes differ from the exporter's. */
function keyOfResource(resource: Uint8Array): Buffer {
  const hash = createHash('sha256');
  for (const attribute of otlp.attributesOf(resource)) hash.update(attribute);
  return hash.digest().subarray(0, 16);
}

/** Splits a part across two records. Returns undefined for a single item, which cannot be split. */
export function* splitInHalf({ key, resources }: TelemetryPart): Steps<readonly TelemetryPart[] | undefined> {
  const items: otlp.TelemetryItem[] = [];
  for (const item of otlp.eachItem(resources)) if (items.push(item) % PARTS_PER_STEP === 0) yield KEEP_TURN;
  if (items.length < 2) return undefined;
  const middle = Math.ceil(items.length / 2);
  const halves = [items.slice(0, middle), items.slice(middle)];
  return yield* mapInSteps(halves, 1, (half) => ({ key, resources: otlp.resourcesOf(half) }));
}

/** Counts log records, spans or data points, the units in which OTLP reports rejected data. */
export function countOf(signal: otlp.Signal, { resources }: TelemetryPart): number {
  const items = otlp.itemsOf(resources);
  if (signal !== 'metrics') return items.length;
  return items.reduce((sum, { bytes }) => sum + otlp.countPoints(bytes), 0);
}
