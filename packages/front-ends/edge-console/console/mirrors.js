/** The page for cluster links and their mirror topics. */
import { confirmByName } from './dialog.js';
import { badge, button, count, duration, element, heading, link, notice, table } from './elements.js';
import { fetchJson, change, may } from './gateway.js';

export async function mirrorsPage(_, { me, signal, reload }) {
  const { links, topics } = await fetchJson('mirrors', {}, signal);
  const problem = element('div', { role: 'status' });
  const alter = (body) =>
    change('mirrors', body).then(reload, (error) => problem.replaceChildren(notice('bad', error.message)));
  const promote = async (name, linkTopics) => {
    const done = await confirmByName({
      ...{ title: 'Promote', name: linkTopics ?? name, action: 'Promote' },
      text: `${linkTopics === undefined ? 'All topics of the link will stop' : 'The topic will stop'} mirroring and will accept writes from producers on this cluster. Records that have not yet been replicated from the source will be missing.`,
      send: () =>
        change('mirrors', { link: name, topics: linkTopics === undefined ? [] : [linkTopics], action: 'promote' }),
    });
    if (done !== undefined) void reload();
  };
  const isFollowing = (name) => topics.some((topic) => topic.link === name && topic.state !== 'promoted');
  return [
    heading('Mirrors'),
    problem,
    table(
      [
        ['Link', ({ name }) => name, undefined, ({ name }) => name],
        ['Source', ({ source }) => source, 'data'],
        ['Source cluster', ({ sourceClusterId }) => sourceClusterId || 'no response yet', 'data'],
        [
          'Problems',
          ({ problems }) => (problems.length === 0 ? badge('good', 'none') : notice('bad', problems.join('; '))),
        ],
        [
          '',
          ({ name }) =>
            may(me, 'alter-cluster') && isFollowing(name) && button('Promote all', () => void promote(name), 'small'),
        ],
      ],
      links,
      'There are no mirror links. Create one with "barnabas mirrors create".',
    ),
    element('h2', {}, 'Topics'),
    table(
      [
        ['Topic', ({ topic }) => link(topic, 'topic', topic), undefined, ({ topic }) => topic],
        ['Link', (item) => item.link],
        ['State', ({ state }) => badge(state === 'mirroring' ? 'good' : state === 'paused' ? 'warn' : 'info', state)],
        ['Lag (records)', ({ lag, state }) => (state === 'promoted' ? '' : count(lag)), 'number', ({ lag }) => lag],
        [
          'Lag (time)',
          ({ lagMs, state }) => (state === 'promoted' ? '' : duration(lagMs)),
          'number',
          ({ lagMs }) => lagMs,
        ],
        ['Problem', ({ error }) => error],
        [
          '',
          ({ topic, link: name, state }) =>
            may(me, 'alter-cluster') &&
            state !== 'promoted' &&
            element(
              'div',
              { class: 'actions' },
              state === 'paused'
                ? button('Resume', () => alter({ link: name, topics: [topic], action: 'resume' }), 'small')
                : button('Pause', () => alter({ link: name, topics: [topic], action: 'pause' }), 'small'),
              button('Promote', () => void promote(name, topic), 'small'),
            ),
        ],
      ],
      topics,
    ),
  ];
}
