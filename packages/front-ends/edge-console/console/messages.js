/** Browses and searches a topic's records. The gateway streams results as JSON Lines; aborting the request stops it. */
import { choice, field } from './dialog.js';
import { button, count, element, heading, link, pluralize, menu, notice } from './elements.js';
import { exportRecords } from './export.js';
import { fetchJson, open, may } from './gateway.js';
import { produceDialog } from './produce.js';
import { copy } from './record.js';
import { recordTable } from './records.js';
import { TIME_EXAMPLES, linkedTime, typedTime, zone } from './time-zone.js';

const FIELDS = ['order', 'partition', 'offset', 'since', 'until', 'key', 'text', 'where', 'limit'];
/** The common search fields are always visible. These are shown on request. */
const ADVANCED_FIELDS = ['partition', 'offset', 'since', 'until', 'key'];
const LIVE_MS = 1_000;
/** The maximum number of records shown while following a topic. */
const MAX_LIVE = 1_000;

export async function messagesPage([topic], { signal, query }) {
  const described = await fetchJson('topic', { topic }, signal);
  const within = link(topic, 'topic', topic);
  if (!may(described, 'read'))
    return [heading('Messages', { within }), notice('info', `Viewing messages requires READ on the topic ${topic}.`)];
  const { partitions } = described;
  const mayProduce = may(described, 'produce');
  const empty = element('p', { class: 'empty', hidden: true });
  const status = element('div', { class: 'status', role: 'status' });
  const stop = button('Stop', () => running?.abort());
  const live = button('Live', () => follow());
  const loadMoreButton = button('Load more', () => read(next));
  const form = searchForm(partitions.length, query, [element('button', { class: 'main' }, 'Search'), stop, live]);
  const columnsOf = (text) => text?.split(',').map(decodeURIComponent);
  let columns = columnsOf(query.get('columns') ?? undefined);
  const records = recordTable({
    ...{ topic, partitions: partitions.length, chosen: columns, mayProduce },
    order: () => searchParameters.order,
    onColumns(chosen) {
      columns = chosen;
      saveSearchInUrl();
    },
    onField(name) {
      const { where } = form.elements;
      const quotedName = /^[\p{L}_][\p{L}\p{N}_.]*$/u.test(name) ? name : JSON.stringify(name);
      where.value = `${where.value === '' ? '' : `${where.value} and `}${quotedName} = `;
      where.focus();
    },
  });
  let running;
  let next = {};
  let newer = {};
  let searchParameters = {};

  /** Store the search in the URL, so that it can be shared. */
  function saveSearchInUrl() {
    const urlParameters = new URLSearchParams(
      Object.entries(searchParameters).filter(([name, value]) => value !== (DEFAULTS[name] ?? '')),
    );
    if (columns !== undefined) urlParameters.set('columns', columns.map(encodeURIComponent).join(','));
    const text = urlParameters.toString();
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
    searchParameters = Object.fromEntries(new FormData(form));
    saveSearchInUrl();
    records.clear();
    void read(undefined);
  });
  signal.addEventListener('abort', () => running?.abort());

  /** Runs a search and shows its results. Only one search runs at a time. */
  async function run(task) {
    running?.abort();
    const controller = new AbortController();
    running = controller;
    stop.disabled = false;
    loadMoreButton.hidden = true;
    empty.hidden = true;
    try {
      await task(controller.signal);
    } catch (error) {
      if (controller !== running) return;
      status.replaceChildren(
        controller.signal.aborted
          ? `Stopped. ${pluralize(records.records.length, 'record')}.`
          : notice('bad', error.message),
      );
    } finally {
      if (controller === running) {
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
      const statusText = () =>
        `${pluralize(records.records.length, 'record')}; ${count(progress.read)} of ${count(progress.total)} offsets read.`;
      for await (const event of searchEvents({ ...searchParameters, topic, next: formatPositions(from) }, stopped)) {
        if (event.records !== undefined) records.add(event.records);
        if (event.progress !== undefined) {
          progress = event.progress;
          bar.max = Math.max(1, progress.total);
          bar.value = progress.read;
          text.textContent = statusText();
        }
        if (event.end !== undefined) {
          next = event.end.next;
          missingFields = event.end.missingFields ?? [];
          if (from === undefined) newer = event.end.newer;
        }
      }
      loadMoreButton.hidden = Object.keys(next).length === 0;
      status.replaceChildren(statusText(), loadMoreButton.hidden ? ' Search complete.' : '');
      if (missingFields.length > 0) {
        status.append(notice('warn', `None of the scanned records has the field ${missingFields.join(' or ')}.`));
      }
      empty.hidden = records.records.length > 0;
      empty.textContent =
        progress.total === 0 ? 'There are no records in this range.' : 'No records match the filters.';
    });

  /** Follows the topic, showing new records until stopped. */
  const follow = () =>
    run(async (stopped) => {
      live.disabled = true;
      status.replaceChildren(element('span', { class: 'pulse' }), 'Live: new records appear as they are written.');
      const { partition, key, text, where } = searchParameters;
      for (;;) {
        const filters = { partition, key, text, where };
        const parameters = { topic, ...filters, order: 'oldest', limit: MAX_LIVE, next: formatPositions(newer) };
        for await (const event of searchEvents(parameters, stopped)) {
          if (event.records !== undefined) records.push(event.records, MAX_LIVE);
          if (event.end !== undefined) newer = { ...newer, ...event.end.newer };
        }
        await pause(LIVE_MS, stopped);
      }
    });

  const save = (kind) => () => void exportRecords(topic, records.records, records.fields, kind, status);
  const copyLink = async () => {
    await copy(location.href);
    status.replaceChildren('Copied a link to this view, including its filters and columns.');
  };
  // Start with the search in the URL, or with the newest records.
  form.dispatchEvent(new SubmitEvent('submit', { cancelable: true }));
  return [
    heading('Messages', {
      within,
      actions: [mayProduce && button('Produce', () => void produceDialog(topic, partitions.length), 'main')],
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
    element('div', { class: 'panel' }, records.element, empty, loadMoreButton),
  ];
}

const DEFAULTS = { order: 'newest', limit: '100' };

function searchForm(partitions, query, actions) {
  const fromUrl = (name) => (FIELDS.includes(name) ? (query.get(name) ?? undefined) : undefined);
  const input = (title, name, type, more = {}) => field(title, name, { type, value: fromUrl(name), ...more });
  const timeInput = (title, name) =>
    input(title, name, 'text', { value: linkedTime(fromUrl(name)), placeholder: TIME_EXAMPLES });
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
      choice('Order', 'order', orders, fromUrl('order')),
      element('div', { class: 'actions' }, actions),
    ),
    element(
      'details',
      { open: ADVANCED_FIELDS.some((name) => fromUrl(name) !== undefined) },
      element('summary', {}, 'More filters'),
      element(
        'div',
        { class: 'fields' },
        input('Key equals', 'key', 'search', { placeholder: 'exact key' }),
        choice('Partition', 'partition', [['', 'all'], ...every], fromUrl('partition')),
        input('From offset', 'offset', 'number', { min: 0 }),
        timeInput(`From time (${zone()})`, 'since'),
        timeInput('Until', 'until'),
        choice('Records per page', 'limit', limits, fromUrl('limit')),
      ),
    ),
  );
}

const formatPositions = (positions) =>
  positions &&
  Object.entries(positions)
    .map(([partition, offset]) => `${partition}:${offset}`)
    .join(',');

async function* searchEvents(parameters, signal) {
  const { body } = await open('messages', parameters, signal);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop();
    for (const line of lines) {
      const event = JSON.parse(line);
      if (event.error !== undefined) throw new Error(event.message);
      yield event;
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
