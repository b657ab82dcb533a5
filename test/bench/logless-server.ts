/**
 * The ceiling for keyed-benchmarks.ts: plain grpc-js that acknowledges Produce at once and relays the records to the
 * Consume stream of their topic. It has no partitions, checks or disk. Reports its port to its parent, and exits with
 * it.
 */
import * as grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import path from 'node:path';
import { repository } from '../support/node-process.js';

interface Produce {
  readonly entries: readonly { readonly topic: string; readonly records: { readonly records: readonly object[] } }[];
}
type ConsumeCall = grpc.ServerWritableStream<{ readonly topic: string }, object>;

const consumers = new Map<string, ConsumeCall>();
const unsent = new Map<string, object[]>();

function relay(): void {
  for (const [topic, records] of unsent) consumers.get(topic)?.write({ records });
  unsent.clear();
}

function produce({ request }: grpc.ServerUnaryCall<Produce, object>, respond: grpc.sendUnaryData<object>): void {
  if (unsent.size === 0) setImmediate(relay);
  for (const { topic, records } of request.entries) {
    const waiting = unsent.get(topic) ?? [];
    waiting.push(...records.records);
    unsent.set(topic, waiting);
  }
  respond(null, { results: request.entries.map(() => ({})) });
}

const definitions = loadSync('barnabas/v1/log_service.proto', { includeDirs: [path.join(repository, 'proto')] });
const server = new grpc.Server();
server.addService(definitions['barnabas.v1.LogService'] as grpc.ServiceDefinition, {
  produce,
  consume: (call: ConsumeCall) => void consumers.set(call.request.topic, call),
});
server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  process.send?.(port);
});
process.on('disconnect', () => process.exit(0));
