/** Requests of idempotent and transactional producers, also those that a correct client does not send. */
import { waitFor } from '../../../support/until.js';
import { batchOf, toWrite } from './asker.js';
import type { Asker, Request } from './asker.js';

const TOPIC = 'written';
/** The last versions in which a producer keeps its epoch, and those in which each transaction has its own. */
const KEEPING = { produce: 11, initProducerId: 4, endTxn: 3 };
const LEARNING = { produce: 12, initProducerId: 5, endTxn: 5 };

export async function askAsProducers(asker: Asker): Promise<void> {
  await asker.topic(TOPIC, 3);
  await count(asker);
  await transact(asker, 'keeping', 1, KEEPING);
  await transact(asker, 'learning', 2, LEARNING);
}

async function begun(asker: Asker, transactionalId: string | null, version: number) {
  const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
  let producer = { producerId: -1, producerEpoch: -1 };
  await waitFor('a producer id', async () => {
    if (transactionalId !== null)
      await asker.ask('findCoordinator', { keyType: 1, coordinatorKeys: [transactionalId] });
    const { producerId, producerEpoch, errorCode } = await asker.ask('initProducerId', request, version);
    producer = { producerId, producerEpoch };
    return errorCode === 0;
  });
  return producer;
}

async function count(asker: Asker): Promise<void> {
  const { producerId } = await begun(asker, null, KEEPING.initProducerId);
  const write = (title: string, baseSequence: number, producerEpoch = 0, sizes = [1]) => {
    const batch = batchOf(sizes, { producerId, producerEpoch, baseSequence });
    return asker.keep(title, 'produce', toWrite(TOPIC, 0, batch), KEEPING.produce);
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

async function transact(asker: Asker, transactionalId: string, index: number, versions: typeof KEEPING): Promise<void> {
  const titled = (title: string): string => `${transactionalId}: ${title}`;
  const who = { transactionalId, ...(await begun(asker, transactionalId, versions.initProducerId)) };
  const init = (title: string, terms: Request<'initProducerId'>) => {
    const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1, ...terms };
    return asker.keep(titled(title), 'initProducerId', request, versions.initProducerId);
  };
  const add = async (title: string, v3AndBelowProducerId = who.producerId) => {
    const producer = { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerEpoch: who.producerEpoch };
    const request = { ...producer, v3AndBelowProducerId, v3AndBelowTopics: [{ name: TOPIC, partitions: [index] }] };
    if (versions === KEEPING) await asker.keep(titled(title), 'addPartitionsToTxn', request, 3);
  };
  const write = (title: string, baseSequence: number) => {
    const batch = batchOf([1], { ...who, baseSequence, isTransactional: true });
    return asker.keep(titled(title), 'produce', { ...toWrite(TOPIC, index, batch), transactionalId }, versions.produce);
  };
  const end = (title: string, committed: boolean, producerId = who.producerId) =>
    asker.keep(titled(title), 'endTxn', { ...who, producerId, committed }, versions.endTxn);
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
  await asker.keep(titled('open'), 'listOffsets', stable);
  await asker.keep(titled('open'), 'describeTransactions', { transactionalIds: [transactionalId, 'none'] });
  await end('another producer', true, 999_999);
  const next = await end('commit', true);
  await waitFor('the commit', async () => {
    const { transactionStates } = await asker.ask('describeTransactions', { transactionalIds: [transactionalId] });
    return transactionStates[0]?.transactionState === 'CompleteCommit';
  });
  await end('commit again', true);
  await end('abort after the commit', false);
  await asker.keep(titled('committed'), 'listOffsets', stable);
  if (versions === LEARNING) who.producerEpoch = next.producerEpoch;
  await begun(asker, transactionalId, versions.initProducerId);
  await write('fenced', versions === LEARNING ? 0 : 1);
  await add('fenced');
  await end('fenced', true);
  await init('fenced', who);
}
