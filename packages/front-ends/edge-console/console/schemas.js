/** The pages for schemas: subjects, and the definition of each version. */
import { cards, count, element, filtered, heading, link, renderPart, table } from './elements.js';
import { fetchJson } from './gateway.js';
import { jsonView } from './json-view.js';

export async function schemasPage(_, { signal }) {
  const subjects = await fetchJson('schemas', {}, signal);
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
  const { shown, versions, settings } = await fetchJson('schema', { subject, version }, signal);
  return [
    heading(subject, { within: link('Schemas', 'schemas') }),
    cards(['Version', String(shown.version)], ['ID', String(shown.id)], ['Type', shown.type]),
    renderPart(settings, ({ compatibility }) =>
      element('p', {}, `Compatibility level for new versions: ${compatibility}.`),
    ),
    element('pre', { class: 'panel' }, jsonView(shown.text) ?? shown.text),
    shown.references.length > 0 && element('h2', {}, 'References'),
    shown.references.length > 0 &&
      table(
        [
          ['Name', ({ name }) => name, 'data'],
          ['Subject', (item) => link(`${item.subject} ${item.version}`, 'schema', item.subject, String(item.version))],
        ],
        shown.references,
      ),
    element('h2', {}, 'Versions'),
    table(
      [
        ['Version', (item) => link(String(item.version), 'schema', subject, String(item.version)), 'number'],
        ['ID', ({ id }) => String(id), 'number'],
      ],
      [...versions].reverse(),
    ),
  ];
}
