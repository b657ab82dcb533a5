/**
 * Helpers that create DOM elements.
 *
 * Invariant: data from the cluster only becomes text nodes or non-executable attributes. No console code parses text as
 * HTML, and the page's Content-Security-Policy (Trusted Types) enforces this.
 */
import { time } from './time-zone.js';

/** A function attribute becomes a listener for the event of that name. Undefined, null and false children are skipped. */
export function element(name, attributes = {}, ...children) {
  return populateElement(document.createElement(name), attributes, children);
}

export function svg(name, attributes = {}, ...children) {
  return populateElement(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);
}

function populateElement(node, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === 'function') node.addEventListener(key, value);
    else if (value !== undefined && value !== false) node.setAttribute(key, value === true ? '' : String(value));
  }
  node.append(...children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false));
  return node;
}

/** A link to a page of the console: `link('ann’s', 'topic', 'a/b')`. */
export function link(text, ...parts) {
  return element('a', { href: `#/${parts.map(encodeURIComponent).join('/')}` }, text);
}

/** Plain text if the user may not open the page. */
export const linkIf = (isAllowed, text, ...parts) => (isAllowed ? link(text, ...parts) : text);

export function button(text, click, kind) {
  return element('button', { type: 'button', class: kind, click }, text);
}

/** A page heading, with its breadcrumb and action buttons. */
export function heading(title, { within, actions = [] } = {}) {
  return element(
    'div',
    { class: 'heading' },
    element('div', {}, within && element('p', { class: 'within' }, within), element('h1', { tabindex: -1 }, title)),
    actions.some(Boolean) && element('div', { class: 'actions' }, actions),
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
 * first rows, and the rest on request. `onSort` receives the rows in their new order.
 */
export function table(columns, rows, empty = 'Nothing to show.', onSort = () => {}) {
  if (rows.length === 0) return element('p', { class: 'empty' }, empty);
  const body = element('tbody');
  const container = element('div', { class: 'panel' });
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
      sorted = [...rows].sort((a, b) => compare(valueOf(a), valueOf(b)) * (isUp ? 1 : -1));
      onSort(sorted);
      fill();
    };
    head.append(button(title, sort, 'sort'));
    return head;
  });
  fill();
  container.append(
    element(
      'div',
      { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Table' },
      element('table', {}, element('thead', {}, element('tr', {}, heads)), body),
    ),
    rest,
  );
  return container;
}

function compare(a, b) {
  const [isUnknown, isOtherUnknown] = [a, b].map(
    (value) => value === undefined || value === null || Number.isNaN(value),
  );
  if (isUnknown || isOtherUnknown) return isOtherUnknown - isUnknown;
  if (typeof a === 'string') return a.localeCompare(b, 'en', { numeric: true });
  return a < b ? -1 : Number(a > b);
}

/** Renders one section of a response, or the error that the gateway returned for it. */
export function renderPart(part, show) {
  return 'value' in part ? show(part.value) : notice('warn', part.message);
}

export function count(number) {
  return number === undefined || number === null || number < 0 ? '?' : number.toLocaleString('en');
}

/** `pluralize(2, 'record')` is `2 records`. */
export function pluralize(number, noun) {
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

/** A dropdown button, closed by Escape or an outside click. `fill` builds the list when it opens. */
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

/** A timestamp whose date is hidden on phones. */
export function timeCell(ms) {
  const [date, rest] = time(ms).split(' ');
  return rest === undefined ? date : [element('span', { class: 'wide' }, `${date} `), rest];
}

/** A list with a name filter above it. The filter stays in place while `show` renders the matching rows. */
export function filtered(rows, nameOf, show, ...more) {
  const container = element('div');
  const filter = element('input', { type: 'search', placeholder: 'Filter by name', 'aria-label': 'Filter by name' });
  const fill = () => {
    const part = filter.value.toLowerCase();
    container.replaceChildren(show(rows.filter((row) => nameOf(row).toLowerCase().includes(part))));
  };
  const form = element('form', { class: 'filter', submit: (event) => event.preventDefault() }, filter, more);
  form.addEventListener('input', fill);
  fill();
  return [form, container];
}
