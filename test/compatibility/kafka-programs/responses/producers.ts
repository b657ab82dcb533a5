/** Requests of idempotent and transactional producers, also those that a correct client does not send. */
import { waitFor } from '../../../support/until.js';
import { batchOf, toWrite } from './raw-kafka-client.js';
import type { RawKafkaClient, Request } from './raw-kafka-client.js';

const TOPIC = 'written';
/** The last versions in which a producer keeps its epoch, and those in which each transaction has its own. */
const FIXED_EPOCH_VERSIONS = { produce: 11, initProducerId: 4, endTxn: 3 };
const EPOCH_PER_TRANSACTION_VERSIONS = { produce: 12, initProducerId: 5, endTxn: 5 };

export async function sendProducerRequests(kafkaClient: RawKafkaClient): Promise<void> {
  await kafkaClient.topic(TOPIC, 3);
  await count(kafkaClient);
  await transact(kafkaClient, 'keeping', 1, FIXED_EPOCH_VERSIONS);
  await transact(kafkaClient, 'learning', 2, EPOCH_PER_TRANSACTION_VERSIONS);
}

async function initProducer(kafkaClient: RawKafkaClient, transactionalId: string | null, version: number) {
  const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
  let producer = { producerId: -1, producerEpoch: -1 };
  await waitFor('a producer id', async () => {
    if (transactionalId !== null)
      await kafkaClient.request('findCoordinator', { keyType: 1, coordinatorKeys: [transactionalId] });
    const { producerId, producerEpoch, errorCode } = await kafkaClient.request('initProducerId', request, version);
    producer = { producerId, producerEpoch };
    return errorCode === 0;
  });
  return producer;
}

async function count(kafkaClient: RawKafkaClient): Promise<void> {
  const { producerId } = await initProducer(kafkaClient, null, FIXED_EPOCH_VERSIONS.initProducerId);
  const write = (title: string, baseSequence: number, producerEpoch = 0, sizes = [1]) => {
    const batch = batchOf(sizes, { producerId, producerEpoch, baseSequence });
    return kafkaClient.keep(title, 'produce', toWrite(TOPIC, 0, batch), FIXED_EPOCH_VERSIONS.produce);
  };
  for (let sequence = 0; sequence < 8; sequence++) await write(`sequence ${sequence}`, sequence);
  await write('repeated', 6);
  await write('repeated too late', 0);
  await write('behind a gap', 20);
  await write('new epoch, not from 0', 3, 1);
  await write('new epoch', 0, 1);
  await write('old epoch', 8, 0);
  await write('overlapping', 0, 1, [1, 1]);
}

async function transact(
  kafkaClient: RawKafkaClient,
  transactionalId: string,
  index: number,
  versions: typeof FIXED_EPOCH_VERSIONS,
): Promise<void> {
  const titleOf = (title: string): string => `${transactionalId}: ${title}`;
  const producerIdentity = {
    transactionalId,
    ...(await initProducer(kafkaClient, transactionalId, versions.initProducerId)),
  };
  const init = (title: string, terms: Request<'initProducerId'>) => {
    const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1, ...terms };
    return kafkaClient.keep(titleOf(title), 'initProducerId', request, versions.initProducerId);
  };
  const add = async (title: string, v3AndBelowProducerId = producerIdentity.producerId) => {
    const producer = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerEpoch: producerIdentity.producerEpoch,
    };
    const request = { ...producer, v3AndBelowProducerId, v3AndBelowTopics: [{ name: TOPIC, partitions: [index] }] };
    if (versions === FIXED_EPOCH_VERSIONS) await kafkaClient.keep(titleOf(title), 'addPartitionsToTxn', request, 3);
  };
  const write = (title: string, baseSequence: number) => {
    const batch = batchOf([1], { ...producerIdentity, baseSequence, isTransactional: true });
    return kafkaClient.keep(
      titleOf(title),
      'produce',
      { ...toWrite(TOPIC, index, batch), transactionalId },
      versions.produce,
    );
  };
  const end = (title: string, committed: boolean, producerId = producerIdentity.producerId) =>
    kafkaClient.keep(titleOf(title), 'endTxn', { ...producerIdentity, producerId, committed }, versions.endTxn);
  const stable = {
    replicaId: -1,
    isolationLevel: 1,
    topics: [{ name: TOPIC, partitions: [{ partitionIndex: index, timestamp: -1 }] }],
  };
  await init('too long', { transactionTimeoutMs: 2e9 });
  await init('empty id', { transactionalId: '' });
  await add('another producer', 999_999);
  await add('first');
  await write('first', 0);
  await kafkaClient.keep(titleOf('open'), 'listOffsets', stable);
  await kafkaClient.keep(titleOf('open'), 'describeTransactions', { transactionalIds: [transactionalId, 'none'] });
  await end('another producer', true, 999_999);
  const next = await end('commit', true);
  await waitFor('the commit', async () => {
    const { transactionStates } = await kafkaClient.request('describeTransactions', {
      transactionalIds: [transactionalId],
    });
    return transactionStates[0]?.transactionState === 'CompleteCommit';
  });
  await end('commit again', true);
  await end('abort after the commit', false);
  await kafkaClient.keep(titleOf('committed'), 'listOffsets', stable);
  if (versions === EPOCH_PER_TRANSACTION_VERSIONS) producerIdentity.producerEpoch = next.producerEpoch;
  await initProducer(kafkaClient, transactionalId, versions.initProducerId);
  await write('fenced', versions === EPOCH_PER_TRANSACTION_VERSIONS ? 0 : 1);
  await add('fenced');
  await end('fenced', true);
  await init('fenced', producerIdentity);
}
