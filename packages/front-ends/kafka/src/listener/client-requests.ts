/**
 * Dispatches the requests of producers and group members. State that outlives a request, whether per connection or
 * shared by all connections, is supplied through the ports.
 */
import { answered } from './answering.js';
import type { Answer, Answering } from './answering.js';
import { consumerHeartbeat } from '../groups/consumer-members.js';
import type { ConsumerPorts } from '../groups/consumer-members.js';
import { heartbeat, joinGroup, leaveGroup, syncGroup } from '../groups/group-requests.js';
import type { GroupPorts } from '../groups/group-requests.js';
import { KEYS } from '../messages/table.js';
import { commitOffsets, fetchOffsets } from '../groups/offset-requests.js';
import type { OffsetPorts } from '../groups/offset-requests.js';
import { shareHeartbeat } from '../share-groups/share-members.js';
import type { ShareMemberPorts } from '../share-groups/share-members.js';
import type { ShareSessions } from '../share-groups/share-sessions.js';
import { streamsHeartbeat } from '../groups/streams-members.js';
import type { StreamsPorts } from '../groups/streams-members.js';
import {
  addOffsets,
  addPartitions,
  commitInTransaction,
  endTransaction,
  initProducerId,
} from '../transactions/transaction-requests.js';
import type { TransactionPorts } from '../transactions/transaction-requests.js';

export interface ClientPorts
  extends GroupPorts,
    ConsumerPorts,
    StreamsPorts,
    OffsetPorts,
    TransactionPorts,
    ShareMemberPorts {
  readonly shares: ShareSessions;
}

const shareFetch: Answer<typeof KEYS.shareFetch, ClientPorts> = ({ shares }, request) => shares.fetch(request);
const shareAcknowledge: Answer<typeof KEYS.shareAcknowledge, ClientPorts> = ({ shares }, request) =>
  shares.acknowledge(request);

export const CLIENT_REQUESTS: ReadonlyMap<number, Answering<ClientPorts>> = new Map<number, Answering<ClientPorts>>([
  answered(KEYS.initProducerId, initProducerId),
  answered(KEYS.addPartitionsToTxn, addPartitions),
  answered(KEYS.addOffsetsToTxn, addOffsets),
  answered(KEYS.txnOffsetCommit, commitInTransaction),
  answered(KEYS.endTxn, endTransaction),
  answered(KEYS.offsetCommit, commitOffsets),
  answered(KEYS.offsetFetch, fetchOffsets),
  answered(KEYS.joinGroup, joinGroup),
  answered(KEYS.syncGroup, syncGroup),
  answered(KEYS.heartbeat, heartbeat),
  answered(KEYS.leaveGroup, leaveGroup),
  answered(KEYS.consumerGroupHeartbeat, consumerHeartbeat),
  answered(KEYS.shareGroupHeartbeat, shareHeartbeat),
  answered(KEYS.streamsGroupHeartbeat, streamsHeartbeat),
  answered(KEYS.shareFetch, shareFetch),
  answered(KEYS.shareAcknowledge, shareAcknowledge),
]);
