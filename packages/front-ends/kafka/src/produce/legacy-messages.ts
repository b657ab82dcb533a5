/**
 * Rejects the Produce versions from before Kafka 0.11, which carry message sets instead of record batches. Kafka no
 * longer supports these versions either, but still advertises them, because librdkafka otherwise assumes that the
 * broker does not support compression.
 */
import { v1 } from '@barnabas/protocol';
import type { KafkaReader, KafkaWriter } from '@barnabas/protocol';

/** The first versions with each feature. */
export const WITH_BATCHES = 3;
const [WITH_THROTTLE, WITH_TIMES] = [1, 2];

/** Returns undefined if no response is expected. */
export function rejectMessages(version: number, reader: KafkaReader, writer: KafkaWriter): KafkaWriter | undefined {
  const acks = reader.int16();
  reader.int32(); // timeout
  const topics = reader.array(() => {
    const name = reader.string();
    const partitions = reader.array(() => {
      const partition = reader.int32();
      reader.bytes();
      return partition;
    });
    return { name, partitions };
  });
  if (acks === 0) return undefined;
  writer.array(topics, ({ name, partitions }) => {
    writer.string(name).array(partitions, (partition) => {
      writer.int32(partition).int16(v1.ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT).int64(-1);
      if (version >= WITH_TIMES) writer.int64(-1);
    });
  });
  return version >= WITH_THROTTLE ? writer.int32(0) : writer;
}
