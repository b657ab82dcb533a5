/** Generates gRPC, OTLP and Kafka requests from their schemas, so that a new method or field is covered at once. */
import { BatchBuilder, KafkaWriter } from '@barnabas/protocol';
import { factsOf, isFlexible, KEYS, writeRequest } from '@barnabas/kafka/messages';
import { FileDescriptorSet } from 'protobufjs/ext/descriptor/index.js';
import type { IDescriptorProto, IFieldDescriptorProto, IFileDescriptorSet } from 'protobufjs/ext/descriptor/index.js';
import { Writer } from 'protobufjs/minimal.js';
import { internalValue } from './internal.js';
import { NUMBERS, WORDS } from './mutator.js';
import type { Mutator } from './mutator.js';
import { mutatedBatch, mutatedSchema, mutatedSql, PATTERNS, SCHEMA_TYPES, TOPIC } from './samples.js';

/** Chooses the value of each field by its path, such as `.topics.partitions`. */
export interface Values {
  /** The length of a list. For another field, 0 omits it. */
  count(path: string, isList: boolean): number;
  number(path: string): number;
  text(path: string): string;
  bytes(path: string): Buffer;
}

const MAX_DEPTH = 9;

export function validBatch(): Buffer {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1024 });
  builder.tryAppend({ key: Buffer.from('k'), value: Buffer.from('{"id":1}'), headers: [], timestamp: 1 });
  return builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1 });
}

/** Mostly plausible values, so that a request passes validation and its few extreme values reach the handler. */
export function randomValues(random: Mutator, topicId = ''): Values {
  return {
    count(path, isList) {
      if (path.split('.').length > MAX_DEPTH || random.oneIn(isList ? 8 : 4)) return 0;
      return isList && random.oneIn(3) ? 2 : 1;
    },
    number(path) {
      // Creating thousands of partitions is valid, and would only slow down the run.
      if (/(?:numPartitions|count|topics\.partitions)$/i.test(path)) return random.pick([-1, 0, 1, 2, 2 ** 31 - 1]);
      if (random.oneIn(5)) return random.pick(NUMBERS);
      return /timeout/i.test(path) ? 10_000 : random.pick([0, 0, 0, 1, 1, 2, -1]);
    },
    text(path) {
      if (/(?:topicIds?|uuid)$/i.test(path)) return random.oneIn(4) ? '' : topicId;
      if (random.oneIn(8)) return random.pick([...WORDS, 'x'.repeat(30_000)]);
      if (/sql$/.test(path)) return mutatedSql(random);
      if (/schema(?:\.text)?$/.test(path)) return mutatedSchema(random, random.pick(SCHEMA_TYPES));
      if (/(?:regex|pattern)$/i.test(path)) return random.text(random.pick(PATTERNS)).slice(0, 8_000);
      if (/configs\.(?:name|key)$/.test(path)) return random.pick(['retention.ms', 'compression.type', 'constructor']);
      if (/value$/.test(path)) return String(random.pick(NUMBERS));
      return random.pick([TOPIC, TOPIC, TOPIC, 'other', '']);
    },
    bytes(path) {
      if (/(?:batch|records)$/.test(path)) return random.oneIn(2) ? validBatch() : mutatedBatch(random);
      return /(?:trace|span)Id$/i.test(path)
        ? Buffer.alloc(/trace/.test(path) ? 16 : 8, 1)
        : random.bytes(Buffer.alloc(10));
    },
  };
}

// --- Protocol Buffers ---

const messageTypes = new Map<string, IDescriptorProto>();
/** The request type of each `package.Service/Method`. */
export const METHODS = new Map<string, string>();

function addType(scope: string, type: IDescriptorProto): void {
  messageTypes.set(`${scope}.${type.name}`, type);
  for (const nested of type.nestedType ?? []) addType(`${scope}.${type.name}`, nested);
}

const descriptors = Buffer.from(internalValue<string>('core/rpc:gen/descriptors', 'FILE_DESCRIPTOR_SET'), 'base64');
for (const file of (FileDescriptorSet.decode(descriptors) as unknown as IFileDescriptorSet).file) {
  for (const type of file.messageType ?? []) addType(`.${file.package}`, type);
  for (const { name, method = [] } of file.service ?? []) {
    for (const each of method) METHODS.set(`${file.package}.${name}/${each.name}`, each.inputType ?? '');
  }
}

/** From google/protobuf/descriptor.proto. */
const TYPE = { string: 9, message: 11, bytes: 12, varint64: [3, 4, 18], fixed64: [1, 6, 16], fixed32: [2, 7, 15] };
const REPEATED = 3;

export function grpcRequest(method: string, values: Values): Buffer {
  return Buffer.from(writeMessage(Writer.create(), METHODS.get(method) ?? '', '', values).finish());
}

function writeMessage(writer: Writer, type: string, parent: string, values: Values): Writer {
  const chosen = new Set<number | undefined>();
  for (const field of messageTypes.get(type)?.field ?? []) {
    const path = `${parent}.${field.jsonName}`;
    const isAlternative = Object.hasOwn(field, 'oneofIndex');
    if (isAlternative && chosen.has(field.oneofIndex)) continue;
    const count = values.count(path, field.label === REPEATED);
    if (isAlternative && count > 0) chosen.add(field.oneofIndex);
    for (let index = 0; index < count; index++) writeField(writer, field, path, values);
  }
  return writer;
}

function writeField(writer: Writer, field: IFieldDescriptorProto, path: string, values: Values): Writer {
  const { number = 0, type = 0, typeName = '' } = field;
  const tag = (wireType: number): Writer => writer.uint32((number << 3) | wireType);
  if (type === TYPE.message) return writeMessage(tag(2).fork(), typeName, path, values).ldelim();
  if (type === TYPE.string) return tag(2).bytes(Buffer.from(values.text(path)));
  if (type === TYPE.bytes) return tag(2).bytes(values.bytes(path));
  if (TYPE.fixed64.includes(type)) return tag(1).sfixed64(values.number(path));
  if (TYPE.varint64.includes(type)) return tag(0).int64(values.number(path));
  return TYPE.fixed32.includes(type) ? tag(5).sfixed32(values.number(path)) : tag(0).int32(0 | values.number(path));
}

export const SIGNALS = ['logs', 'metrics', 'traces'] as const;

export const otlpMethod = (signal: string): string =>
  [...METHODS.keys()].find((method) => method.includes(`collector.${signal.slice(0, -1)}`)) ?? signal;

// --- Kafka ---

export type KafkaApi = NonNullable<ReturnType<typeof factsOf>>;
export const KAFKA_APIS: readonly KafkaApi[] = Object.values(KEYS).flatMap((key) => factsOf(key) ?? []);

export const randomVersion = (random: Mutator, { versions: [oldest, newest] }: KafkaApi): number =>
  oldest + random.below(newest - oldest + 1);

export function kafkaBody({ key, request }: KafkaApi, version: number, values: Values): Buffer {
  const struct = (fields: KafkaApi['request'], parent: string): object => {
    const result: Record<string, unknown> = {};
    for (const [name, type, { from = 0, to = Infinity } = {}, nested = []] of fields) {
      if (version < from || version > to) continue;
      const path = `${parent}.${name}`;
      const item = type.replace('[]', '');
      const make = (): unknown => (item === 'struct' ? struct(nested, path) : kafkaValue(item, path, values));
      const length = values.count(path, item !== type);
      if (length > 0) result[name] = item === type ? make() : Array.from({ length }, make);
    }
    return result;
  };
  const writer = new KafkaWriter();
  writeRequest(key as never, version, writer, struct(request, '') as never);
  return writer.build();
}

function kafkaValue(type: string, path: string, values: Values): unknown {
  if (type === 'string') return values.text(path);
  if (type === 'uuid') return values.text(`${path}Uuid`);
  if (type === 'bytes' || type === 'records') return values.bytes(path);
  const number = values.number(path);
  if (type === 'bool') return number === 1;
  if (type === 'uint16') return number & 0xffff;
  return type.endsWith('64') ? number : Number(BigInt.asIntN(Number(type.slice('int'.length)), BigInt(number)));
}

export function kafkaFrame(key: number, version: number, body: Buffer): Buffer {
  const header = new KafkaWriter().int32(0).int16(key).int16(version).int32(1).string('fuzz').build();
  const frame = Buffer.concat([header, Buffer.alloc(isFlexible(key, version) ? 1 : 0), body]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}
