/**
 * Makes the elements of the page.
 *
 * Invariant: what comes from the cluster becomes a text node or an attribute that runs nothing. Nothing here or in other
 * files of the console reads text as HTML; the page's Content-Security-Policy (Trusted Types) refuses it, too.
 */
import { time } from './times.js';

/** An attribute that is a function listens to the event of its name. Children that are undefined, null or false are left out. */
export function element(name, attributes = {}, ...children) {
  return filled(document.createElement(name), attributes, children);
}

export function svg(name, attributes = {}, ...children) {
  return filled(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);
}

function filled(made, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === 'function') made.addEventListener(key, value);
    else if (value !== undefined && value !== false) made.setAttribute(key, value === true ? '' : String(value));
  }
  made.append(...children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false));
  return made;
}

/** A link to a page of the console: `link('ann’s', 'topic', 'a/b')`. */
export function link(text, ...parts) {
  return element('a', { href: `#/${parts.map(encodeURIComponent).join('/')}` }, text);
}

export function button(text, click, kind) {
  return element('button', { type: 'button', class: kind, click }, text);
}

/** The title of a page, where it belongs, and what can be done there. */
export function heading(title, { within, actions = [] } = {}) {
  return element(
    'div',
    { class: 'heading' },
    element('div', {}, within && element('p', { class: 'within' }, within), element('h1', { tabindex: -1 }, title)),
    actions.length > 0 && element('div', { class: 'actions' }, actions),
  );
}

export function notice(kind, ...text) {
  return element('p', { class: `notice ${kind}`, role: kind === 'bad' ? 'alert' : undefined }, text);
}

export function badge(kind, text) {
  return element('span', { class: `badge ${kind}` }, text);
}

export function cards(...all) {
  return element(
    'dl',
    { class: 'cards' },
    all
      .filter(Boolean)
      .map(([title, value, kind]) =>
        element('div', {}, element('dt', {}, title), element('dd', { class: kind }, value)),
      ),
  );
}

const ROWS = 200;

/**
 * Columns are `[title, cell of a row, kind, value to sort by]`; kinds are `number` and `data`. Long tables show their
 * first rows, and the rest when asked to. `onSort` receives the rows in their new order.
 */
export function table(columns, rows, empty = 'Nothing to show.', onSort = () => {}) {
  if (rows.length === 0) return element('p', { class: 'empty' }, empty);
  const body = element('tbody');
  const place = element('div', { class: 'panel' });
  let [sorted, shown] = [rows, ROWS];
  const fill = () => {
    body.replaceChildren(
      ...sorted.slice(0, shown).map((row) =>
        element(
          'tr',
          {},
          columns.map(([, cell, kind]) => element('td', { class: kind }, cell(row) ?? '')),
        ),
      ),
    );
    rest.hidden = shown >= rows.length;
  };
  const rest = button(`Show all ${count(rows.length)}`, () => {
    shown = rows.length;
    fill();
  });
  const heads = columns.map(([title, , kind, valueOf]) => {
    const head = element('th', { class: kind, scope: 'col' });
    if (valueOf === undefined) {
      head.append(title);
      return head;
    }
    const sort = () => {
      const isUp = head.getAttribute('aria-sort') !== 'ascending';
      for (const other of heads) other.removeAttribute('aria-sort');
      head.setAttribute('aria-sort', isUp ? 'ascending' : 'descending');
      sorted = [...rows].sort((one, other) => compare(valueOf(one), valueOf(other)) * (isUp ? 1 : -1));
      onSort(sorted);
      fill();
    };
    head.append(button(title, sort, 'sort'));
    return head;
  });
  fill();
  place.append(
    element(
      'div',
      { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Table' },
      element('table', {}, element('thead', {}, element('tr', {}, heads)), body),
    ),
    rest,
  );
  return place;
}

function compare(one, other) {
  const [isUnknown, isOtherUnknown] = [one, other].map(
    (value) => value === undefined || value === null || Number.isNaN(value),
  );
  if (isUnknown || isOtherUnknown) return isOtherUnknown - isUnknown;
  if (typeof one === 'string') return one.localeCompare(other, 'en', { numeric: true });
  return one < other ? -1 : Number(one > other);
}

/** What stands for a part of an answer: the part, or why the gateway does not give it. */
export function partOr(part, show) {
  return 'value' in part ? show(part.value) : notice('warn', part.message);
}

export function count(number) {
  return number === undefined || number === null || number < 0 ? '?' : number.toLocaleString('en');
}

/** `many(2, 'record')` is `2 records`. */
export function many(number, noun) {
  return `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
}

export function bytes(number) {
  if (number === undefined || number < 0) return '?';
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, number)) / 10));
  return `${(number / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export function duration(ms) {
  if (ms === undefined || ms === null || ms < 0) return '';
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** A button that opens a list below it; Escape and a click elsewhere close it. `fill` makes the list when it opens. */
export function menu(title, fill) {
  const list = element('div', { class: 'choices' });
  const whole = element('details', { class: 'menu' }, element('summary', {}, title), list);
  const close = (event) => {
    if (!whole.contains(event.target)) whole.open = false;
  };
  whole.addEventListener('toggle', () => {
    if (whole.open) list.replaceChildren(...fill().flat().filter(Boolean));
    document[whole.open ? 'addEventListener' : 'removeEventListener']('pointerdown', close);
  });
  whole.addEventListener('keydown', (event) => {
    if (event.key !== 'Escape') return;
    whole.open = false;
    whole.querySelector('summary').focus();
  });
  return whole;
}

/** A time whose date is left out on a phone. */
export function timeCell(ms) {
  const [date, rest] = time(ms).split(' ');
  return rest === undefined ? date : [element('span', { class: 'wide' }, `${date} `), rest];
}

/** Rows with a field above them for a part of their names, which is kept in view while `show` fills the rest. */
export function filtered(rows, nameOf, show, ...more) {
  const place = element('div');
  const filter = element('input', { type: 'search', placeholder: 'Filter by name', 'aria-label': 'Filter by name' });
  const fill = () => {
    const part = filter.value.toLowerCase();
    place.replaceChildren(show(rows.filter((row) => nameOf(row).toLowerCase().includes(part))));
  };
  const form = element('form', { class: 'filter', submit: (event) => event.preventDefault() }, filter, more);
  form.addEventListener('input', fill);
  fill();
  return [form, place];
}
