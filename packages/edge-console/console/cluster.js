/** The cluster as a whole: what is wrong, what goes on, brokers and controllers; and the configuration of brokers. */
import { activity } from './activity.js';
import { configTable } from './configs.js';
import { badge, button, count, element, heading, link, many, notice, partOr, table } from './elements.js';
import { ask, change } from './gateway.js';

export async function overviewPage(_, { signal, reload }) {
  const [all, { range, parts }] = await Promise.all([ask('overview', {}, signal), activity(signal)]);
  const { offline, underReplicated, brokers, quorum, notPreferred } = all;
  const silent = brokers.filter((broker) => broker.fenced).map(({ id }) => id);
  const seesAll = 'value' in quorum || quorum.error !== 'CLUSTER_AUTHORIZATION_FAILED';
  const leaderless = 'value' in quorum && quorum.value.leaderId < 0;
  return [
    heading('Cluster', { within: element('span', { class: 'data' }, all.clusterId), actions: [range] }),
    verdict({ offline, underReplicated, silent, leaderless, seesAll, brokers: brokers.length }, all),
    all.topics === 0 && brokers.length > 0 && seesAll && firstSteps(),
    parts,
    element('h2', {}, 'Brokers'),
    table(
      [
        ['Id', ({ id }) => link(String(id), 'broker', id), 'number', ({ id }) => id],
        ['Address', ({ address }) => address, 'data line'],
        ['Rack', ({ rack }) => rack, 'wide'],
        ['State', brokerState],
        ['Leads', ({ leads }) => count(leads), 'number', ({ leads }) => leads],
        ['Replicas', ({ replicas }) => count(replicas), 'number wide', ({ replicas }) => replicas],
        ['Out of sync', ({ outOfSync }) => count(outOfSync), 'number', ({ outOfSync }) => outOfSync],
      ],
      brokers,
      'No broker has registered.',
    ),
    element(
      'p',
      { class: 'soft' },
      link('Settings of all brokers', 'broker', 'all'),
      notPreferred > 0 && [
        ` · ${count(notPreferred)} partitions are led by another than their preferred leader. `,
        button('Elect preferred leaders', async (event) => {
          event.target.disabled = true;
          await change('elect-leaders', {}).then(reload, (error) =>
            event.target.replaceWith(notice('bad', error.message)),
          );
        }),
      ],
    ),
    element('h2', {}, 'Controllers'),
    partOr(quorum, ({ leaderId, voters, observers }) =>
      table(
        [
          ['Id', ({ id }) => String(id), 'number'],
          ['Address', ({ address }) => address, 'data line'],
          ['Role', ({ id, votes }) => (id === leaderId ? badge('good', 'leader') : votes ? 'voter' : 'observer')],
          ['Entries behind', ({ lag }) => count(lag), 'number'],
        ],
        [...voters.map((one) => ({ ...one, votes: true })), ...observers],
      ),
    ),
  ];
}

function firstSteps() {
  return element(
    'section',
    { class: 'tile first-steps' },
    element('h2', {}, 'There are no topics yet'),
    element('p', {}, link('Create one', 'topics'), ', or write and read the first records in a terminal:'),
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

function verdict(state, { topics, ownPartitions }) {
  const said = judgement(state);
  const facts = [
    many(state.brokers, 'broker'),
    link(many(topics, 'topic'), 'topics'),
    many(ownPartitions, 'partition'),
  ];
  said.classList.add('health');
  said.append(
    element(
      'span',
      { class: 'facts' },
      facts.map((fact) => element('span', {}, fact)),
    ),
  );
  return said;
}

function judgement({ offline, underReplicated, silent, leaderless, seesAll, brokers }) {
  if (brokers === 0) return notice('bad', 'No broker has registered: nothing can be written or read.');
  if (leaderless) return notice('bad', 'The controllers have no leader: topics and leaders cannot change.');
  if (offline > 0)
    return notice(
      'bad',
      `${count(offline)} partitions are offline: start the brokers of their replicas, or look at their disks.`,
    );
  const behind = `${many(underReplicated, 'partition')} ${underReplicated === 1 ? 'has' : 'have'}`;
  if (silent.length > 0) {
    const who = silent.length === 1 ? `Broker ${silent[0]} does` : `Brokers ${silent.join(', ')} do`;
    const what = underReplicated > 0 ? `, and ${behind} fewer replicas in sync meanwhile` : '';
    return notice(
      'warn',
      `${who} not answer${what}: start ${silent.length === 1 ? 'it' : 'them'} again, or look at the logs.`,
    );
  }
  if (underReplicated > 0) return notice('warn', `${behind} replicas that are not in sync.`);
  if (!seesAll) return notice('good', 'Healthy, as far as you may see the cluster.');
  return notice('good', 'Healthy: every partition has a leader, and all replicas are in sync.');
}

function brokerState({ fenced, inControlledShutdown, decommissioning }) {
  if (fenced) return badge('bad', 'fenced');
  if (inControlledShutdown) return badge('warn', 'stopping');
  return decommissioning ? badge('warn', 'decommissioning') : badge('good', 'running');
}

export async function brokerPage([id], { signal, reload }) {
  const isAll = id === 'all';
  const entries = isAll ? await ask('all-brokers', {}, signal) : await ask('broker', { id }, signal);
  const save = (changes) => change('broker-configs', { name: isAll ? '' : id, ...changes }).then(reload);
  return [
    heading(isAll ? 'Settings of all brokers' : `Broker ${id}`, { within: link('Cluster', '') }),
    configTable(entries, save),
  ];
}
