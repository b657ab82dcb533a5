/**
 * The server-side definition of GroupService. The wire format is unchanged, but a Subscribe response may be
 * pre-encoded. Records are encoded directly from batches (ConsumedRecordsEncoder). Only an in-process caller, whose
 * messages are not serialized, receives them decoded.
 */
import { sizeOfUnsigned, v1, writeUnsigned } from '@barnabas/protocol';
import type { MessageType } from '@barnabas/rpc';

/** SubscribeResponse.throttle_time_ms, a varint. */
const THROTTLE_TIME_TAG = 9 << 3;
/** SubscribeResponse.more and SubscribeResponseList.responses, both length-delimited. */
const MORE_TAG = (10 << 3) | 2;
const RESPONSES_TAG = (1 << 3) | 2;

/** A SubscribeResponse, encoded. */
export class EncodedResponse {
  constructor(readonly bytes: Buffer) {}

  decode(): v1.SubscribeResponse {
    return v1.SubscribeResponse.decode(this.bytes);
  }

  /** Returns the response with throttle_time_ms set, for a caller that is over its quota. */
  withThrottleTime(ms: number): EncodedResponse {
    const field = Buffer.alloc(1 + sizeOfUnsigned(ms));
    field[0] = THROTTLE_TIME_TAG;
    writeUnsigned(field, 1, ms);
    return new EncodedResponse(Buffer.concat([this.bytes, field]));
  }
}

/** One response with the others in its `more`. */
export function bundled([first, ...others]: readonly [EncodedResponse, ...EncodedResponse[]]): EncodedResponse {
  if (others.length === 0) return first;
  const framedBytes = (length: number): number => 1 + sizeOfUnsigned(length) + length;
  const listBytes = others.reduce((sum, { bytes }) => sum + framedBytes(bytes.length), 0);
  const message = Buffer.allocUnsafe(first.bytes.length + framedBytes(listBytes));
  let at = first.bytes.copy(message);
  message[at] = MORE_TAG;
  at = writeUnsigned(message, at + 1, listBytes);
  for (const { bytes } of others) {
    message[at] = RESPONSES_TAG;
    at = writeUnsigned(message, at + 1, bytes.length);
    at += bytes.copy(message, at);
  }
  return new EncodedResponse(message);
}

export type SubscribeOutput = v1.SubscribeResponse | EncodedResponse;

const responseType: MessageType<SubscribeOutput> = {
  encode: (message) =>
    message instanceof EncodedResponse ? { finish: () => message.bytes } : v1.SubscribeResponse.encode(message),
  decode: (input) => v1.SubscribeResponse.decode(input),
};

const { methods } = v1.GroupServiceDefinition;

/** The service definition under which a node registers its handlers. */
export const ServedGroupService = {
  ...v1.GroupServiceDefinition,
  methods: { ...methods, subscribe: { ...methods.subscribe, responseType } },
} as const;
