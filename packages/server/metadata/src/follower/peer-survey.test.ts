import { v1 } from '@barnabas/protocol';
import { isolationOf } from './peer-survey.js';

const peer = (metadataOffset: number, fenced: boolean) => ({
  metadataOffset,
  brokers: [v1.Broker.create({ id: 1, fenced })],
});

test.each([
  ['the controllers are down', true, [], [false, false]],
  ['the controllers are silent for everybody', false, [peer(5, false)], [false, false]],
  ['a peer has older metadata', false, [peer(4, true)], [false, false]],
  ['the cluster has continued', false, [peer(6, true)], [true, true]],
  ['nothing responds', false, [], [true, true]],
])('isolation of a broker and a gateway when %s', (_, reachesControllerHost, brokers, expected) => {
  expect([1, undefined].map((id) => isolationOf({ reachesControllerHost, brokers }, 5, id) !== undefined)).toEqual(
    expected,
  );
});
