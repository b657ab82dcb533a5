/** Indexes a FileDescriptorSet by file name and by symbol. Files keep their original bytes. */
import { Reader } from 'protobufjs/minimal.js';
import { FileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import type { IDescriptorProto, IEnumDescriptorProto, IFileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import type { ServiceDescriptors } from './dynamic-services.js';

interface DescribedFile {
  readonly bytes: Uint8Array;
  readonly dependencies: readonly string[];
}

/** The symbols of a dynamic service's files, with the file that defines each. */
type Scope = ReadonlyMap<string, string>;

export class DescriptorIndex {
  /** That of the service which was looked up last. */
  #scope: Scope | undefined;

  constructor(
    private readonly files: ReadonlyMap<string, DescribedFile>,
    private readonly symbols: ReadonlyMap<string, string>,
    private readonly scopes: ReadonlyMap<string, Scope> = new Map(),
  ) {}

  /**
   * Returns an index for one client, which has these services too. They may have different files at the same path, so a
   * file whose path is taken moves to a folder with the name of its service.
   */
  withServices(services: readonly ServiceDescriptors[]): DescriptorIndex {
    if (services.length === 0) return this;
    const [files, symbols] = [new Map(this.files), new Map(this.symbols)];
    const scopes = new Map<string, Scope>();
    for (const service of services) {
      const [paths, scope] = [new Map<string, string>(), new Map<string, string>()];
      for (const encoded of service.files) {
        const file = FileDescriptorProto.decode(encoded) as IFileDescriptorProto;
        const path = file.name ?? '';
        const dependencies = (file.dependency ?? []).map((one: string) => paths.get(one) ?? one);
        file.dependency = dependencies;
        for (let name = path; !paths.has(path); name = `${service.name}/${name}`) {
          file.name = name;
          const bytes = FileDescriptorProto.encode(file).finish();
          if (Buffer.compare(files.get(name)?.bytes ?? bytes, bytes) !== 0) continue;
          files.set(name, { bytes, dependencies });
          paths.set(path, name);
          for (const symbol of symbolsOf(file)) scope.set(symbol, name);
        }
      }
      for (const [symbol, name] of scope) if (!symbols.has(symbol)) symbols.set(symbol, name);
      scopes.set(service.name, scope);
    }
    return new DescriptorIndex(files, symbols, scopes);
  }

  /**
   * Returns the name of the file that defines a fully qualified message, field, enum, enum value, service or method.
   * If several dynamic services define the name, the one that was looked up last takes precedence.
   */
  fileOf(symbol: string): string | undefined {
    this.#scope = this.scopes.get(symbol) ?? this.scopes.get(symbol.replace(/\.\w+$/, '')) ?? this.#scope;
    return this.#scope?.get(symbol) ?? this.symbols.get(symbol);
  }

  /** Returns the file followed by its transitive imports, each once; undefined for an unknown file. */
  withDependencies(name: string | undefined): readonly Uint8Array[] | undefined {
    if (name === undefined || !this.files.has(name)) return undefined;
    const reached = new Set([name]);
    // Iterating over a Set also visits the elements added during the iteration.
    for (const file of reached) for (const next of this.files.get(file)?.dependencies ?? []) reached.add(next);
    return [...reached].flatMap((item) => this.files.get(item)?.bytes ?? []);
  }
}

/** FileDescriptorSet { repeated FileDescriptorProto file = 1 } */
export function indexDescriptors(set: Uint8Array): DescriptorIndex {
  const files = new Map<string, DescribedFile>();
  const symbols = new Map<string, string>();
  const reader = Reader.create(set);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag !== 10) {
      reader.skipType(tag & 7);
      continue;
    }
    const bytes = reader.bytes();
    const file = FileDescriptorProto.decode(bytes) as IFileDescriptorProto;
    const name = file.name ?? '';
    files.set(name, { bytes, dependencies: file.dependency ?? [] });
    for (const symbol of symbolsOf(file)) symbols.set(symbol, name);
  }
  return new DescriptorIndex(files, symbols);
}

function* symbolsOf(file: IFileDescriptorProto): Generator<string> {
  const scope = file.package ?? '';
  for (const message of file.messageType ?? []) yield* messageSymbols(scope, message);
  for (const enumeration of file.enumType ?? []) yield* enumSymbols(scope, enumeration);
  for (const service of file.service ?? []) {
    const name = join(scope, service.name);
    yield name;
    for (const method of service.method ?? []) yield join(name, method.name);
  }
}

function* messageSymbols(scope: string, message: IDescriptorProto): Generator<string> {
  const name = join(scope, message.name);
  yield name;
  for (const field of message.field ?? []) yield join(name, field.name);
  for (const nested of message.nestedType ?? []) yield* messageSymbols(name, nested);
  for (const enumeration of message.enumType ?? []) yield* enumSymbols(name, enumeration);
}

/** Enum values are scoped as siblings of their enum, as in C++. */
function* enumSymbols(scope: string, enumeration: IEnumDescriptorProto): Generator<string> {
  yield join(scope, enumeration.name);
  for (const value of enumeration.value ?? []) yield join(scope, value.name);
}

function join(scope: string, name: string | undefined): string {
  return scope === '' ? (name ?? '') : `${scope}.${name ?? ''}`;
}
