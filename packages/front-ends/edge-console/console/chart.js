/**
 * A time series chart. It stays in the page and is redrawn with new values. The pointer or the arrow keys select a time
 * to inspect. A null value means that nothing was measured.
 */
import { element, svg } from './elements.js';
import { isLocalTime, time, zone } from './time-zone.js';

const HEIGHT = 150;
const TOP = 8;
const AXIS = 20;
const MINUTE = 60_000;
const STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440].map((minutes) => minutes * MINUTE);

export const clock = (at, withSeconds = false) => time(at).slice(11, withSeconds ? 19 : 16);

/**
 * `format(value)` formats a value with its unit. Each line is `{ name, kind, values }`; its kind (`in`, `out`, `bad`) is a colour.
 * `draw({ startMs, intervalMs, sinceMs, now, lines })` renders the lines, and omits values before `sinceMs`.
 */
export function timeChart(title, format) {
  const legend = element('div', { class: 'legend' });
  const tip = element('div', { class: 'tip', hidden: true, 'aria-live': 'polite' });
  const canvas = svg('svg', { height: HEIGHT, tabindex: 0, role: 'img' });
  const container = element('div', { class: 'plot' }, canvas, tip);
  const figure = element(
    'figure',
    { class: 'chart' },
    element('figcaption', {}, element('h2', {}, title), legend),
    container,
  );
  const cursor = svg('g', { class: 'cursor' });
  let data;
  let hoveredIndex;

  const widthOf = () => Math.max(120, container.clientWidth || 480);
  const xOf = (at, width) => ((at - data.sinceMs) / Math.max(1, data.now - data.sinceMs)) * width;
  const timeOf = (index) => Math.min(data.now, data.startMs + (index + 1) * data.intervalMs);
  let yOf = () => 0;

  function render() {
    if (data === undefined) return;
    const width = widthOf();
    const values = data.lines.flatMap((line) => line.values.filter((value) => value !== null));
    const ticks = valueTicks(Math.max(0, ...values), format.base);
    const top = ticks.at(-1);
    yOf = (value) => TOP + (HEIGHT - TOP - AXIS) * (1 - value / top);
    canvas.setAttribute('viewBox', `0 0 ${width} ${HEIGHT}`);
    canvas.setAttribute('width', width);
    canvas.setAttribute(
      'aria-label',
      `${title}. ${data.lines.map((line) => `${line.name}: ${newest(line)}`).join(', ')}`,
    );
    fill(
      canvas,
      ...ticks.map((tick) => svg('line', { class: 'grid', x1: 0, x2: width, y1: yOf(tick), y2: yOf(tick) })),
      ...data.lines.map((line, index) => paths(line, width, index === 0)).flat(),
      ...ticks.slice(1).map((tick) => svg('text', { x: 2, y: yOf(tick) + 11 }, format(tick))),
      ...timeTicks(data.sinceMs, data.now, width).map((at) =>
        svg('text', { x: xOf(at, width), y: HEIGHT - 5, 'text-anchor': 'middle' }, clock(at)),
      ),
      // Placed next to the last tick, if it fits.
      svg('text', { x: width, y: HEIGHT - 5, 'text-anchor': 'end' }, hasSpace(width) && zone()),
      values.length === 0 && svg('text', { x: width / 2, y: HEIGHT / 2, 'text-anchor': 'middle' }, 'No data yet'),
      cursor,
    );
    legend.replaceChildren(
      ...data.lines.map((line) =>
        element(
          'span',
          { class: `line-${line.kind}` },
          element('span', { class: 'name' }, line.name),
          element('b', {}, newest(line)),
        ),
      ),
    );
    point(hoveredIndex);
  }

  const hasSpace = (width) => timeTicks(data.sinceMs, data.now, width).every((at) => xOf(at, width) < width - 50);

  const newest = ({ values }) => {
    const last = values.findLast((value) => value !== null);
    return last === undefined ? '–' : format(last);
  };

  function paths({ kind, values }, width, isFilled) {
    const parts = [];
    let points = [];
    const end = () => {
      if (points.length > 0) parts.push(points);
      points = [];
    };
    values.forEach((value, index) => {
      // A line continues across a single missing value.
      if (value === null) return (values[index + 1] ?? null) === null ? end() : undefined;
      points.push([xOf(timeOf(index), width).toFixed(1), yOf(value).toFixed(1)]);
    });
    end();
    return parts.flatMap((part) => {
      const line = part.map((point) => point.join()).join(' ');
      const [[first], [last]] = [part[0], part.at(-1)];
      const [from, to] = part.length === 1 ? [`${Math.max(0, first - 8)},${part[0][1]} `, ''] : ['', ''];
      return [
        isFilled && svg('polygon', { class: `area-${kind}`, points: `${first},${yOf(0)} ${line} ${last},${yOf(0)}` }),
        svg('polyline', { class: `line-${kind}`, points: from + line + to }),
      ].filter(Boolean);
    });
  }

  /** Shows the tooltip for an interval, or hides it if the argument is undefined. */
  function point(index) {
    const count = Math.max(0, ...(data?.lines.map((line) => line.values.length) ?? []));
    hoveredIndex = index === undefined || count === 0 ? undefined : Math.min(count - 1, Math.max(0, index));
    cursor.replaceChildren();
    tip.hidden = hoveredIndex === undefined;
    if (hoveredIndex === undefined) return;
    const width = widthOf();
    const x = xOf(timeOf(hoveredIndex), width);
    const known = data.lines.filter((line) => (line.values[hoveredIndex] ?? null) !== null);
    cursor.append(
      svg('line', { x1: x, x2: x, y1: TOP, y2: HEIGHT - AXIS }),
      ...known.map((line) =>
        svg('circle', { class: `dot-${line.kind}`, cx: x, cy: yOf(line.values[hoveredIndex]), r: 3.5 }),
      ),
    );
    tip.replaceChildren(
      element(
        'span',
        { class: 'soft' },
        `${clock(timeOf(hoveredIndex), data.intervalMs < MINUTE)} ${zone()}${localTimeLabel(timeOf(hoveredIndex))}`,
      ),
      ...known.map((line) =>
        element(
          'span',
          { class: `line-${line.kind}` },
          element('span', { class: 'name' }, line.name),
          element('b', {}, format(line.values[hoveredIndex])),
        ),
      ),
    );
    // The Content-Security-Policy forbids inline styles, but allows styles set through the DOM.
    tip.style.left = `${Math.min(Math.max(0, x + 10), Math.max(0, width - tip.offsetWidth))}px`;
    if (x + 10 + tip.offsetWidth > width) tip.style.left = `${Math.max(0, x - tip.offsetWidth - 10)}px`;
  }

  const follow = (event) => {
    if (data === undefined) return;
    const { left, width } = canvas.getBoundingClientRect();
    const timeMs = data.sinceMs + ((event.clientX - left) / width) * (data.now - data.sinceMs);
    point(Math.round((timeMs - data.startMs) / data.intervalMs) - 1);
  };
  canvas.addEventListener('pointermove', follow);
  canvas.addEventListener('pointerdown', follow);
  canvas.addEventListener('pointerleave', () => point(undefined));
  canvas.addEventListener('blur', () => point(undefined));
  canvas.addEventListener('keydown', (event) => {
    const steps = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, Home: -Infinity, End: Infinity }[
      event.key
    ];
    if (steps === undefined) return;
    event.preventDefault();
    point((hoveredIndex ?? 1e9) + steps);
  });
  new ResizeObserver(render).observe(container);
  return {
    element: figure,
    draw(newData) {
      data = newData;
      render();
    },
  };
}

const fill = (container, ...children) => container.replaceChildren(...children.filter((child) => child !== false));

/** Formats the time in the browser's time zone, if that differs from the displayed zone. */
function localTimeLabel(at) {
  const localDate = new Date(at);
  if (isLocalTime() || localDate.getTimezoneOffset() === 0) return '';
  return `, ${localDate.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' })} local time`;
}

/** A small chart without axes, shown next to a name. */
export function sparkline(values, kind = 'in') {
  const [width, height] = [96, 24];
  const nonNullValues = values.filter((value) => value !== null);
  const max = Math.max(...nonNullValues, 0) || 1;
  const step = width / Math.max(1, values.length - 1);
  const points = values.flatMap((value, index) =>
    value === null ? [] : [`${(index * step).toFixed(1)},${(height - 2 - (value / max) * (height - 4)).toFixed(1)}`],
  );
  return svg(
    'svg',
    { class: 'spark', viewBox: `0 0 ${width} ${height}`, width, height, 'aria-hidden': 'true' },
    points.length > 1 && svg('polyline', { class: `line-${kind}`, points: points.join(' ') }),
  );
}

/** Ticks from 0 to a round number at or above the highest value. Byte ticks use powers of 1024. */
function valueTicks(max, base = 10) {
  if (max <= 0) return [0, 1];
  const unit = base === 1024 ? 1024 ** Math.floor(Math.log2(max) / 10) : 1;
  const power = 10 ** Math.floor(Math.log10(max / unit)) * unit;
  const step = power * [0.5, 1, 2, 5].find((item) => Math.ceil(max / (item * power)) <= 3);
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, index) => index * step);
}

/** Ticks at round times, spaced apart from each other and from the edges. */
function timeTicks(from, to, width) {
  const maxTicks = Math.max(2, Math.floor(width / 80));
  const step = STEPS.find((step) => (to - from) / step <= maxTicks) ?? STEPS.at(-1);
  const ticks = [];
  for (let position = Math.ceil(from / step) * step; position <= to; position += step) {
    const x = ((position - from) / (to - from)) * width;
    if (x > 16 && x < width - 16) ticks.push(position);
  }
  return ticks;
}
