/** The cluster overview (health, activity, brokers and controllers) and the broker configuration page. */
import { activity } from './activity.js';
import { configTable } from './configs.js';
import {
  badge,
  button,
  bytes,
  count,
  element,
  heading,
  link,
  linkIf,
  pluralize,
  notice,
  renderPart,
  table,
} from './elements.js';
import { fetchJson, change, may } from './gateway.js';

export async function overviewPage(_, { me, signal, reload }) {
  const [all, { range, parts }] = await Promise.all([fetchJson('overview', {}, signal), activity(signal)]);
  const { verdict, findings, brokers, quorum, notPreferred } = all;
  const canDescribeCluster = 'value' in quorum || quorum.error !== 'CLUSTER_AUTHORIZATION_FAILED';
  return [
    heading('Cluster', { within: element('span', { class: 'data' }, all.clusterId), actions: [range] }),
    healthBanner({ verdict, findings, canDescribeCluster, brokers: brokers.length }, all),
    ...all.warnings.map((text) => notice('warn', text)),
    all.topics === 0 && brokers.length > 0 && canDescribeCluster && may(me, 'create-topic') && gettingStarted(),
    parts,
    element('h2', {}, 'Brokers'),
    table(
      [
        ['ID', ({ id }) => linkIf(may(me, 'view-configs'), String(id), 'broker', id), 'number', ({ id }) => id],
        ['Address', ({ address }) => address, 'data line'],
        ['Rack', ({ rack }) => rack, 'wide'],
        ['State', brokerState],
        ['Leaders', ({ leads }) => count(leads), 'number', ({ leads }) => leads],
        ['Replicas', ({ replicas }) => count(replicas), 'number wide', ({ replicas }) => replicas],
        ['Out of sync', ({ outOfSync }) => count(outOfSync), 'number', ({ outOfSync }) => outOfSync],
      ],
      brokers,
      'No broker has registered.',
    ),
    element(
      'p',
      { class: 'soft' },
      may(me, 'view-configs') && [
        link('Cluster-wide broker configuration', 'broker', 'all'),
        notPreferred > 0 && ' · ',
      ],
      notPreferred > 0 && [
        `${count(notPreferred)} ${notPreferred === 1 ? 'partition is not led by its' : 'partitions are not led by their'} preferred leader. `,
        may(me, 'alter-cluster') &&
          button('Elect preferred leaders', async (event) => {
            event.target.disabled = true;
            await change('elect-leaders', {}).then(reload, (error) =>
              event.target.replaceWith(notice('bad', error.message)),
            );
          }),
      ],
    ),
    canDescribeCluster && [
      element('h2', {}, 'Self-healing'),
      renderPart(all.healing, renderHealing),
      element('h2', {}, 'Controllers'),
      renderPart(quorum, ({ leaderId, voters, observers }) =>
        table(
          [
            ['ID', ({ id }) => String(id), 'number'],
            ['Address', ({ address }) => address, 'data line'],
            ['Role', (controller) => roleOf(controller, leaderId)],
            ['Lag (entries)', ({ lag }) => count(lag), 'number'],
          ],
          [...voters.map((voter) => ({ ...voter, votes: true })), ...observers],
        ),
      ),
    ],
    all.copies.length > 0 && renderCopies(all.copies),
    'value' in all.nodes && [
      element('h2', {}, 'Versions'),
      table(
        [
          ['Node', ({ role, id }) => (id < 0 ? role : `${role} ${id}`)],
          ['Address', ({ address }) => address, 'data line wide'],
          ['Version', ({ version }) => version || 'unknown', 'data line'],
        ],
        all.nodes.value,
      ),
    ],
  ];
}

function renderCopies(copies) {
  return [
    element('h2', {}, 'Copies'),
    table(
      [
        ['Node', ({ role, nodeId }) => `${role} ${nodeId}`],
        ['Directory', ({ path }) => path, 'data line wide'],
        ['Copies', (row) => count(row.count), 'number', (row) => row.count],
        ['Size', ({ sizeBytes }) => bytes(sizeBytes), 'number', ({ sizeBytes }) => sizeBytes],
      ],
      copies,
    ),
    element(
      'p',
      { class: 'soft' },
      'These nodes keep data outside their live logs. For the reason and expiry of each copy, run ',
      element('span', { class: 'data' }, 'barnabas copies list'),
      ' on the node.',
    ),
  ];
}

function renderHealing({ mode, status, moves, recentMoves, problems, manualPartitions }) {
  const rows = [...moves.map((move) => ({ ...move, isMoving: true })), ...recentMoves];
  return element(
    'div',
    {},
    element(
      'p',
      {},
      badge(mode === 'on' ? 'good' : 'warn', mode),
      ` ${status}`,
      manualPartitions > 0 && ` Placed by hand, and never moved: ${pluralize(manualPartitions, 'partition')}.`,
    ),
    problems.map((problem) => notice('warn', problem)),
    rows.length > 0 &&
      table(
        [
          ['Partition', ({ topic, partition }) => `${topic}-${partition}`, 'data'],
          ['From', ({ from }) => from.join(', ')],
          ['To', ({ to }) => to.join(', ')],
          ['State', ({ isMoving }) => (isMoving ? badge('warn', 'moving') : 'done')],
          ['Reason', ({ reason }) => reason, 'wide'],
        ],
        rows,
      ),
  );
}

function gettingStarted() {
  return element(
    'section',
    { class: 'tile first-steps' },
    element('h2', {}, 'There are no topics yet'),
    element('p', {}, link('Create a topic', 'topics'), ', or produce and consume your first records in a terminal:'),
    element(
      'pre',
      {},
      [
        'barnabas topics create clicks --partitions 3',
        "printf 'one\\ntwo\\nthree\\n' | barnabas produce clicks",
        'barnabas consume clicks --from-beginning',
      ].join('\n'),
    ),
  );
}

function healthBanner(state, { topics, ownPartitions }) {
  const health = assessHealth(state);
  const facts = [
    pluralize(state.brokers, 'broker'),
    link(pluralize(topics, 'topic'), 'topics'),
    pluralize(ownPartitions, 'partition'),
  ];
  health.classList.add('health');
  health.append(
    element(
      'span',
      { class: 'facts' },
      facts.map((fact) => element('span', {}, fact)),
    ),
  );
  return health;
}

const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

function assessHealth({ verdict, findings, canDescribeCluster }) {
  if (verdict !== 'healthy') {
    const lines = findings.map(({ text, advice }) =>
      element('div', {}, capitalize(text), element('div', { class: 'soft' }, `Remedy: ${advice}`)),
    );
    return notice(verdict === 'unhealthy' ? 'bad' : 'warn', element('div', {}, lines));
  }
  if (!canDescribeCluster)
    return notice('good', 'Healthy: no problems in the part of the cluster that you are authorized to see.');
  return notice('good', 'Healthy: every partition has a leader, and all replicas are in sync.');
}

function brokerState({ fenced, inControlledShutdown, decommissioning }) {
  if (fenced) return badge('bad', 'fenced');
  if (inControlledShutdown) return badge('warn', 'stopping');
  return decommissioning ? badge('warn', 'decommissioning') : badge('good', 'running');
}

export async function brokerPage([id], { me, signal, reload }) {
  const isAll = id === 'all';
  const entries = isAll ? await fetchJson('all-brokers', {}, signal) : await fetchJson('broker', { id }, signal);
  const save = (changes) => change('broker-configs', { name: isAll ? '' : id, ...changes }).then(reload);
  return [
    heading(isAll ? 'Cluster-wide broker configuration' : `Broker ${id}`, { within: link('Cluster', '') }),
    configTable(entries, may(me, 'alter-configs') && save),
  ];
}

/** The leader hears from a running controller several times a second. */
const UNREACHABLE_AFTER_MS = 3_000;

function roleOf({ id, votes, lastContactMs }, leaderId) {
  if (id === leaderId) return badge('good', 'leader');
  if (!votes) return 'observer';
  return lastContactMs < 0 || lastContactMs > UNREACHABLE_AFTER_MS ? badge('bad', 'unreachable voter') : 'voter';
}
