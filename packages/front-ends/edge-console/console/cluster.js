/** The cluster overview (health, activity, brokers and controllers) and the broker configuration page. */
import { activity } from './activity.js';
import { configTable } from './configs.js';
import { badge, button, count, element, heading, link, pluralize, notice, renderPart, table } from './elements.js';
import { fetchJson, change } from './gateway.js';

export async function overviewPage(_, { signal, reload }) {
  const [all, { range, parts }] = await Promise.all([fetchJson('overview', {}, signal), activity(signal)]);
  const { offline, underReplicated, brokers, quorum, notPreferred } = all;
  const fencedIds = brokers.filter((broker) => broker.fenced).map(({ id }) => id);
  const canDescribeCluster = 'value' in quorum || quorum.error !== 'CLUSTER_AUTHORIZATION_FAILED';
  const leaderless = 'value' in quorum && quorum.value.leaderId < 0;
  return [
    heading('Cluster', { within: element('span', { class: 'data' }, all.clusterId), actions: [range] }),
    healthBanner({ offline, underReplicated, fencedIds, leaderless, canDescribeCluster, brokers: brokers.length }, all),
    all.topics === 0 && brokers.length > 0 && canDescribeCluster && gettingStarted(),
    parts,
    element('h2', {}, 'Brokers'),
    table(
      [
        ['ID', ({ id }) => link(String(id), 'broker', id), 'number', ({ id }) => id],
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
      link('Cluster-wide broker configuration', 'broker', 'all'),
      notPreferred > 0 && [
        ` · ${count(notPreferred)} ${notPreferred === 1 ? 'partition is not led by its' : 'partitions are not led by their'} preferred leader. `,
        button('Elect preferred leaders', async (event) => {
          event.target.disabled = true;
          await change('elect-leaders', {}).then(reload, (error) =>
            event.target.replaceWith(notice('bad', error.message)),
          );
        }),
      ],
    ),
    element('h2', {}, 'Self-healing'),
    renderPart(all.healing, renderHealing),
    element('h2', {}, 'Controllers'),
    renderPart(quorum, ({ leaderId, voters, observers }) =>
      table(
        [
          ['ID', ({ id }) => String(id), 'number'],
          ['Address', ({ address }) => address, 'data line'],
          ['Role', ({ id, votes }) => (id === leaderId ? badge('good', 'leader') : votes ? 'voter' : 'observer')],
          ['Lag (entries)', ({ lag }) => count(lag), 'number'],
        ],
        [...voters.map((voter) => ({ ...voter, votes: true })), ...observers],
      ),
    ),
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

function assessHealth({ offline, underReplicated, fencedIds, leaderless, canDescribeCluster, brokers }) {
  if (brokers === 0) return notice('bad', 'No broker has registered. Records cannot be produced or consumed.');
  if (leaderless)
    return notice('bad', 'The controller quorum has no leader. Topics and partition leaders cannot change.');
  if (offline > 0)
    return notice(
      'bad',
      `${count(offline)} ${offline === 1 ? 'partition is' : 'partitions are'} offline. Start the brokers that host the replicas, or check their disks.`,
    );
  const partitionPhrase = `${pluralize(underReplicated, 'partition')} ${underReplicated === 1 ? 'is' : 'are'}`;
  if (fencedIds.length > 0) {
    const brokerPhrase = fencedIds.length === 1 ? `Broker ${fencedIds[0]} is` : `Brokers ${fencedIds.join(', ')} are`;
    const suffix = underReplicated > 0 ? `, and ${partitionPhrase} under-replicated` : '';
    return notice(
      'warn',
      `${brokerPhrase} not responding${suffix}. Restart ${fencedIds.length === 1 ? 'it' : 'them'} or check the logs.`,
    );
  }
  if (underReplicated > 0) return notice('warn', `${partitionPhrase} under-replicated.`);
  if (!canDescribeCluster)
    return notice('good', 'Healthy: no problems in the part of the cluster that you are authorized to see.');
  return notice('good', 'Healthy: every partition has a leader, and all replicas are in sync.');
}

function brokerState({ fenced, inControlledShutdown, decommissioning }) {
  if (fenced) return badge('bad', 'fenced');
  if (inControlledShutdown) return badge('warn', 'stopping');
  return decommissioning ? badge('warn', 'decommissioning') : badge('good', 'running');
}

export async function brokerPage([id], { signal, reload }) {
  const isAll = id === 'all';
  const entries = isAll ? await fetchJson('all-brokers', {}, signal) : await fetchJson('broker', { id }, signal);
  const save = (changes) => change('broker-configs', { name: isAll ? '' : id, ...changes }).then(reload);
  return [
    heading(isAll ? 'Cluster-wide broker configuration' : `Broker ${id}`, { within: link('Cluster', '') }),
    configTable(entries, save),
  ];
}
