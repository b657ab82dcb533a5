/** Transactions, and those that hang. */
import { confirmByName, dialog, field } from './dialog.js';
import { badge, button, count, element, filtered, heading, notice, table, duration } from './elements.js';
import { ask, change } from './gateway.js';
import { time, zone } from './times.js';

export async function transactionsPage(_, { signal, reload }) {
  const all = await ask('transactions', {}, signal);
  const details = element('div');
  const columns = [
    ['Transactional id', ({ transactionalId }) => transactionalId, undefined, ({ transactionalId }) => transactionalId],
    [
      'State',
      ({ state }) => badge(/^(Ongoing|Prepare)/.test(state) ? 'warn' : 'info', state),
      undefined,
      ({ state }) => state,
    ],
    ['Producer id', ({ producerId }) => String(producerId), 'number'],
    ['Coordinator', ({ coordinatorId }) => String(coordinatorId), 'number'],
    ['', ({ transactionalId }) => button('Details', () => void describe(transactionalId, reload), 'small')],
  ];
  const hanging = async () => {
    const given = await dialog({
      title: 'Find hanging transactions',
      text: 'Open in a topic for more than 15 minutes, and known to no coordinator: they keep readers of committed records from going on.',
      fields: [field('Topic', 'topic', { required: true })],
      action: 'Find',
      send: async ({ topic }) => ({ topic, found: await ask('hanging', { topic }) }),
    });
    if (given !== undefined) details.replaceChildren(...hangingParts(given, reload));
  };
  return [
    heading('Transactions', { actions: [button('Find hanging', hanging)] }),
    details,
    filtered(
      all,
      ({ transactionalId }) => transactionalId,
      (rows) =>
        table(columns, rows, all.length === 0 ? 'There have been no transactions.' : 'No transaction has this id.'),
    ),
  ];
}

async function describe(id, reload) {
  const one = await ask('transaction', { id }).catch((error) => ({ error }));
  const isOpen = one.startedMs !== undefined;
  const text = isOpen
    ? `Open since ${time(one.startedMs)} ${zone()}; it times out after ${duration(one.timeoutMs)}.`
    : 'Nothing is open.';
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
    action: isOpen ? 'Abort the transaction' : 'Close',
    isDangerous: isOpen,
    send: () => (isOpen ? change('abort-transaction', { id }) : undefined),
  });
  if (changed !== undefined && isOpen) void reload();
}

function hangingParts({ topic, found }, reload) {
  if (found.length === 0) return [notice('good', `No transaction hangs in ${topic}.`)];
  const abort = async ({ partition, producerId }) => {
    const done = await confirmByName({
      ...{ title: 'Abort hanging transaction', name: topic, action: 'Abort' },
      text: `Readers of committed records skip what producer ${producerId} wrote to partition ${partition} in it.`,
      send: () => change('abort-hanging', { topic, partition, producerId }),
    });
    if (done !== undefined) void reload();
  };
  return [
    notice('warn', `${count(found.length)} transactions hang in ${topic}.`),
    table(
      [
        ['Partition', ({ partition }) => String(partition), 'number'],
        ['Producer id', ({ producerId }) => String(producerId), 'number'],
        ['Open from offset', ({ transactionStartOffset }) => count(transactionStartOffset), 'number'],
        [`Last record (${zone()})`, ({ lastTimestampMs }) => time(lastTimestampMs)],
        ['', (one) => button('Abort', () => void abort(one), 'small')],
      ],
      found,
    ),
  ];
}
