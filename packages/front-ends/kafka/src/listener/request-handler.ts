/**
 * Helpers for handlers that work on decoded requests. A handler accepts every version of its request that Kafka
 * supports, and is independent of the wire encoding (messages/codec.ts).
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { runSliced } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { budgetOf } from '@barnabas/protocol';
import type { KafkaReader, KafkaWriter } from '@barnabas/protocol';
import { groupByTopic } from './apis.js';
import type { AdminPorts } from './apis.js';
import { readRequest, writeResponse, writeResponseInSteps } from '../messages/codec.js';
import type { MessageInput } from '../messages/codec.js';
import { isLongList } from '../messages/encoder.js';
import type { Requests, Responses } from '../messages/types.js';

export type RequestKey = keyof Requests & keyof Responses;

/** A request handler. Fields that the request's version lacks are omitted from the response. */
export type RequestHandler<Key extends RequestKey, Ports = AdminPorts> = (
  ports: Ports,
  request: Requests[Key],
) => Promise<MessageInput<Responses[Key]>>;

/** Decodes a request and encodes its response. */
export type WireHandler<Ports> = (ports: Ports, reader: KafkaReader, writer: KafkaWriter) => Promise<KafkaWriter>;

/** A larger request is decoded, handled and answered in separate turns of the event loop. */
const LARGE_ITEMS = 5_000;

/** Pairs a handler with the API key by which it is looked up. */
export function handlerEntry<Key extends RequestKey, Ports extends { readonly version: number }>(
  key: Key,
  handler: RequestHandler<Key, Ports>,
): readonly [Key, WireHandler<Ports>] {
  return [
    key,
    async (ports, reader, writer) => {
      const request = readRequest(key, ports.version, reader);
      const isLarge = (budgetOf(reader)?.items ?? 0) > LARGE_ITEMS;
      if (isLarge) await nextTurn();
      const response = await handler(ports, request);
      if (isLarge) await nextTurn();
      return Object.values(response).some(isLongList)
        ? runSliced(systemTimers, writeResponseInSteps(key, ports.version, writer, response))
        : writeResponse(key, ports.version, writer, response);
    },
  ];
}

interface ErrorFields {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** The error fields of a successful result. */
export const NO_ERROR: ErrorFields = { errorCode: 0, errorMessage: null };

/** The error fields in the form that most responses use. */
export const errorFields = (error: { readonly code: number; readonly message: string } | undefined): ErrorFields =>
  error === undefined ? NO_ERROR : { errorCode: error.code, errorMessage: error.message };

/** Iterates over results, which are in request order, to fill a response that groups them by topic. */
export function inOrder<T>(results: readonly T[]): () => T | undefined {
  let position = 0;
  return () => results[position++];
}

/** Groups partition numbers by topic. */
export function partitionsByTopic(
  all: readonly { readonly topic: string; readonly partition: number }[],
): { readonly topic: string; readonly partitions: readonly number[] }[] {
  return groupByTopic(all).map(({ topic, partitions }) => {
    return { topic, partitions: partitions.map(({ partition }) => partition) };
  });
}
