/**
 * Helpers for handlers that work on decoded requests. A handler accepts every version of its request that Kafka
 * supports, and is independent of the wire encoding (messages/codec.ts).
 */
import type { KafkaReader, KafkaWriter } from '@barnabas/protocol';
import { gathered } from './apis.js';
import type { AdministrationPorts } from './apis.js';
import { readRequest, writeResponse } from './messages/codec.js';
import type { Given } from './messages/codec.js';
import type { Requests, Responses } from './messages/types.js';

export type RequestKey = keyof Requests & keyof Responses;

/** Fields that the version of the request has not are left out of the answer. */
export type Answer<Key extends RequestKey, Ports = AdministrationPorts> = (
  ports: Ports,
  request: Requests[Key],
) => Promise<Given<Responses[Key]>>;

/** Reads a request, and writes its answer. */
export type Answering<Ports> = (ports: Ports, reader: KafkaReader, writer: KafkaWriter) => Promise<KafkaWriter>;

/** With the request's key, by which it is found. */
export function answered<Key extends RequestKey, Ports extends { readonly version: number }>(
  key: Key,
  answer: Answer<Key, Ports>,
): readonly [Key, Answering<Ports>] {
  return [
    key,
    async (ports, reader, writer) =>
      writeResponse(key, ports.version, writer, await answer(ports, readRequest(key, ports.version, reader))),
  ];
}

interface ToldError {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** Of what has not failed. */
export const DONE: ToldError = { errorCode: 0, errorMessage: null };

/** As most answers have it. */
export const told = (error: { readonly code: number; readonly message: string } | undefined): ToldError =>
  error === undefined ? DONE : { errorCode: error.code, errorMessage: error.message };

/** Results come in the order in which was asked, while answers have them by topic. */
export function inOrder<T>(results: readonly T[]): () => T | undefined {
  let at = 0;
  return () => results[at++];
}

/** The numbers of partitions, by topic. */
export function partitionsByTopic(
  all: readonly { readonly topic: string; readonly partition: number }[],
): { readonly topic: string; readonly partitions: readonly number[] }[] {
  return gathered(all).map(({ topic, partitions }) => {
    return { topic, partitions: partitions.map(({ partition }) => partition) };
  });
}
