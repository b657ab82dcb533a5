/**
 * One process of the ceiling for the comparison with NATS: plain grpc-js servers that exchange the same messages as a
 * gateway and its brokers, and sync the same bytes. They have no log, checksums, deduplication or error handling.
 *
 *   node bare-chain.js DIRECTORY BASE_PORT REPLICAS ID       0 is the gateway; with one replica, it also stores
 */
import fs from 'node:fs';
import path from 'node:path';
import { v1 } from '@barnabas/protocol';
import * as grpc from '@grpc/grpc-js';

type Call = grpc.ServerDuplexStream<Buffer, Buffer>;
type Store = (bytes: Buffer) => Promise<unknown>;

const [directory = '', ...numbers] = process.argv.slice(2);
const [basePort = 0, replicas = 1, id = 0] = numbers.map(Number);
const brokers = Array.from({ length: replicas }, (_, index) => index + 1);
const OPTIONS = { 'grpc.enable_channelz': 0, 'grpc-node.flow_control_window': 4 * 1024 * 1024 };
/** The file is overwritten in a circle, so that a sync changes no metadata. */
const FILE_BYTES = 32 * 1024 * 1024;
const ACKNOWLEDGEMENT = Buffer.alloc(1);
const same = (bytes: Buffer): Buffer => bytes;
const bytesOf = (writer: { finish(): Uint8Array }): Buffer => writer.finish() as Buffer;

/** One synced write covers everything that arrived during the previous one. */
function journal(): Store {
  const { O_CREAT, O_DSYNC, O_WRONLY } = fs.constants;
  const file = fs.openSync(path.join(directory, String(id)), O_CREAT | O_DSYNC | O_WRONLY);
  fs.writeSync(file, Buffer.alloc(FILE_BYTES));
  const waiting: Buffer[] = [];
  let position = 0;
  let written: Promise<unknown> = Promise.resolve();
  const write = async (): Promise<void> => {
    const bytes = await new Promise<number>((resolve, reject) =>
      fs.writev(file, waiting.splice(0), position, (error, count) => (error ? reject(error) : resolve(count))),
    );
    position = (position + bytes) % FILE_BYTES;
  };
  return (bytes) => (waiting.push(bytes) === 1 ? (written = written.then(write)) : written);
}

/** Responses arrive in the order of the requests. */
function link(broker: number, method: string): Store {
  const client = new grpc.Client(`127.0.0.1:${basePort + broker}`, grpc.credentials.createInsecure(), OPTIONS);
  const call = client.makeBidiStreamRequest(method, same, same, new grpc.Metadata({ waitForReady: true }));
  const waiting: ((response: Buffer) => void)[] = [];
  call.on('data', (response: Buffer) => waiting.shift()?.(response));
  return (bytes) => {
    call.write(bytes);
    return new Promise((resolve) => waiting.push(resolve));
  };
}

const server = new grpc.Server(OPTIONS);

function serve(method: string, onMessage: (bytes: Buffer, call: Call) => unknown): void {
  const handler = (call: Call): void => {
    call.sendMetadata(new grpc.Metadata());
    call.on('data', (bytes: Buffer) => onMessage(bytes, call));
  };
  server.register(method, handler, same, same, 'bidi');
}

function runBroker(): void {
  const store = journal();
  const copies = [store, ...brokers.filter((other) => other !== id).map((other) => link(other, '/bare/Replicate'))];
  serve('/bare/Replicate', (bytes, call) => store(bytes).then(() => call.write(ACKNOWLEDGEMENT)));
  // The response carries the records back, as a fetch would.
  serve('/bare/Lead', (bytes, call) => Promise.all(copies.map((copy) => copy(bytes))).then(() => call.write(bytes)));
}

function runGateway(): void {
  const leaders = replicas === 1 ? [journal()] : brokers.map((broker) => link(broker, '/bare/Lead'));
  const readers = new Set<Call>();
  let offset = 0;
  const produce = async ({ entries }: v1.ProduceRequest): Promise<v1.ProduceResponse> => {
    const records = entries.flatMap(({ payload }) => (payload?.$case === 'records' ? payload.records.records : []));
    const parts = leaders.map((): v1.ConsumedRecord[] => []);
    for (const { key, value } of records)
      parts[offset % replicas]?.push(v1.ConsumedRecord.create({ key, value, offset: offset++ }));
    const encoded = parts.map((part) => bytesOf(v1.ConsumeResponse.encode({ records: part, partitions: [] })));
    await Promise.all(encoded.map(async (bytes, index) => bytes.length > 0 && leaders[index]?.(bytes)));
    const message = Buffer.concat(encoded);
    for (const reader of readers) reader.write(message);
    return { results: entries.map((_, entry) => v1.ProduceResult.create({ entry })) };
  };
  serve('/barnabas.v1.LogService/Consume', (_, call) => readers.add(call.on('cancelled', () => readers.delete(call))));
  serve('/barnabas.v1.LogService/Produce', async (bytes, call) => {
    call.write(bytesOf(v1.ProduceResponse.encode(await produce(v1.ProduceRequest.decode(bytes)))));
    call.end();
  });
  serve('/barnabas.v1.LogService/ProduceStream', async (bytes, call) => {
    const { correlationId, request, enableRequestIds: requestIdsEnabled } = v1.ProduceStreamRequest.decode(bytes);
    const response = request && (await produce(request));
    call.write(
      bytesOf(
        v1.ProduceStreamResponse.encode({ correlationId, response, requestIdsEnabled, error: undefined, more: false }),
      ),
    );
  });
}

if (id === 0) runGateway();
else runBroker();
server.bindAsync(`127.0.0.1:${basePort + id}`, grpc.ServerCredentials.createInsecure(), (error) => {
  if (error !== null) throw error;
  console.log('ready');
});
