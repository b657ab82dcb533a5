/** What goes on: traffic, disks, the busiest topics, the groups that are furthest behind, and what has changed lately. */
import { sparkline, timeChart } from './chart.js';
import { button, bytes, count, duration, element, link, many, notice, partOr } from './elements.js';
import { ask } from './gateway.js';
import { keepFresh } from './live.js';
import { time, zone } from './times.js';

const REFRESH_MS = 10_000;
const SHORTEST_MS = 2 * 60_000;
const RANGES = [
  [15, '15 min'],
  [60, '1 hour'],
  [360, '6 hours'],
];
/** Kept while the tab shows the console. */
let minutes = 60;

export const perSecond = (value) => `${rate(value)}/s`;
export const bytesPerSecond = Object.assign((value) => `${bytes(value)}/s`, { base: 1024 });

/** Below ten the first decimal tells something. */
export function rate(value) {
  if (value === 0) return '0';
  if (value < 0.1) return '<0.1';
  return value < 10 ? value.toFixed(1).replace(/\.0$/, '') : count(Math.round(value));
}

/** The switch for how much is shown, and the parts that it is about. */
export async function activity(signal) {
  const charts = trafficCharts();
  const lists = element('div', { class: 'tiles lists' });
  const refresh = async () => {
    const all = await ask('activity', { minutes }, signal);
    charts.draw(all);
    // What somebody is about to click stays where it is.
    if (!lists.matches(':focus-within')) lists.replaceChildren(...listsOf(all));
  };
  const switches = RANGES.map(([value, text]) => {
    const made = button(text, () => {
      minutes = value;
      mark();
      void refresh().catch(() => {});
    });
    return [value, made];
  });
  const mark = () => {
    for (const [value, made] of switches) made.setAttribute('aria-pressed', String(value === minutes));
  };
  mark();
  await keepFresh(REFRESH_MS, signal, refresh);
  const range = element(
    'div',
    { class: 'switch', role: 'group', 'aria-label': 'Time range' },
    switches.map(([, made]) => made),
  );
  return { range, parts: [charts.element, lists] };
}

/** Records and bytes, written and read; in their place why the gateway does not give them. */
export function trafficCharts() {
  const records = timeChart('Records', perSecond);
  const volume = timeChart('Bytes', bytesPerSecond);
  const place = element('div', { class: 'tiles charts' }, records.element, volume.element);
  return {
    element: place,
    draw({ now, traffic, sinceMs = 0 }) {
      if (!('value' in traffic)) {
        place.replaceChildren(notice('info', `Charts are unavailable: ${traffic.message}`));
        return;
      }
      const { startMs, intervalMs, recordsIn, recordsOut, bytesIn, bytesOut } = traffic.value;
      // What is not known yet takes no room.
      const range = { startMs, intervalMs, now, sinceMs: Math.max(sinceMs, Math.min(startMs, now - SHORTEST_MS)) };
      records.draw({ ...range, lines: inAndOut(recordsIn, recordsOut) });
      volume.draw({ ...range, lines: inAndOut(bytesIn, bytesOut) });
    },
  };
}

export const inAndOut = (written, read) => [
  { name: 'produced', kind: 'in', values: written },
  { name: 'consumed', kind: 'out', values: read },
];

function tile(title, ...content) {
  return element('section', { class: 'tile' }, element('h2', {}, title), content);
}

/** Why the caller may not see some of them stands where the charts would be. */
const listsOf = ({ now, traffic, disks, topics, groups, changes }) =>
  [
    ['Highest consumer lag', groups, slowest],
    ['Busiest topics', topics, busiest],
    ['Disks', disks, diskList],
    ['Recent changes', { value: changes }, (shown) => changeList(shown, now)],
  ]
    .filter(([, part]) => 'value' in part || part.message !== traffic.message)
    .map(([title, part, show]) => tile(title, partOr(part, show)));

const soft = (...text) => element('p', { class: 'soft' }, text);

function slowest({ shown, behind, all }) {
  if (all === 0) return soft('No consumer group has consumed any records yet.');
  if (shown.length === 0)
    return soft(all === 1 ? 'The consumer group is up to date.' : `All ${count(all)} consumer groups are up to date.`);
  const rows = shown.map(({ groupId, lag, lags, verdict }) =>
    element(
      'li',
      {},
      element('div', {}, link(groupId, 'group', groupId), element('span', { class: verdict.kind }, verdict.text)),
      sparkline(lags, 'out'),
      element('b', {}, count(lag)),
    ),
  );
  const more = behind - shown.length;
  return [
    element('ol', { class: 'rows' }, rows),
    more > 0 && soft(link(`${many(more, 'more group')} with lag`, 'groups')),
  ];
}

function busiest(topics) {
  if (topics.length === 0) return soft('No records were produced or consumed in the last few minutes.');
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
  if (known.length === 0) return soft('No disk usage has been reported yet.');
  return element(
    'ol',
    { class: 'rows disks' },
    known.map(({ brokerId, directory, usedBytes, totalBytes, growth, problem }) => {
      if (problem !== undefined) {
        const why = element('span', { class: 'warn', title: problem }, 'not responding');
        return element('li', {}, element('div', {}, element('span', {}, `Broker ${brokerId}`), why));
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
    return soft(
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
  const isGone = text === 'deleted';
  if (topics.length > 0) {
    const names = topics.flatMap((topic, index) => [index > 0 && ', ', isGone ? topic : link(topic, 'topic', topic)]);
    return [names, moreTopics > 0 && ` and ${count(moreTopics)} more`];
  }
  return broker === undefined ? 'All brokers:' : link(`Broker ${broker}`, 'broker', broker);
}
