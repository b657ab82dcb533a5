/** The registered service of the calls scenario, and the form in which its calls cross the simulated network. */
import type { MessageType, MethodDefinition, StatusName } from '@barnabas/rpc';

export const CALLS = 'shop.Orders';
export const DEAD_LETTERS = `${CALLS}.dead`;

/** Book outlives its callers. */
export const PROTO = `syntax = "proto3";
package shop;
import "google/protobuf/empty.proto";
message Order { string key = 1; string id = 2; }
message Receipt { string id = 1; }
service Orders {
  rpc Place(Order) returns (google.protobuf.Empty);
  rpc Quote(Order) returns (Receipt);
  rpc Book(Order) returns (Receipt);
}
`;

export interface Order {
  readonly key: string;
  readonly id: string;
  readonly idempotencyKey: string | undefined;
  /** If false, the gateway sees no deadline, and the caller's timeout is a cancellation. */
  readonly hasDeadline: boolean;
}

export interface Response {
  readonly status: StatusName;
  /** The response, or the description of the status. */
  readonly text: string;
  /** Whether the gateway failed, and not the target. */
  readonly isFromGateway: boolean;
}

const field = (number: number, text: string): Buffer =>
  Buffer.from([8 * number + 2, text.length, ...Buffer.from(text)]);

export const encodeOrder = ({ key, id }: Order): Buffer => Buffer.concat([field(1, key), field(2, id)]);

/** The id of an encoded order. */
export const idOf = (order: Uint8Array): string => Buffer.from(order.subarray((order[1] ?? 0) + 4)).toString();

const json = <T>(): MessageType<T> => ({
  encode: (message) => ({ finish: () => Buffer.from(JSON.stringify(message)) }),
  decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as T,
});

const unary = (name: string) =>
  ({
    name,
    requestType: json<Order>(),
    requestStream: false,
    responseType: json<Response>(),
    responseStream: false,
  }) satisfies MethodDefinition<Order, Response>;

/** The simulated network has neither metadata nor statuses of an application, so they are part of the messages. */
export const ORDERS = {
  name: 'Orders',
  fullName: CALLS,
  methods: { place: unary('Place'), quote: unary('Quote'), book: unary('Book') },
};
