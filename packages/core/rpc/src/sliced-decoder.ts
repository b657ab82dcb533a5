/**
 * Decodes a request with very many items in steps. A generated decoder cannot be suspended, so this one splits a large
 * message into its nested messages, and gives each of them, and the remaining fields, to their generated decoders.
 *
 * Invariant: the result equals that of the generated decoder, for any well-formed request.
 */
import { KEEP_TURN } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { Reader, Writer } from 'protobufjs/minimal.js';
import { LENGTH_DELIMITED } from './request-layouts.js';
import type { FieldLayout, MessageLayout } from './request-layouts.js';

type Message = Record<string, unknown>;

interface Decoder {
  decode(input: Reader | Uint8Array, length?: number): unknown;
}

const STEP_BYTES = 16 * 1024;
const PUBLIC_TYPE = /^\.barnabas\.v1\.(\w+)$/;
const decoders = new Map<FieldLayout, Decoder | undefined>();

/** Undefined for maps and for nested or internal types, which are decoded with their parent. */
function decoderOf(field: FieldLayout): Decoder | undefined {
  if (!decoders.has(field)) {
    const name = PUBLIC_TYPE.exec(field.typeName)?.[1];
    decoders.set(field, name === undefined ? undefined : (v1 as unknown as Record<string, Decoder>)[name]);
  }
  return decoders.get(field);
}

export function* decodeInSteps(type: Decoder, layout: MessageLayout, bytes: Uint8Array): Steps<unknown> {
  const reader = Reader.create(bytes);
  const children = new Map<FieldLayout, unknown[]>();
  /** The fields for `type`. Those from `restFrom` on have not been added yet. */
  const rest: Uint8Array[] = [];
  let restFrom = 0;
  for (let stepEnd = STEP_BYTES; reader.pos < reader.len; ) {
    const start = reader.pos;
    if (start >= stepEnd) {
      yield KEEP_TURN;
      stepEnd = start + STEP_BYTES;
    }
    const tag = reader.uint32();
    const field = layout[tag >>> 3];
    const decoder = field?.message !== undefined && (tag & 7) === LENGTH_DELIMITED ? decoderOf(field) : undefined;
    if (field?.message === undefined || decoder === undefined) {
      if (field?.isVarint32 === true && (tag & 7) === 0) reader.uint32();
      else reader.skipType(tag & 7);
      continue;
    }
    const length = reader.uint32();
    const end = reader.pos + length;
    if (end > reader.len) throw new RangeError('a field is longer than its message');
    const isList = field.countsAs !== undefined;
    if (!isList && length <= STEP_BYTES) {
      // The last occurrence of a field replaces the others.
      children.delete(field);
      reader.skip(length);
      continue;
    }
    if (start > restFrom) rest.push(bytes.subarray(restFrom, start));
    // An empty message takes its place, so that the generated decoder chooses among the fields of a oneof.
    if (!isList) rest.push(Writer.create().uint32(tag).uint32(0).finish());
    if (!isList || !children.has(field)) children.set(field, []);
    const child =
      length > STEP_BYTES
        ? yield* decodeInSteps(decoder, field.message, bytes.subarray(reader.pos, end))
        : decoder.decode(reader, length);
    children.get(field)?.push(child);
    reader.pos = restFrom = end;
  }
  const message = type.decode(restFrom === 0 ? bytes : Buffer.concat([...rest, bytes.subarray(restFrom)])) as Message;
  for (const [field, values] of children) setField(message, field, values);
  return message;
}

function setField(message: Message, { name, countsAs }: FieldLayout, values: unknown[]): void {
  const oneof = Object.values(message).find((value) => (value as Message | undefined)?.['$case'] === name);
  const parent = (oneof as Message | undefined) ?? message;
  if (parent[name] !== undefined) parent[name] = countsAs === undefined ? values[0] : values;
}
