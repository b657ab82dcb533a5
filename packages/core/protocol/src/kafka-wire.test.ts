/** Values round-trip in both the classic and the flexible encoding of Kafka's protocol. */
import {
  readAssignment,
  readSubscription,
  readTopics,
  writeAssignment,
  writeSubscription,
  writeTopics,
} from './consumer-protocol.js';
import { KafkaReader, KafkaWriter, piecesOf, readUint16, writePlainString } from './kafka-wire.js';

const TOPICS = [
  { topic: 'orders', partitions: [0, 2] },
  { topic: 'ümläut', partitions: [] },
];

test.each([false, true])(
  'the Kafka wire codec round-trips strings, bytes, arrays and nulls (flexible: %s)',
  (isFlexible) => {
    const writer = new KafkaWriter();
    if (isFlexible) writer.flexible();
    writer
      .string('a'.repeat(300))
      .string(null)
      .string('')
      .bytes(Buffer.from([1, 2]))
      .array([7, 8], (one) => void writer.int16(one));
    writeTopics(writer, TOPICS, (partition) => void writer.int32(partition));
    // A null array.
    if (isFlexible) writer.unsigned(0);
    else writer.int32(-1);
    const bytes = writer
      .int64(2 ** 40)
      .end()
      .build();
    const reader = new KafkaReader(bytes);
    if (isFlexible) reader.flexible();
    expect([reader.string(), reader.nullableString(), reader.nullableString()]).toEqual(['a'.repeat(300), null, '']);
    expect([reader.bytes(), reader.array(() => reader.int16())]).toEqual([Buffer.from([1, 2]), [7, 8]]);
    expect(readTopics(reader, () => reader.int32())).toEqual(TOPICS);
    expect([reader.nullableArray(() => reader.int8()), reader.int64()]).toEqual([undefined, 2 ** 40]);
    reader.end();
    expect(() => reader.int8()).toThrow(/truncated/);
  },
);

test('round-trips a consumer protocol subscription and assignment', () => {
  const [subscription, assignment] = [new KafkaWriter(), new KafkaWriter()];
  writeSubscription(subscription, ['orders']);
  writeAssignment(assignment, TOPICS);
  expect(readSubscription(new KafkaReader(subscription.build()))).toEqual({ topics: ['orders'], owned: [] });
  expect(readAssignment(new KafkaReader(assignment.build()))).toEqual(TOPICS);
});

test('encodes a long Kafka message in pieces without copying large byte arrays', () => {
  const writer = new KafkaWriter();
  const records = Buffer.alloc(10_000, 7);
  const text = 'ä'.repeat(200);
  for (let index = 0; index < 100; index++) writePlainString(writer.int32(index), text).uint16(65_535);
  writer
    .raw(records)
    .int64(-1)
    .int64(-(2 ** 40) - 1);
  expect(piecesOf(writer).some((piece) => piece.buffer === records.buffer)).toBe(true);
  const reader = new KafkaReader(writer.build());
  for (let index = 0; index < 100; index++) {
    expect([reader.int32(), reader.string(), readUint16(reader)]).toEqual([index, text, 65_535]);
  }
  expect([reader.raw(10_000), reader.int64(), reader.int64()]).toEqual([records, -1, -(2 ** 40) - 1]);
});
