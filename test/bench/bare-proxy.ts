/**
 * The baseline of calls-benchmarks.ts: plain grpc-js that forwards each call's bytes and deadline to a server, and stores
 * nothing. Its arguments are the server's address and the methods. Reports its port to its parent, and exits with it.
 */
import * as grpc from '@grpc/grpc-js';

const [target = '', ...methods] = process.argv.slice(2);
const asBytes = (bytes: Buffer): Buffer => bytes;
const options = { 'grpc.enable_channelz': 0 };
const client = new grpc.Client(target, grpc.credentials.createInsecure(), options);
const server = new grpc.Server(options);
for (const method of methods) {
  const forward: grpc.handleUnaryCall<Buffer, Buffer> = (call, respond) =>
    void client.makeUnaryRequest(method, asBytes, asBytes, call.request, { deadline: call.getDeadline() }, respond);
  server.register(method, forward, asBytes, asBytes, 'unary');
}
server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  process.send?.(port);
});
process.on('disconnect', () => process.exit(0));
