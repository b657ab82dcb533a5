/**
 * The table of search results. Users choose which JSON fields are columns. Clicking a row expands the full record, with
 * the groups that have consumed it.
 */
import { button, count, element, link, menu, notice, timeCell } from './elements.js';
import { fetchJson } from './gateway.js';
import { produceDialog } from './produce.js';
import { shortCell, recordDetails } from './record.js';
import { zone } from './time-zone.js';

/** The number of fields shown as columns if the user has chosen none. */
const DEFAULT_COLUMN_COUNT = 5;
/** The pseudo-field that represents the whole value. */
const VALUE = '';
const READERS_CACHE_MS = 15_000;

/**
 * `chosen` holds previously selected columns, or undefined for automatic ones. `onColumns` is called when the selection
 * changes, and `onField` when the user picks a field to filter by.
 */
export function recordTable({ topic, mayProduce, partitions, order, chosen, onColumns, onField }) {
  const head = element('tr');
  const body = element('tbody');
  const columns = menu('Columns', () => choices());
  const rows = [];
  let picked = chosen;
  let shown = [];
  let numbers = new Set();
  const readers = readersOf(topic);

  /** Field names, ordered by the number of records that have them. */
  const fieldsFound = () => {
    const found = new Map();
    for (const { record } of rows)
      for (const [name] of record.fields ?? []) found.set(name, (found.get(name) ?? 0) + 1);
    return found;
  };

  function currentColumns() {
    if (picked !== undefined) return picked;
    const matches = [...fieldsFound()].filter(([, times]) => times * 2 > rows.length);
    return matches.length === 0 ? [VALUE] : matches.slice(0, DEFAULT_COLUMN_COUNT).map(([name]) => name);
  }

  /** Decided by the first record that has the field. */
  const isNumeric = (name) => {
    const values = rows.map(({ record }) => record.fields?.find(([known]) => known === name)?.[1]);
    return /^-?[\d.]+$/.test(values.find((value) => value !== undefined && value !== 'null'));
  };

  /** Redraws all rows if the columns have changed. */
  function updateColumns() {
    const requested = currentColumns();
    if (shown.join('\n') === requested.join('\n') && head.childElementCount > 0) return false;
    shown = requested;
    numbers = new Set(shown.filter(isNumeric));
    const title = (text, kind) => element('th', { scope: 'col', class: kind }, text);
    head.replaceChildren(
      title('Offset', 'number'),
      title('Partition', 'number wide'),
      title(`Time (${zone()})`),
      title('Key'),
      ...shown.map((name) =>
        name === VALUE
          ? title('Value')
          : element(
              'th',
              { scope: 'col', class: numbers.has(name) ? 'number' : undefined },
              element(
                'button',
                { type: 'button', class: 'sort', title: `Filter by ${name}`, click: () => onField(name) },
                name,
              ),
            ),
      ),
    );
    for (const row of rows) row.element = rowOf(row.record);
    body.replaceChildren(...rows.map((row) => row.element));
    return true;
  }

  function choices() {
    const names = [VALUE, ...new Set([...shown, ...fieldsFound().keys()].filter((name) => name !== VALUE))];
    const boxes = names.map((name) => element('input', { type: 'checkbox', checked: shown.includes(name), change }));
    function change() {
      picked = names.filter((_, index) => boxes[index].checked);
      if (picked.length === 0) picked = [VALUE];
      updateColumns();
      onColumns(picked);
    }
    const reset = () => {
      picked = undefined;
      updateColumns();
      onColumns(undefined);
      names.forEach((name, index) => (boxes[index].checked = shown.includes(name)));
    };
    return [
      names.map((name, index) =>
        element('label', { class: 'check' }, boxes[index], name === VALUE ? 'Entire value' : name),
      ),
      button('Choose automatically', reset, 'small'),
    ];
  }

  function rowOf(record) {
    const { partition, offset, timestamp, key, value, fields = [] } = record;
    const known = new Map(fields);
    let details;
    const toggle = async () => {
      if (details !== undefined) {
        details.remove();
        details = undefined;
        opener.setAttribute('aria-expanded', 'false');
        return;
      }
      const container = element('td', { colspan: 4 + shown.length }, 'Loading…');
      details = element('tr', { class: 'details' }, container);
      row.after(details);
      opener.setAttribute('aria-expanded', 'true');
      try {
        const fullRecord = await fetchJson('record', { topic, partition, offset });
        const readersView = element('p', { class: 'soft' });
        container.replaceChildren(
          recordDetails(
            fullRecord,
            mayProduce && (() => void produceDialog(topic, partitions, fullRecord)),
            readersView,
          ),
        );
        readersView.append(...(await readers(partition, offset)));
      } catch (error) {
        container.append(notice('bad', error.message));
      }
    };
    const opener = element('button', { type: 'button', class: 'opener', 'aria-expanded': 'false' }, String(offset));
    const row = element(
      'tr',
      { class: 'record', click: () => getSelection().isCollapsed && void toggle() },
      element('td', { class: 'number' }, opener),
      element('td', { class: 'number wide' }, String(partition)),
      element('td', { class: 'time', title: new Date(timestamp).toString() }, timeCell(timestamp)),
      element('td', { class: 'data key' }, shortCell(key)),
      shown.map((name) =>
        name === VALUE
          ? element('td', { class: 'data' }, shortCell(value))
          : element('td', { class: numbers.has(name) ? 'data part number' : 'data part' }, fieldCell(known, name)),
      ),
    );
    return row;
  }

  return {
    columns,
    element: element(
      'div',
      { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Records' },
      element('table', { class: 'records' }, element('thead', {}, head), body),
    ),
    get records() {
      return rows.map(({ record }) => record);
    },
    /** The fields that are shown as columns. */
    get fields() {
      return shown.filter((name) => name !== VALUE);
    },
    clear() {
      rows.length = 0;
      body.replaceChildren();
      head.replaceChildren();
    },
    /** Inserts records in search order, even if they arrive out of order. */
    add(found) {
      const compareOrder = (a, b) => (order() === 'newest' ? b.timestamp - a.timestamp : a.timestamp - b.timestamp);
      for (const record of found) {
        let at = rows.length;
        while (at > 0 && compareOrder(record, rows[at - 1].record) < 0) at -= 1;
        const row = { record, element: rowOf(record) };
        if (at === rows.length) body.append(row.element);
        else rows[at].element.before(row.element);
        rows.splice(at, 0, row);
      }
      updateColumns();
    },
    /** Prepends new records, and drops the oldest ones beyond the limit. */
    push(found, maxRows) {
      for (const record of found) {
        const row = { record, element: rowOf(record) };
        rows.unshift(row);
        body.prepend(row.element);
      }
      for (const row of rows.splice(maxRows)) row.element.remove();
      updateColumns();
    },
  };
}

function fieldCell(known, name) {
  const text = known.get(name);
  if (text === undefined) return element('span', { class: 'soft' }, '–');
  return element('span', { class: text === 'null' ? 'short soft' : 'short' }, text);
}

/** Reports which groups have consumed a record. The groups' offsets are cached briefly. */
function readersOf(topic) {
  let cachedGroups;
  let fetchedAt = 0;
  return async (partition, offset) => {
    if (Date.now() - fetchedAt > READERS_CACHE_MS) {
      cachedGroups = fetchJson('consumers', { topic });
      fetchedAt = Date.now();
    }
    const { groups } = await cachedGroups;
    const isBehind = ({ committed }) => (committed.find(([at]) => at === partition)?.[1] ?? -1) <= offset;
    const [read, unread] = [groups.filter((group) => !isBehind(group)), groups.filter(isBehind)];
    if (groups.length === 0) return ['No group has consumed this topic.'];
    return [
      ...(read.length > 0 ? ['Consumed by ', ...namesOf(read)] : ['No group has consumed this record']),
      ...(unread.length > 0 ? ['; not yet consumed by ', ...namesOf(unread)] : []),
      '.',
    ];
  };
}

function namesOf(groups) {
  const named = groups.slice(0, 8);
  const links = named.flatMap(({ groupId }, index) => [...(index > 0 ? [', '] : []), link(groupId, 'group', groupId)]);
  return groups.length > named.length ? [...links, ` and ${count(groups.length - named.length)} more`] : links;
}
