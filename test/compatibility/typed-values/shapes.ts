/** Generates the types that Avro and JSON Schema share, each with its spelling and sample values in every language. */
import { DOUBLES, integerValue, quote, TEXTS } from './cases.js';
import type { Generator, Literal } from './cases.js';

export interface Shape {
  readonly avro: unknown;
  readonly json?: object;
  readonly python: string;
  readonly go: string;
  sample(): Literal;
}

export interface Field {
  readonly name: string;
  readonly shape: Shape;
  /** Further attributes of an Avro field. A field with a default is optional in JSON. */
  readonly attributes?: { readonly default?: unknown; readonly aliases?: readonly string[] };
}

export interface RecordShape extends Shape {
  of(values: readonly Literal[]): Literal;
}

export const literal = (typescript: unknown, python: string, go: string, confluent = python): Literal => ({
  typescript,
  python,
  go,
  confluent,
});
export const NULL = literal(null, 'None', 'nil');
export const pythonBytes = (bytes: Buffer): string => `bytes([${bytes.join(', ')}])`;
export const textLiteral = (text: string): Literal => literal(text, quote(text), quote(text));
export const longLiteral = (value: bigint): Literal => literal(integerValue(value), String(value), `int64(${value})`);
export const doubleLiteral = (value: number): Literal => literal(value, `float("${value}")`, `float("${value}")`);

export class Shapes {
  constructor(
    private readonly random: Generator,
    private readonly isAvro: boolean,
  ) {}

  readonly string: Shape = {
    avro: 'string',
    json: { type: 'string' },
    python: 'str',
    go: 'string',
    sample: () => textLiteral(this.random.pick(TEXTS)),
  };
  readonly long: Shape = {
    avro: 'long',
    json: { type: 'integer' },
    python: 'int',
    go: 'int64',
    sample: () => longLiteral(this.random.integer(64)),
  };
  readonly double: Shape = {
    avro: 'double',
    json: { type: 'number' },
    python: 'float',
    go: 'float64',
    sample: () => doubleLiteral(this.random.pick([...DOUBLES, ...(this.isAvro ? [NaN, -Infinity] : [])])),
  };
  readonly boolean: Shape = {
    avro: 'boolean',
    json: { type: 'boolean' },
    python: 'bool',
    go: 'bool',
    sample: () => this.random.pick([literal(true, 'True', 'true'), literal(false, 'False', 'false')]),
  };
  readonly bytes: Shape = {
    avro: 'bytes',
    json: { type: 'string', contentEncoding: 'base64' },
    python: 'bytes',
    go: '[]byte',
    sample: () => {
      const bytes = this.random.bytes();
      const [python, go, base64] = [pythonBytes(bytes), `[]byte{${bytes.join(', ')}}`, bytes.toString('base64')];
      return this.isAvro ? literal(bytes, python, go) : literal(base64, python, go, quote(base64));
    },
  };

  /** `special` makes the types that only one format has. */
  any(depth: number, special: readonly (() => Shape)[]): Shape {
    const inner = () => this.any(depth - 1, special);
    const scalars = [this.string, this.long, this.double, this.boolean, this.bytes].map((shape) => () => shape);
    const nested = [
      () => this.array(inner()),
      () => this.map(inner()),
      () => this.optional(inner()),
      () =>
        this.record(
          this.random.name('Part'),
          this.random.some(1, 3, (index) => ({ name: `f${index}`, shape: inner() })),
        ),
    ];
    return this.random.pick(depth > 0 && this.random.below(2) === 0 ? nested : [...scalars, ...special])();
  }

  array(item: Shape): Shape {
    const go = `[]${item.go}`;
    const sample = (): Literal => {
      const items = this.random.some(0, 3, () => item.sample());
      const list = (party: 'python' | 'go' | 'confluent') => items.map((one) => one[party]).join(', ');
      return literal(
        items.map((one) => one.typescript),
        `[${list('python')}]`,
        `${go}{${list('go')}}`,
        `[${list('confluent')}]`,
      );
    };
    return {
      avro: { type: 'array', items: item.avro },
      json: { type: 'array', items: item.json },
      python: `list[${item.python}]`,
      go,
      sample,
    };
  }

  map(item: Shape): Shape {
    const go = `map[string]${item.go}`;
    const sample = (): Literal => {
      const entries = this.random
        .shuffled(TEXTS)
        .slice(0, this.random.below(4))
        .map((key) => [key, item.sample()] as const);
      const list = (party: 'python' | 'go' | 'confluent') =>
        `{${entries.map(([key, one]) => `${quote(key)}: ${one[party]}`).join(', ')}}`;
      return literal(
        Object.fromEntries(entries.map(([key, one]) => [key, one.typescript])),
        list('python'),
        go + list('go'),
        list('confluent'),
      );
    };
    return {
      avro: { type: 'map', values: item.avro },
      json: { type: 'object', additionalProperties: item.json },
      python: `dict[str, ${item.python}]`,
      go,
      sample,
    };
  }

  optional(inner: Shape): Shape {
    if (Array.isArray(inner.avro)) return inner;
    return {
      avro: ['null', inner.avro],
      json: { anyOf: [inner.json, { type: 'null' }] },
      python: `Optional[${inner.python}]`,
      go: `*${inner.go}`,
      sample: () => (this.random.below(3) === 0 ? NULL : present(inner.sample())),
    };
  }

  /** Declares a class and a struct. `name` may differ from the name in the schema, for a second version of it. */
  record(name: string, fields: readonly Field[], schemaName = name): RecordShape {
    const hasDefault = ({ attributes }: Field) => attributes?.default !== undefined;
    const head = this.random.pick([`@dataclass\nclass ${name}:`, `class ${name}(BaseModel):`]);
    const lines = fields.map(
      (field) => `    ${field.name}: ${field.shape.python}${!this.isAvro && hasDefault(field) ? ' = None' : ''}`,
    );
    this.random.python.push([head, ...lines].join('\n'));
    const tagOf = (field: Field) =>
      `\`avro:"${field.name}" json:"${field.name}${hasDefault(field) ? ',omitempty' : ''}"\``;
    this.random.go.push(
      `type ${name} struct {\n${fields.map((field) => `X${field.name} ${field.shape.go} ${tagOf(field)}\n`).join('')}}`,
    );
    const of = (values: readonly Literal[]): Literal => {
      const entries = fields.map((field, index) => [field.name, values[index] ?? NULL] as const);
      return literal(
        Object.fromEntries(entries.map(([key, one]) => [key, one.typescript])),
        `${name}(${entries.map(([key, one]) => `${key}=${one.python}`).join(', ')})`,
        `${name}{${values.map((one) => one.go).join(', ')}}`,
        `{${entries.map(([key, one]) => `"${key}": ${one.confluent}`).join(', ')}}`,
      );
    };
    return {
      avro: {
        type: 'record',
        name: `shop.${schemaName}`,
        fields: fields.map((field) => ({ name: field.name, type: field.shape.avro, ...field.attributes })),
      },
      json: {
        title: schemaName,
        type: 'object',
        properties: Object.fromEntries(
          fields.map((field) => [field.name, { ...field.shape.json, ...field.attributes }]),
        ),
        required: fields.filter((field) => !hasDefault(field)).map((field) => field.name),
        additionalProperties: false,
      },
      python: name,
      go: name,
      of,
      sample: () => of(fields.map(({ shape }) => shape.sample())),
    };
  }
}

/** The value in an optional field. */
export const present = (value: Literal): Literal => ({ ...value, go: `ptr(${value.go})` });
