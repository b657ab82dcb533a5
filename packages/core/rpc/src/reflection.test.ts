import { Client, credentials, loadPackageDefinition } from '@grpc/grpc-js';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { load } from '@grpc/proto-loader';
import { v1 } from '@barnabas/protocol';
import { dirname, join } from 'node:path';
import { FileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import type { IFileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import { serve } from './grpc/server.js';
import { service } from './role.js';
import type { Handlers, RunningServer } from './types.js';

const library = join(dirname(require.resolve('@grpc/reflection')), '..', 'proto');
const fileName = (bytes: Buffer) => (FileDescriptorProto.decode(bytes) as IFileDescriptorProto).name;
const notImplemented = async () => {
  throw new Error('not called');
};

interface ReflectionResponse {
  messageResponse: string;
  listServicesResponse?: { service: { name: string }[] };
  fileDescriptorResponse?: { fileDescriptorProto: Buffer[] };
  errorResponse?: { errorCode: number };
}

describe.each(['v1', 'v1alpha'])('reflection %s', (version) => {
  let server: RunningServer;
  let client: Client;
  let stream: ClientDuplexStream<object, ReflectionResponse>;

  beforeAll(async () => {
    const metadata: Handlers<v1.MetadataServiceDefinition> = {
      getMetadata: notImplemented,
      describeCluster: notImplemented,
      watchMetadata: (_request, responses) => responses.handle({ onMessage() {}, onClose() {} }),
    };
    server = await serve({
      listen: { host: '127.0.0.1', port: 0 },
      services: [service(v1.MetadataServiceDefinition, metadata)],
    });
    const schema = await load(`grpc/reflection/${version}/reflection.proto`, { includeDirs: [library], oneofs: true });
    const name = `grpc.reflection.${version}.ServerReflection`;
    const definition = schema[name] as unknown as Record<
      string,
      {
        path: string;
        requestSerialize: (value: object) => Buffer;
        responseDeserialize: (bytes: Buffer) => ReflectionResponse;
      }
    >;
    expect(loadPackageDefinition(schema)).toBeDefined();
    const method = definition['ServerReflectionInfo'];
    if (method === undefined) throw new Error('the library has lost its method');
    client = new Client(`127.0.0.1:${server.port}`, credentials.createInsecure());
    stream = client.makeBidiStreamRequest(method.path, method.requestSerialize, method.responseDeserialize);
    stream.on('error', () => {});
  });
  afterAll(async () => {
    stream.cancel();
    client.close();
    await server.stop(0);
  });

  const send = (request: object): Promise<ReflectionResponse> =>
    new Promise((resolve) => {
      stream.once('data', resolve);
      stream.write(request);
    });

  test('gRPC reflection lists exactly the registered services, including health and reflection', async () => {
    const response = await send({ listServices: '*' });
    expect(response.listServicesResponse?.service.map(({ name }) => name).sort()).toEqual([
      'barnabas.v1.MetadataService',
      'grpc.health.v1.Health',
      'grpc.reflection.v1.ServerReflection',
      'grpc.reflection.v1alpha.ServerReflection',
    ]);
  });

  test('gRPC reflection describes a service together with all types that it references', async () => {
    const response = await send({ fileContainingSymbol: 'barnabas.v1.MetadataService' });
    const files = response.fileDescriptorResponse?.fileDescriptorProto ?? [];
    expect(files.some((file) => file.includes('WatchMetadata'))).toBe(true);
    expect(files.some((file) => file.includes('ErrorCode'))).toBe(true);
  });

  test('gRPC reflection finds a .proto file by name, and returns each of its imports once', async () => {
    const response = await send({ fileByFilename: 'barnabas/v1/metadata_service.proto' });
    const names = (response.fileDescriptorResponse?.fileDescriptorProto ?? []).map(fileName);
    expect(names).toEqual(['barnabas/v1/metadata_service.proto', 'barnabas/v1/error.proto']);
  });

  test('gRPC reflection finds the .proto file of a method, a field, an enum value or a nested type', async () => {
    for (const symbol of [
      'barnabas.v1.LogService.Produce',
      'barnabas.v1.ProduceEntry.partition',
      'barnabas.v1.ACKS_ALL',
      'grpc.health.v1.HealthCheckResponse.ServingStatus',
    ]) {
      const response = await send({ fileContainingSymbol: symbol });
      expect([symbol, response.fileDescriptorResponse?.fileDescriptorProto.length]).not.toEqual([symbol, undefined]);
    }
  });

  // protobufjs generates descriptors for these two that Go rejects or misreads.
  test('gRPC reflection names map entries and marks optional fields as protoc does', async () => {
    const response = await send({ fileContainingSymbol: 'barnabas.v1.NewTopic' });
    const [bytes] = response.fileDescriptorResponse?.fileDescriptorProto ?? [];
    const file = FileDescriptorProto.decode(bytes ?? Buffer.alloc(0)) as IFileDescriptorProto;
    const message = file.messageType?.find(({ name }) => name === 'NewTopic');
    expect(message?.nestedType?.map(({ name }) => name)).toEqual(['ConfigsEntry']);
    const partitions = message?.field?.find(({ name }) => name === 'partitions');
    // proto3_optional (field 17) is recognized by its synthetic oneof.
    expect(message?.oneofDecl?.[partitions?.oneofIndex ?? -1]?.name).toBe('_partitions');
  });

  test('gRPC reflection returns NOT_FOUND for an unknown symbol, and keeps the stream usable', async () => {
    expect((await send({ fileContainingSymbol: 'no.such.Thing' })).errorResponse?.errorCode).toBe(5);
    expect((await send({ listServices: '*' })).listServicesResponse).toBeTruthy();
  });
});

test('starting a server does not load the reflection descriptors or their libraries', async () => {
  jest.resetModules();
  const { serve: serveAfterReset } = await import('./grpc/server.js');
  const server = await serveAfterReset({ listen: { host: '127.0.0.1', port: 0 }, services: [] });
  const loaded = Object.keys(require.cache).filter((path) =>
    /proto-loader|@grpc\/reflection|protobufjs\/ext|gen\/descriptors/.test(path),
  );
  await server.stop(0);
  expect(loaded).toEqual([]);
});
