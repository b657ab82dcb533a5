/** Generates the cases for Avro and JSON Schema. */
import { stringifyJson } from '@barnabas/protocol';
import { AvroShapes, decimalLiteral } from './avro-shapes.js';
import { SAMPLES } from './cases.js';
import type { CaseType, Content, Generator, Literal, Variant } from './cases.js';
import { doubleLiteral, literal, longLiteral, NULL, present, Shapes } from './shapes.js';
import type { Field, Shape } from './shapes.js';

/** A field in the writer's and the reader's version, and its value for the reader. */
interface Change {
  readonly before?: Field;
  readonly after?: Field;
  readonly read?: (written: Literal) => Literal;
}

export function recordCase(random: Generator, format: 'AVRO' | 'JSON', variant: Variant): Content {
  const isAvro = format === 'AVRO';
  const shapes = new Shapes(random, isAvro);
  const avro = new AvroShapes(random, shapes);
  const newField = (name: string): Field => ({ name, shape: shapes.any(3, isAvro ? avro.all() : []) });
  const typeOf = ({ python, go, ...schemas }: Shape): CaseType => ({
    name: isAvro ? `shop.${python}` : python,
    python,
    go,
    schema: { type: format, text: stringifyJson(isAvro ? schemas.avro : schemas.json) },
  });
  const fields = random.some(3, 7, (index) => newField(`f${index}`));
  if (variant !== 'evolved') {
    // The first two event types differ only in their names.
    const layouts = variant === 'single' ? [fields] : [fields, fields, [newField('other')]];
    const records = layouts.map((layout) => shapes.record(random.name('Event'), layout));
    const samples = records.flatMap((record, type) =>
      Array.from({ length: SAMPLES / records.length }, () => record.sample()).map((written) => ({
        type,
        written,
        read: written,
      })),
    );
    return { writerTypes: records.map(typeOf), readerTypes: records.map(typeOf), samples };
  }
  const changes: readonly Change[] = [
    ...fields.map((field) => ({ before: field, after: field })),
    { before: newField('removed') },
    {
      before: { name: 'note', shape: shapes.string },
      after: { name: 'note', shape: shapes.optional(shapes.string) },
      read: present,
    },
    ...(isAvro ? avroChanges(shapes, avro) : []),
    { after: { name: 'added', shape: shapes.optional(shapes.long), attributes: { default: null } } },
  ];
  const [name, writerFields] = [random.name('Event'), random.shuffled(changes.flatMap(({ before }) => before ?? []))];
  const writer = shapes.record(name, writerFields);
  const reader = shapes.record(
    `Next${name}`,
    changes.flatMap(({ after }) => after ?? []),
    name,
  );
  const samples = Array.from({ length: SAMPLES }, () => {
    const values = new Map<Field | undefined, Literal>(writerFields.map((field) => [field, field.shape.sample()]));
    const resolved = changes
      .filter(({ after }) => after !== undefined)
      .map(({ before, read }) => {
        const value = values.get(before) ?? NULL;
        return read?.(value) ?? value;
      });
    return { type: 0, written: writer.of([...values.values()]), read: reader.of(resolved) };
  });
  return { writerTypes: [typeOf(writer)], readerTypes: [typeOf(reader)], samples };
}

function avroChanges(shapes: Shapes, avro: AvroShapes): readonly Change[] {
  const added = (name: string, shape: Shape, json: unknown, value: Literal): Change => ({
    after: { name, shape, attributes: { default: json } },
    read: () => value,
  });
  const promoted = (name: string, from: Shape, to: Shape, of: (value: number) => Literal): Change => ({
    before: { name, shape: from },
    after: { name, shape: to },
    read: ({ typescript }) => of(Number(typescript)),
  });
  const status = avro.enum();
  return [
    promoted('count', avro.int(), shapes.long, (value) => longLiteral(BigInt(value))),
    promoted('weight', avro.int(), shapes.double, doubleLiteral),
    promoted('ratio', avro.float(), shapes.double, doubleLiteral),
    {
      before: { name: 'old', shape: shapes.string },
      after: { name: 'renamed', shape: shapes.string, attributes: { aliases: ['old'] } },
    },
    {
      before: { name: 'status', shape: status },
      after: {
        name: 'status',
        shape: { ...status, avro: { ...(status.avro as object), symbols: ['PAID', 'NEW'], default: 'NEW' } },
      },
      read: (value) => (value.typescript === 'GONE' ? literal('NEW', `${status.python}.NEW`, '"NEW"', '"NEW"') : value),
    },
    added('limit', shapes.long, 2n ** 63n - 1n, longLiteral(2n ** 63n - 1n)),
    added('fee', avro.decimal(false), '\u00ff', decimalLiteral('-0.01')),
  ];
}
