/** Reads and searches the records of a topic. News come as lines of JSON while the gateway reads; aborting the request stops it. */
import { choice, field } from './dialog.js';
import { button, count, element, heading, link, many, menu, notice } from './elements.js';
import { exportRecords } from './export.js';
import { ask, open } from './gateway.js';
import { produceDialog } from './produce.js';
import { copy } from './record.js';
import { recordTable } from './records.js';
import { TIME_EXAMPLES, linkedTime, typedTime, zone } from './times.js';

const FIELDS = ['order', 'partition', 'offset', 'since', 'until', 'key', 'text', 'where', 'limit'];
/** Those that most people need stand open, the others are a click away. */
const MORE = ['partition', 'offset', 'since', 'until', 'key'];
const LIVE_MS = 1_000;
/** Shown at most while records come in. */
const MAX_LIVE = 1_000;

export async function messagesPage([topic], { signal, query }) {
  const { partitions } = await ask('topic', { topic }, signal);
  const empty = element('p', { class: 'empty', hidden: true });
  const status = element('div', { class: 'status', role: 'status' });
  const stop = button('Stop', () => running?.abort());
  const live = button('Live', () => follow());
  const more = button('Load more', () => read(next));
  const form = searchForm(partitions.length, query, [element('button', { class: 'main' }, 'Search'), stop, live]);
  const columnsOf = (text) => text?.split(',').map(decodeURIComponent);
  let columns = columnsOf(query.get('columns') ?? undefined);
  const records = recordTable({
    ...{ topic, partitions: partitions.length, chosen: columns },
    order: () => asked.order,
    onColumns(chosen) {
      columns = chosen;
      remember();
    },
    onField(name) {
      const { where } = form.elements;
      const known = /^[\p{L}_][\p{L}\p{N}_.]*$/u.test(name) ? name : JSON.stringify(name);
      where.value = `${where.value === '' ? '' : `${where.value} and `}${known} = `;
      where.focus();
    },
  });
  let running;
  let next = {};
  let newer = {};
  let asked = {};

  /** The address shows the same to whoever opens it. */
  function remember() {
    const kept = new URLSearchParams(Object.entries(asked).filter(([name, value]) => value !== (DEFAULTS[name] ?? '')));
    if (columns !== undefined) kept.set('columns', columns.map(encodeURIComponent).join(','));
    const text = kept.toString();
    history.replaceState(null, '', `#/messages/${encodeURIComponent(topic)}${text === '' ? '' : `?${text}`}`);
  }

  form.addEventListener('submit', (event) => {
    event.preventDefault();
    try {
      for (const input of [form.elements.since, form.elements.until]) input.value = typedTime(input.value);
    } catch (error) {
      status.replaceChildren(notice('bad', error.message));
      return;
    }
    asked = Object.fromEntries(new FormData(form));
    remember();
    records.clear();
    void read(undefined);
  });
  signal.addEventListener('abort', () => running?.abort());

  /** Shows one search, of which there is one at a time. */
  async function run(work) {
    running?.abort();
    const mine = new AbortController();
    running = mine;
    stop.disabled = false;
    more.hidden = true;
    empty.hidden = true;
    try {
      await work(mine.signal);
    } catch (error) {
      if (mine !== running) return;
      status.replaceChildren(
        mine.signal.aborted ? `Stopped. ${many(records.records.length, 'record')}.` : notice('bad', error.message),
      );
    } finally {
      if (mine === running) {
        stop.disabled = true;
        live.disabled = false;
      }
    }
  }

  const read = (from) =>
    run(async (stopped) => {
      const bar = element('progress');
      const text = element('span', {}, 'Reading…');
      status.replaceChildren(bar, text);
      let missingFields = [];
      let progress = { read: 0, total: 0 };
      const said = () =>
        `${many(records.records.length, 'record')}; ${count(progress.read)} of ${count(progress.total)} offsets read.`;
      for await (const news of newsOf({ ...asked, topic, next: placesText(from) }, stopped)) {
        if (news.records !== undefined) records.add(news.records);
        if (news.progress !== undefined) {
          progress = news.progress;
          bar.max = Math.max(1, progress.total);
          bar.value = progress.read;
          text.textContent = said();
        }
        if (news.end !== undefined) {
          next = news.end.next;
          missingFields = news.end.missingFields ?? [];
          if (from === undefined) newer = news.end.newer;
        }
      }
      more.hidden = Object.keys(next).length === 0;
      status.replaceChildren(said(), more.hidden ? ' Search complete.' : '');
      if (missingFields.length > 0) {
        status.append(notice('warn', `None of the scanned records has the field ${missingFields.join(' or ')}.`));
      }
      empty.hidden = records.records.length > 0;
      empty.textContent =
        progress.total === 0 ? 'There are no records in this range.' : 'No records match the filters.';
    });

  /** Shows what is written from now on, until it is stopped. */
  const follow = () =>
    run(async (stopped) => {
      live.disabled = true;
      status.replaceChildren(element('span', { class: 'pulse' }), 'Live: new records appear as they are written.');
      const { partition, key, text, where } = asked;
      for (;;) {
        const filters = { partition, key, text, where };
        const parameters = { topic, ...filters, order: 'oldest', limit: MAX_LIVE, next: placesText(newer) };
        for await (const news of newsOf(parameters, stopped)) {
          if (news.records !== undefined) records.push(news.records, MAX_LIVE);
          if (news.end !== undefined) newer = { ...newer, ...news.end.newer };
        }
        await pause(LIVE_MS, stopped);
      }
    });

  const save = (kind) => () => void exportRecords(topic, records.records, records.fields, kind, status);
  const copyLink = async () => {
    await copy(location.href);
    status.replaceChildren('Copied a link to this view, including its filters and columns.');
  };
  // The newest are shown at once; or what the address asks for.
  form.dispatchEvent(new SubmitEvent('submit', { cancelable: true }));
  return [
    heading('Messages', {
      within: link(topic, 'topic', topic),
      actions: [button('Produce', () => void produceDialog(topic, partitions.length), 'main')],
    }),
    form,
    element(
      'div',
      { class: 'toolbar' },
      status,
      element(
        'div',
        { class: 'actions' },
        records.columns,
        button('Copy link', () => void copyLink()),
        menu('Save', () => [
          button('CSV', save('csv')),
          button('JSON lines', save('json')),
          button('Copy as JSON lines', save('copy')),
        ]),
      ),
    ),
    element('div', { class: 'panel' }, records.element, empty, more),
  ];
}

const DEFAULTS = { order: 'newest', limit: '100' };

function searchForm(partitions, query, actions) {
  const given = (name) => (FIELDS.includes(name) ? (query.get(name) ?? undefined) : undefined);
  const input = (title, name, type, more = {}) => field(title, name, { type, value: given(name), ...more });
  const timeInput = (title, name) =>
    input(title, name, 'text', { value: linkedTime(given(name)), placeholder: TIME_EXAMPLES });
  const every = Array.from({ length: partitions }, (_, partition) => [String(partition), String(partition)]);
  const orders = [
    ['newest', 'newest first'],
    ['oldest', 'oldest first'],
  ];
  const limits = ['100', '20', '500', '1000'].map((limit) => [limit, limit]);
  return element(
    'form',
    { class: 'search' },
    element(
      'div',
      { class: 'first' },
      input('Contains', 'text', 'search', { placeholder: 'in key, value or headers' }),
      input('Fields', 'where', 'search', {
        ...{ placeholder: "city = 'Praha' and total > 100", autocomplete: 'off', spellcheck: 'false' },
        title: 'An SQL condition. A value without quotes is compared ignoring case.',
      }),
      choice('Order', 'order', orders, given('order')),
      element('div', { class: 'actions' }, actions),
    ),
    element(
      'details',
      { open: MORE.some((name) => given(name) !== undefined) },
      element('summary', {}, 'More filters'),
      element(
        'div',
        { class: 'fields' },
        input('Key equals', 'key', 'search', { placeholder: 'exact key' }),
        choice('Partition', 'partition', [['', 'all'], ...every], given('partition')),
        input('From offset', 'offset', 'number', { min: 0 }),
        timeInput(`From time (${zone()})`, 'since'),
        timeInput('Until', 'until'),
        choice('Records per page', 'limit', limits, given('limit')),
      ),
    ),
  );
}

const placesText = (places) =>
  places &&
  Object.entries(places)
    .map(([partition, offset]) => `${partition}:${offset}`)
    .join(',');

async function* newsOf(parameters, signal) {
  const { body } = await open('messages', parameters, signal);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop();
    for (const line of lines) {
      const news = JSON.parse(line);
      if (news.error !== undefined) throw new Error(news.message);
      yield news;
    }
  }
}

function pause(ms, signal) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms);
    signal.addEventListener('abort', () => {
      clearTimeout(timer);
      reject(signal.reason);
    });
  });
}
