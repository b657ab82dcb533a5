/** A gRPC service with the messages that it uses: its methods, its descriptors, and the changes that would break it. */
import { messageOf } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { Writer } from 'protobufjs';
import type { Root, Type } from 'protobufjs';
import type { SchemaSource } from '../format/schema.js';
import { protobuf } from '../protobuf/index.js';
import type { ProtoSchema } from '../protobuf/index.js';
import { protoProblems } from '../protobuf/proto-compatibility.js';
import type { ProtoSide } from '../protobuf/proto-compatibility.js';
import { writeDescriptor } from '../protobuf/proto-descriptor.js';
import { builtIn, readProtoText, withFullNames } from '../protobuf/proto-file.js';
import type { ProtoFile } from '../protobuf/proto-file.js';
import { loadRoot } from '../protobuf/proto-values.js';

export interface ServiceMethod {
  readonly name: string;
  /** Full names, without a leading dot. */
  readonly requestType: string;
  readonly responseType: string;
  readonly isStreaming: boolean;
  readonly request: Type;
}

const SIDES = { reader: 'the new files', writer: 'the registered files' };

export class ServiceSchema {
  /** The service's full name. */
  readonly name: string;
  readonly methods: readonly ServiceMethod[];
  readonly #parsed: ProtoSchema;

  /** `name` may be empty if the file defines one service. `isNew` applies the rules for new schemas. Throws INVALID_SCHEMA. */
  constructor(
    private readonly source: SchemaSource,
    name: string,
    isNew = false,
  ) {
    let root: Root;
    try {
      this.#parsed = protobuf.parse(source, isNew);
      root = loadRoot(source);
    } catch (error) {
      const missing = [...this.#files().values()].flatMap(({ missing }) => missing);
      const hint = missing.length === 0 ? '' : `. These imports are missing: ${[...new Set(missing)].join(', ')}`;
      throw new BarnabasError('INVALID_SCHEMA', `The .proto files are not valid: ${messageOf(error)}${hint}`);
    }
    const { services, package: scope } = this.#parsed.file;
    const names = services.map((service) => (scope === '' ? service.name : `${scope}.${service.name}`));
    this.name = name === '' && names.length === 1 ? (names[0] as string) : name;
    const service = services[names.indexOf(this.name)];
    if (service === undefined) {
      const remedy = names.length === 0 ? 'Give the file that defines it first.' : `Name one of ${names.join(', ')}.`;
      const problem = name !== '' ? `no service ${name}` : names.length === 0 ? 'no service' : 'several services';
      throw new BarnabasError('INVALID_SCHEMA', `The first .proto file defines ${problem}. ${remedy}`);
    }
    this.methods = service.methods.map((method) => ({
      name: method.name,
      requestType: method.request.replace(/^\./, ''),
      responseType: method.response.replace(/^\./, ''),
      isStreaming: method.isRequestStream || method.isResponseStream,
      request: root.lookupType(method.request),
    }));
  }

  /** Lists the reasons why this cannot replace `earlier`, whose callers and stored calls still exist. */
  problemsAfter(earlier: ServiceSchema): readonly string[] {
    const served = earlier.methods.filter(({ isStreaming }) => !isStreaming);
    const changed = served.flatMap(({ name, requestType, responseType }) => {
      const method = this.methods.find((candidate) => candidate.name === name);
      if (method === undefined) return [`method ${name} was removed`];
      if (method.isStreaming) return [`method ${name} became a streaming method`];
      if (method.requestType !== requestType)
        return [`the request type of method ${name} changed from ${requestType} to ${method.requestType}`];
      if (method.responseType === responseType) return [];
      return [`the response type of method ${name} changed from ${responseType} to ${method.responseType}`];
    });
    if (changed.length > 0) return changed;
    const types = [...new Set(served.flatMap(({ requestType, responseType }) => [requestType, responseType]))];
    return protoProblems(this.#usersOf(types), earlier.#usersOf(types), SIDES);
  }

  /** A file whose one message has a field of each type, so that they are compared wherever they are defined. */
  #usersOf(types: readonly string[]): ProtoSide {
    const fields = types.map((name, number) => ({ name, number, label: undefined, type: `.${name}`, options: {} }));
    const message = {
      name: '(service)',
      fields,
      messages: [],
      enums: [],
      reserved: [],
      extensionRanges: [],
      options: {},
    };
    return { ...this.#parsed, file: { ...this.#parsed.file, package: '', messages: [message] } };
  }

  /** Encoded FileDescriptorProtos, each after its imports. The service's own file is last, and has this path. */
  descriptors(ownPath: string): readonly Uint8Array[] {
    const { types } = this.#parsed;
    return [...this.#files(ownPath)].map(([path, { file, missing }]) => {
      // Descriptors omit custom options, so they do not need the files that define only those.
      const imports = file.imports.filter((imported) => !missing.includes(imported.path));
      const descriptor = writeDescriptor({ file: withFullNames({ ...file, imports }, types, false), types });
      return Buffer.concat([Writer.create().uint32(10).string(path).finish(), descriptor]);
    });
  }

  #files(ownPath = ''): ReadonlyMap<string, { readonly file: ProtoFile; readonly missing: readonly string[] }> {
    const texts = new Map(this.source.references.map(({ name, text }) => [name, text]));
    const files = new Map<string, { file: ProtoFile; missing: string[] }>();
    const add = (path: string, file: ProtoFile): void => {
      const missing: string[] = [];
      for (const { path: imported } of file.imports) {
        if (files.has(imported)) continue;
        const text = texts.get(imported);
        const other = text === undefined ? wellKnown(imported) : readProtoText(text);
        if (other === undefined) missing.push(imported);
        else add(imported, other);
      }
      files.set(path, { file, missing });
    };
    add(ownPath, readProtoText(this.source.text));
    return files;
  }
}

/** protobufjs has the fields of google.protobuf.Value in camel case. */
function wellKnown(path: string): ProtoFile | undefined {
  const file = builtIn(path);
  if (file === undefined) return undefined;
  const messages = file.messages.map((message) => ({
    ...message,
    fields: message.fields.map((field) => ({ ...field, name: field.name.replace(/[A-Z]/g, '_$&').toLowerCase() })),
  }));
  return { ...file, messages };
}
