/**
 * Splits and reassembles encoded OTLP exports. Resources contain scopes, which contain items: log records, spans or
 * metrics. All three signals use the same field numbers for this structure, so they share one implementation. All
 * functions require validated input.
 */
import protobuf from 'protobufjs/minimal.js';
import { LENGTH_DELIMITED } from './message-schemas.js';

export interface TelemetryItem {
  /**
   * The encoded descriptions of the item's resource and scope. Items of the same resource or scope share one object.
   */
  readonly resource: Uint8Array;
  readonly scope: Uint8Array;
  /** The LogRecord, Span or Metric. */
  readonly bytes: Uint8Array;
}

const RESOURCE = 1;
const ATTRIBUTES = 1;
/** The field that holds a resource's scopes, or a scope's items. */
const INNER = 2;
const TRACE_ID = 1;
/** The Metric fields gauge, sum, histogram, exponential histogram and summary. Each holds its points in field 1. */
const POINTS: ReadonlySet<number> = new Set([5, 7, 9, 10, 11]);

/** Yields each field's number. `content` is set for length-delimited fields. */
function* fieldsOf(bytes: Uint8Array): Generator<{ number: number; content: Uint8Array | undefined }> {
  const reader = protobuf.Reader.create(bytes);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    let content: Uint8Array | undefined;
    if ((tag & 7) === LENGTH_DELIMITED) {
      const last = reader.uint32() + reader.pos;
      content = bytes.subarray(reader.pos, last);
      reader.pos = last;
    } else reader.skipType(tag & 7);
    yield { number: tag >>> 3, content };
  }
}

/** The messages in field `number`. */
export function messagesIn(bytes: Uint8Array, number: number): Uint8Array[] {
  const results: Uint8Array[] = [];
  for (const { number: one, content } of fieldsOf(bytes)) if (one === number && content) results.push(content);
  return results;
}

function* innerMessages(bytes: Uint8Array): Generator<Uint8Array, void> {
  for (const { number, content } of fieldsOf(bytes)) if (number === INNER && content !== undefined) yield content;
}

/** The encoded fields other than the inner messages. */
function ownFields(bytes: Uint8Array): Uint8Array {
  const own: Uint8Array[] = [];
  for (const reader = protobuf.Reader.create(bytes); reader.pos < reader.len; ) {
    const from = reader.pos;
    const tag = reader.uint32();
    reader.skipType(tag & 7);
    if (tag !== ((INNER << 3) | LENGTH_DELIMITED)) own.push(bytes.subarray(from, reader.pos));
  }
  return Buffer.concat(own);
}

/** Whether the resources contain any items. Exporters may send empty resources. */
export function hasItems(resources: readonly Uint8Array[]): boolean {
  return eachItem(resources).next().done !== true;
}

export function itemsOf(resources: readonly Uint8Array[]): TelemetryItem[] {
  return [...eachItem(resources)];
}

/** Like `itemsOf`, but lazy. */
export function* eachItem(resources: readonly Uint8Array[]): Generator<TelemetryItem, void> {
  for (const resourceBytes of resources) {
    let resource: Uint8Array | undefined;
    for (const scopeBytes of innerMessages(resourceBytes)) {
      let scope: Uint8Array | undefined;
      for (const bytes of innerMessages(scopeBytes)) {
        resource ??= ownFields(resourceBytes);
        scope ??= ownFields(scopeBytes);
        yield { resource, scope, bytes };
      }
    }
  }
}

/** Reassembles items into encoded resources. The items must be in the order that `itemsOf` returned. */
export function resourcesOf(items: readonly TelemetryItem[]): Uint8Array[] {
  return runs(items, ({ resource }) => resource).map(([resource, ofResource]) => {
    const scopes = runs(ofResource, ({ scope }) => scope).map(([scope, ofScope]) => {
      const writer = protobuf.Writer.create();
      for (const { bytes } of ofScope) writer.uint32((INNER << 3) | LENGTH_DELIMITED).bytes(bytes);
      return Buffer.concat([scope, writer.finish()]);
    });
    return Buffer.concat([resource, ...scopes.flatMap((scope) => lengthDelimited(INNER, scope))]);
  });
}

function runs(
  items: readonly TelemetryItem[],
  of: (item: TelemetryItem) => Uint8Array,
): (readonly [Uint8Array, readonly TelemetryItem[]])[] {
  const results: [Uint8Array, TelemetryItem[]][] = [];
  for (const item of items) {
    const last = results.at(-1);
    if (last?.[0] === of(item)) last[1].push(item);
    else results.push([of(item), [item]]);
  }
  return results;
}

/** Encodes resources as one LogsData, MetricsData or TracesData message, which is also a valid export request. */
export function encodeResources(resources: readonly Uint8Array[]): Buffer {
  return Buffer.concat(resources.flatMap((resource) => lengthDelimited(RESOURCE, resource)));
}

function lengthDelimited(number: number, content: Uint8Array): readonly [Uint8Array, Uint8Array] {
  const tag = (number << 3) | LENGTH_DELIMITED;
  return [protobuf.Writer.create().uint32(tag).uint32(content.length).finish(), content];
}

/** Counts the data points of a Metric. */
export function countPoints(metric: Uint8Array): number {
  let count = 0;
  for (const { number, content } of fieldsOf(metric)) {
    if (POINTS.has(number) && content !== undefined) count += messagesIn(content, 1).length;
  }
  return count;
}

/** Returns a Span's trace id in hexadecimal, or an empty string if it has none. */
export function traceIdOf(span: Uint8Array): string {
  return Buffer.from(messagesIn(span, TRACE_ID)[0] ?? []).toString('hex');
}

/** Returns a resource's encoded attributes in a canonical order, independent of the sender's. */
export function attributesOf(resource: Uint8Array): readonly Uint8Array[] {
  const attributes = messagesIn(resource, RESOURCE).flatMap((item) => messagesIn(item, ATTRIBUTES));
  return attributes.sort((one, other) => Buffer.compare(one, other));
}
