/**
 * Requests to Apache Kafka's brokers that a mirror needs, each in one version that brokers from 2.8 on speak, Kafka 4
 * included. Errors are left as Kafka's numbers, which are those of this project.
 */
import type { KafkaReader } from '@barnabas/protocol';
import { KafkaWriter } from '@barnabas/protocol';

export interface KafkaApi<Req, Res> {
  readonly name: string;
  readonly key: number;
  readonly version: number;
  /** Headers have tagged fields from this version of the call on. */
  readonly isFlexible?: boolean;
  readonly encode: (request: Req) => Buffer;
  readonly decode: (reader: KafkaReader) => Res;
}

export interface KafkaPartition {
  readonly partition: number;
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface KafkaTopic {
  readonly error: number;
  readonly name: string;
  /** As Kafka prints it. */
  readonly topicId: string;
  readonly isInternal: boolean;
  readonly partitions: readonly KafkaPartition[];
}

export interface KafkaMetadata {
  readonly brokers: readonly { readonly id: number; readonly host: string; readonly port: number }[];
  readonly clusterId: string;
  readonly controllerId: number;
  readonly topics: readonly KafkaTopic[];
}

export const API_VERSIONS: KafkaApi<void, { error: number; ranges: { key: number; min: number; max: number }[] }> = {
  name: 'ApiVersions',
  key: 18,
  version: 0,
  encode: () => Buffer.alloc(0),
  decode: (reader) => ({
    error: reader.int16(),
    ranges: reader.array(() => ({ key: reader.int16(), min: reader.int16(), max: reader.int16() })),
  }),
};

/** `topics`: undefined for all. */
export const METADATA: KafkaApi<{ readonly topics: readonly string[] | undefined }, KafkaMetadata> = {
  name: 'Metadata',
  key: 3,
  version: 10,
  isFlexible: true,
  encode: ({ topics }) => {
    const writer = new KafkaWriter().unsigned(topics === undefined ? 0 : topics.length + 1);
    for (const topic of topics ?? []) writer.raw(Buffer.alloc(16)).compactString(topic).tags();
    // No topic is made, and no rights are asked for.
    return writer.bool(false).bool(false).bool(false).tags().build();
  },
  decode: (reader) => {
    reader.int32();
    const brokers = reader.compactArray(() => {
      const broker = { id: reader.int32(), host: reader.compactString(), port: reader.int32() };
      reader.compactString();
      reader.tags();
      return broker;
    });
    const clusterId = reader.compactString();
    const controllerId = reader.int32();
    const topics = reader.compactArray((): KafkaTopic => {
      const topic = {
        error: reader.int16(),
        name: reader.compactString(),
        topicId: reader.raw(16).toString('base64url'),
        isInternal: reader.bool(),
        partitions: reader.compactArray(() => partitionOf(reader)),
      };
      reader.int32();
      reader.tags();
      return topic;
    });
    return { brokers, clusterId, controllerId, topics };
  },
};

function partitionOf(reader: KafkaReader): KafkaPartition {
  reader.int16();
  const numbers = (): number[] => reader.compactArray(() => reader.int32());
  const partition = {
    partition: reader.int32(),
    leader: reader.int32(),
    leaderEpoch: reader.int32(),
    replicas: numbers(),
    isr: numbers(),
  };
  numbers();
  reader.tags();
  return partition;
}

export interface KafkaPlace {
  readonly topic: string;
  readonly partition: number;
}

/** Written by topic: partitions of one topic that follow one another share an entry. */
function byTopic<T extends KafkaPlace>(writer: KafkaWriter, places: readonly T[], write: (place: T) => void): void {
  const topics = new Map<string, T[]>();
  for (const place of places) topics.set(place.topic, [...(topics.get(place.topic) ?? []), place]);
  writer.array([...topics], ([topic, own]) => {
    writer.string(topic).array(own, write);
  });
}

/** Of an answer with partitions in topics. */
function places<T>(reader: KafkaReader, read: () => T): (T & { readonly topic: string })[] {
  return reader
    .array(() => {
      const topic = reader.string();
      return reader.array(() => ({ topic, ...read() }));
    })
    .flat();
}

export const EARLIEST = -2;
export const LATEST = -1;

export interface KafkaOffsetQuestion extends KafkaPlace {
  /** EARLIEST, LATEST, or the time whose first record is looked for. */
  readonly timestamp: number;
}

export interface KafkaOffsetAnswer extends KafkaPlace {
  readonly error: number;
  readonly timestamp: number;
  readonly offset: number;
  readonly leaderEpoch: number;
}

export const LIST_OFFSETS: KafkaApi<readonly KafkaOffsetQuestion[], readonly KafkaOffsetAnswer[]> = {
  name: 'ListOffsets',
  key: 2,
  version: 4,
  encode: (questions) => {
    const writer = new KafkaWriter().int32(-1).int8(0);
    byTopic(writer, questions, ({ partition, timestamp }) => writer.int32(partition).int32(-1).int64(timestamp));
    return writer.build();
  },
  decode: (reader) => {
    reader.int32();
    return places(reader, () => ({
      partition: reader.int32(),
      error: reader.int16(),
      timestamp: reader.int64(),
      offset: reader.int64(),
      leaderEpoch: reader.int32(),
    }));
  },
};

export interface KafkaEpochQuestion extends KafkaPlace {
  readonly leaderEpoch: number;
}

/** Where batches of a leader epoch and earlier ones end (KIP-320); -1 where the log does not know. */
export const EPOCH_ENDS: KafkaApi<
  readonly KafkaEpochQuestion[],
  readonly (KafkaPlace & { readonly error: number; readonly leaderEpoch: number; readonly endOffset: number })[]
> = {
  name: 'OffsetForLeaderEpoch',
  key: 23,
  version: 3,
  encode: (questions) => {
    const writer = new KafkaWriter().int32(-1);
    byTopic(writer, questions, ({ partition, leaderEpoch }) => writer.int32(partition).int32(-1).int32(leaderEpoch));
    return writer.build();
  },
  decode: (reader) => {
    reader.int32();
    return places(reader, () => ({
      error: reader.int16(),
      partition: reader.int32(),
      leaderEpoch: reader.int32(),
      endOffset: reader.int64(),
    }));
  },
};

export interface KafkaFetch {
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  readonly partitions: readonly (KafkaPlace & { readonly offset: number; readonly maxBytes: number })[];
}

export interface KafkaFetched extends KafkaPlace {
  readonly error: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  /** A view. The last batch may be cut short. */
  readonly records: Buffer;
}

export const FETCH: KafkaApi<KafkaFetch, { readonly error: number; readonly partitions: readonly KafkaFetched[] }> = {
  name: 'Fetch',
  key: 1,
  version: 11,
  encode: ({ maxWaitMs, maxBytes, partitions }) => {
    // A consumer that reads uncommitted records, without a session.
    const writer = new KafkaWriter().int32(-1).int32(maxWaitMs).int32(1).int32(maxBytes).int8(0).int32(0).int32(-1);
    byTopic(writer, partitions, ({ partition, offset, maxBytes: own }) =>
      writer.int32(partition).int32(-1).int64(offset).int64(-1).int32(own),
    );
    return writer.int32(0).string('').build();
  },
  decode: (reader) => {
    reader.int32();
    const error = reader.int16();
    reader.int32();
    const partitions = places(reader, () => {
      const state = {
        partition: reader.int32(),
        error: reader.int16(),
        highWatermark: reader.int64(),
        lastStableOffset: reader.int64(),
        logStartOffset: reader.int64(),
      };
      reader.array(() => [reader.int64(), reader.int64()]);
      reader.int32();
      return { ...state, records: reader.bytes() };
    });
    return { error, partitions };
  },
};

export interface KafkaTopicSettings {
  readonly error: number;
  readonly topic: string;
  /** Those that are set on the topic itself. */
  readonly settings: ReadonlyMap<string, string>;
}

const TOPIC_RESOURCE = 2;
const SET_ON_THE_TOPIC = 1;

export const TOPIC_SETTINGS: KafkaApi<readonly string[], readonly KafkaTopicSettings[]> = {
  name: 'DescribeConfigs',
  key: 32,
  version: 1,
  encode: (topics) =>
    new KafkaWriter()
      .array(topics, (topic, writer) => writer.int8(TOPIC_RESOURCE).string(topic).int32(-1))
      .bool(false)
      .build(),
  decode: (reader) => {
    reader.int32();
    return reader.array(() => {
      const error = reader.int16();
      reader.string();
      reader.int8();
      const topic = reader.string();
      const entries = reader.array(() => {
        const [name, value] = [reader.string(), reader.string()];
        reader.bool();
        const source = reader.int8();
        reader.bool();
        reader.array(() => [reader.string(), reader.string(), reader.int8()]);
        return { name, value, source };
      });
      const own = entries.filter(({ source }) => source === SET_ON_THE_TOPIC);
      return { error, topic, settings: new Map(own.map(({ name, value }) => [name, value])) };
    });
  },
};

export const LIST_GROUPS: KafkaApi<void, { readonly error: number; readonly groupIds: readonly string[] }> = {
  name: 'ListGroups',
  key: 16,
  version: 2,
  encode: () => Buffer.alloc(0),
  decode: (reader) => {
    reader.int32();
    const error = reader.int16();
    const groupIds = reader.array(() => {
      const groupId = reader.string();
      reader.string();
      return groupId;
    });
    return { error, groupIds };
  },
};

export const FIND_COORDINATOR: KafkaApi<string, { readonly error: number; readonly brokerId: number }> = {
  name: 'FindCoordinator',
  key: 10,
  version: 2,
  encode: (groupId) => new KafkaWriter().string(groupId).int8(0).build(),
  decode: (reader) => {
    reader.int32();
    const error = reader.int16();
    reader.string();
    return { error, brokerId: reader.int32() };
  },
};

export interface KafkaCommitted extends KafkaPlace {
  readonly offset: number;
  readonly metadata: string;
  readonly error: number;
}

/** All that a group has committed. */
export const COMMITTED: KafkaApi<string, { readonly error: number; readonly offsets: readonly KafkaCommitted[] }> = {
  name: 'OffsetFetch',
  key: 9,
  version: 5,
  encode: (groupId) => new KafkaWriter().string(groupId).int32(-1).build(),
  decode: (reader) => {
    reader.int32();
    const offsets = places(reader, () => {
      const [partition, offset] = [reader.int32(), reader.int64()];
      reader.int32();
      return { partition, offset, metadata: reader.string(), error: reader.int16() };
    });
    return { error: reader.int16(), offsets };
  },
};

export interface KafkaRule {
  readonly patternType: number;
  readonly topic: string;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permission: number;
}

const ANY = 1;

/** Access rules of topics. */
export const TOPIC_RULES: KafkaApi<void, { readonly error: number; readonly rules: readonly KafkaRule[] }> = {
  name: 'DescribeAcls',
  key: 29,
  version: 1,
  encode: () =>
    new KafkaWriter().int8(TOPIC_RESOURCE).string(null).int8(ANY).string(null).string(null).int8(ANY).int8(ANY).build(),
  decode: (reader) => {
    reader.int32();
    const error = reader.int16();
    reader.string();
    const rules = reader.array(() => {
      reader.int8();
      const [topic, patternType] = [reader.string(), reader.int8()];
      return reader.array(() => ({
        topic,
        patternType,
        principal: reader.string(),
        host: reader.string(),
        operation: reader.int8(),
        permission: reader.int8(),
      }));
    });
    return { error, rules: rules.flat() };
  },
};

export const SASL_HANDSHAKE: KafkaApi<string, { readonly error: number; readonly mechanisms: readonly string[] }> = {
  name: 'SaslHandshake',
  key: 17,
  version: 1,
  encode: (mechanism) => new KafkaWriter().string(mechanism).build(),
  decode: (reader) => ({ error: reader.int16(), mechanisms: reader.array(() => reader.string()) }),
};

export const SASL_AUTHENTICATE: KafkaApi<
  Buffer,
  { readonly error: number; readonly message: string; readonly bytes: Buffer; readonly lifetimeMs: number }
> = {
  name: 'SaslAuthenticate',
  key: 36,
  version: 1,
  encode: (bytes) => new KafkaWriter().bytes(bytes).build(),
  decode: (reader) => ({
    error: reader.int16(),
    message: reader.string(),
    bytes: reader.bytes(),
    lifetimeMs: reader.int64(),
  }),
};
