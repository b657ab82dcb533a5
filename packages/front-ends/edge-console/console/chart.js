/**
 * Lines over time. A chart stays in the page and is drawn again with newer values. A pointer, or the arrow keys, read
 * values off it. Values are null where nothing was measured.
 */
import { element, svg } from './elements.js';
import { isLocalTime, time, zone } from './times.js';

const HEIGHT = 150;
const TOP = 8;
const AXIS = 20;
const MINUTE = 60_000;
const STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440].map((minutes) => minutes * MINUTE);

export const clock = (at, withSeconds = false) => time(at).slice(11, withSeconds ? 19 : 16);

/**
 * `say(value)` gives a value with its unit. Each line is `{ name, kind, values }`; kinds are `in` and `out`, which colour it.
 * `draw({ startMs, intervalMs, sinceMs, now, lines })` shows them; values before `sinceMs` are not there.
 */
export function timeChart(title, say) {
  const legend = element('div', { class: 'legend' });
  const tip = element('div', { class: 'tip', hidden: true, 'aria-live': 'polite' });
  const canvas = svg('svg', { height: HEIGHT, tabindex: 0, role: 'img' });
  const place = element('div', { class: 'plot' }, canvas, tip);
  const whole = element(
    'figure',
    { class: 'chart' },
    element('figcaption', {}, element('h2', {}, title), legend),
    place,
  );
  const cursor = svg('g', { class: 'cursor' });
  let data;
  let pointed;

  const widthOf = () => Math.max(120, place.clientWidth || 480);
  const xOf = (at, width) => ((at - data.sinceMs) / Math.max(1, data.now - data.sinceMs)) * width;
  const timeOf = (index) => Math.min(data.now, data.startMs + (index + 1) * data.intervalMs);
  let yOf = () => 0;

  function paint() {
    if (data === undefined) return;
    const width = widthOf();
    const values = data.lines.flatMap((line) => line.values.filter((value) => value !== null));
    const ticks = valueTicks(Math.max(0, ...values), say.base);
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
      ...ticks.slice(1).map((tick) => svg('text', { x: 2, y: yOf(tick) + 11 }, say(tick))),
      ...timeTicks(data.sinceMs, data.now, width).map((at) =>
        svg('text', { x: xOf(at, width), y: HEIGHT - 5, 'text-anchor': 'middle' }, clock(at)),
      ),
      // Beside the last time, where there is room.
      svg('text', { x: width, y: HEIGHT - 5, 'text-anchor': 'end' }, isFree(width) && zone()),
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
    point(pointed);
  }

  const isFree = (width) => timeTicks(data.sinceMs, data.now, width).every((at) => xOf(at, width) < width - 50);

  const newest = ({ values }) => {
    const last = values.findLast((value) => value !== null);
    return last === undefined ? '–' : say(last);
  };

  function paths({ kind, values }, width, isFilled) {
    const parts = [];
    let points = [];
    const end = () => {
      if (points.length > 0) parts.push(points);
      points = [];
    };
    values.forEach((value, index) => {
      // A line goes on over a single gap.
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

  /** Shows the values of an interval; undefined: none. */
  function point(index) {
    const count = Math.max(0, ...(data?.lines.map((line) => line.values.length) ?? []));
    pointed = index === undefined || count === 0 ? undefined : Math.min(count - 1, Math.max(0, index));
    cursor.replaceChildren();
    tip.hidden = pointed === undefined;
    if (pointed === undefined) return;
    const width = widthOf();
    const x = xOf(timeOf(pointed), width);
    const known = data.lines.filter((line) => (line.values[pointed] ?? null) !== null);
    cursor.append(
      svg('line', { x1: x, x2: x, y1: TOP, y2: HEIGHT - AXIS }),
      ...known.map((line) =>
        svg('circle', { class: `dot-${line.kind}`, cx: x, cy: yOf(line.values[pointed]), r: 3.5 }),
      ),
    );
    tip.replaceChildren(
      element(
        'span',
        { class: 'soft' },
        `${clock(timeOf(pointed), data.intervalMs < MINUTE)} ${zone()}${hereOf(timeOf(pointed))}`,
      ),
      ...known.map((line) =>
        element(
          'span',
          { class: `line-${line.kind}` },
          element('span', { class: 'name' }, line.name),
          element('b', {}, say(line.values[pointed])),
        ),
      ),
    );
    // A style set by a script is no inline style: the policy allows it.
    tip.style.left = `${Math.min(Math.max(0, x + 10), Math.max(0, width - tip.offsetWidth))}px`;
    if (x + 10 + tip.offsetWidth > width) tip.style.left = `${Math.max(0, x - tip.offsetWidth - 10)}px`;
  }

  const follow = (event) => {
    if (data === undefined) return;
    const { left, width } = canvas.getBoundingClientRect();
    const at = data.sinceMs + ((event.clientX - left) / width) * (data.now - data.sinceMs);
    point(Math.round((at - data.startMs) / data.intervalMs) - 1);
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
    point((pointed ?? 1e9) + steps);
  });
  new ResizeObserver(paint).observe(place);
  return {
    element: whole,
    draw(given) {
      data = given;
      paint();
    },
  };
}

const fill = (place, ...children) => place.replaceChildren(...children.filter((child) => child !== false));

/** The same time as the visitor's clock shows it, where that is another. */
function hereOf(at) {
  const here = new Date(at);
  if (isLocalTime() || here.getTimezoneOffset() === 0) return '';
  return `, ${here.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' })} local time`;
}

/** A small line without axes, beside a name. */
export function sparkline(values, kind = 'in') {
  const [width, height] = [96, 24];
  const known = values.filter((value) => value !== null);
  const most = Math.max(...known, 0) || 1;
  const step = width / Math.max(1, values.length - 1);
  const points = values.flatMap((value, index) =>
    value === null ? [] : [`${(index * step).toFixed(1)},${(height - 2 - (value / most) * (height - 4)).toFixed(1)}`],
  );
  return svg(
    'svg',
    { class: 'spark', viewBox: `0 0 ${width} ${height}`, width, height, 'aria-hidden': 'true' },
    points.length > 1 && svg('polyline', { class: `line-${kind}`, points: points.join(' ') }),
  );
}

/** From 0 to a round number at or above the highest value. Bytes are round in powers of 1024. */
function valueTicks(most, base = 10) {
  if (most <= 0) return [0, 1];
  const unit = base === 1024 ? 1024 ** Math.floor(Math.log2(most) / 10) : 1;
  const power = 10 ** Math.floor(Math.log10(most / unit)) * unit;
  const step = power * [0.5, 1, 2, 5].find((one) => Math.ceil(most / (one * power)) <= 3);
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, index) => index * step);
}

/** Round times, not too near to each other or to the edges. */
function timeTicks(from, to, width) {
  const room = Math.max(2, Math.floor(width / 80));
  const step = STEPS.find((one) => (to - from) / one <= room) ?? STEPS.at(-1);
  const ticks = [];
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) {
    const x = ((at - from) / (to - from)) * width;
    if (x > 16 && x < width - 16) ticks.push(at);
  }
  return ticks;
}
