/** The editor for groups of users. A group exists while a user belongs to it or an ACL names it. */
import { area, dialog, field } from './dialog.js';
import { badge, button, count, element, table } from './elements.js';
import { change } from './gateway.js';

const PREFIX = 'Group:';
const SHOWN_MEMBERS = 10;

function groupsOf(users, rules) {
  const groups = new Map();
  const named = (name) => groups.get(name) ?? groups.set(name, { name, members: [], allows: 0, denies: 0 }).get(name);
  for (const user of users) for (const name of user.groups ?? []) named(name).members.push(user.name);
  for (const { principal, allow } of rules)
    if (principal.startsWith(PREFIX)) named(principal.slice(PREFIX.length))[allow ? 'allows' : 'denies'] += 1;
  return [...groups.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'));
}

function memberCell({ members }) {
  if (members.length === 0) return element('span', { class: 'soft' }, 'none in the cluster');
  return [
    members.slice(0, SHOWN_MEMBERS).map((name, index) => [index > 0 && ', ', element('bdi', {}, name)]),
    members.length > SHOWN_MEMBERS && ` and ${count(members.length - SHOWN_MEMBERS)} more`,
  ];
}

const aclCell = ({ allows, denies }) => [
  allows > 0 && badge('good', `${count(allows)} allow`),
  allows + denies === 0 ? element('span', { class: 'soft' }, 'none') : ' ',
  denies > 0 && badge('bad', `${count(denies)} deny`),
];

/** `after` wraps an action, so that the page reloads when it succeeds. */
export function groupTable(users, rules, mayEdit, after) {
  const edit = (group) =>
    button(
      'Edit members',
      after(() => groupDialog(group)),
      'small',
    );
  const columns = [
    ['Group', ({ name }) => name, undefined, ({ name }) => name],
    ['Members', memberCell, undefined, ({ members }) => members.length],
    ['ACLs', aclCell],
    ['', (group) => mayEdit && element('div', { class: 'actions' }, edit(group))],
  ];
  return [
    table(columns, groupsOf(users, rules), 'There are no groups.'),
    element(
      'p',
      { class: 'soft' },
      'Members that get a group from their token, certificate or single sign-on are not listed.',
    ),
  ];
}

/** Sends only the difference, which keeps the changes that others have made since the page was loaded. */
export function groupDialog({ name, members = [], denies = 0 } = {}) {
  const isNew = name === undefined;
  return dialog({
    title: isNew ? 'Add group' : 'Edit members',
    text: `Changes apply at once.${denies > 0 ? ' This group has deny ACLs, so a removed member may gain access.' : ''}`,
    fields: [
      field('Group', 'group', { required: true, value: name, readonly: !isNew, autocomplete: 'off' }),
      area('Members', 'members', {
        ...{ value: members.join('\n'), rows: 8, required: isNew },
        hint: 'One user name per line. A member does not need a password.',
      }),
    ],
    action: 'Save',
    send: (input) => {
      const nameOf = (line) => (members.includes(line) ? line : line.trim().replace(/^User:/, ''));
      const wanted = input.members.split(/\r?\n/).map(nameOf).filter(Boolean);
      if (isNew && wanted.length === 0) throw new Error('Enter at least one member.');
      return change('group-members', {
        group: input.group,
        add: wanted.filter((user) => !members.includes(user)),
        remove: members.filter((user) => !wanted.includes(user)),
      });
    },
  });
}
