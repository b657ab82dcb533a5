/** Generates the cases for Protobuf. Python and Go get their classes from protoc, and their values from Protobuf's JSON. */
import { DOUBLES, FLOATS, integerValue, quote, SAMPLES, TEXTS } from './cases.js';
import type { CaseType, Content, Generator, Literal, Variant } from './cases.js';

type Value = readonly [typescript: unknown, json: unknown];
type Entries = readonly (readonly [name: string, value: Value])[];

interface FieldType {
  readonly name: string;
  sample(): Value;
}

/** A field or a oneof. */
interface Member {
  readonly text: string;
  sample(): Entries;
}

const INTEGERS = ['int', 'uint', 'sint', 'fixed', 'sfixed'].flatMap((name) => [`${name}32`, `${name}64`]);
const same = (value: unknown): Value => [value, value];

function objectOf(entries: Entries): Value {
  const side = (index: 0 | 1) => Object.fromEntries(entries.map(([name, value]) => [name, value[index]]));
  return [side(0), side(1)];
}

class Members {
  /** The top-level messages that fields use. */
  readonly declarations: string[] = ['enum Status { NEW = 0; PAID = 1; GONE = -1; }'];
  #number = 0;

  constructor(
    private readonly random: Generator,
    private readonly isProto2: boolean,
  ) {}

  any(depth: number): Member {
    const { random } = this;
    const type = this.#type(depth);
    const maybe = (member: Member): Member => ({
      ...member,
      sample: () => (random.below(3) === 0 ? [] : member.sample()),
    });
    const list = (items: readonly Value[]): Value => [items.map(([value]) => value), items.map(([, json]) => json)];
    return random.pick<() => Member>([
      () => this.#field(this.isProto2 ? 'required' : '', type),
      () => maybe(this.#field('optional', type)),
      () => this.#field('repeated', { name: type.name, sample: () => list(random.some(0, 3, () => type.sample())) }),
      () => this.map(type),
      () => {
        const fields = [this.#field('', type), this.#field('', this.#type(depth))];
        return maybe({
          text: `oneof ${random.name('choice')} { ${textOf(fields)} }`,
          sample: () => random.pick(fields).sample(),
        });
      },
    ])();
  }

  map(type: FieldType = this.#type(0)): Member {
    const key = this.#keyType();
    const sample = () => objectOf(this.random.some(0, 3, () => [String(key.sample()[1]), type.sample()] as const));
    return this.#field('', { name: `map<${key.name}, ${type.name}>`, sample });
  }

  #field(label: string, type: FieldType): Member {
    const name = `field_${++this.#number}`;
    return { text: `${label} ${type.name} ${name} = ${this.#number};`, sample: () => [[name, type.sample()]] };
  }

  #keyType(): FieldType {
    const { random } = this;
    const name = random.pick(['string', 'bool', random.pick(INTEGERS), random.pick(INTEGERS)]);
    const sample = (): Value => {
      if (!INTEGERS.includes(name)) return same(random.pick<unknown>(name === 'bool' ? [true, false] : TEXTS));
      const value = random.integer(Number(name.slice(-2)), /^[uf]/.test(name));
      return [integerValue(value), String(value)];
    };
    return { name, sample };
  }

  #type(depth: number): FieldType {
    const { random } = this;
    if (depth > 0 && random.below(4) === 0) {
      const [name, members] = [random.name('Part'), random.some(0, 3, () => this.any(depth - 1))];
      this.declarations.push(`message ${name} { ${textOf(members)} }`);
      return { name, sample: () => objectOf(members.flatMap((member) => member.sample())) };
    }
    const number = (value: number): Value => [value, Number.isFinite(value) ? value : String(value)];
    const bytes = (value: Buffer): Value => [value, value.toString('base64')];
    const times = [
      '0001-01-01T00:00:00.000Z',
      '1969-12-31T23:59:59.999999999Z',
      '2026-01-31T12:00:00.123456000Z',
      '1970-01-01T00:00:00.000Z',
    ];
    return random.pick<FieldType>([
      ...random.some(4, 4, () => this.#keyType()),
      { name: 'double', sample: () => number(random.pick([...DOUBLES, NaN, Infinity])) },
      { name: 'float', sample: () => number(random.pick(FLOATS)) },
      { name: 'bytes', sample: () => bytes(random.bytes()) },
      { name: 'Status', sample: () => same(random.pick(['NEW', 'PAID', 'GONE', ...(this.isProto2 ? [] : [7])])) },
      { name: 'google.protobuf.Timestamp', sample: () => same(random.pick(times)) },
    ]);
  }
}

const textOf = (members: readonly Member[]): string => members.map(({ text }) => text).join('\n');

export function protobufCase(random: Generator, variant: Variant): Content {
  const syntax = random.pick(['proto2', 'proto3', 'proto3']);
  const members = new Members(random, syntax === 'proto2');
  const [shared, removed] = [random.some(3, 7, () => members.any(2)), members.any(1)];
  // Messages with the same fields, declared before, between and after maps.
  const nested = random.shuffled([
    'message Paid { BODY }',
    'message Refunded { BODY }',
    ...random.some(1, 3, () => members.map().text),
  ]);
  const layout = random
    .shuffled([`message Order {\n${nested.join('\n')}\n}`, 'message Paid { BODY }', ...members.declarations])
    .join('\n');
  const messages = random.shuffled(['Order.Paid', 'Order.Refunded', 'Paid']).slice(0, variant === 'events' ? 3 : 1);
  const typesOf = (lastField: string): CaseType[] => {
    const name = random.name('shop');
    const head = `syntax = "${syntax}";\npackage ${name};\nimport "google/protobuf/timestamp.proto";\noption go_package = "matrix/${name}";`;
    const text = `${head}\n${layout.replaceAll('BODY', `${textOf(shared)}\n${lastField}`)}\n`;
    random.protos.set(name, text);
    return messages.map((message) => ({
      name: `${name}.${message}`,
      schema: { type: 'PROTOBUF', text, message },
      python: `${name}_pb2.${message}`,
      go: `*${name}.${message.replace('.', '_')}`,
    }));
  };
  const writerTypes = typesOf(removed.text);
  const readerTypes = variant === 'evolved' ? typesOf('repeated string added = 1000;') : writerTypes;
  const samples = writerTypes.flatMap((writer, type) =>
    Array.from({ length: SAMPLES / writerTypes.length }, () => {
      const entries = shared.flatMap((member) => member.sample());
      const written = literalOf(writer, [...entries, ...removed.sample()]);
      const read =
        variant === 'evolved' ? literalOf(readerTypes[type] ?? writer, [...entries, ['added', same([])]]) : written;
      return { type, written, read };
    }),
  );
  return { writerTypes, readerTypes, samples };
}

function literalOf(type: CaseType, entries: Entries): Literal {
  const [typescript, json] = objectOf(entries);
  const text = quote(JSON.stringify(json));
  const python = `Parse(${text}, ${type.python}())`;
  return { typescript, python, confluent: python, go: `message(&${type.go.slice(1)}{}, ${text})` };
}
