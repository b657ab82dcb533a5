/** Sends a request as a client does, in a version of its choice, and reads the answer. */
import { KafkaReader, KafkaWriter } from '@barnabas/protocol';
import type { Answering, RequestKey } from '../listener/answering.js';
import { factsOf, readResponse, writeRequest } from '../messages/codec.js';
import type { Given } from '../messages/codec.js';
import type { Requests, Responses } from '../messages/types.js';

export async function ask<Key extends RequestKey, Ports extends { readonly version: number }>(
  answers: ReadonlyMap<number, Answering<Ports>>,
  ports: Omit<Ports, 'version'>,
  key: Key,
  request: Given<Requests[Key]>,
  version = factsOf(key)?.versions[1] ?? 0,
): Promise<Responses[Key]> {
  const asked = new KafkaReader(writeRequest(key, version, new KafkaWriter(), request).build());
  const written = await answers.get(key)?.({ ...ports, version } as Ports, asked, new KafkaWriter());
  if (written === undefined) throw new Error(`request ${key} is not answered`);
  return readResponse(key, version, new KafkaReader(written.build()));
}
