/** Edge cases of the requests that write, read and search partitions. */
import { batchOf, NOW, toWrite, UNKNOWN_ID } from './raw-kafka-client.js';
import type { RawKafkaClient, Request } from './raw-kafka-client.js';

const TOPIC = 'log';
/** The last version of Produce that uses topic names. */
const BY_NAME = 12;

/** Partitions 0 and 1 get four batches of two records and about 1,080 bytes; 2 stays empty. */
export async function sendLogRequests(kafkaClient: RawKafkaClient): Promise<void> {
  const topicId = await kafkaClient.topic(TOPIC, 3, { 'max.message.bytes': '5000' });
  await write(kafkaClient);
  for (const version of [4, 11, 12, 18]) await read(kafkaClient, topicId, version);
  await search(kafkaClient);
}

async function write(kafkaClient: RawKafkaClient): Promise<void> {
  const keep = (title: string, request: Request<'produce'>) => kafkaClient.keep(title, 'produce', request, BY_NAME);
  for (const partition of [0, 1]) {
    for (const ms of [0, 10, 20, 30]) {
      await keep(`${partition} at ${ms}`, toWrite(TOPIC, partition, batchOf([500, 500], {}, NOW + ms)));
    }
  }
  await keep('unknown partition', toWrite(TOPIC, 9, batchOf([1])));
  await keep('unknown topic', toWrite('none', 0, batchOf([1])));
  await keep('acks 2', { ...toWrite(TOPIC, 2, batchOf([1])), acks: 2 });
  await keep('too large', toWrite(TOPIC, 2, batchOf([6_000])));
  await keep('damaged', toWrite(TOPIC, 2, batchOf([9]).fill(1, 68, 70)));
  await keep('no batch', toWrite(TOPIC, 2, Buffer.alloc(0)));
  await keep('far ahead', toWrite(TOPIC, 2, batchOf([1], {}, 2 * NOW)));
  const topicData = [{ topicId: UNKNOWN_ID, partitionData: [{ index: 0, records: batchOf([1]) }] }];
  await kafkaClient.keep('unknown id', 'produce', { acks: -1, timeoutMs: 5_000, topicData });
}

const fetchPartition = (partition: number, fetchOffset: number, partitionMaxBytes = 1e6) => ({
  partition,
  fetchOffset,
  partitionMaxBytes,
});
type Place = ReturnType<typeof fetchPartition> & {
  readonly currentLeaderEpoch?: number;
  readonly lastFetchedEpoch?: number;
};

async function read(kafkaClient: RawKafkaClient, topicId: string, version: number): Promise<void> {
  const fetch = (partitions: readonly Place[], terms: Request<'fetch'>) => {
    const topics = partitions.length === 0 ? [] : [{ topic: TOPIC, topicId, partitions }];
    const usual = { maxWaitMs: 200, minBytes: 1, maxBytes: 1e7, sessionEpoch: -1 };
    return kafkaClient.request('fetch', { ...usual, topics, ...terms }, version);
  };
  const keep = async (title: string, partitions: readonly Place[], terms: Request<'fetch'> = {}) => {
    const startedAt = performance.now();
    const response = await fetch(partitions, terms);
    const { maxWaitMs = 0 } = terms;
    const hasWaited = maxWaitMs >= 1_000 && performance.now() - startedAt >= maxWaitMs - 10;
    kafkaClient.kept.set(`fetch ${version} ${title}`, { ...response, sessionId: response.sessionId !== 0, hasWaited });
    return response;
  };
  await keep('all', [fetchPartition(0, 0), fetchPartition(1, 3)]);
  await keep('limit of partitions', [fetchPartition(0, 0, 2_300), fetchPartition(1, 0, 2_300)]);
  await keep('limit of partitions below a batch', [fetchPartition(0, 0, 10), fetchPartition(1, 0, 10)]);
  await keep('limit of all', [fetchPartition(0, 0), fetchPartition(1, 0)], { maxBytes: 5_500 });
  await keep('limit of all below a batch', [fetchPartition(1, 0), fetchPartition(0, 0)], { maxBytes: 10 });
  await keep('limit of 0', [fetchPartition(0, 0), fetchPartition(1, 0)], { maxBytes: 0 });
  await keep('first at its end', [fetchPartition(0, 8), fetchPartition(1, 0, 10)]);
  await keep('without waiting', [fetchPartition(0, 6), fetchPartition(1, 6)], { maxWaitMs: 0 });
  await keep('at the end', [fetchPartition(0, 8)]);
  await keep('beyond the end', [fetchPartition(0, 9), fetchPartition(1, 6)]);
  await keep('below 0', [fetchPartition(0, -1)]);
  await keep('unknown partition', [fetchPartition(0, 6), fetchPartition(7, 0)]);
  await keep('unknown topic', [], {
    topics: [{ topic: 'none', topicId: UNKNOWN_ID, partitions: [fetchPartition(0, 0)] }],
  });
  await keep('later epoch', [{ ...fetchPartition(0, 0), currentLeaderEpoch: 5 }]);
  await keep('diverged', [{ ...fetchPartition(0, 20), lastFetchedEpoch: 0 }]);
  await keep('committed', [fetchPartition(0, 6)], { isolationLevel: 1 });
  await keep('too few bytes', [fetchPartition(0, 6)], { minBytes: 1e5, maxWaitMs: 1_000 });
  await keep('enough bytes in two', [fetchPartition(0, 6), fetchPartition(1, 6)], {
    minBytes: 2_000,
    maxWaitMs: 10_000,
  });
  if (version < 7) return;
  const { sessionId } = await keep('session begins', [fetchPartition(0, 6), fetchPartition(1, 8)], { sessionEpoch: 0 });
  await keep('session, the same again', [], { sessionId, sessionEpoch: 1 });
  await keep('session, read on', [fetchPartition(0, 8)], { sessionId, sessionEpoch: 2 });
  await keep('session, wrong epoch', [], { sessionId, sessionEpoch: 2 });
  await keep('session, one more', [fetchPartition(2, 0)], { sessionId, sessionEpoch: 3 });
  await keep('session, back', [fetchPartition(1, 6)], { sessionId, sessionEpoch: 4 });
  const forgottenTopicsData = [{ topic: TOPIC, topicId, partitions: [1] }];
  await keep('session, one less', [], { sessionId, sessionEpoch: 5, forgottenTopicsData });
  await keep('session ends', [fetchPartition(0, 8)], { sessionId, sessionEpoch: -1 });
  await keep('session that has ended', [], { sessionId, sessionEpoch: 6 });
}

async function search(kafkaClient: RawKafkaClient): Promise<void> {
  for (const partition of [0, 2, 9]) {
    for (const [leaderEpoch, currentLeaderEpoch] of [
      [0, -1],
      [3, -1],
      [-1, -1],
      [0, 4],
    ]) {
      const topics = [{ topic: TOPIC, partitions: [{ partition, leaderEpoch, currentLeaderEpoch }] }];
      await kafkaClient.keep(`${partition}: ${leaderEpoch} in ${currentLeaderEpoch}`, 'offsetForLeaderEpoch', {
        topics,
      });
    }
    for (const timestamp of [-1, -2, -3, -4, -5, -6, 0, NOW + 11, NOW + 999]) {
      const topics = [{ name: TOPIC, partitions: [{ partitionIndex: partition, timestamp }] }];
      await kafkaClient.keep(`${partition} at ${timestamp}`, 'listOffsets', {
        replicaId: -1,
        timeoutMs: 5_000,
        topics,
      });
    }
  }
  for (const offset of [3, 99, -5, -1]) {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 1, offset }] }];
    await kafkaClient.keep(`before ${offset}`, 'deleteRecords', { topics, timeoutMs: 5_000 });
  }
}
