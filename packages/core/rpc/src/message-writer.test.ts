/** MessageWriter against the writer of protobufjs, which the generated encoders use by default. */
import { v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { encodeMessage } from './codec.js';
import { MessageWriter } from './message-writer.js';

type DefaultWriter = ReturnType<typeof v1.Header.encode>;
type Step = (writer: DefaultWriter) => unknown;

const defaultWriter = (): DefaultWriter => v1.Header.encode(v1.Header.create({}));
const numbers = fc.oneof(fc.integer(), fc.maxSafeInteger(), fc.double(), fc.constantFrom(-1, 127, 128, -(2 ** 32)));
const lengths = fc.oneof(fc.nat(300), fc.integer({ min: 16_370, max: 16_400 }), fc.constant(70_000));
const texts = fc.oneof(
  fc.string({ maxLength: 60 }),
  fc.tuple(fc.constantFrom('a', 'ä', '€', '😀'), lengths).map(([unit, count]) => `x${unit.repeat(count)}`),
);

const { steps } = fc.letrec<{ step: Step; steps: Step[] }>((tie) => ({
  steps: fc.array(tie('step'), { maxLength: 6 }),
  step: fc.oneof(
    { maxDepth: 4 },
    fc.tuple(fc.constantFrom(...(['uint32', 'int32', 'int64', 'uint64'] as const)), numbers).map(
      ([method, value]): Step =>
        (writer) =>
          writer[method](value),
    ),
    fc.double({ noNaN: true }).map(
      (value): Step =>
        (writer) =>
          writer.double(value),
    ),
    fc.boolean().map(
      (value): Step =>
        (writer) =>
          writer.bool(value),
    ),
    texts.map(
      (value): Step =>
        (writer) =>
          writer.string(value),
    ),
    lengths.map(
      (length): Step =>
        (writer) =>
          writer.bytes(Buffer.alloc(length, 'abcdefg')),
    ),
    tie('steps').map(
      (nested): Step =>
        (writer) => {
          writer.fork();
          for (const step of nested) step(writer);
          writer.ldelim();
        },
    ),
  ),
}));

test('the message encoder writes the same bytes as protobufjs for any sequence of fields', () => {
  const reused = new MessageWriter();
  const property = fc.property(steps, (all) => {
    const [expected, actual] = [defaultWriter(), reused as unknown as DefaultWriter].map((writer) => {
      for (const step of all) step(writer);
      return Buffer.from(writer.finish()).toString('hex');
    });
    reused.reset();
    expect(actual).toBe(expected);
  });
  fc.assert(property, { seed: 1, numRuns: 1_000 });
});

test('the message encoder handles a message whose small fields outgrow its scratch buffer, and leaves the result intact', () => {
  const records = Array.from({ length: 3_000 }, (_, offset) =>
    v1.ConsumedRecord.create({ topic: 'orders', offset, value: Buffer.alloc(offset % 200, offset) }),
  );
  const message = v1.ConsumeResponse.create({ records });
  const encoded = encodeMessage(v1.ConsumeResponse, message, Infinity);
  encodeMessage(v1.ConsumeResponse, { ...message, records: records.toReversed() }, Infinity);
  expect(encoded.equals(v1.ConsumeResponse.encode(message).finish())).toBe(true);
});

test('the message encoder falls back to protobufjs for values that need type conversion', () => {
  const message = { headers: [], value: 'aGk=', timestampMs: '12' } as unknown as v1.Record;
  expect(v1.Record.decode(encodeMessage(v1.Record, message, Infinity))).toMatchObject({
    value: Buffer.from('hi'),
    timestampMs: 12,
  });
});

test('encodes the next message correctly after an encoder has thrown', () => {
  const invalid = { headers: [{ key: undefined }] } as unknown as v1.Record;
  expect(() => encodeMessage(v1.Record, invalid, Infinity)).toThrow();
  const valid = v1.Record.create({ headers: [{ key: 'k', value: Buffer.from('v') }] });
  expect(encodeMessage(v1.Record, valid, Infinity).equals(v1.Record.encode(valid).finish())).toBe(true);
});
