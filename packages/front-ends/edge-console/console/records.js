/**
 * The records that were found, as a table: fields of JSON are columns, which people choose. A click shows the whole record
 * below its row, with the groups that have read it.
 */
import { button, count, element, link, menu, notice, timeCell } from './elements.js';
import { ask } from './gateway.js';
import { produceDialog } from './produce.js';
import { shortCell, wholeRecord } from './record.js';
import { zone } from './times.js';

/** Of the fields, where nobody has chosen. */
const AUTOMATIC = 5;
/** Stands for the whole value among the names of fields. */
const VALUE = '';
const READERS_MS = 15_000;

/**
 * `chosen` are the columns of an earlier view, undefined for those that fit; `onColumns` is told of others, and `onField` of a
 * field by which somebody wants to filter.
 */
export function recordTable({ topic, partitions, order, chosen, onColumns, onField }) {
  const head = element('tr');
  const body = element('tbody');
  const columns = menu('Columns', () => choices());
  const rows = [];
  let picked = chosen;
  let shown = [];
  let numbers = new Set();
  const readers = readersOf(topic);

  /** Fields by how many of the records have them. */
  const fieldsFound = () => {
    const found = new Map();
    for (const { record } of rows)
      for (const [name] of record.fields ?? []) found.set(name, (found.get(name) ?? 0) + 1);
    return found;
  };

  function columnsNow() {
    if (picked !== undefined) return picked;
    const found = [...fieldsFound()].filter(([, times]) => times * 2 > rows.length);
    return found.length === 0 ? [VALUE] : found.slice(0, AUTOMATIC).map(([name]) => name);
  }

  /** By the first record that has the field. */
  const isNumeric = (name) => {
    const values = rows.map(({ record }) => record.fields?.find(([known]) => known === name)?.[1]);
    return /^-?[\d.]+$/.test(values.find((value) => value !== undefined && value !== 'null'));
  };

  /** Draws all rows again where the columns are others. */
  function arrange() {
    const wanted = columnsNow();
    if (shown.join('\n') === wanted.join('\n') && head.childElementCount > 0) return false;
    shown = wanted;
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
      arrange();
      onColumns(picked);
    }
    const reset = () => {
      picked = undefined;
      arrange();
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
      const place = element('td', { colspan: 4 + shown.length }, 'Loading…');
      details = element('tr', { class: 'details' }, place);
      row.after(details);
      opener.setAttribute('aria-expanded', 'true');
      try {
        const whole = await ask('record', { topic, partition, offset });
        const way = element('p', { class: 'soft' });
        place.replaceChildren(wholeRecord(whole, () => void produceDialog(topic, partitions, whole), way));
        way.append(...(await readers(partition, offset)));
      } catch (error) {
        place.append(notice('bad', error.message));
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
    /** The fields that have a column. */
    get fields() {
      return shown.filter((name) => name !== VALUE);
    },
    clear() {
      rows.length = 0;
      body.replaceChildren();
      head.replaceChildren();
    },
    /** In the order of the search: one that comes late goes to its place. */
    add(found) {
      const lead = (one, other) =>
        order() === 'newest' ? other.timestamp - one.timestamp : one.timestamp - other.timestamp;
      for (const record of found) {
        let at = rows.length;
        while (at > 0 && lead(record, rows[at - 1].record) < 0) at -= 1;
        const row = { record, element: rowOf(record) };
        if (at === rows.length) body.append(row.element);
        else rows[at].element.before(row.element);
        rows.splice(at, 0, row);
      }
      arrange();
    },
    /** New records come on top, and old ones make room. */
    push(found, most) {
      for (const record of found) {
        const row = { record, element: rowOf(record) };
        rows.unshift(row);
        body.prepend(row.element);
      }
      for (const row of rows.splice(most)) row.element.remove();
      arrange();
    },
  };
}

function fieldCell(known, name) {
  const text = known.get(name);
  if (text === undefined) return element('span', { class: 'soft' }, '–');
  return element('span', { class: text === 'null' ? 'short soft' : 'short' }, text);
}

/** Which groups have read a record and which have not. They are asked for again after a while. */
function readersOf(topic) {
  let asked;
  let askedAt = 0;
  return async (partition, offset) => {
    if (Date.now() - askedAt > READERS_MS) {
      asked = ask('consumers', { topic });
      askedAt = Date.now();
    }
    const { groups } = await asked;
    const isBehind = ({ committed }) => (committed.find(([at]) => at === partition)?.[1] ?? -1) <= offset;
    const [read, unread] = [groups.filter((one) => !isBehind(one)), groups.filter(isBehind)];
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
