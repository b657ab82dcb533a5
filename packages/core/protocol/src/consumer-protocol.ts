/**
 * The consumer messages of Kafka's classic group protocol (ConsumerProtocolSubscription and
 * ConsumerProtocolAssignment). Kafka's coordinators treat them as opaque. Barnabas parses them to describe groups and
 * to compute assignments.
 */
import { BarnabasError } from './errors.js';
import type { KafkaReader, KafkaWriter } from './kafka-wire.js';

/** A topic with one entry per partition, as in most requests. */
export interface OfTopic<T> {
  /** The topic name. */
  readonly topic: string;
  /** One entry for each partition. */
  readonly partitions: readonly T[];
}

/** Reads an array of topics. If a partition entry is a struct, `partition` must also read its end. */
export function readTopics<T>(reader: KafkaReader, partition: () => T): OfTopic<T>[] {
  return reader.array(() => {
    const topic = { topic: reader.string(), partitions: reader.array(partition) };
    reader.end();
    return topic;
  });
}

/** Writes an array of topics, calling `partition` for each of their entries. */
export function writeTopics<T>(writer: KafkaWriter, topics: readonly OfTopic<T>[], partition: (one: T) => void): void {
  writer.array(topics, ({ topic, partitions }) => void writer.string(topic).array(partitions, partition).end());
}

/** The subscription that a consumer sends when it joins a group. */
export interface Subscription {
  /** The names of the subscribed topics. */
  readonly topics: readonly string[];
  /** The partitions that the consumer keeps reading during the rebalance. */
  readonly owned: readonly OfTopic<number>[];
}

/**
 * Throws CORRUPT_MESSAGE only if the topics cannot be read. Kafka's coordinator does not need the later fields, so some
 * clients leave them out whatever version they state: kafka-go ends a version 1 subscription after the user data.
 */
export function readSubscription(reader: KafkaReader): Subscription {
  const version = reader.int16();
  const topics = reader.array(() => reader.string());
  try {
    reader.bytes(); // The assignor's user data.
    return { topics, owned: version < 1 ? [] : readTopics(reader, () => reader.int32()) };
  } catch (error) {
    if (!(error instanceof BarnabasError)) throw error;
    return { topics, owned: [] };
  }
}

/** Writes a subscription in Kafka's consumer protocol. */
export function writeSubscription(writer: KafkaWriter, topics: readonly string[]): void {
  writer.int16(0).array(topics, (topic) => void writer.string(topic));
  writer.int32(-1);
}

/** Reads the assigned partitions in Kafka's consumer protocol. */
export function readAssignment(reader: KafkaReader): OfTopic<number>[] {
  reader.int16(); // version
  return readTopics(reader, () => reader.int32());
}

/** Writes an assignment in Kafka's consumer protocol. */
export function writeAssignment(writer: KafkaWriter, topics: readonly OfTopic<number>[]): void {
  writer.int16(0);
  writeTopics(writer, topics, (partition) => void writer.int32(partition));
  writer.int32(-1);
}
