/** The pages for connectors and their tasks, as reported by the Connect workers. */
import { area, choice, confirmByName, dialog, field } from './dialog.js';
import { badge, button, count, element, filtered, heading, link, notice, table } from './elements.js';
import { fetchJson, change, may } from './gateway.js';

const KINDS = { RUNNING: 'good', PAUSED: 'warn', STOPPED: 'info', UNASSIGNED: 'warn' };
const stateBadge = (state) => badge(KINDS[state] ?? 'bad', state.toLowerCase());
/** The trace of a running task says what it is waiting for. */
const isWaiting = ({ state, trace }) => state === 'RUNNING' && Boolean(trace);
const taskBadge = (task) => (isWaiting(task) ? badge('warn', 'waiting') : stateBadge(task.state));
const connectorBadge = ({ connector, tasks }) =>
  connector.state === 'RUNNING' && tasks.some(isWaiting) ? badge('warn', 'waiting') : stateBadge(connector.state);

export async function connectPage(_, { me, signal, reload }) {
  const { absent, connectors, plugins } = await fetchJson('connectors', {}, signal);
  if (absent !== undefined) return [heading('Connect'), notice('info', absent)];
  const rows = Object.entries(connectors).map(([name, { info, status }]) => ({ name, info, status }));
  const failedTaskCount = ({ tasks }) => tasks.filter(({ state }) => state === 'FAILED').length;
  const create = async () => {
    const created = await configDialog({ title: 'Create connector', plugins });
    if (created !== undefined) void reload();
  };
  const columns = [
    ['Connector', ({ name }) => link(name, 'connector', name), undefined, ({ name }) => name],
    ['Type', ({ info }) => info.type],
    ['Class', ({ info }) => info.config['connector.class'], 'data'],
    ['State', ({ status }) => connectorBadge(status), undefined, ({ status }) => status.connector.state],
    ['Tasks', ({ status }) => count(status.tasks.length), 'number', ({ status }) => status.tasks.length],
    [
      'Failed tasks',
      ({ status }) => (failedTaskCount(status) > 0 ? badge('bad', count(failedTaskCount(status))) : '0'),
      'number',
      ({ status }) => failedTaskCount(status),
    ],
  ];
  return [
    heading('Connect', { actions: [may(me, 'alter-cluster') && button('Create connector', create, 'main')] }),
    filtered(
      rows,
      ({ name }) => name,
      (found) =>
        table(columns, found, rows.length === 0 ? 'There are no connectors yet.' : 'No connector matches the filter.'),
    ),
  ];
}

export async function connectorPage([name], { me, signal, reload }) {
  const { info, status, topics } = await fetchJson('connector', { name }, signal);
  const problem = element('div', { role: 'status' });
  const runAction = (call, body) =>
    change(call, body).then(reload, (error) => problem.replaceChildren(notice('bad', error.message)));
  const to = (action, text) => button(text, () => void runAction('change-connector', { name, action }));
  const remove = async () => {
    const done = await confirmByName({
      ...{ title: 'Delete connector', name, action: 'Delete' },
      text: 'Stops the connector and deletes its configuration. Data that it has already copied is not deleted.',
      send: () => change('change-connector', { name, action: 'delete' }),
    });
    if (done !== undefined) location.hash = '#/connect';
  };
  const edit = async () => {
    const done = await configDialog({ title: `Edit ${name}`, name, config: info.config });
    if (done !== undefined) void reload();
  };
  const isRunning = !['PAUSED', 'STOPPED'].includes(status.connector.state);
  const traces = status.tasks.filter(({ trace }) => trace);
  return [
    heading(name, {
      within: link('Connect', 'connect'),
      actions: may(me, 'alter-cluster')
        ? [
            isRunning ? to('pause', 'Pause') : to('resume', 'Resume'),
            to('restart', 'Restart'),
            button('Edit', edit),
            button('Delete', remove),
          ]
        : [],
    }),
    problem,
    element('p', {}, connectorBadge(status), ` ${info.type} connector on worker ${status.connector.worker_id}`),
    element('h2', {}, 'Tasks'),
    table(
      [
        ['Task', ({ id }) => String(id), 'number'],
        ['State', taskBadge],
        ['Worker', ({ worker_id: worker }) => worker, 'data'],
        [
          '',
          ({ id }) =>
            may(me, 'alter-cluster') &&
            button('Restart', () => void runAction('restart-task', { name, task: id }), 'small'),
        ],
      ],
      status.tasks,
      'The connector has no tasks.',
    ),
    status.connector.trace && [element('h3', {}, 'Connector error'), element('pre', {}, status.connector.trace)],
    traces.map((task) => [
      element('h3', {}, isWaiting(task) ? `Task ${task.id} is waiting` : `Task ${task.id} error`),
      element('pre', {}, task.trace),
    ]),
    element('h2', {}, 'Topics'),
    table(
      [['Topic', (topic) => link(topic, 'topic', topic)]],
      Object.values(topics)[0]?.topics ?? [],
      'The connector has not used any topics yet.',
    ),
    element('h2', {}, 'Configuration'),
    table(
      [
        ['Key', ([key]) => key, 'data'],
        ['Value', ([, value]) => value, 'data'],
      ],
      Object.entries(info.config),
    ),
  ];
}

/** The configuration is edited as JSON, the format that the Connect documentation uses. */
function configDialog({ title, name, config = {}, plugins = [] }) {
  const classes = plugins.map((plugin) => [plugin.class, `${plugin.class} (${plugin.type})`]);
  const { name: _, ...shown } = config;
  return dialog({
    title,
    fields: [
      name === undefined && field('Name', 'name', { required: true, autocomplete: 'off' }),
      name === undefined && choice('Class', 'class', classes),
      area('Configuration', 'config', {
        value: JSON.stringify(shown, null, 2),
        rows: 12,
        hint: 'A JSON object: {"KEY": "VALUE"}. Masked passwords keep their current values.',
      }),
    ],
    action: 'Save',
    send: (input) => {
      const connector = name ?? input.name;
      let read;
      try {
        read = JSON.parse(input.config);
      } catch (error) {
        throw new Error(`The configuration is not valid JSON: ${error.message}`);
      }
      const chosen = input.class === undefined ? {} : { 'connector.class': input.class };
      return change('set-connector', { name: connector, config: { ...chosen, ...read } });
    },
  });
}
