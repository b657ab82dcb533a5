/** The requests that Kafka's brokers and mirrors send to a share coordinator. */
import { waitFor } from '../../../support/until.js';
import { UNKNOWN_ID } from './raw-kafka-client.js';
import type { RawKafkaClient } from './raw-kafka-client.js';

const SHARE_COORDINATOR = 2;
/** The coordinator is loading, unavailable, or on another broker. */
const COORDINATOR_ERRORS = [14, 15, 16];
const [AVAILABLE, ACKNOWLEDGED] = [0, 2];

export async function sendShareStateRequests(kafkaClient: RawKafkaClient): Promise<void> {
  const groupId = 'state';
  const id = await kafkaClient.topic('shared', 2);
  const requestWith = <P>(fields: P, partition = 0, topicId = id) => ({
    groupId,
    topics: [{ topicId, partitions: [{ partition, ...fields }] }],
  });
  for (const [topicId, partition] of [
    [id, 0],
    [id, 7],
    [id, -1],
    [UNKNOWN_ID, 0],
  ] as const) {
    await waitFor('the share coordinator', async () => {
      await kafkaClient.request('findCoordinator', {
        keyType: SHARE_COORDINATOR,
        coordinatorKeys: [`${groupId}:${id}:0`],
      });
      const { results } = await kafkaClient.request('readShareGroupStateSummary', requestWith({}, partition, topicId));
      return !COORDINATOR_ERRORS.includes(results[0]?.partitions[0]?.errorCode ?? 0);
    });
  }
  const recordState = async (title: string): Promise<void> => {
    await kafkaClient.keep(title, 'readShareGroupState', requestWith({}));
    await kafkaClient.keep(title, 'readShareGroupStateSummary', requestWith({}));
  };
  const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => {
    return { firstOffset, lastOffset, deliveryState, deliveryCount };
  };
  const write = async (
    title: string,
    startOffset: number,
    deliveryCompleteCount: number,
    stateBatches: ReturnType<typeof batch>[],
  ) => {
    await kafkaClient.keep(
      title,
      'writeShareGroupState',
      requestWith({ startOffset, deliveryCompleteCount, stateBatches }),
    );
    await recordState(title);
  };
  await recordState('not begun');
  await kafkaClient.keep('not begun', 'deleteShareGroupState', requestWith({}));
  await kafkaClient.keep('not begun', 'writeShareGroupState', requestWith({ startOffset: -1, stateBatches: [] }));
  await kafkaClient.keep('first', 'initializeShareGroupState', requestWith({ startOffset: 10 }));
  await recordState('initialized');
  await write('over two pages', -1, 51, [batch(12, 14, AVAILABLE, 2), batch(250, 300, ACKNOWLEDGED, 1)]);
  await write('more deliveries', -1, 51, [batch(14, 16, AVAILABLE, 3)]);
  await write('fewer deliveries', -1, 51, [batch(12, 16, AVAILABLE, 1)]);
  await write('later start', 260, 41, []);
  await write('earlier start', 20, 41, []);
  for (const [title, partition, topicId] of [
    ['no partition', 7, id],
    ['below 0', -1, id],
    ['no topic', 0, UNKNOWN_ID],
  ] as const) {
    await kafkaClient.keep(title, 'initializeShareGroupState', requestWith({ startOffset: 0 }, partition, topicId));
    await kafkaClient.keep(title, 'readShareGroupState', requestWith({}, partition, topicId));
    await kafkaClient.keep(title, 'readShareGroupStateSummary', requestWith({}, partition, topicId));
    await kafkaClient.keep(
      title,
      'writeShareGroupState',
      requestWith({ startOffset: 0, stateBatches: [] }, partition, topicId),
    );
    await kafkaClient.keep(title, 'deleteShareGroupState', requestWith({}, partition, topicId));
  }
  await kafkaClient.keep('again', 'initializeShareGroupState', requestWith({ startOffset: 5 }));
  await recordState('initialized again');
  await kafkaClient.keep('begun', 'deleteShareGroupState', requestWith({}));
  await kafkaClient.keep('deleted', 'readShareGroupStateSummary', requestWith({}));
}
