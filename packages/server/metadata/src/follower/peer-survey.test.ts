import { v1 } from '@barnabas/protocol';
import { isolationOf } from './peer-survey.js';
import type { ControllerContact, PeerReports } from './peer-survey.js';

const peer = (metadataOffset: number, fenced: boolean, controllerId = -1) => ({
  metadataOffset,
  controllerId,
  brokers: [v1.Broker.create({ id: 1, fenced })],
});

test.each<[string, ControllerContact, PeerReports['brokers'], boolean]>([
  ['the controllers are gone', 'absent', [peer(5, false)], false],
  ['the controllers are gone, and a peer got their last record', 'absent', [peer(6, false)], false],
  ['the controllers are silent for everybody', 'silent', [peer(5, false)], false],
  ['a peer has older metadata', 'silent', [peer(4, true)], false],
  ['the cluster has continued', 'absent', [peer(6, true, 0)], true],
  ['the cluster has continued, and a minority controller responds', 'responding', [peer(6, true, 0)], true],
  ['nothing responds', 'absent', [], true],
])('isolation of a broker and a gateway when %s', (_, contact, brokers, expected) => {
  for (const id of [1, undefined])
    expect(isolationOf({ controllers: [contact], hasPeers: true, brokers }, 5, id) !== undefined).toBe(expected);
});

test.each<[ControllerContact[], boolean]>([
  [['absent', 'absent', 'absent'], false],
  [['absent', 'absent', 'silent'], false],
  [['absent', 'silent', 'silent'], true],
])('isolation of a sole broker whose controllers are %j', (controllers, expected) => {
  expect(isolationOf({ controllers, hasPeers: false, brokers: [] }, 5, 1) !== undefined).toBe(expected);
});
