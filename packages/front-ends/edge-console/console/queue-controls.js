/** An operator's controls on a queue: pause, rate limit and filter. Each change leaves the other settings as they are. */
import { area, dialog, field } from './dialog.js';
import { button, element, notice } from './elements.js';
import { change, may } from './gateway.js';

const data = (text) => element('span', { class: 'data' }, text);
const quoted = ({ text, hex }) => data(text === undefined ? `0x${hex}` : JSON.stringify(text));
const title = (text) => element('b', {}, text);

/** One notice for each active control. */
export function controlNotices({ paused, maxRecordsPerSecond: rate, conditions }) {
  return [
    paused && notice('warn', title('Paused.'), ' No records are delivered. Producers can still add records.'),
    rate !== undefined &&
      notice(
        'info',
        title('Rate limit.'),
        ` At most ${rate} ${rate === 1 ? 'record is' : 'records are'} delivered per second.`,
      ),
    conditions !== undefined &&
      notice(
        'info',
        title('Filter.'),
        ' A record is delivered only if ',
        describe(conditions),
        '. The others count as finished.',
      ),
  ];
}

function describe({ key, keyPrefix, headers }) {
  return [
    key && ['its key is ', quoted(key)],
    keyPrefix && ['its key starts with ', quoted(keyPrefix)],
    ...headers.map(({ name, value }) =>
      value ? ['its header ', data(name), ' is ', quoted(value)] : ['it has the header ', data(name)],
    ),
  ]
    .filter(Boolean)
    .map((condition, index) => [index > 0 && ' and ', condition]);
}

/** `report` shows the page again, with a message. */
export function controlButtons(queue, report) {
  const { groupId: group, paused = false } = queue;
  const pause = async ({ target }) => {
    target.disabled = true;
    await change('pause-queue', { group, paused: !paused }).then(
      () => report(paused && notice('good', 'Resumed deliveries.')),
      (error) => report(notice('bad', error.message)),
    );
  };
  const opener = (options) => async () => {
    if ((await dialog({ ...options(queue), action: 'Save' })) !== undefined) await report();
  };
  return [
    may(queue, 'pause') && button(paused ? 'Resume' : 'Pause', pause),
    may(queue, 'limit') && button('Set rate limit', opener(rateForm)),
    may(queue, 'limit') && button('Set filter', opener(filterForm)),
  ];
}

const REMOVAL = 'A setting that consumers request then applies again.';

function rateForm({ groupId: group, config }) {
  const hint = `Leave it empty to remove the limit. ${REMOVAL}`;
  return {
    title: 'Rate limit',
    text: 'Limits the deliveries to all of the queue’s consumers together.',
    fields: [
      field('Records per second', 'rate', {
        type: 'number',
        min: 0.001,
        step: 'any',
        value: config.maxRecordsPerSecond,
        hint,
      }),
    ],
    send: ({ rate }) => change('limit-queue', { group, maxRecordsPerSecond: Number(rate) }),
  };
}

function filterForm({ groupId: group, conditions: { key, keyPrefix, headers = [] } = {} }) {
  const isPlain = (cell) => cell === undefined || /^[^\r\n]+$/.test(cell.text ?? '');
  const isEditable =
    [key, keyPrefix].every(isPlain) &&
    headers.every(({ name, value }) => /^[^=\r\n]+$/.test(name) && (value?.text === '' || isPlain(value)));
  const current = (text) => (isEditable ? text : undefined);
  const lines = headers.map(({ name, value }) => (value ? `${name}=${value.text}` : name)).join('\n');
  return {
    title: 'Filter',
    text: `Only records that meet all conditions are delivered. Leave all fields empty to remove the filter. ${REMOVAL}`,
    fields: [
      notice('warn', 'Records that do not match count as finished. Removing the filter does not bring them back.'),
      !isEditable &&
        notice('warn', 'The current filter has conditions that this form cannot show. Saving replaces it.'),
      field('Key equals', 'key', { value: current(key?.text), autocomplete: 'off' }),
      field('Key starts with', 'keyPrefix', { value: current(keyPrefix?.text), autocomplete: 'off' }),
      area('Headers', 'headers', { value: current(lines), hint: 'One per line: NAME=VALUE, or NAME for any value.' }),
    ],
    send: (form) => {
      const pairs = form.headers
        .split(/\r?\n/)
        .filter((line) => line.trim() !== '')
        .map((line) => (line.includes('=') ? line.split(/=(.*)/s, 2) : [line, true]));
      if (new Set(pairs.map(([name]) => name)).size < pairs.length)
        throw new Error('A header can have only one condition.');
      const filter = {
        key: form.key || undefined,
        keyPrefix: form.keyPrefix || undefined,
        headers: Object.fromEntries(pairs),
      };
      return change('filter-queue', { group, filter });
    },
  };
}
