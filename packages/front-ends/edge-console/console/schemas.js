/** Schemas of records: subjects, and the text of each version. */
import { cards, count, element, filtered, heading, link, partOr, table } from './elements.js';
import { ask } from './gateway.js';
import { jsonView } from './json-view.js';

export async function schemasPage(_, { signal }) {
  const subjects = await ask('schemas', {}, signal);
  const columns = [
    ['Subject', ({ subject }) => link(subject, 'schema', subject), undefined, ({ subject }) => subject],
    ['Latest version', ({ version }) => count(version), 'number', ({ version }) => version],
    ['Schema ID', ({ id }) => String(id), 'number', ({ id }) => id],
  ];
  const show = (rows) =>
    table(columns, rows, subjects.length === 0 ? 'No schema is registered yet.' : 'No subject matches the filter.');
  return [heading('Schemas'), filtered(subjects, ({ subject }) => subject, show)];
}

export async function schemaPage([subject, version], { signal }) {
  const { shown, versions, settings } = await ask('schema', { subject, version }, signal);
  return [
    heading(subject, { within: link('Schemas', 'schemas') }),
    cards(['Version', String(shown.version)], ['ID', String(shown.id)], ['Type', shown.type]),
    partOr(settings, ({ compatibility }) =>
      element('p', {}, `Compatibility level for new versions: ${compatibility}.`),
    ),
    element('pre', { class: 'panel' }, jsonView(shown.text) ?? shown.text),
    shown.references.length > 0 && element('h2', {}, 'References'),
    shown.references.length > 0 &&
      table(
        [
          ['Name', ({ name }) => name, 'data'],
          ['Subject', (one) => link(`${one.subject} ${one.version}`, 'schema', one.subject, String(one.version))],
        ],
        shown.references,
      ),
    element('h2', {}, 'Versions'),
    table(
      [
        ['Version', (one) => link(String(one.version), 'schema', subject, String(one.version)), 'number'],
        ['ID', ({ id }) => String(id), 'number'],
      ],
      [...versions].reverse(),
    ),
  ];
}
