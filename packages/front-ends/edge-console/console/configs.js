/** A table of configuration entries, each of which can be changed or reset to its default. */
import { area, dialog } from './dialog.js';
import { badge, button, element, filtered, table } from './elements.js';

const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: 'this topic',
  DYNAMIC_BROKER_CONFIG: 'this broker',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'all brokers',
  STATIC_BROKER_CONFIG: 'configuration file',
};
const DYNAMIC = new Set(['DYNAMIC_TOPIC_CONFIG', 'DYNAMIC_BROKER_CONFIG', 'DYNAMIC_DEFAULT_BROKER_CONFIG']);

/** `save` receives `{ set: { KEY: VALUE }, reset: [KEY] }`. If it is false, the table is read-only. */
export function configTable(entries, save) {
  const isSet = ({ source }) => source !== 'DEFAULT_CONFIG';
  const sorted = [...entries].sort((a, b) => isSet(b) - isSet(a) || (a.key < b.key ? -1 : 1));
  const columns = [
    ['Key', ({ key }) => key, 'data', ({ key }) => key],
    [
      'Value',
      ({ value, sensitive, human }) =>
        sensitive
          ? '(secret)'
          : human === undefined
            ? value
            : [human, element('span', { class: 'soft' }, ` (${value})`)],
      'data',
    ],
    ['Source', (entry) => (isSet(entry) ? badge('info', SOURCES[entry.source] ?? entry.source) : 'default')],
    ['', (entry) => save && !entry.readOnly && button('Edit', () => edit(entry, save), 'small')],
  ];
  const all = element('input', { type: 'checkbox' });
  const show = (rows) => {
    // A search also matches keys that have their default value.
    const displayed = all.checked || rows.length < sorted.length ? rows : rows.filter(isSet);
    const empty =
      sorted.some(isSet) || rows.length < sorted.length
        ? 'No configuration key matches the filter.'
        : 'All keys have their default values.';
    return table(columns, displayed, empty);
  };
  return filtered(sorted, ({ key }) => key, show, element('label', { class: 'check' }, all, 'Show defaults'));
}

function unitHint(key) {
  if (/[._](ms|seconds|minutes|hours)$/.test(key)) return 'A number, or a duration such as 7d or 1h30m';
  return /[._]bytes$/.test(key) ? 'A number, or a size such as 10MB or 1GiB' : undefined;
}

function edit({ key, value, sensitive, source, documentation }, save) {
  const reset = async () => {
    await save({ reset: [key] });
    node?.closest('dialog')?.close();
  };
  const node =
    DYNAMIC.has(source) &&
    element(
      'p',
      {},
      button('Reset to default', () => void reset()),
    );
  return dialog({
    title: key,
    text: documentation,
    fields: [area('Value', 'value', { value: sensitive ? '' : value, rows: 2, hint: unitHint(key) }), node],
    action: 'Save',
    send: (input) => save({ set: { [key]: input.value } }),
  });
}
