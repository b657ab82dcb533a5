/**
 * The wire layout of each method's request, for counting and slicing. It is read from the descriptors at the first large
 * request, without protobufjs' schema loader, which would cost 50 ms and 10 MB. The field numbers are those of
 * google/protobuf/descriptor.proto.
 */
import { Reader } from 'protobufjs/minimal.js';
import type * as Descriptors from './gen/descriptors.js';

export interface FieldLayout {
  /** The name in generated code. */
  readonly name: string;
  readonly typeName: string;
  readonly wireType: number;
  readonly isVarint32: boolean;
  /** The limit that the items of a repeated field count toward. */
  readonly countsAs: 'entries' | 'elements' | undefined;
  readonly message: MessageLayout | undefined;
}

/** By field number. */
export type MessageLayout = (FieldLayout | undefined)[];

export const LENGTH_DELIMITED = 2;

const SET = { file: 1 };
const FILE = { package: 2, message: 4, service: 6 };
const MESSAGE = { name: 1, field: 2, nested: 3 };
const FIELD = { number: 3, label: 4, type: 5, typeName: 6, jsonName: 10 };
const SERVICE = { name: 1, method: 2 };
const METHOD = { name: 1, inputType: 2 };
const LABEL_REPEATED = 3;
const TYPE_MESSAGE = 11;
/** By field type: double, float, fixed64, fixed32, string, message, bytes, sfixed32, sfixed64. Others are varints. */
const WIRE_TYPES: Readonly<Record<number, number>> = { 1: 1, 2: 5, 6: 1, 7: 5, 9: 2, 11: 2, 12: 2, 15: 5, 16: 1 };
/** int32, bool, uint32, enum and sint32. */
const VARINT32_TYPES: ReadonlySet<number> = new Set([5, 8, 13, 14, 17]);
const ELEMENT_TYPES: ReadonlySet<string> = new Set(['.barnabas.v1.Record', '.barnabas.v1.Header']);

/** Both by full name. A method's layout is that of its request. */
const methods = new Map<string, MessageLayout>();
const messages = new Map<string, MessageLayout>();

/** Undefined for a method that has no descriptor, and for OTLP, whose decoder applies the limits itself. */
export function requestLayoutOf(method: string): MessageLayout | undefined {
  if (methods.size === 0) {
    const { FILE_DESCRIPTOR_SET } = require('./gen/descriptors.js') as typeof Descriptors;
    for (const file of new Descriptor(Buffer.from(FILE_DESCRIPTOR_SET, 'base64')).list(SET.file)) addFile(file);
  }
  return methods.get(method);
}

function addFile(file: Descriptor): void {
  const scope = file.text(FILE.package);
  if (scope.startsWith('opentelemetry.')) return;
  for (const message of file.list(FILE.message)) addMessage(`.${scope}`, message);
  for (const service of file.list(FILE.service)) {
    for (const method of service.list(SERVICE.method)) {
      const name = `${scope}.${service.text(SERVICE.name)}/${method.text(METHOD.name)}`;
      methods.set(name, layoutOf(method.text(METHOD.inputType)));
    }
  }
}

function addMessage(scope: string, message: Descriptor): void {
  const name = `${scope}.${message.text(MESSAGE.name)}`;
  for (const nested of message.list(MESSAGE.nested)) addMessage(name, nested);
  for (const field of message.list(MESSAGE.field)) {
    const [type, typeName] = [field.number(FIELD.type), field.text(FIELD.typeName)];
    const wireType = WIRE_TYPES[type] ?? 0;
    const kind = wireType !== LENGTH_DELIMITED || ELEMENT_TYPES.has(typeName) ? 'elements' : 'entries';
    layoutOf(name)[field.number(FIELD.number)] = {
      name: field.text(FIELD.jsonName),
      typeName,
      wireType,
      isVarint32: VARINT32_TYPES.has(type),
      countsAs: field.number(FIELD.label) === LABEL_REPEATED ? kind : undefined,
      message: type === TYPE_MESSAGE ? layoutOf(typeName) : undefined,
    };
  }
}

/** A message may be used before it is defined. Its layout is empty until then. */
function layoutOf(name: string): MessageLayout {
  const layout = messages.get(name) ?? [];
  messages.set(name, layout);
  return layout;
}

/** The fields of one descriptor message. */
class Descriptor {
  readonly #fields: (readonly [field: number, value: number | Buffer])[] = [];

  constructor(bytes: Buffer) {
    const reader = Reader.create(bytes);
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      this.#fields.push([tag >>> 3, (tag & 7) === LENGTH_DELIMITED ? (reader.bytes() as Buffer) : reader.uint32()]);
    }
  }

  list(number: number): Descriptor[] {
    return this.#fields.filter(([field]) => field === number).map(([, value]) => new Descriptor(value as Buffer));
  }

  text(number: number): string {
    return this.#fields.find(([field]) => field === number)?.[1].toString() ?? '';
  }

  number(number: number): number {
    return Number(this.text(number));
  }
}
