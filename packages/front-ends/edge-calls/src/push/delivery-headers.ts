/**
 * Builds the HTTP headers or gRPC metadata of a delivery. Pure.
 *
 * Invariant: text from a record is validated or percent-encoded, and its names are prefixed or checked against
 * RESERVED. So it can neither inject nor override a header. A header that cannot be sent is omitted and counted.
 */
import { isUtf8 } from 'node:buffer';
import { createHash, createHmac } from 'node:crypto';
import { KiB, parseTraceparent, TRACEPARENT } from '@barnabas/common';
import { crc32c, METADATA_HEADER_PREFIX, REQUEST_HEADERS } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { isSingleValuedHeader } from '@barnabas/rpc';
import type { TargetHeaders } from '../targets/target.js';

/** Names that belong to the transport, to proxies, to credentials, or to the delivery itself. */
const RESERVED =
  /^((grpc|barnabas|webhook|ce|content|proxy|x-forwarded|x-envoy|l5d)[-_]|(authorization|cookie|host|te|trailer|connection|keep-alive|transfer-encoding|upgrade|http2-settings|expect|user-agent|via|forwarded|x-real-ip|traceparent|tracestate)$)/;
const NAME = /^[a-z0-9][a-z0-9_.-]*$/;
const VALUE = /^([!-~]([ -~]*[!-~])?)?$/;
const MEDIA_TYPE = /^(?!application\/cloudevents)[\w.+-]{1,64}\/[\w.+-]{1,128}(; ?charset=[\w-]{1,32})?$/i;
/** A signature covers `id.timestamp.body`, so an id has no dot. */
const ID = /^[\w:+/=-]{1,128}$/;
/** CloudEvents' HTTP binding encodes these. */
const UNSAFE = /[^!#$&-~]/g;

/** Many servers accept 8 KiB of headers, counted as in HTTP/2, and 100 fields. The delivery's own take the rest. */
const MAX_RECORD_HEADER_BYTES = 6 * KiB;
const MAX_RECORD_HEADERS = 64;
const FIELD_OVERHEAD_BYTES = 32;
const MAX_TRACESTATE_LENGTH = 512;
const EMPTY = Buffer.alloc(0);

export interface Sender {
  readonly subscription: string;
  readonly protocol: 'http' | 'grpc';
  /** The topic, or its source if it is a promoted mirror. */
  readonly origin: { readonly id: string; readonly name: string };
  readonly signingKey: Buffer;
}

export interface DeliveryFacts {
  readonly attempt: number;
  readonly nowMs: number;
  /** The context of the delivery's span. Default: the record's. */
  readonly traceparent: string | undefined;
}

export function headerOf({ headers }: v1.ConsumedRecord, name: string): Buffer | undefined {
  for (const header of headers) if (header.key === name) return header.value;
  return undefined;
}

const percentEncoded = (bytes: Buffer): string =>
  bytes
    .toString('latin1')
    .replace(UNSAFE, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);

/**
 * Depends only on what mirrors and redrives preserve, which excludes the timestamp. The topic's id and the content
 * distinguish records that reuse an offset in a recreated topic or after a failover.
 */
function deliveryId(record: v1.ConsumedRecord, topicId: string): string {
  const callId = headerOf(record, REQUEST_HEADERS.callId)?.toString('latin1');
  if (callId) return ID.test(callId) ? callId : createHash('sha256').update(callId).digest('base64url');
  const { partition, offset, key = EMPTY, value = EMPTY } = record;
  return `${topicId}_${partition}_${offset}_${((crc32c(key) * 31 + crc32c(value)) >>> 0).toString(16)}`;
}

export function deliveryHeaders(record: v1.ConsumedRecord, sender: Sender, facts: DeliveryFacts): TargetHeaders {
  const { topic, partition, offset, timestampMs, value = EMPTY } = record;
  const id = deliveryId(record, sender.origin.id);
  const seconds = Math.floor(facts.nowMs / 1000);
  const signature = createHmac('sha256', sender.signingKey).update(`${id}.${seconds}.`).update(value).digest('base64');
  const headers: TargetHeaders = {
    'webhook-id': id,
    'webhook-timestamp': String(seconds),
    'webhook-signature': `v1,${signature}`,
    'barnabas-subscription': sender.subscription,
    'barnabas-topic': topic,
    'barnabas-partition': String(partition),
    'barnabas-offset': String(offset),
    'barnabas-timestamp': String(timestampMs),
    'barnabas-attempt': String(facts.attempt),
  };
  const traceparent = facts.traceparent ?? headerOf(record, TRACEPARENT)?.toString('latin1', 0, 55);
  if (traceparent !== undefined && parseTraceparent(traceparent) !== undefined) {
    headers[TRACEPARENT] = traceparent;
    const state = headerOf(record, 'tracestate')?.toString('latin1');
    if (state && state.length <= MAX_TRACESTATE_LENGTH && VALUE.test(state)) headers['tracestate'] = state;
  }
  if (sender.protocol === 'http') {
    headers['ce-specversion'] = '1.0';
    headers['ce-id'] = id;
    headers['ce-source'] = `/barnabas/topics/${sender.origin.name}`;
    headers['ce-type'] = 'io.barnabas.record';
    const time = new Date(timestampMs);
    if (timestampMs >= 0 && time.getUTCFullYear() <= 9999) headers['ce-time'] = time.toISOString();
    headers['content-type'] = contentTypeOf(record);
  }
  addRecordText(headers, record, sender.protocol);
  return headers;
}

function contentTypeOf(record: v1.ConsumedRecord): string {
  const declared = headerOf(record, 'content-type')?.toString('latin1');
  if (declared !== undefined && MEDIA_TYPE.test(declared)) return declared;
  const { value = EMPTY } = record;
  if (!/^\s*[{[]/.test(value.toString('latin1', 0, 64)) || !isUtf8(value)) return 'application/octet-stream';
  try {
    JSON.parse(value.toString());
    return 'application/json';
  } catch {
    return 'application/octet-stream';
  }
}

/** Adds the principal, the method, the key, the caller's metadata and the record's other headers. */
function addRecordText(headers: TargetHeaders, record: v1.ConsumedRecord, protocol: Sender['protocol']): void {
  let bytes = 0;
  let count = 0;
  let omitted = 0;
  const add = (name: string, value: Buffer | undefined, isVerbatim = false): void => {
    if (value === undefined) return;
    let text: string | undefined;
    if (value.length > MAX_RECORD_HEADER_BYTES || !NAME.test(name)) text = undefined;
    else if (name.endsWith('-bin')) text = value.toString('base64');
    else text = isVerbatim ? value.toString('latin1') : percentEncoded(value);
    const earlier = Object.hasOwn(headers, name) ? headers[name] : undefined;
    const size = name.length + (text?.length ?? 0) + FIELD_OVERHEAD_BYTES;
    const fits = bytes + size <= MAX_RECORD_HEADER_BYTES && count < MAX_RECORD_HEADERS;
    if (text === undefined || !fits || !VALUE.test(text) || (earlier !== undefined && isSingleValuedHeader(name))) {
      omitted += 1;
      return;
    }
    bytes += size;
    count += 1;
    headers[name] = earlier === undefined ? text : [earlier, text].flat();
  };
  add('barnabas-principal', headerOf(record, REQUEST_HEADERS.principal));
  if (protocol === 'http') add('barnabas-method', headerOf(record, REQUEST_HEADERS.method));
  add('barnabas-key', record.key);
  for (const { key, value } of record.headers) {
    if (key.startsWith(METADATA_HEADER_PREFIX)) {
      const name = key.slice(METADATA_HEADER_PREFIX.length).toLowerCase();
      if (RESERVED.test(name)) omitted += 1;
      else add(protocol === 'grpc' ? name : `barnabas-metadata-${name}`, value, true);
    } else if (!key.startsWith('barnabas.') && key !== TRACEPARENT && key !== 'tracestate')
      add(`barnabas-header-${key.toLowerCase()}`, value);
  }
  if (omitted > 0) headers['barnabas-omitted-headers'] = String(omitted);
}
