/** The pages for queues (share groups): depth, charts, consumers and push delivery. */
import { MIN_RANGE_MS, perSecond, rate, REFRESH_MS } from './activity.js';
import { timeChart } from './chart.js';
import { deadLetterSection, redriveDialog } from './dead-letters.js';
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
import { controlButtons, controlNotices } from './queue-controls.js';
import { pushBadge, queueBadges, upTo } from './queue-status.js';
import { refreshPeriodically } from './refresh.js';

export async function queuesPage(_, { signal }) {
  const queues = (await fetchJson('queues', {}, signal)).filter(({ isRedriveProgress }) => !isRedriveProgress);
  const columns = [
    [
      'Share group',
      (queue) => [
        link(queue.groupId, 'queue', queue.groupId),
        ' ',
        element('span', { class: 'badges' }, queueBadges(queue)),
      ],
      undefined,
      ({ groupId }) => groupId,
    ],
    ['Consumers', ({ consumers }) => count(consumers), 'number wide', ({ consumers }) => consumers],
    ['Queue depth', ({ depth }) => count(depth), 'number', ({ depth }) => depth],
    ['In flight', ({ inFlight }) => count(inFlight), 'number wide', ({ inFlight }) => inFlight],
    [
      'Dead letters',
      (queue) =>
        queue.deadLetterTopic &&
        element('span', { class: queue.deadLetters > 0 && 'warn' }, upTo(queue), count(queue.deadLetters)),
      'number',
      ({ deadLetters }) => deadLetters,
    ],
    [
      'Dead letter topic',
      ({ deadLetterTopic }) => deadLetterTopic && link(deadLetterTopic, 'topic', deadLetterTopic),
      'wide',
    ],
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
  const ageMs = queue.oldestAgeMs ?? (Number.isFinite(oldest) ? Date.now() - oldest : 0);
  /** Shows the page again, with the outcome of a change below the heading. */
  const report = async (...outcome) => {
    const { hash } = location;
    await reload();
    if (location.hash !== hash) return;
    const message = element('div', { class: 'outcome', role: 'status', tabindex: -1 }, outcome);
    document.querySelector('.heading')?.after(message);
    message.focus();
  };
  const [charts, section] = await Promise.all([
    queueCharts(groupId, signal),
    deadLetterTopic === '' ? {} : deadLetterSection(queue, signal, report),
  ]);
  const letters = section.total ?? deadLetters?.value;
  return [
    heading(groupId, { within: link('Queues', 'queues'), actions: queueActions(queue, letters, report) }),
    queue.unsupported &&
      notice('info', `Pausing, rate limits, filters and selecting dead letters are unavailable. ${queue.unsupported}.`),
    queue.subscription?.problem &&
      notice(queue.subscription.state === 'STANDBY' ? 'info' : 'bad', queue.subscription.problem),
    controlNotices(queue),
    cards(
      ['Queue depth', count(sum('depth'))],
      ['In flight', count(sum('inFlight'))],
      ['Waiting', count(sum('waiting'))],
      ['Age of oldest record', ageMs === 0 ? 'none' : duration(ageMs) || '?'],
      ['Consumers', count(members.length)],
      letters !== undefined && ['Dead letters', count(letters), letters > 0 ? 'warn' : undefined],
    ),
    charts,
    queue.subscription && pushSection(queue.subscription),
    queue.service && serviceSection(queue.service),
    element('h2', {}, 'Dead letters'),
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
    section.parts,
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

async function queueCharts(groupId, signal) {
  const age = (seconds) => (seconds < 10 ? `${rate(seconds)} s` : duration(seconds * 1_000));
  const charts = [
    timeChart('Queue depth', rate),
    timeChart('Age of oldest record', age),
    timeChart('Throughput', perSecond),
    timeChart('Dead letters', rate),
  ];
  const figures = charts.map((chart) => chart.element);
  const container = element('div', { class: 'tiles charts pairs' }, figures);
  await refreshPeriodically(REFRESH_MS, signal, async () => {
    const { now, history } = await fetchJson('queue-history', { group: groupId }, signal);
    if (!('value' in history)) {
      container.replaceChildren(notice('info', `Charts are unavailable: ${history.message}`));
      return;
    }
    if (!container.contains(figures[0])) container.replaceChildren(...figures);
    const { startMs, intervalMs, ...series } = history.value;
    const firstMs =
      startMs +
      Math.max(
        0,
        series.depth.findIndex((value) => value !== null),
      ) *
        intervalMs;
    const draw = (chart, ...lines) =>
      chart.draw({
        ...{ startMs, intervalMs, now, sinceMs: Math.min(firstMs, now - MIN_RANGE_MS) },
        lines: lines.map(([name, kind, values]) => ({ name, kind, values })),
      });
    const [depth, oldest, throughput, dead] = charts;
    draw(depth, ['records', 'out', series.depth]);
    draw(oldest, ['age', 'out', series.ageMs.map((ms) => (ms === null ? null : ms / 1_000))]);
    draw(
      throughput,
      ['accepted', 'in', series.accepted],
      ['released', 'out', series.released],
      ['abandoned', 'bad', series.abandoned],
    );
    draw(dead, ['open', 'bad', series.deadLetters]);
  });
  return container;
}

function pushSection(subscription) {
  const columns = [
    ['Target', ({ target }) => target.url, 'data'],
    ['State', ({ state }) => pushBadge(state)],
    ['Timeout', ({ target }) => `${count(target.timeoutMs)} ms`, 'number wide'],
    ['Maximum concurrency', ({ target }) => count(target.maxConcurrency), 'number wide'],
    ['Owner', ({ owner }) => owner, 'wide'],
  ];
  return [element('h2', {}, 'Push subscription'), table(columns, [subscription])];
}

function serviceSection({ name, methods }) {
  const columns = [
    ['Method', (method) => method.name],
    ['Request', ({ requestType }) => requestType, 'data wide'],
    [
      'Response',
      ({ streaming, oneWay, responseType }) =>
        streaming ? 'not served (streaming)' : oneWay ? 'none (one-way)' : responseType,
      'data',
    ],
    ['Key field', ({ keyField }) => keyField || element('span', { class: 'soft' }, 'none'), 'data line'],
  ];
  return [element('h2', { class: 'breaks' }, `Registered service ${name}`), table(columns, methods)];
}

function queueActions(queue, letters, report) {
  const { groupId, deadLetterTopic } = queue;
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
    if (done !== undefined) void report();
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
    deadLetterTopic !== '' &&
      letters !== 0 &&
      may(queue, 'redrive') &&
      button('Redrive dead letters', () => redriveDialog(queue, 'all', report), 'main'),
    ...controlButtons(queue, report),
    may(queue, 'reset') && button('Reset', reset),
    may(queue, 'delete') && button('Delete', remove),
  ].filter(Boolean);
}
