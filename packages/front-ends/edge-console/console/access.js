/** The pages for users, groups, ACLs and quotas. */
import { choice, confirmByName, dialog, field, labelled } from './dialog.js';
import { badge, button, bytes, count, element, heading, renderPart, table } from './elements.js';
import { fetchJson, change, may } from './gateway.js';
import { groupDialog, groupTable } from './user-groups.js';

export async function accessPage(_, { me, signal, reload }) {
  const { users, rules, quotas } = await fetchJson('access', {}, signal);
  const after = (task) => async () => (await task()) !== undefined && void reload();
  const [mayAlter, maySetQuotas] = [may(me, 'alter-cluster'), may(me, 'alter-configs')];
  const section = (title, isAllowed, text, action, ...content) => [
    element(
      'div',
      { class: 'heading' },
      element('h2', {}, title),
      isAllowed && element('div', { class: 'actions' }, button(text, after(action))),
    ),
    ...content,
  ];
  return [
    heading('Access'),
    section(
      'Users',
      mayAlter,
      'Set password',
      () => passwordDialog(),
      renderPart(users, (all) => userTable(all, mayAlter, after)),
    ),
    section(
      'Groups',
      mayAlter,
      'Add group',
      () => groupDialog(),
      renderPart(users, (all) => groupTable(all, rules.value ?? [], mayAlter, after)),
    ),
    section(
      'ACLs',
      mayAlter,
      'Add ACL',
      ruleDialog,
      renderPart(rules, (all) => ruleTable(all, mayAlter, after)),
    ),
    section(
      'Quotas',
      maySetQuotas,
      'Set quota',
      () => quotaDialog(),
      renderPart(quotas, (all) => quotaTable(all, maySetQuotas, after)),
    ),
  ];
}

function userTable(users, mayEdit, after) {
  const remove = (name) =>
    confirmByName({
      ...{ title: 'Delete user', name, action: 'Delete user' },
      text: 'The user’s open connections are closed within seconds.',
      send: () => change('delete-user', { name }),
    });
  return table(
    [
      ['User', ({ name }) => name, undefined, ({ name }) => name],
      ['Mechanisms', ({ mechanisms }) => mechanisms.join(', ')],
      ['Groups', ({ groups = [] }) => groups.join(', ')],
      [
        '',
        ({ name }) =>
          mayEdit &&
          element(
            'div',
            { class: 'actions' },
            button(
              'Password',
              after(() => passwordDialog(name)),
              'small',
            ),
            button(
              'Delete',
              after(() => remove(name)),
              'small',
            ),
          ),
      ],
    ],
    users,
    'No users are stored in the cluster. Users defined in node configuration files are not shown.',
  );
}

const passwordDialog = (name) =>
  dialog({
    title: 'Set password',
    text: 'Creates the user if it does not exist.',
    fields: [
      field('User', 'name', { required: true, value: name, readonly: name !== undefined, autocomplete: 'off' }),
      field('Password', 'password', { type: 'password', required: true, autocomplete: 'new-password' }),
      choice('Mechanism', 'mechanism', [
        ['SCRAM-SHA-512', 'SCRAM-SHA-512'],
        ['SCRAM-SHA-256', 'SCRAM-SHA-256'],
      ]),
    ],
    action: 'Save',
    send: (input) => change('set-password', input),
  });

function ruleTable(rules, mayEdit, after) {
  const remove = ({ allow, ...rule }) =>
    dialog({
      title: 'Delete ACL',
      text: `${rule.principal} ${allow ? 'may' : 'may not'} ${rule.operation} ${onText(rule)}.`,
      action: 'Delete ACL',
      isDangerous: true,
      send: () => change('delete-rule', { rule }),
    });
  return table(
    [
      ['Principal', ({ principal }) => principal, undefined, ({ principal }) => principal],
      ['', ({ allow }) => badge(allow ? 'good' : 'bad', allow ? 'allow' : 'deny')],
      ['Operation', ({ operation }) => operation, undefined, ({ operation }) => operation],
      ['Resource', onText, undefined, onText],
      ['Host', ({ host }) => host],
      [
        '',
        (rule) =>
          mayEdit &&
          button(
            'Delete',
            after(() => remove(rule)),
            'small',
          ),
      ],
    ],
    rules,
    'There are no ACLs.',
  );
}

const onText = ({ resourceType, resourceName, patternType }) =>
  `${resourceType} ${resourceName}${patternType === 'PREFIXED' ? '…' : ''}`;

const asChoices = (words) => words.map((word) => [word, word]);

const ruleDialog = () =>
  dialog({
    title: 'Add ACL',
    fields: [
      field('Principal', 'principal', {
        required: true,
        value: 'User:',
        hint: 'User:NAME, Group:NAME, or User:* for everyone',
      }),
      choice('Effect', 'effect', [
        ['allow', 'allow'],
        ['deny', 'deny'],
      ]),
      choice(
        'Operation',
        'operation',
        asChoices([
          'READ',
          'WRITE',
          'CREATE',
          'DELETE',
          'ALTER',
          'DESCRIBE',
          'DESCRIBE_CONFIGS',
          'ALTER_CONFIGS',
          'CLUSTER_ACTION',
          'ALL',
        ]),
      ),
      choice('Resource type', 'resourceType', asChoices(['TOPIC', 'GROUP', 'TRANSACTIONAL_ID', 'CLUSTER'])),
      field('Resource name', 'resourceName', {
        placeholder: '* for all',
        hint: 'Leave empty for the CLUSTER resource type',
      }),
      choice('Pattern type', 'patternType', [
        ['LITERAL', 'literal (exact name)'],
        ['PREFIXED', 'prefixed (name prefix)'],
      ]),
      field('Host', 'host', { required: true, value: '*' }),
    ],
    action: 'Add',
    send: ({ effect, ...rule }) => {
      const isCluster = rule.resourceType === 'CLUSTER';
      const resourceName = isCluster ? 'kafka-cluster' : rule.resourceName || '*';
      return change('add-rule', { rule: { ...rule, resourceName }, allow: effect === 'allow' });
    },
  });

const QUOTAS = [
  ['producer_byte_rate', 'Produced bytes per second'],
  ['consumer_byte_rate', 'Consumed bytes per second'],
  ['request_percentage', 'Request time (percent)'],
  ['controller_mutation_rate', 'Partition mutations per second'],
  ['connection_creation_rate', 'New connections per second (IP addresses only)'],
];

const entityText = (entity) =>
  Object.entries(entity)
    .filter(([, value]) => value !== undefined)
    .map(([kind, value]) => `${kind === 'clientId' ? 'client' : kind} ${value ?? '(default)'}`)
    .join(', ');

function quotaTable(all, mayEdit, after) {
  const remove = ({ entity, quotas }) =>
    dialog({
      title: 'Delete quotas',
      text: `Removes all quotas for ${entityText(entity)}.`,
      action: 'Delete quotas',
      isDangerous: true,
      send: () =>
        change('set-quotas', { entity, quotas: Object.fromEntries(Object.keys(quotas).map((key) => [key, null])) }),
    });
  return table(
    [
      ['Entity', ({ entity }) => entityText(entity), undefined, ({ entity }) => entityText(entity)],
      [
        'Quotas',
        ({ quotas }) =>
          QUOTAS.filter(([key]) => quotas[key] !== undefined).map(([key, title]) =>
            element(
              'div',
              {},
              `${title}: ${key.endsWith('byte_rate') && quotas[key] >= 1024 ? `${bytes(quotas[key])} (${count(quotas[key])})` : count(quotas[key])}`,
            ),
          ),
      ],
      [
        '',
        (item) =>
          mayEdit &&
          element(
            'div',
            { class: 'actions' },
            button(
              'Edit',
              after(() => quotaDialog(item)),
              'small',
            ),
            button(
              'Delete',
              after(() => remove(item)),
              'small',
            ),
          ),
      ],
    ],
    all,
    'There are no quotas. Clients are not throttled.',
  );
}

function quotaDialog(item) {
  const parts = [
    ['user', 'User'],
    ['clientId', 'Client ID'],
    ['ip', 'IP address'],
  ];
  const chosen = parts.map(([name, title]) => {
    const isDefault = element('input', { type: 'checkbox', name: `${name}Default` });
    return [
      field(title, name, { autocomplete: 'off' }),
      element(
        'label',
        { class: 'check' },
        isDefault,
        `Default for every ${title.replace(/^[A-Z](?=[a-z])/, (letter) => letter.toLowerCase())} without its own quota`,
      ),
    ];
  });
  return dialog({
    title: item === undefined ? 'Set quota' : `Quotas for ${entityText(item.entity)}`,
    text:
      item === undefined
        ? 'A quota applies to a user, a client ID, a combination of both, or an IP address. Each broker enforces it separately.'
        : undefined,
    fields: [
      item === undefined && chosen,
      QUOTAS.map(([key, title]) =>
        labelled(
          title,
          element('input', {
            name: key,
            type: 'text',
            placeholder: key.endsWith('byte_rate') ? '10MB' : undefined,
            value: item?.quotas[key],
          }),
        ),
      ),
    ],
    action: 'Save',
    send: (input) => {
      const named = parts.flatMap(([name]) => {
        if (input[`${name}Default`] !== undefined) return [[name, null]];
        return input[name] ? [[name, input[name]]] : [];
      });
      const entity = item?.entity ?? Object.fromEntries(named);
      const quotas = QUOTAS.flatMap(([key]) => {
        const value = input[key].trim();
        // Clearing a field removes its quota.
        if (value === '') return item?.quotas[key] === undefined ? [] : [[key, null]];
        return [[key, value]];
      });
      if (quotas.length === 0) throw new Error('Enter at least one quota.');
      return change('set-quotas', { entity, quotas: Object.fromEntries(quotas) });
    },
  });
}
