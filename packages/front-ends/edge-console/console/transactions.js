/** Transactions, and those that hang. */
import { confirmByName, dialog, field } from './dialog.js';
import { badge, button, count, element, filtered, heading, notice, table, duration } from './elements.js';
import { ask, change } from './gateway.js';
import { time, zone } from './times.js';

export async function transactionsPage(_, { signal, reload }) {
  const all = await ask('transactions', {}, signal);
  const details = element('div');
  const columns = [
    ['Transactional ID', ({ transactionalId }) => transactionalId, undefined, ({ transactionalId }) => transactionalId],
    [
      'State',
      ({ state }) => badge(/^(Ongoing|Prepare)/.test(state) ? 'warn' : 'info', state),
      undefined,
      ({ state }) => state,
    ],
    ['Producer ID', ({ producerId }) => String(producerId), 'number'],
    ['Coordinator', ({ coordinatorId }) => String(coordinatorId), 'number'],
    ['', ({ transactionalId }) => button('Details', () => void describe(transactionalId, reload), 'small')],
  ];
  const hanging = async () => {
    const given = await dialog({
      title: 'Find hanging transactions',
      text: 'Finds transactions that have been open in a topic for more than 15 minutes and that no coordinator knows about. They block read_committed consumers.',
      fields: [field('Topic', 'topic', { required: true })],
      action: 'Find',
      send: async ({ topic }) => ({ topic, found: await ask('hanging', { topic }) }),
    });
    if (given !== undefined) details.replaceChildren(...hangingParts(given, reload));
  };
  return [
    heading('Transactions', { actions: [button('Find hanging transactions', hanging)] }),
    details,
    filtered(
      all,
      ({ transactionalId }) => transactionalId,
      (rows) =>
        table(
          columns,
          rows,
          all.length === 0 ? 'There are no transactions.' : 'No transactional ID matches the filter.',
        ),
    ),
  ];
}

async function describe(id, reload) {
  const one = await ask('transaction', { id }).catch((error) => ({ error }));
  const isOpen = one.startedMs !== undefined;
  const text = isOpen
    ? `Open since ${time(one.startedMs)} ${zone()}. The transaction timeout is ${duration(one.timeoutMs)}.`
    : 'No transaction is open.';
  const places = [
    ...(one.partitions ?? []).map(({ topic, partition }) => `${topic}-${partition}`),
    ...(one.groups ?? []),
  ];
  const changed = await dialog({
    title: id,
    fields: [
      one.error ? notice('bad', one.error.message) : element('p', {}, text),
      places.length > 0 && element('p', { class: 'data' }, places.join(', ')),
    ],
    action: isOpen ? 'Abort transaction' : 'Close',
    isDangerous: isOpen,
    send: () => (isOpen ? change('abort-transaction', { id }) : undefined),
  });
  if (changed !== undefined && isOpen) void reload();
}

function hangingParts({ topic, found }, reload) {
  if (found.length === 0) return [notice('good', `There are no hanging transactions in ${topic}.`)];
  const abort = async ({ partition, producerId }) => {
    const done = await confirmByName({
      ...{ title: 'Abort hanging transaction', name: topic, action: 'Abort' },
      text: `Consumers that use read_committed will skip the records that producer ${producerId} wrote to partition ${partition} in this transaction.`,
      send: () => change('abort-hanging', { topic, partition, producerId }),
    });
    if (done !== undefined) void reload();
  };
  return [
    notice(
      'warn',
      `Found ${count(found.length)} hanging ${found.length === 1 ? 'transaction' : 'transactions'} in ${topic}.`,
    ),
    table(
      [
        ['Partition', ({ partition }) => String(partition), 'number'],
        ['Producer ID', ({ producerId }) => String(producerId), 'number'],
        ['Start offset', ({ transactionStartOffset }) => count(transactionStartOffset), 'number'],
        [`Last record (${zone()})`, ({ lastTimestampMs }) => time(lastTimestampMs)],
        ['', (one) => button('Abort', () => void abort(one), 'small')],
      ],
      found,
    ),
  ];
}
