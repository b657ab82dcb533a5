/** The pages for consumer groups: lag, offset resets, and deletion of groups and offsets. */
import { timeChart } from './chart.js';
import { trafficLines, perSecond } from './activity.js';
import { choice, confirmByName, dialog, field, optionalNumber } from './dialog.js';
import { badge, button, cards, count, duration, element, filtered, heading, link, notice, table } from './elements.js';
import { fetchJson, change, may } from './gateway.js';
import { TIME_EXAMPLES, typedTime, zone } from './time-zone.js';

const REFRESH_MS = 3_000;
/** The maximum number of groups whose lag is fetched in one request. */
const MAX_GROUPS_PER_LAG_REQUEST = 200;

export async function groupsPage(_, { signal }) {
  const groups = await fetchJson('groups', {}, signal);
  const columns = [
    ['Group', ({ groupId }) => link(groupId, 'group', groupId), undefined, ({ groupId }) => groupId],
    ['State', ({ state }) => groupState(state), undefined, ({ state }) => state],
    ['Members', ({ members }) => count(members), 'number', ({ members }) => members],
    ['Lag (records)', ({ lag }) => (lag === undefined ? '…' : count(lag)), 'number', ({ lag }) => lag],
    ['', ({ verdict }) => verdict && element('span', { class: verdict.kind }, verdict.text)],
    ['Coordinator', ({ coordinatorId }) => String(coordinatorId), 'number wide'],
    ['Assigned by', ({ protocolType }) => (protocolType ? `members (${protocolType})` : 'coordinator'), 'wide'],
  ];
  const container = element('div');
  const fill = () =>
    container.replaceChildren(
      ...filtered(
        groups,
        ({ groupId }) => groupId,
        (rows) =>
          table(
            columns,
            rows,
            groups.length === 0 ? 'There are no consumer groups yet.' : 'No group matches the filter.',
          ),
      ),
    );
  fill();
  const fillLags = async () => {
    const names = groups.slice(0, MAX_GROUPS_PER_LAG_REQUEST).map(({ groupId }) => groupId);
    const lags = await fetchLags(names, signal);
    for (const group of groups.filter(({ groupId }) => Object.hasOwn(lags, groupId))) {
      const lag = lags[group.groupId];
      // The verdict comes from an older sample, and must not contradict the current lag.
      if ((lag === 0) !== (group.lag === 0))
        group.verdict = lag === 0 ? { kind: 'good', text: 'up to date' } : undefined;
      group.lag = lag;
    }
    fill();
  };
  fillLags().catch((error) => signal.aborted || container.prepend(notice('warn', error.message)));
  return [heading('Consumer groups'), container];
}

const groupState = (state) => badge(state === 'Stable' ? 'good' : state === 'Empty' ? 'info' : 'warn', state);

/** Refreshes periodically, and charts the lag over time. */
/** By default, nginx limits a request line to 8 KiB. */
const MAX_QUERY_LENGTH = 6_000;

async function fetchLags(names, signal) {
  if (names.length === 0) return {};
  const query = { groups: JSON.stringify(names) };
  if (names.length === 1 || String(new URLSearchParams(query)).length <= MAX_QUERY_LENGTH)
    return fetchJson('lags', query, signal);
  const half = Math.ceil(names.length / 2);
  return { ...(await fetchLags(names.slice(0, half), signal)), ...(await fetchLags(names.slice(half), signal)) };
}

export async function groupPage([groupId], { signal, reload }) {
  const container = element('div');
  const explanation = element('div', { class: 'why' });
  const lagChart = timeChart('Lag (records)', count);
  const rateChart = timeChart('Records', perSecond);
  const charts = element('div', { class: 'tiles charts' }, lagChart.element, rateChart.element);
  const draw = ({ now, history }) => {
    charts.hidden = !('value' in history);
    if (charts.hidden) return;
    const { lags, written, read, startMs, ...more } = history.value;
    // Brokers sample groups at the start of each interval.
    const range = { ...more, startMs: startMs - more.intervalMs };
    lagChart.draw({ ...range, now, lines: [{ name: 'lag', kind: 'out', values: lags }] });
    rateChart.draw({ ...range, now, lines: trafficLines(written, read) });
  };
  const refresh = async () => {
    const group = await fetchJson('group', { group: groupId }, signal);
    draw(group);
    explanation.replaceChildren(...group.why.map(({ kind, text }) => notice(kind, text)));
    container.replaceChildren(...groupParts(group, reload));
    return group;
  };
  const loaded = await refresh();
  const refreshGroup = async () => {
    if (signal.aborted) return;
    // Do not replace content that is selected or focused.
    const isBusy = document.hidden || document.querySelector('dialog[open]') || !getSelection().isCollapsed;
    if (!isBusy)
      await refresh().catch((error) => signal.aborted || container.replaceChildren(notice('bad', error.message)));
    setTimeout(refreshGroup, REFRESH_MS);
  };
  setTimeout(refreshGroup, REFRESH_MS);
  const deleteGroup = async () => {
    const changed = await confirmByName({
      ...{ title: 'Delete group', name: groupId, action: 'Delete group' },
      text: 'Deletes the group and its committed offsets. Consumers that rejoin start at the position set by auto.offset.reset.',
      send: () => change('delete-group', { group: groupId }),
    });
    if (changed !== undefined) location.hash = '#/groups';
  };
  const actions = [
    may(loaded, 'reset') && button('Reset offsets', async () => (await resetDialog(groupId)) && void reload()),
    may(loaded, 'delete') && button('Delete group', deleteGroup),
  ];
  return [heading(groupId, { within: link('Consumer groups', 'groups'), actions }), explanation, charts, container];
}

function groupParts({ groupId, state, assignor, members, partitions, lag, coordinatorId }, reload) {
  const oldest = Math.max(-1, ...partitions.map(({ lagMs }) => lagMs ?? -1));
  const topics = [...new Set(partitions.filter((item) => may(item, 'delete-offsets')).map(({ topic }) => topic))];
  const deleteOffsets = async (topic) => {
    const topicPartitions = partitions
      .filter((partition) => partition.topic === topic)
      .map(({ partition }) => ({ topic, partition }));
    const changed = await confirmByName({
      ...{ title: 'Delete offsets', name: topic, action: 'Delete offsets' },
      text: `Deletes the offsets that group ${groupId} has committed for topic ${topic}.`,
      send: () => change('delete-offsets', { group: groupId, partitions: topicPartitions }),
    });
    if (changed !== undefined) void reload();
  };
  return [
    cards(
      ['State', groupState(state)],
      ['Members', count(members.length)],
      ['Lag (records)', count(lag), lag > 0 ? 'warn' : undefined],
      ['Lag (time)', duration(oldest) || '?'],
      ['Coordinator', `broker ${coordinatorId}`],
      assignor && ['Assignor', assignor],
    ),
    element('h2', {}, 'Partitions'),
    table(
      [
        ['Topic', ({ topic }) => link(topic, 'topic', topic), undefined, ({ topic }) => topic],
        ['Partition', ({ partition }) => String(partition), 'number'],
        [
          'Committed',
          ({ committedOffset }) => (committedOffset === undefined ? 'none' : count(committedOffset)),
          'number wide',
        ],
        ['End offset', ({ logEndOffset }) => count(logEndOffset), 'number wide'],
        ['Lag (records)', (item) => count(item.lag), 'number', (item) => item.lag],
        ['Lag (time)', ({ lagMs }) => duration(lagMs), 'number', ({ lagMs }) => lagMs],
        ['Member', ({ clientId, memberId, error }) => error ?? (clientId || memberId), 'wide'],
      ],
      partitions,
      'The group has no committed offsets.',
    ),
    topics.length > 0 &&
      element(
        'p',
        { class: 'soft' },
        'Delete offsets for: ',
        topics.map((topic) => button(topic, () => void deleteOffsets(topic), 'small')),
      ),
    element('h2', {}, 'Members'),
    table(
      [
        ['Client', ({ clientId }) => clientId],
        ['Host', ({ clientHost }) => clientHost],
        ['Member', ({ memberId, instanceId }) => instanceId || memberId, 'data wide'],
        [
          'Partitions',
          ({ assignment }) => assignment.map(({ topic, partition }) => `${topic}-${partition}`).join(', '),
          'data',
        ],
      ],
      members,
      'The group has no active members.',
    ),
  ].filter(Boolean);
}

const TARGETS = [
  ['earliest', 'earliest: the oldest record'],
  ['latest', 'latest: only new records'],
  ['time', 'time: the first record at or after a time'],
  ['offset', 'offset: a specific offset'],
  ['shift', 'shift: by a number of records (negative to go back)'],
];

/** Previews the new offsets before applying them. */
async function resetDialog(group) {
  const input = await dialog({
    title: 'Reset offsets',
    text: 'Stop all members first, or their commits would overwrite the new offsets.',
    fields: [
      field('Topic', 'topic', { placeholder: 'all topics with committed offsets' }),
      field('Partition', 'partition', { type: 'number', min: 0, placeholder: 'all' }),
      choice('Reset to', 'to', TARGETS),
      field(`Time (${zone()})`, 'time', { placeholder: TIME_EXAMPLES }),
      field('Offset or number of records', 'number', { type: 'number' }),
    ],
    action: 'Preview',
    send: async ({ topic, partition, to, time, number }) => {
      const resetRequest = {
        ...{ group, partition: optionalNumber(partition), target: targetOf(to, time, number) },
        ...(topic !== '' && { topic }),
      };
      return { resetRequest, ...(await change('reset-offsets', { ...resetRequest, execute: false })) };
    },
  });
  if (input === undefined) return false;
  const columns = [
    ['Partition', ({ topic, partition }) => `${topic}-${partition}`],
    ['Current offset', ({ committed }) => (committed === undefined ? 'none' : count(committed)), 'number'],
    ['New offset', ({ offset }) => count(offset), 'number'],
  ];
  const done = await dialog({
    title: `Reset offsets of ${group}`,
    fields: [
      table(columns, input.offsets),
      field(`Type ${group} to confirm`, 'typed', { required: true, autocomplete: 'off' }),
    ],
    action: 'Reset offsets',
    isDangerous: true,
    send: ({ typed }) => {
      if (typed !== group) throw new Error('The name does not match.');
      return change('reset-offsets', { ...input.resetRequest, execute: true });
    },
  });
  return done !== undefined;
}

function targetOf(to, time, number) {
  if (to === 'time') {
    if (time === '') throw new Error('Enter a time.');
    return { to, timestamp: typedTime(time) };
  }
  if (to !== 'offset' && to !== 'shift') return { to };
  if (number === '') throw new Error('Enter an offset or a number of records.');
  return to === 'offset' ? { to, offset: Number(number) } : { to, by: Number(number) };
}
