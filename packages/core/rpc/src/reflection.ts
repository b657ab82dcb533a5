/**
 * grpc.reflection, v1 and v1alpha, so that tools such as grpcurl work without .proto files. Nothing is loaded until the
 * first reflection call, because the schema and its loader would add more than 50 ms and 10 MB to every startup.
 *
 * @grpc/reflection is not used because it takes descriptors that protobufjs regenerates from a parsed schema. Those
 * have map entries that Go rejects and fields wrongly marked optional. Ours are the compiler's own bytes
 * (gen/descriptors.ts).
 */
import { assert } from '@barnabas/common';
import { toBarnabasError } from '@barnabas/protocol';
import { status as Status } from '@grpc/grpc-js';
import type { MethodDefinition as LoadedMethod } from '@grpc/proto-loader';
import { decodeRequest, RawMessage } from './codec.js';
import type { DescriptorIndex } from './descriptor-index.js';
import type { DynamicServices, ServiceDescriptors } from './dynamic-services.js';
import { service } from './role.js';
import type { ServiceRegistration } from './role.js';
import type { MessageStream } from './types.js';

const VERSIONS = ['v1', 'v1alpha'] as const;

/** Reflection messages pass through as bytes: their schema is among the descriptors, and loaded with them. */
function definition(version: (typeof VERSIONS)[number]) {
  return {
    name: 'ServerReflection',
    fullName: `grpc.reflection.${version}.ServerReflection`,
    methods: {
      serverReflectionInfo: {
        name: 'ServerReflectionInfo',
        requestType: RawMessage,
        requestStream: true,
        responseType: RawMessage,
        responseStream: true,
      },
    },
  } as const;
}

/** The request fields that are used, named as in reflection.proto. */
interface ReflectionRequest {
  readonly host: string;
  /** Which of the fields below is set. */
  readonly message_request?: string;
  readonly file_by_filename?: string;
  readonly file_containing_symbol?: string;
  readonly file_containing_extension?: { readonly containing_type: string; readonly extension_number: number };
  readonly all_extension_numbers_of_type?: string;
}

interface Loaded {
  readonly index: DescriptorIndex;
  readonly methods: ReadonlyMap<string, LoadedMethod<object, object>>;
}

/** Returns registrations for both versions, which list `services`, the dynamic services and themselves. */
export function reflectionServices(services: readonly string[], dynamic?: DynamicServices): ServiceRegistration[] {
  const listed = [...services, ...VERSIONS.map((version) => definition(version).fullName)];
  let loading: Promise<Loaded> | undefined;
  return VERSIONS.map((version) => {
    const served = definition(version);
    return service(served, {
      serverReflectionInfo: (stream, { caller }) => {
        // A client caches the files of a stream, so all of its responses describe the same services.
        let described: Promise<readonly ServiceDescriptors[]> | undefined;
        let index: DescriptorIndex | undefined;
        respondInOrder(stream, async (bytes) => {
          loading ??= load();
          const { index: builtIn, methods } = await loading;
          described ??= dynamic?.describe().then((all) => all.filter((one) => one.isVisibleTo(caller)));
          const added = (await described) ?? [];
          index ??= builtIn.withServices(added);
          const names = [...listed, ...added.map(({ name }) => name)].sort();
          const method = methods.get(served.fullName);
          assert(method !== undefined, 'the descriptors must include both reflection versions', {
            service: served.fullName,
          });
          const decode = (): ReflectionRequest => method.requestDeserialize(Buffer.from(bytes)) as ReflectionRequest;
          const request = decodeRequest({ decode }, bytes, served.fullName);
          const response = { valid_host: request.host, original_request: request, ...respond(request, index, names) };
          return method.responseSerialize(response);
        });
      },
    });
  });
}

function respondInOrder(
  stream: MessageStream<Uint8Array, Uint8Array>,
  response: (request: Uint8Array) => Promise<Uint8Array>,
): void {
  let turn: Promise<void> = Promise.resolve();
  const enqueue = (step: () => Promise<void> | void) => {
    turn = turn.then(step).catch((error: unknown) => stream.end(toBarnabasError(error)));
  };
  stream.handle({
    onMessage: (request) =>
      enqueue(async () => {
        stream.write(await response(request));
      }),
    onEnd: () => enqueue(() => stream.end()),
    onClose() {},
  });
}

function respond(request: ReflectionRequest, index: DescriptorIndex, services: readonly string[]): object {
  switch (request.message_request) {
    case 'list_services':
      return { list_services_response: { service: services.map((name) => ({ name })) } };
    case 'file_by_filename':
      return fileResponse(index.withDependencies(request.file_by_filename ?? ''), request);
    case 'file_containing_symbol':
      return fileResponse(index.withDependencies(index.fileOf(request.file_containing_symbol ?? '')), request);
    case 'all_extension_numbers_of_type': {
      const type = request.all_extension_numbers_of_type ?? '';
      if (index.fileOf(type) === undefined) return notFound(type);
      return { all_extension_numbers_response: { base_type_name: type, extension_number: [] } };
    }
    // No served message has extensions.
    case 'file_containing_extension':
      return notFound(`an extension of ${request.file_containing_extension?.containing_type ?? ''}`);
    default:
      return { error_response: { error_code: Status.INVALID_ARGUMENT, error_message: 'The request is empty' } };
  }
}

function fileResponse(files: readonly Uint8Array[] | undefined, request: ReflectionRequest): object {
  if (files !== undefined) return { file_descriptor_response: { file_descriptor_proto: files } };
  return notFound(request.file_by_filename || request.file_containing_symbol || '');
}

function notFound(what: string): object {
  return { error_response: { error_code: Status.NOT_FOUND, error_message: `not found: ${what}` } };
}

async function load(): Promise<Loaded> {
  const [{ FILE_DESCRIPTOR_SET }, { indexDescriptors }, protoLoader] = await Promise.all([
    import('./gen/descriptors.js'),
    import('./descriptor-index.js'),
    import('@grpc/proto-loader'),
  ]);
  const bytes = Buffer.from(FILE_DESCRIPTOR_SET, 'base64');
  const schema = protoLoader.loadFileDescriptorSetFromBuffer(bytes, { oneofs: true });
  const methods = VERSIONS.map((version) => {
    const { fullName } = definition(version);
    const { ServerReflectionInfo } = schema[fullName] as Record<string, LoadedMethod<object, object>>;
    assert(ServerReflectionInfo !== undefined, 'the descriptors must include both reflection versions', {
      service: fullName,
    });
    return [fullName, ServerReflectionInfo] as const;
  });
  return { index: indexDescriptors(bytes), methods: new Map(methods) };
}
