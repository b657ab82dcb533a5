/** The pages for queues (share groups): depth, consumers and dead letters. */
import { choice, confirmByName, dialog, field } from './dialog.js';
import {
  button,
  cards,
  count,
  duration,
  element,
  filtered,
  heading,
  link,
  linkIf,
  pluralize,
  notice,
  table,
} from './elements.js';
import { fetchJson, change, may } from './gateway.js';

export async function queuesPage(_, { signal }) {
  const queues = await fetchJson('queues', {}, signal);
  const columns = [
    ['Share group', ({ groupId }) => link(groupId, 'queue', groupId), undefined, ({ groupId }) => groupId],
    ['Consumers', ({ consumers }) => count(consumers), 'number', ({ consumers }) => consumers],
    ['Queue depth', ({ depth }) => count(depth), 'number', ({ depth }) => depth],
    ['In flight', ({ inFlight }) => count(inFlight), 'number', ({ inFlight }) => inFlight],
    ['Dead letter topic', ({ deadLetterTopic }) => deadLetterTopic && link(deadLetterTopic, 'topic', deadLetterTopic)],
  ];
  const show = (rows) =>
    table(columns, rows, queues.length === 0 ? 'There are no share groups yet.' : 'No share group matches the filter.');
  return [heading('Queues'), filtered(queues, ({ groupId }) => groupId, show)];
}

export async function queuePage([groupId], { signal, reload }) {
  const queue = await fetchJson('queue', { group: groupId }, signal);
  const { partitions, members, deadLetterTopic, deadLetters } = queue;
  const sum = (field) => partitions.reduce((total, partition) => total + Math.max(0, partition[field]), 0);
  const oldest = Math.min(...partitions.map((partition) => partition.oldestTimestamp).filter((at) => at >= 0));
  const letters = deadLetters !== undefined && 'value' in deadLetters ? deadLetters.value : undefined;
  return [
    heading(groupId, { within: link('Queues', 'queues'), actions: queueActions(queue, reload) }),
    cards(
      ['Queue depth', count(sum('depth'))],
      ['In flight', count(sum('inFlight'))],
      ['Waiting', count(sum('waiting'))],
      ['Age of oldest record', Number.isFinite(oldest) ? duration(Date.now() - oldest) : 'none'],
      ['Consumers', count(members.length)],
      letters !== undefined && ['Dead letters', count(letters), letters > 0 ? 'warn' : undefined],
    ),
    element(
      'p',
      {},
      `A record is delivered at most ${pluralize(queue.deliveryCountLimit, 'time')} and is then `,
      deadLetterTopic === ''
        ? 'dropped, because the group has no dead letter topic.'
        : [
            'moved to the dead letter topic ',
            linkIf(may(queue, 'read-dead-letters'), deadLetterTopic, 'messages', deadLetterTopic),
            '.',
          ],
    ),
    deadLetters !== undefined && 'error' in deadLetters && notice('warn', deadLetters.message),
    element('h2', {}, 'Partitions'),
    table(
      [
        ['Topic', ({ topic }) => link(topic, 'topic', topic)],
        ['Partition', ({ partition }) => String(partition), 'number'],
        ['Start offset', ({ startOffset }) => count(startOffset), 'number'],
        ['Queue depth', ({ depth }) => count(depth), 'number'],
        ['In flight', ({ inFlight }) => count(inFlight), 'number'],
        ['Waiting', ({ waiting }) => count(waiting), 'number'],
      ],
      partitions,
    ),
    element('h2', {}, 'Consumers'),
    table(
      [
        ['Client', ({ clientId, memberId }) => clientId || memberId],
        ['Topics', ({ topics }) => topics.join(', ')],
        ['In flight', ({ inFlight }) => count(inFlight), 'number'],
      ],
      members,
      'The share group has no active consumers.',
    ),
  ];
}

function queueActions(queue, reload) {
  const { groupId, deadLetterTopic } = queue;
  const redrive = async () => {
    const done = await dialog({
      title: 'Redrive dead letters',
      text: 'Sends this group’s dead letters back to their original topics. Every group that consumes those topics receives them.',
      action: 'Redrive',
      send: () => change('redrive', { group: groupId }),
    });
    if (done === undefined) return;
    await reload();
    document.querySelector('.heading')?.after(notice('good', `Sent ${pluralize(done.sent, 'record')} back.`));
  };
  const reset = async () => {
    const done = await dialog({
      title: 'Reset queue',
      text: 'Stop all consumers first.',
      fields: [
        choice('Reset to', 'to', [
          ['latest', 'latest: skip all existing records'],
          ['earliest', 'earliest: redeliver all records'],
        ]),
        field(`Type ${groupId} to confirm`, 'typed', { required: true, autocomplete: 'off' }),
      ],
      action: 'Reset',
      isDangerous: true,
      send: ({ to, typed }) => {
        if (typed !== groupId) throw new Error('The name does not match.');
        return change('reset-queue', { group: groupId, to });
      },
    });
    if (done !== undefined) void reload();
  };
  const remove = async () => {
    const done = await confirmByName({
      ...{ title: 'Delete share group', name: groupId, action: 'Delete' },
      text: 'Deletes the share group and its delivery state. The records remain in their topics.',
      send: () => change('delete-queue', { group: groupId }),
    });
    if (done !== undefined) location.hash = '#/queues';
  };
  return [
    deadLetterTopic !== '' && may(queue, 'redrive') && button('Redrive dead letters', redrive, 'main'),
    may(queue, 'reset') && button('Reset', reset),
    may(queue, 'delete') && button('Delete', remove),
  ].filter(Boolean);
}
