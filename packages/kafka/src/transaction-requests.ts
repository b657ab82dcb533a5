/** The requests with which Kafka producers begin and end transactions, and commit consumer offsets in them. */
import { v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { inOrder } from './answering.js';
import type { Answer } from './answering.js';
import { coded, numbered } from './apis.js';
import type { GroupMembers } from './group-members.js';
import type { KEYS } from './messages/table.js';
import { committedWith, committerOf } from './offset-requests.js';
import type { GroupOffsets } from './offsets.js';
import { isStale } from './transactions.js';
import type { ClaimedProducer, KafkaTransactions } from './transactions.js';

export interface TransactionPorts {
  readonly channel: Channel;
  readonly version: number;
  readonly transactions: KafkaTransactions;
  readonly members: GroupMembers;
  readonly offsets: GroupOffsets;
}

const { ErrorCode } = v1;
const serviceOf = ({ channel }: TransactionPorts) => channel.client(v1.TransactionServiceDefinition);

/** From these versions on, clients know PRODUCER_FENCED. Older ones treat INVALID_PRODUCER_EPOCH as fatal. */
const KNOWS_FENCED = { initProducerId: 4, addPartitions: 2, addOffsets: 2, endTxn: 2 } as const;
/** AddPartitionsToTxn: from this version on, a request can contain several transactions. */
const WITH_TRANSACTIONS = 4;
/** TxnOffsetCommit: from this version on a client knows the epoch of its transaction. */
const WITH_TRUE_EPOCH = 5;
/** TxnOffsetCommit: before this version, clients do not know COORDINATOR_LOAD_IN_PROGRESS. */
const KNOWS_LOADING = 2;

const fencedIn = (version: number, knowsFenced: number, code: number): number =>
  code === ErrorCode.PRODUCER_FENCED && version < knowsFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : code;

export const initProducerId: Answer<typeof KEYS.initProducerId, TransactionPorts> = async (ports, request) => {
  const { transactionalId, transactionTimeoutMs, producerId, producerEpoch } = request;
  const { channel, transactions, version } = ports;
  try {
    if (transactionalId === null) return await channel.client(v1.LogServiceDefinition).initProducerId({});
    // A producer that recovers from an error sends its current id, and is fenced if another producer has started.
    const before = producerId < 0 ? undefined : transactions.get(transactionalId, producerId, producerEpoch);
    const begun = await transactions.init(serviceOf(ports), transactionalId, transactionTimeoutMs, before);
    return { producerId: begun.clientId, producerEpoch: begun.clientEpoch };
  } catch (error) {
    const { code } = numbered(error);
    // A recovering producer was initialized before, so another producer now holds the id.
    const isReplaced = code === ErrorCode.INVALID_PRODUCER_ID_MAPPING;
    const errorCode = fencedIn(version, KNOWS_FENCED.initProducerId, isReplaced ? ErrorCode.PRODUCER_FENCED : code);
    return { errorCode, producerId: -1, producerEpoch: -1 };
  }
};

/** Returns 0 if the producer may write, and otherwise the error code. */
async function refusalOf(ports: TransactionPorts, producer: ClaimedProducer, knowsFenced: number): Promise<number> {
  return fencedIn(ports.version, knowsFenced, await coded(() => ports.transactions.check(serviceOf(ports), producer)));
}

/**
 * Only validates the producer, because a partition is added with its first batch. Kafka brokers send several
 * transactions per request, and clients send one.
 */
export const addPartitions: Answer<typeof KEYS.addPartitionsToTxn, TransactionPorts> = async (ports, request) => {
  const added = async (producer: ClaimedProducer, topics: typeof request.v3AndBelowTopics) => {
    const partitionErrorCode = await refusalOf(ports, producer, KNOWS_FENCED.addPartitions);
    return topics.map(({ name, partitions }) => {
      const results = partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode }));
      return { name, resultsByPartition: results };
    });
  };
  if (ports.version >= WITH_TRANSACTIONS) {
    const all = request.transactions.map(async (one) => {
      return { transactionalId: one.transactionalId, topicResults: await added(one, one.topics) };
    });
    return { resultsByTransaction: await Promise.all(all) };
  }
  const { v3AndBelowTransactionalId: transactionalId, v3AndBelowTopics: topics } = request;
  const { v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch } = request;
  return { resultsByTopicV3AndBelow: await added({ transactionalId, producerId, producerEpoch }, topics) };
};

/** Only validates the producer, because a group is added with its first offsets. */
export const addOffsets: Answer<typeof KEYS.addOffsetsToTxn, TransactionPorts> = async (ports, request) => {
  return { errorCode: await refusalOf(ports, request, KNOWS_FENCED.addOffsets) };
};

/** EndTxn: from this version on the client learns which epoch comes next. */
const WITH_EPOCH = 5;

export const endTransaction: Answer<typeof KEYS.endTxn, TransactionPorts> = async (ports, request) => {
  const { transactionalId: id, producerId, producerEpoch, committed: commit } = request;
  const { transactions, version } = ports;
  try {
    const producer = transactions.get(id, producerId, producerEpoch);
    const next = await transactions.end(serviceOf(ports), id, producer, { commit, learns: version >= WITH_EPOCH });
    return { producerId: next.clientId, producerEpoch: next.clientEpoch };
  } catch (error) {
    const { code } = numbered(error);
    // Kafka fences the producer of a transaction that times out. Clients then continue as a new producer.
    const isAborted = commit && code === ErrorCode.INVALID_TXN_STATE;
    return { errorCode: fencedIn(version, KNOWS_FENCED.endTxn, isAborted ? ErrorCode.PRODUCER_FENCED : code) };
  }
};

export const commitInTransaction: Answer<typeof KEYS.txnOffsetCommit, TransactionPorts> = async (ports, request) => {
  const { transactionalId, groupId, memberId, generationIdOrMemberEpoch: generation, topics } = request;
  const all = topics.flatMap(({ name: topic, topicId, partitions }) =>
    partitions.map(({ partitionIndex: partition, committedOffset: offset, ...one }) => {
      return { topic, topicId, partition, offset, ...committedWith(one) };
    }),
  );
  let codes: readonly number[] = [];
  const failure = await coded(async () => {
    const { transactions, members, offsets } = ports;
    const { producerId, epoch } = transactions.get(transactionalId, request.producerId, request.producerEpoch);
    const asked = { groupId, memberId, generation, instanceId: request.groupInstanceId ?? '' };
    const member = committerOf(members, asked);
    // A transaction error is reported either for the whole commit or for each offset.
    const commit = async (id: number, producerEpoch: number): Promise<boolean> => {
      const transaction = { transactionalId, producerId: id, producerEpoch };
      const refusal = await coded(async () => {
        codes = await offsets.commit(groupId, member, all, transaction);
      });
      if (refusal !== 0) codes = all.map(() => refusal);
      return codes.every(isStale);
    };
    const isRefused = await commit(producerId, epoch);
    if (!isRefused || ports.version >= WITH_TRUE_EPOCH) return;
    const refused = { clientId: request.producerId, clientEpoch: request.producerEpoch, epoch };
    const renewed = await transactions.renewed(serviceOf(ports), transactionalId, refused);
    if (renewed !== undefined) await commit(renewed.producerId, renewed.epoch);
  });
  const next = inOrder(codes);
  const told = (code: number): number => {
    // The error with which the offsets log rejects a stale producer.
    if (isStale(code)) return ErrorCode.INVALID_PRODUCER_EPOCH;
    const isLoading = code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && ports.version < KNOWS_LOADING;
    return isLoading ? ErrorCode.COORDINATOR_NOT_AVAILABLE : code;
  };
  return {
    topics: topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: told(failure || (next() ?? 0)),
      })),
    })),
  };
};
