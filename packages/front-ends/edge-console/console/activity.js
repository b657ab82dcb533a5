/** Cluster activity: traffic, disk usage, the busiest topics, the groups with the most lag, queues, and recent changes. */
import { sparkline, timeChart } from './chart.js';
import { button, bytes, count, duration, element, link, pluralize, notice, renderPart } from './elements.js';
import { fetchJson } from './gateway.js';
import { queueBadges, upTo } from './queue-status.js';
import { refreshPeriodically } from './refresh.js';
import { time, zone } from './time-zone.js';

export const REFRESH_MS = 10_000;
export const MIN_RANGE_MS = 2 * 60_000;
const RANGES = [
  [15, '15 min'],
  [60, '1 hour'],
  [360, '6 hours'],
];
/** Preserved across page changes within the tab. */
let minutes = 60;

export const perSecond = (value) => `${rate(value)}/s`;
export const bytesPerSecond = Object.assign((value) => `${bytes(value)}/s`, { base: 1024 });

/** Show one decimal for values below ten. */
export function rate(value) {
  if (value === 0) return '0';
  if (value < 0.1) return '<0.1';
  return value < 10 ? value.toFixed(1).replace(/\.0$/, '') : count(Math.round(value));
}

/** The time range selector, and the sections that it controls. */
export async function activity(signal) {
  const charts = trafficCharts();
  const lists = element('div', { class: 'tiles lists' });
  const refresh = async () => {
    const all = await fetchJson('activity', { minutes }, signal);
    charts.draw(all);
    // Do not replace an element that the user is about to click.
    if (!lists.matches(':focus-within')) lists.replaceChildren(...listsOf(all));
  };
  const switches = RANGES.map(([value, text]) => {
    const control = button(text, () => {
      minutes = value;
      mark();
      void refresh().catch(() => {});
    });
    return [value, control];
  });
  const mark = () => {
    for (const [value, control] of switches) control.setAttribute('aria-pressed', String(value === minutes));
  };
  mark();
  await refreshPeriodically(REFRESH_MS, signal, refresh);
  const range = element(
    'div',
    { class: 'switch', role: 'group', 'aria-label': 'Time range' },
    switches.map(([, control]) => control),
  );
  return { range, parts: [charts.element, lists] };
}

/** Charts of the records and bytes produced and consumed, or the gateway's error if they are unavailable. */
export function trafficCharts() {
  const records = timeChart('Records', perSecond);
  const volume = timeChart('Bytes', bytesPerSecond);
  const container = element('div', { class: 'tiles charts' }, records.element, volume.element);
  return {
    element: container,
    draw({ now, traffic, sinceMs = 0 }) {
      if (!('value' in traffic)) {
        container.replaceChildren(notice('info', `Charts are unavailable: ${traffic.message}`));
        return;
      }
      const { startMs, intervalMs, recordsIn, recordsOut, bytesIn, bytesOut } = traffic.value;
      // Hide sections that have no data yet.
      const range = { startMs, intervalMs, now, sinceMs: Math.max(sinceMs, Math.min(startMs, now - MIN_RANGE_MS)) };
      records.draw({ ...range, lines: trafficLines(recordsIn, recordsOut) });
      volume.draw({ ...range, lines: trafficLines(bytesIn, bytesOut) });
    },
  };
}

export const trafficLines = (written, read) => [
  { name: 'produced', kind: 'in', values: written },
  { name: 'consumed', kind: 'out', values: read },
];

function tile(title, ...content) {
  return element('section', { class: 'tile' }, element('h2', {}, title), content);
}

/** If the user is not authorized for some sections, the error is shown in place of the charts. */
const listsOf = ({ now, traffic, disks, topics, groups, queues, changes }) =>
  [
    ['Highest consumer lag', groups, slowest],
    queues.value?.all !== 0 && ['Queues', queues, queueList],
    ['Busiest topics', topics, busiest],
    ['Disks', disks, diskList],
    ['Recent changes', { value: changes }, (shown) => changeList(shown, now)],
  ]
    .filter(Boolean)
    .filter(([, part]) => 'value' in part || part.message !== traffic.message)
    .map(([title, part, show]) => tile(title, renderPart(part, show)));

const mutedText = (...text) => element('p', { class: 'soft' }, text);

function slowest({ shown, behind, all }) {
  if (all === 0) return mutedText('No consumer group has consumed any records yet.');
  if (shown.length === 0)
    return mutedText(
      all === 1 ? 'The consumer group is up to date.' : `All ${count(all)} consumer groups are up to date.`,
    );
  const rows = shown.map(({ groupId, lag, lags, verdict }) =>
    element(
      'li',
      {},
      element('div', {}, link(groupId, 'group', groupId), element('span', { class: verdict.kind }, verdict.text)),
      sparkline(lags, 'out'),
      element('b', {}, count(lag)),
    ),
  );
  const omittedCount = behind - shown.length;
  return [
    element('ol', { class: 'rows' }, rows),
    omittedCount > 0 && mutedText(link(`${pluralize(omittedCount, 'more group')} with lag`, 'groups')),
  ];
}

function queueList({ shown, all }) {
  const rows = shown.map((queue) =>
    element(
      'li',
      {},
      element(
        'div',
        {},
        link(queue.groupId, 'queue', queue.groupId),
        queue.deadLetters > 0
          ? element('span', { class: 'warn' }, upTo(queue), pluralize(queue.deadLetters, 'dead letter'))
          : element('span', { class: 'soft' }, pluralize(queue.consumers, 'consumer')),
      ),
      element('span', { class: 'badges' }, queueBadges(queue)),
      element('b', { title: 'Queue depth' }, count(queue.depth), element('small', { class: 'soft' }, ' queued')),
    ),
  );
  return [
    element('ol', { class: 'rows' }, rows),
    all > shown.length && mutedText(link(pluralize(all - shown.length, 'more queue'), 'queues')),
  ];
}

function busiest(topics) {
  if (topics.length === 0) return mutedText('No records were produced or consumed in the last few minutes.');
  return element(
    'ol',
    { class: 'rows' },
    topics.map(({ topic, records, bytes: written, recordsIn }) =>
      element(
        'li',
        {},
        element('div', {}, link(topic, 'topic', topic), element('span', { class: 'soft' }, bytesPerSecond(written))),
        sparkline(recordsIn),
        element('b', {}, perSecond(records)),
      ),
    ),
  );
}

function diskList(disks) {
  const known = disks.filter(({ totalBytes, problem }) => totalBytes !== undefined || problem !== undefined);
  if (known.length === 0) return mutedText('No disk usage has been reported yet.');
  return element(
    'ol',
    { class: 'rows disks' },
    known.map(({ brokerId, directory, usedBytes, totalBytes, growth, problem }) => {
      if (problem !== undefined) {
        const warning = element('span', { class: 'warn', title: problem }, 'not responding');
        return element('li', {}, element('div', {}, element('span', {}, `Broker ${brokerId}`), warning));
      }
      const share = usedBytes / totalBytes;
      const kind = share > 0.9 ? 'bad' : share > 0.8 ? 'warn' : 'good';
      const left = growth > 0 ? (totalBytes - usedBytes) / growth : Infinity;
      return element(
        'li',
        {},
        element(
          'div',
          {},
          element('span', { title: directory }, `Broker ${brokerId}`),
          element(
            'span',
            { class: left < 7 * 86_400 ? 'warn' : 'soft' },
            `${bytes(totalBytes - usedBytes)} free`,
            left < 90 * 86_400 && `, full in ${duration(left * 1_000)} at the current rate`,
          ),
        ),
        element('meter', {
          class: kind,
          min: 0,
          max: 1,
          value: share.toFixed(4),
          'aria-label': `Disk of broker ${brokerId}`,
        }),
        element('b', {}, `${Math.round(share * 100)} %`),
      );
    }),
  );
}

function changeList({ shown, sinceMs }, now) {
  if (shown.length === 0)
    return mutedText(
      `No changes since this gateway started${sinceMs === undefined ? '' : `, ${duration(now - sinceMs)} ago`}.`,
    );
  return element(
    'ol',
    { class: 'rows changes' },
    shown.map((change) =>
      element(
        'li',
        {},
        element(
          'time',
          { datetime: new Date(change.atMs).toISOString(), title: `${time(change.atMs)} ${zone()}` },
          `${duration(now - change.atMs)} ago`,
        ),
        element('div', {}, subjectOf(change), ' ', change.text),
      ),
    ),
  );
}

function subjectOf({ topics, moreTopics, broker, text }) {
  const isDeleted = text === 'deleted';
  if (topics.length > 0) {
    const names = topics.flatMap((topic, index) => [
      index > 0 && ', ',
      isDeleted ? topic : link(topic, 'topic', topic),
    ]);
    return [names, moreTopics > 0 && ` and ${count(moreTopics)} more`];
  }
  return broker === undefined ? 'All brokers:' : link(`Broker ${broker}`, 'broker', broker);
}
