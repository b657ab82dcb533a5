/**
 * Defines one version of a request to an Apache Kafka broker, with its response. @barnabas/kafka provides the encoding,
 * so a definition here only specifies which fields it writes and reads.
 */
import { factsOf, isFlexible, readResponse, writeRequest } from '@barnabas/kafka/messages';
import type { MessageInput, Requests, Responses } from '@barnabas/kafka/messages';
import { present } from '@barnabas/common';
import { BarnabasError, KafkaWriter } from '@barnabas/protocol';
import type { KafkaReader } from '@barnabas/protocol';

export interface KafkaApi<Req, Res> {
  readonly name: string;
  readonly key: number;
  readonly version: number;
  /** Headers have tagged fields. */
  readonly isFlexible: boolean;
  readonly encode: (request: Req) => Buffer;
  /** Throws CORRUPT_MESSAGE. */
  readonly decode: (reader: KafkaReader) => Res;
}

export function kafkaApi<Key extends keyof Requests, Req, Res>(
  key: Key,
  version: number,
  toRequest: (query: Req) => MessageInput<Requests[Key]>,
  fromResponse: (response: Responses[Key]) => Res,
): KafkaApi<Req, Res> {
  const { name } = present(factsOf(key), `Kafka's request ${key}`);
  const read = (reader: KafkaReader): Responses[Key] => {
    try {
      return readResponse(key, version, reader);
    } catch (error) {
      // The codec reports an invalid value as a bad request, as a broker would. Here the response is at fault.
      if (!(error instanceof BarnabasError) || error.errorName !== 'INVALID_REQUEST') throw error;
      throw new BarnabasError('CORRUPT_MESSAGE', `Cannot decode Kafka’s ${name} response: ${error.message}`);
    }
  };
  return {
    name,
    key,
    version,
    isFlexible: isFlexible(key, version),
    encode: (query) => writeRequest(key, version, new KafkaWriter(), toRequest(query)).build(),
    decode: (reader) => fromResponse(read(reader)),
  };
}

/** A request whose input and output are Kafka's own fields, unmapped. */
export function plainApi<Key extends keyof Requests>(
  key: Key,
  version: number,
): KafkaApi<MessageInput<Requests[Key]>, Responses[Key]> {
  return kafkaApi(
    key,
    version,
    (request: MessageInput<Requests[Key]>) => request,
    (response) => response,
  );
}
