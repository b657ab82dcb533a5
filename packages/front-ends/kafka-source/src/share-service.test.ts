/** Share group responses recorded from Kafka 4.4: twenty records, of which five were accepted and the rest released. */
import { KafkaReader } from '@barnabas/protocol';
import { GROUP_TYPES, SHARE_COORDINATOR, SHARE_STARTS, SHARE_STATE } from './share-requests.js';
import { pagesOf } from './share-service.js';

const topicId = 'QgCigXAeQ6CwUtSqFhh1Sg';
const respond = (hex: string) => new KafkaReader(Buffer.from(hex, 'hex'));

test('decodes share group responses recorded from Kafka', () => {
  const groups = respond('00000000000002087061636b65727306736861726506456d7074790673686172650000');
  expect(GROUP_TYPES.decode(groups)).toMatchObject({
    errorCode: 0,
    groups: [{ groupId: 'packers', groupType: 'share' }],
  });
  const starts = respond(
    '0000000002087061636b65727302056a6f62734200a281701e43a0b052d4aa1618754a020000000000000000000000050000000000000000000000000000',
  );
  const start = { topic: 'jobs', topicId, partition: 0, startOffset: 5, leaderEpoch: 0, errorCode: 0 };
  expect(SHARE_STARTS.decode(starts)).toMatchObject({ errorCode: 0, starts: [start] });
  const coordinator = respond(
    '0000000002217061636b6572733a516743696758416551364377557453714668683153673a30000000010a3132372e302e302e31000079740000010000',
  );
  expect(SHARE_COORDINATOR.decode(coordinator)).toMatchObject({ errorCode: 0, nodeId: 1 });
  const state = respond(
    '024200a281701e43a0b052d4aa1618754a0200000000000000000000020000000000000005020000000000000005000000000000001300000300000000',
  );
  const stateBatches = [{ firstOffset: 5, lastOffset: 19, deliveryState: 0, deliveryCount: 3 }];
  expect(SHARE_STATE.decode(state)).toMatchObject({ errorCode: 0, startOffset: 5, stateBatches });
});

test('converts Kafka’s share state batches into Barnabas’s pages of share group state', () => {
  const pages = pagesOf([
    { firstOffset: 254, lastOffset: 257, deliveryState: 2, deliveryCount: 1 },
    { firstOffset: 258, lastOffset: 258, deliveryState: 0, deliveryCount: 3 },
    { firstOffset: 259, lastOffset: 259, deliveryState: 4, deliveryCount: 5 },
    { firstOffset: 260, lastOffset: 260, deliveryState: 0, deliveryCount: 0 },
  ]);
  expect(pages.map(({ page, finished }) => [page, finished[0], finished[31]])).toEqual([
    [0, 0, 0b1100_0000],
    [1, 0b1011, 0],
  ]);
  expect(pages[1]?.tries).toEqual([{ index: 2, deliveries: 3, dueMs: 0, deadReason: '' }]);
});
