/** The page for transactions, including hanging ones. */
import { confirmByName, dialog, field } from './dialog.js';
import { badge, button, count, element, filtered, heading, notice, table, duration } from './elements.js';
import { fetchJson, change, may } from './gateway.js';
import { time, zone } from './time-zone.js';

export async function transactionsPage(_, { me, signal, reload }) {
  const all = await fetchJson('transactions', {}, signal);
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
    ['', ({ transactionalId }) => button('Details', () => void describe(transactionalId, me, reload), 'small')],
  ];
  const findHangingTransactions = async () => {
    const input = await dialog({
      title: 'Find hanging transactions',
      text: 'Finds transactions that have been open in a topic for more than 15 minutes and that no coordinator knows about. They block read_committed consumers.',
      fields: [field('Topic', 'topic', { required: true })],
      action: 'Find',
      send: async ({ topic }) => ({ topic, found: await fetchJson('hanging', { topic }) }),
    });
    if (input !== undefined) details.replaceChildren(...hangingParts(input, me, reload));
  };
  return [
    heading('Transactions', {
      actions: [may(me, 'find-hanging') && button('Find hanging transactions', findHangingTransactions)],
    }),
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

async function describe(id, me, reload) {
  const item = await fetchJson('transaction', { id }).catch((error) => ({ error }));
  const isOpen = item.startedMs !== undefined;
  const mayAbort = isOpen && may(me, 'alter-cluster');
  const text = isOpen
    ? `Open since ${time(item.startedMs)} ${zone()}. The transaction timeout is ${duration(item.timeoutMs)}.`
    : 'No transaction is open.';
  const locations = [
    ...(item.partitions ?? []).map(({ topic, partition }) => `${topic}-${partition}`),
    ...(item.groups ?? []),
  ];
  const changed = await dialog({
    title: id,
    fields: [
      item.error ? notice('bad', item.error.message) : element('p', {}, text),
      locations.length > 0 && element('p', { class: 'data' }, locations.join(', ')),
    ],
    action: mayAbort ? 'Abort transaction' : 'Close',
    isDangerous: mayAbort,
    send: () => (mayAbort ? change('abort-transaction', { id }) : undefined),
  });
  if (changed !== undefined && mayAbort) void reload();
}

function hangingParts({ topic, found }, me, reload) {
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
        ['', (item) => may(me, 'alter-cluster') && button('Abort', () => void abort(item), 'small')],
      ],
      found,
    ),
  ];
}
