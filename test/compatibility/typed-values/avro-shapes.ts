/** Generates the types that only Avro has: narrow numbers, logical types, enums, unions and recursive records. */
import { FLOATS, integerValue, quote } from './cases.js';
import type { Generator, Literal } from './cases.js';
import { doubleLiteral, literal, longLiteral, NULL, present, pythonBytes } from './shapes.js';
import type { Shape, Shapes } from './shapes.js';

export const decimalLiteral = (text: string): Literal => literal(text, `Decimal("${text}")`, `decimal("${text}")`);

export class AvroShapes {
  constructor(
    private readonly random: Generator,
    private readonly shapes: Shapes,
  ) {}

  all(): readonly (() => Shape)[] {
    const names = ['int', 'float', 'fixed', 'decimal', 'time', 'enum', 'scalarUnion', 'recordUnion', 'chain'] as const;
    return names.map((name) => () => this[name]());
  }

  int(): Shape {
    const of = (value: bigint) => literal(Number(value), String(value), `int(${value})`);
    return { avro: 'int', python: 'int', go: 'int', sample: () => of(this.random.integer(32)) };
  }

  float(): Shape {
    const of = (value: number) => ({ ...doubleLiteral(value), go: `float32(${value})` });
    return { avro: 'float', python: 'float', go: 'float32', sample: () => of(this.random.pick(FLOATS)) };
  }

  fixed(): Shape {
    const of = (bytes: Buffer) => literal(bytes, pythonBytes(bytes), `[3]byte{${bytes.join(', ')}}`);
    return {
      avro: { type: 'fixed', name: this.random.name('Hash'), size: 3 },
      python: 'bytes',
      go: '[3]byte',
      sample: () => of(this.random.bytes(3, 3)),
    };
  }

  decimal(isFixed = this.random.below(2) === 0): Shape {
    const stored = isFixed ? { type: 'fixed', name: this.random.name('Money'), size: 16 } : { type: 'bytes' };
    const texts = ['0.00', '-0.01', '1.27', '1.28', '-1.28', '-2.56', `${'9'.repeat(30)}.99`, `-${'9'.repeat(30)}.99`];
    return {
      avro: { ...stored, logicalType: 'decimal', precision: 32, scale: 2 },
      python: 'Decimal',
      go: '*big.Rat',
      sample: () => decimalLiteral(this.random.pick(texts)),
    };
  }

  time(): Shape {
    const [logicalType, unit] = this.random.pick([
      ['date', 86_400_000_000n],
      ['timestamp-millis', 1_000n],
      ['timestamp-micros', 1n],
    ] as const);
    const isDate = logicalType === 'date';
    const sample = (): Literal => {
      const count =
        this.random.pick([0n, -1_001n, -2_208_988_799_999_999n, 1_700_000_000_123_457n, 253_402_300_799_999_999n]) /
        unit;
      return literal(
        integerValue(count),
        `instant(${count * unit})${isDate ? '.date()' : ''}`,
        `time.UnixMicro(${count * unit}).UTC()`,
      );
    };
    return {
      avro: { type: isDate ? 'int' : 'long', logicalType },
      python: isDate ? 'date' : 'datetime',
      go: 'time.Time',
      sample,
    };
  }

  enum(): Shape {
    const [name, symbols] = [this.random.name('Status'), this.random.shuffled(['NEW', 'PAID', 'GONE'])];
    this.random.python.push(
      `class ${name}(Enum):\n${symbols.map((symbol) => `    ${symbol} = "${symbol}"`).join('\n')}`,
    );
    const of = (symbol: string) => literal(symbol, `${name}.${symbol}`, quote(symbol), quote(symbol));
    return {
      avro: { type: 'enum', name, symbols },
      python: name,
      go: 'string',
      sample: () => of(this.random.pick(symbols)),
    };
  }

  /** Each branch could take some values of another. A whole double is left out, since JavaScript cannot mark it. */
  scalarUnion(): Shape {
    const { string, bytes, long, boolean, double } = this.shapes;
    const fraction = { ...double, sample: () => doubleLiteral(this.random.pick([0.1, 1e300])) };
    const branches = this.random.shuffled([string, bytes, long, boolean, fraction]).slice(this.random.below(3));
    const sample = (): Literal => {
      const branch = this.random.pick(branches);
      return inBranch(String(branch.avro), branch.sample());
    };
    return {
      avro: ['float', ...branches.map(({ avro }) => avro)],
      python: branches.map(({ python }) => python).join(' | '),
      go: 'map[string]any',
      sample,
    };
  }

  /** Records that differ only in their names. */
  recordUnion(): Shape {
    const branches = this.random.some(2, 3, () =>
      this.shapes.record(this.random.name('Change'), [{ name: 'amount', shape: this.shapes.long }]),
    );
    const sample = (): Literal => {
      const [branch, amount] = [this.random.pick(branches), this.shapes.long.sample()];
      const [name, value] = [`shop.${branch.python}`, branch.of([amount])];
      return inBranch(name, {
        ...value,
        typescript: { [name]: value.typescript },
        go: `map[string]any{"amount": ${amount.go}}`,
      });
    };
    return {
      avro: branches.map(({ avro }) => avro),
      python: branches.map(({ python }) => python).join(' | '),
      go: 'map[string]any',
      sample,
    };
  }

  chain(): Shape {
    const name = this.random.name('Link');
    const next = this.shapes.optional({ avro: name, python: quote(name), go: name, sample: () => NULL });
    const link = this.shapes.record(name, [
      { name: 'id', shape: this.shapes.long },
      { name: 'next', shape: next },
    ]);
    const of = (length: number): Literal =>
      link.of([longLiteral(BigInt(length)), length === 0 ? NULL : present(of(length - 1))]);
    return { ...link, sample: () => of(this.random.below(3)) };
  }
}

function inBranch(name: string, value: Literal): Literal {
  return { ...value, go: `map[string]any{"${name}": ${value.go}}`, confluent: `("${name}", ${value.confluent})` };
}
