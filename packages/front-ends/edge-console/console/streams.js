/** The page for streams applications, which are groups that have changelog or repartition topics. */
import { badge, count, element, heading, link, notice, table } from './elements.js';
import { fetchJson } from './gateway.js';

export async function streamsPage(_, { signal }) {
  const result = await fetchJson('streams', {}, signal);
  if ('error' in result) return [heading('Streams applications'), notice('bad', result.message)];
  const parts = result.value.map(({ applicationId, state, lag, topics, instances }) => [
    element(
      'h2',
      {},
      link(applicationId, 'group', applicationId),
      ' ',
      badge(state === 'Stable' ? 'good' : 'warn', state),
    ),
    element(
      'p',
      {},
      `Lag: ${count(lag)} ${lag === 1 ? 'record' : 'records'}. Internal topics: `,
      topics.map((topic, index) => [index > 0 && ', ', link(topic, 'topic', topic)]),
    ),
    table(
      [
        ['Instance', ({ clientId }) => clientId],
        ['Host', ({ clientHost }) => clientHost],
        ['Partitions', ({ partitions }) => count(partitions), 'number'],
        ['Query address', ({ queryAddress }) => queryAddress, 'data'],
      ],
      instances,
      'No instances are running.',
    ),
  ]);
  const emptyNotice = element('p', { class: 'empty' }, 'There are no stateful streams applications in this cluster.');
  return [heading('Streams applications'), parts.length === 0 ? emptyNotice : parts];
}
