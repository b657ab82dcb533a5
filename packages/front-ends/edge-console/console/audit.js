/** The audit log, newest event first. The filters and the position are stored in the URL. */
import { choice, field } from './dialog.js';
import { badge, button, count, element, heading, notice, pluralize, table, timeCell } from './elements.js';
import { fetchJson, may } from './gateway.js';
import { linkedTime, TIME_EXAMPLES, typedTime, zone } from './time-zone.js';

/** The kind of badge for each outcome. */
const OUTCOMES = {
  success: 'good',
  denied: 'bad',
  failure: 'warn',
  partial: 'warn',
  unknown: 'warn',
  unchanged: 'info',
  'would-be-denied': 'warn',
  omitted: 'info',
};
const SHOWN_RESOURCES = 3;

const addressOf = (filters) => `#/audit?${new URLSearchParams(Object.entries(filters).filter(([, value]) => value))}`;

export async function auditPage(_, { me, signal, query, reload }) {
  if (!may(me, 'view-audit'))
    return [heading('Audit log'), notice('info', 'Viewing the audit log requires READ on the topic __audit_log.')];
  const filters = Object.fromEntries(query);
  const results = await fetchJson('audit', filters, signal).then(
    (page) => eventList(page, filters),
    (error) => notice('bad', error.message),
  );
  return [heading('Audit log'), filterForm(filters, reload), results];
}

function filterForm(filters, reload) {
  const problem = element('div');
  const text = (title, name, placeholder) => field(title, name, { type: 'search', value: filters[name], placeholder });
  const moment = (title, name) => field(title, name, { value: linkedTime(filters[name]), placeholder: TIME_EXAMPLES });
  const submit = (event) => {
    event.preventDefault();
    const input = Object.fromEntries([...new FormData(event.target)].map(([name, value]) => [name, value.trim()]));
    try {
      const address = addressOf({ ...input, since: typedTime(input.since), until: typedTime(input.until) });
      if (address === location.hash) void reload();
      else location.hash = address;
    } catch (error) {
      problem.replaceChildren(notice('bad', error.message));
    }
  };
  const outcomes = [['', 'all'], ...Object.keys(OUTCOMES).map((outcome) => [outcome, outcome])];
  const fields = [
    text('Principal', 'principal', 'User:ann'),
    text('Action', 'action', 'DeleteTopics'),
    text('Resource', 'resource', 'orders'),
    choice('Outcome', 'outcome', outcomes, filters.outcome),
    moment(`From time (${zone()})`, 'since'),
    moment('Until', 'until'),
    element('div', { class: 'actions' }, element('button', { class: 'main' }, 'Search')),
  ];
  return element('form', { class: 'search', submit }, element('div', { class: 'fields' }, fields), problem);
}

function eventList({ events, next }, filters) {
  const columns = [
    [`Time (${zone()})`, ({ time }) => timeCell(Date.parse(time)), 'time'],
    ['Principal', ({ principal }) => principal, 'data principal'],
    ['Action', ({ action }) => action],
    ['Resources', resourceCell, 'data'],
    ['Outcome', ({ outcome }) => badge(OUTCOMES[outcome] ?? 'info', outcome)],
    ['Address', ({ address }) => address, 'data line wide'],
    ['', (event) => button('Details', () => showEvent(event), 'small')],
  ];
  const pageLink = (text, before) => element('a', { class: 'button', href: addressOf({ ...filters, before }) }, text);
  const links = [filters.before && pageLink('Newest events'), next !== undefined && pageLink('Older events', next)];
  return [
    element(
      'div',
      { class: 'toolbar' },
      element('p', { class: 'status' }, pluralize(events.length, 'event')),
      element('div', { class: 'actions' }, links),
    ),
    table(columns, events, emptyText(next, filters)),
  ];
}

function emptyText(next, filters) {
  if (next !== undefined) return 'No event in this part of the log matches the filters. Continue with older events.';
  if (Object.keys(filters).length > 0) return 'No event matches the filters.';
  return 'The audit log is empty. Events are recorded if ACLs are enabled, or with audit.log.enable=true.';
}

const resourceCell = ({ resources }) => [
  resources.slice(0, SHOWN_RESOURCES).map((name) => element('div', { class: 'short' }, name)),
  resources.length > SHOWN_RESOURCES &&
    element('div', { class: 'soft' }, `and ${count(resources.length - SHOWN_RESOURCES)} more`),
];

function showEvent(event) {
  const form = element(
    'form',
    {},
    element('h2', {}, event.action),
    element('pre', { tabindex: 0 }, JSON.stringify(event, null, 2)),
    element(
      'div',
      { class: 'actions' },
      button('Close', () => node.close()),
    ),
  );
  const node = element('dialog', { close: () => node.remove() }, form);
  document.body.append(node);
  node.showModal();
}
