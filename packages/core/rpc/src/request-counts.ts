/**
 * Checks an encoded request against the request limits, before the generated decoder allocates an object for each item
 * of its lists. The lists are found in the descriptors, so a new method or field is covered without changes here.
 *
 * Invariant: in the messages that it enters, the scan sees the same fields as the decoder. It uses the same reader
 * methods, and rejects the malformed messages that the decoder would continue to read at another position.
 */
import { REQUEST_LIMITS, RequestBudget } from '@barnabas/protocol';
import { Reader } from 'protobufjs/minimal.js';
import { LENGTH_DELIMITED, requestLayoutOf } from './request-layouts.js';
import type { FieldLayout, MessageLayout } from './request-layouts.js';

const MAX_ELEMENTS = REQUEST_LIMITS.elements;
/** An entry takes at least two bytes and an element one, so a smaller request cannot exceed a limit. */
const SCAN_ABOVE_BYTES = Math.min(2 * REQUEST_LIMITS.entries, MAX_ELEMENTS);

/**
 * `method` is `package.Service/Method`. Throws INVALID_REQUEST at a limit, and another error for malformed bytes. Returns
 * the number of items that it has counted, which is too low for a small request.
 */
export function checkRequestCounts(method: string, bytes: Uint8Array, maxElements = 0): number {
  const layout = bytes.length > SCAN_ABOVE_BYTES ? requestLayoutOf(method) : undefined;
  if (layout === undefined) return 0;
  const budget = new RequestBudget(Math.max(MAX_ELEMENTS, maxElements));
  scan(Reader.create(bytes), bytes.length, layout, budget);
  return budget.items;
}

function scan(reader: Reader, end: number, layout: MessageLayout, budget: RequestBudget): void {
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 0) throw new RangeError('field number 0 is not valid');
    const field = layout[tag >>> 3];
    const wireType = tag & 7;
    // Requests of the libraries' default size cannot have too many records or headers, which contain no entries.
    const isSkipped = wireType === LENGTH_DELIMITED && field?.countsAs === 'elements' && reader.len <= MAX_ELEMENTS;
    if (isSkipped) {
      budget.charge('elements', 1);
      reader.skip(reader.uint32());
    } else if (wireType === field?.wireType) scanValue(reader, field, budget);
    else if (wireType === LENGTH_DELIMITED && field?.countsAs !== undefined) {
      const packedEnd = reader.uint32() + reader.pos;
      while (reader.pos < packedEnd) scanValue(reader, field, budget);
    } else reader.skipType(wireType);
  }
  if (reader.pos !== end) throw new RangeError('a field is longer than its message');
}

function scanValue(reader: Reader, field: FieldLayout, budget: RequestBudget): void {
  if (field.countsAs !== undefined) budget.charge(field.countsAs, 1);
  if (field.message !== undefined) scan(reader, reader.uint32() + reader.pos, field.message, budget);
  // For a varint of six to nine bytes, `uint32` and `skipType` stop at different positions.
  else if (field.isVarint32) reader.uint32();
  else reader.skipType(field.wireType);
}
