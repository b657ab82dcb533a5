/**
 * Serializes and deserializes values using schemas from the registry. Schemas are immutable, so each is fetched only
 * once. The latest version of a subject is cached and refreshed periodically.
 */
import type { Admin, BarnabasClient, RegisteredSchema, SchemaAdmin } from '@barnabas/client';
import { avroCodec } from '../avro/avro-values.js';
import { jsonCodec } from '../json/json-values.js';
import { protoCodec } from '../protobuf/proto-values.js';
import type { ReferredSchema, SchemaSource } from '../schema.js';
import { headerOf, withHeader } from './framing.js';
import type { DecodeOptions, FieldType, ValueCodec } from './value-codec.js';

/** Selects the schema that `SchemaSerde` encodes with. */
export interface EncodeOptions {
  /** The schema version to encode with. Default: the latest. */
  readonly version?: number;
  /** The message name, for a Protobuf schema with several messages. Default: the first message. */
  readonly message?: string;
}

/** Encodes values synchronously with one registered schema. Get one from `SchemaSerde.writer`. */
export interface SchemaWriter {
  readonly schema: RegisteredSchema;
  /** Encodes a value. Throws an Error that names the field if the value does not match the schema. */
  encode(value: unknown): Buffer;
}

/** Decodes records synchronously with one registered schema. Get one from `SchemaSerde.reader`. */
export interface SchemaReader {
  readonly schema: RegisteredSchema;
  /** Decodes a key or value, including its schema id prefix. */
  decode(bytes: Uint8Array, options?: DecodeOptions): unknown;
  /** The top-level fields that the schema declares. For Protobuf, `bytes` selects the message type. */
  fields?(bytes?: Uint8Array): ReadonlyMap<string, FieldType>;
}

const LATEST_MS = 60_000;

/**
 * Encodes and decodes record keys and values with Avro, Protobuf or JSON schemas from the registry.
 *
 * @example
 * ```ts
 * import { SchemaSerde } from '@barnabas/schemas';
 *
 * const serde = new SchemaSerde(client);
 * await producer.send({ topic: 'orders', value: await serde.encode('orders-value', { id: 17 }) });
 * for await (const { value } of consumer) console.log((await serde.decode<{ id: number }>(value))?.id);
 * ```
 */
export class SchemaSerde {
  readonly #schemas: SchemaAdmin;
  readonly #now: () => number;
  readonly #readers = new Map<number, Promise<SchemaReader>>();
  readonly #writers = new Map<string, { readonly writer: Promise<SchemaWriter>; readonly untilMs: number }>();

  constructor(client: {
    readonly router: Pick<BarnabasClient['router'], 'environment'>;
    admin(): Pick<Admin, 'schemas'>;
  }) {
    const { clock } = client.router.environment;
    this.#schemas = client.admin().schemas();
    this.#now = () => clock.monotonic();
  }

  /** Encodes a value with its schema id, in Confluent's wire format. `subject` is `TOPIC-value` or `TOPIC-key`. */
  async encode(subject: string, value: unknown, options?: EncodeOptions): Promise<Buffer> {
    return (await this.writer(subject, options)).encode(value);
  }

  /** Decodes a value, or returns null for a tombstone. Rejects if the bytes do not start with a schema id. */
  async decode<T = unknown>(bytes: Uint8Array | null): Promise<T | null> {
    if (bytes === null) return null;
    const id = headerOf(bytes)?.id;
    if (id === undefined)
      throw new Error('The record does not start with a schema id, so it is not in the schema registry wire format');
    return (await this.reader(id)).decode(bytes) as T;
  }

  /** Returns a writer that encodes values synchronously for a subject. */
  writer(subject: string, { version = -1, message }: EncodeOptions = {}): Promise<SchemaWriter> {
    const key = JSON.stringify([subject, version, message]);
    const existingWriter = this.#writers.get(key);
    if (existingWriter !== undefined && this.#now() < existingWriter.untilMs) return existingWriter.writer;
    const untilMs = version === -1 ? this.#now() + LATEST_MS : Number.POSITIVE_INFINITY;
    const writer = this.#write(subject, version, message);
    this.#writers.set(key, { writer, untilMs });
    writer.catch(() => this.#writers.delete(key));
    return writer;
  }

  async #write(subject: string, version: number, message: string | undefined): Promise<SchemaWriter> {
    const schema = await this.#schemas.version(subject, version);
    const codec = codecOf(schema, await this.#sourceOf(schema), message);
    return { schema, encode: (value) => withHeader(schema.id, codec.encode(value)) };
  }

  /** Returns a reader that decodes records synchronously for a schema id. */
  reader(id: number): Promise<SchemaReader> {
    const existingReader = this.#readers.get(id);
    if (existingReader !== undefined) return existingReader;
    const reader = this.#read(id);
    this.#readers.set(id, reader);
    reader.catch(() => this.#readers.delete(id));
    return reader;
  }

  async #read(id: number): Promise<SchemaReader> {
    const schema = await this.#schemas.byId(id);
    const codec = codecOf(schema, await this.#sourceOf(schema));
    return {
      schema,
      decode: (bytes, options) => codec.decode(headerOf(bytes)?.payload ?? Buffer.alloc(0), options),
      fields: (bytes) => codec.fields?.(bytes && headerOf(bytes)?.payload) ?? new Map(),
    };
  }

  /** Returns the schema with its transitive references, dependencies first. */
  async #sourceOf({ text, references }: RegisteredSchema): Promise<SchemaSource> {
    const found = new Map<string, ReferredSchema>();
    const visit = async (wanted: RegisteredSchema['references']): Promise<void> => {
      for (const { name, subject, version } of wanted) {
        if (found.has(name)) continue;
        const other = await this.#schemas.version(subject, version);
        await visit(other.references);
        found.set(name, { name, text: other.text });
      }
    };
    await visit(references);
    return { text, references: [...found.values()] };
  }
}

function codecOf({ type }: RegisteredSchema, source: SchemaSource, message?: string): ValueCodec {
  if (type === 'AVRO') return avroCodec(source);
  return type === 'JSON' ? jsonCodec(source) : protoCodec(source, message);
}
