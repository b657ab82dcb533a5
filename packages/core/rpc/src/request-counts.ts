/**
 * Checks an encoded request against the request limits, before the generated decoder allocates an object for each item
 * of its lists. The lists are found in the descriptors, so a new method or field is covered without changes here.
 *
 * Invariant: in the messages that it enters, the scan sees the same fields as the decoder. It uses the same reader
 * methods, and rejects the malformed messages that the decoder would continue to read at another position.
 */
import { runToEnd } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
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
  return needsScan(bytes) ? runToEnd(countInSteps(method, bytes, maxElements)) : 0;
}

export const needsScan = (bytes: Uint8Array): boolean => bytes.length > SCAN_ABOVE_BYTES;

const FIELDS_PER_STEP = 100_000;

/** Like `checkRequestCounts`, for a request that needs a scan. */
export function* countInSteps(method: string, bytes: Uint8Array, maxElements = 0): Steps<number> {
  const layout = requestLayoutOf(method);
  if (layout === undefined) return 0;
  const budget = new RequestBudget(Math.max(MAX_ELEMENTS, maxElements));
  const reader = Reader.create(bytes);
  const open: OpenMessage[] = [{ layout, end: bytes.length }];
  while (!scan(reader, open, budget)) yield;
  return budget.items;
}

interface OpenMessage {
  readonly layout: MessageLayout;
  readonly end: number;
}

/** Scans one step's fields. `open` has the messages around the reader, innermost last. Returns true at the end. */
function scan(reader: Reader, open: OpenMessage[], budget: RequestBudget): boolean {
  for (let fields = 0; fields < FIELDS_PER_STEP && open.length > 0; fields++) {
    const { layout, end } = open[open.length - 1] as OpenMessage;
    if (reader.pos > end) throw new RangeError('a field is longer than its message');
    if (reader.pos === end) {
      open.pop();
      continue;
    }
    const tag = reader.uint32();
    if (tag === 0) throw new RangeError('field number 0 is not valid');
    const field = layout[tag >>> 3];
    const wireType = tag & 7;
    // Requests of the libraries' default size cannot have too many records or headers, which contain no entries.
    const isSkipped = wireType === LENGTH_DELIMITED && field?.countsAs === 'elements' && reader.len <= MAX_ELEMENTS;
    if (isSkipped) {
      budget.charge('elements', 1);
      reader.skip(reader.uint32());
    } else if (wireType === field?.wireType) scanValue(reader, field, open, budget);
    else if (wireType === LENGTH_DELIMITED && field?.countsAs !== undefined) {
      const packedEnd = reader.uint32() + reader.pos;
      while (reader.pos < packedEnd) scanValue(reader, field, open, budget);
    } else reader.skipType(wireType);
  }
  return open.length === 0;
}

const MAX_DEPTH = 1_000;

function scanValue(reader: Reader, field: FieldLayout, open: OpenMessage[], budget: RequestBudget): void {
  if (field.countsAs !== undefined) budget.charge(field.countsAs, 1);
  if (open.length > MAX_DEPTH) throw new RangeError(`messages are nested more than ${MAX_DEPTH} levels deep`);
  if (field.message !== undefined) open.push({ layout: field.message, end: reader.uint32() + reader.pos });
  // For a varint of six to nine bytes, `uint32` and `skipType` stop at different positions.
  else if (field.isVarint32) reader.uint32();
  else reader.skipType(field.wireType);
}
