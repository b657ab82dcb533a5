/** The SQL page. The statement, but not its result, is stored in the URL so that it can be shared. */
import { area } from './dialog.js';
import { button, element, heading, pluralize, menu, notice, table } from './elements.js';
import { exportResult } from './export.js';
import { change } from './gateway.js';

const EXAMPLES = ['SHOW STREAMS', 'SHOW TABLES', 'SHOW QUERIES', 'SHOW FUNCTIONS'];

export async function sqlPage(_, { query }) {
  const container = element('div', { role: 'status' });
  const run = element('button', { class: 'main' }, 'Run');
  const input = {
    value: query.get('sql') ?? '',
    rows: 8,
    spellcheck: 'false',
    placeholder: 'SELECT * FROM topic LIMIT 100',
  };
  const examples = EXAMPLES.map((text) =>
    button(text, () => {
      form.elements.sql.value = text;
      form.requestSubmit();
    }),
  );
  const form = element(
    'form',
    {},
    area('Statements', 'sql', input),
    element('div', { class: 'actions' }, run, examples),
  );
  form.addEventListener('keydown', (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) form.requestSubmit();
  });
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    const sql = form.elements.sql.value.trim();
    if (sql === '') return;
    history.replaceState(null, '', `#/sql?${new URLSearchParams({ sql })}`);
    run.disabled = true;
    container.replaceChildren(element('progress'));
    try {
      container.replaceChildren(...renderResults(await change('sql', { sql })));
    } catch (error) {
      container.replaceChildren(notice('bad', error.message));
    } finally {
      run.disabled = false;
    }
  });
  return [heading('SQL'), form, container];
}

const numberOf = (text) => (/^-?\d+$/.test(text) ? BigInt(text) : Number(text));

function renderResults({ results, messages, isCut }) {
  return [
    ...results.flatMap(({ columns, rows }) => {
      const shape = columns.map(({ name, type }, index) => {
        const isNumber = ['INTEGER', 'BIGINT', 'DOUBLE'].includes(type);
        const valueOf = (row) => (isNumber && row[index] !== null ? numberOf(row[index]) : row[index]);
        return [name, (row) => row[index] ?? element('i', {}, 'NULL'), isNumber ? 'number' : 'data', valueOf];
      });
      let sorted = rows;
      const save = (title, kind) => button(title, () => exportResult(columns, sorted, kind));
      return [
        element(
          'div',
          { class: 'toolbar' },
          element('p', { class: 'status' }, pluralize(rows.length, 'row')),
          rows.length > 0 && menu('Save', () => [save('CSV', 'csv'), save('JSON lines', 'json')]),
        ),
        table(shape, rows, 'No rows.', (reordered) => (sorted = reordered)),
      ];
    }),
    ...messages.map((text) => notice(/may be incomplete|could not be read/.test(text) ? 'warn' : 'good', text)),
    ...(isCut
      ? [
          notice(
            'warn',
            'The result may be incomplete: the console shows and saves at most 1,000 rows, and waits at most 12 seconds. To get all rows, run barnabas sql --format csv.',
          ),
        ]
      : []),
  ];
}
