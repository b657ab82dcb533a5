/** The topic list and the topic page (partitions, groups and configuration), with create, alter and delete actions. */
import { rate, trafficCharts } from './activity.js';
import { configTable } from './configs.js';
import { area, choice, confirmByName, dialog, field, optionalNumber, pairsOf } from './dialog.js';
import {
  badge,
  button,
  bytes,
  cards,
  count,
  element,
  filtered,
  heading,
  link,
  pluralize,
  notice,
  renderPart,
  table,
} from './elements.js';
import { fetchJson, change, may } from './gateway.js';
import { refreshPeriodically } from './refresh.js';
import { produceDialog } from './produce.js';
import { shortCell } from './record.js';

const REFRESH_MS = 10_000;
const COUNT_BATCH_SIZE = 20;
/** The number of topics whose records are counted in one request. */
const MAX_COUNTED = 100;

export async function topicsPage(_, { me, signal }) {
  const topics = await fetchJson('topics', {}, signal);
  const internal = element('input', { type: 'checkbox' });
  const cells = new Map();
  /** A cell that is filled in once its value has loaded. */
  const deferredCell = (key, format) => (topic) => {
    const container = element('span', {}, topic[key] === undefined ? '…' : format(topic[key]));
    cells.set(
      `${key} ${topic.name}`,
      () => (container.textContent = topic[key] === undefined ? '?' : format(topic[key])),
    );
    return container;
  };
  const rateCell = (key, format) => (topic) => {
    const value = topic.pace?.[key];
    return value === undefined ? '?' : value === 0 ? element('span', { class: 'soft' }, '0') : format(value);
  };
  const columns = [
    ['Topic', ({ name }) => link(name, 'topic', name), 'name', ({ name }) => name],
    ['Records/s', rateCell('records', rate), 'number', (topic) => topic.pace?.records],
    ['Bytes/s', rateCell('bytes', bytes), 'number wide', (topic) => topic.pace?.bytes],
    ['Records', deferredCell('records', count), 'number', ({ records }) => records],
    ['Size', deferredCell('sizeBytes', bytes), 'number wide', ({ sizeBytes }) => sizeBytes],
    ['Partitions', ({ partitions }) => count(partitions), 'number wide', ({ partitions }) => partitions],
    ['Replicas', ({ replicas }) => count(replicas), 'number wide', ({ replicas }) => replicas],
    ['Health', topicHealth, undefined, ({ offline, underReplicated }) => offline * 1e6 + underReplicated],
    ['', (topic) => may(topic, 'read') && link('Messages', 'messages', topic.name), 'wide'],
  ];
  const requested = new Set();
  const countOnce = (wanted) => {
    const unknown = wanted.filter((topic) => !topic.internal && topic.records === undefined && !requested.has(topic));
    const counted = unknown.slice(0, MAX_COUNTED);
    for (const topic of counted) requested.add(topic);
    void countRecords(counted, cells, signal).catch(() => {});
  };
  const show = (found) => {
    const displayed = found.filter((item) => internal.checked || !item.internal);
    if (displayed.length <= COUNT_BATCH_SIZE) countOnce(displayed);
    const empty = topics.some((topic) => !topic.internal) ? 'No topic matches the filter.' : 'There are no topics yet.';
    return element(
      'div',
      {},
      element('p', { class: 'soft' }, pluralize(displayed.length, 'topic')),
      table(columns, displayed, empty),
    );
  };
  countOnce(topics);
  return [
    heading('Topics', { actions: [may(me, 'create-topic') && button('Create topic', createTopic, 'main')] }),
    filtered(topics, ({ name }) => name, show, element('label', { class: 'check' }, internal, 'Show internal topics')),
  ];
}

/** Brokers report a topic's record count only if they have opened its logs since they started. */
async function countRecords(unknown, cells, signal) {
  for (let index = 0; index < unknown.length; index += COUNT_BATCH_SIZE) {
    const batch = unknown.slice(index, index + COUNT_BATCH_SIZE);
    const recordCounts = await fetchJson(
      'topic-records',
      { topics: JSON.stringify(batch.map(({ name }) => name)) },
      signal,
    );
    for (const topic of batch) Object.assign(topic, recordCounts[topic.name]);
    for (const { name } of batch) for (const key of ['records', 'sizeBytes']) cells.get(`${key} ${name}`)?.();
  }
}

function topicHealth({ offline, underReplicated }) {
  if (offline > 0) return badge('bad', `${count(offline)} offline`);
  if (underReplicated > 0) return badge('warn', `${count(underReplicated)} under-replicated`);
  return badge('good', 'healthy');
}

async function createTopic() {
  const created = await dialog({
    title: 'Create topic',
    fields: [
      field('Name', 'name', { required: true, maxlength: 249, autocomplete: 'off' }),
      field('Partitions', 'partitions', { type: 'number', min: 1, placeholder: 'cluster default' }),
      field('Replication factor', 'replicationFactor', { type: 'number', min: 1, placeholder: 'cluster default' }),
      choice('Cleanup policy', 'policy', [
        ['', 'cluster default'],
        ['delete', 'delete: remove old records'],
        ['compact', 'compact: keep the latest record for each key'],
        ['compact,delete', 'both'],
      ]),
      area('Other configuration', 'configs', {
        rows: 3,
        placeholder: 'retention.ms=7d',
        hint: 'One KEY=VALUE per line',
      }),
    ],
    action: 'Create',
    send: ({ name, partitions, replicationFactor, policy, configs }) =>
      change('create-topic', {
        name,
        partitions: optionalNumber(partitions),
        replicationFactor: optionalNumber(replicationFactor),
        configs: { ...(policy !== '' && { 'cleanup.policy': policy }), ...pairsOf(configs) },
      }),
  });
  if (created !== undefined) location.hash = `#/topic/${encodeURIComponent(created.name)}`;
}

export async function topicPage([name], { signal, reload }) {
  const topic = await fetchJson('topic', { topic: name }, signal);
  const { partitions } = topic;
  const sum = (of) => partitions.reduce((total, partition) => total + of(partition), 0);
  const sizes = partitions.every(({ sizeBytes }) => sizeBytes !== undefined);
  const isInSync = ({ isr, replicas }) => isr.length >= replicas.length;
  const offline = partitions.filter(({ isOffline }) => isOffline).length;
  const consumers = element('div', {}, element('p', { class: 'soft' }, 'Loading groups…'));
  void fillConsumers(consumers, topic, signal);
  const charts = trafficCharts();
  await refreshPeriodically(REFRESH_MS, signal, async () =>
    charts.draw(await fetchJson('topic-traffic', { topic: name }, signal)),
  );
  return [
    heading(name, { within: link('Topics', 'topics'), actions: topicActions(topic, reload) }),
    cards(
      ['Partitions', count(partitions.length)],
      ['Records', count(sum((partition) => partition.records))],
      ['Size', sizes ? bytes(sum(({ sizeBytes }) => sizeBytes)) : '?'],
      ['Offline', count(offline), offline > 0 ? 'bad' : undefined],
      ['In sync', `${partitions.filter(isInSync).length} of ${partitions.length}`],
    ),
    charts.element,
    may(topic, 'read') && skew(name, partitions, signal),
    element('h2', {}, 'Partitions'),
    table(partitionColumns(name, may(topic, 'read')), partitions),
    element('h2', {}, 'Consumer groups'),
    consumers,
    element('h2', {}, 'Configuration'),
    renderPart(topic.configs, (entries) =>
      configTable(
        entries,
        may(topic, 'alter-configs') && ((changes) => change('topic-configs', { name, ...changes }).then(reload)),
      ),
    ),
  ];
}

/** If one partition has far more than its share of the records, shows a notice with its most frequent keys. */
function skew(topic, partitions, signal) {
  const records = partitions.map((partition) => partition.records);
  const all = records.reduce((sum, record) => sum + record, 0);
  const max = Math.max(...records);
  const evenShare = 1 / partitions.length;
  if (partitions.length < 2 || all < 1_000 || max / all < Math.min(3 * evenShare, (1 + evenShare) / 2))
    return undefined;
  const { partition } = partitions[records.indexOf(max)];
  const container = element('div', {}, element('p', { class: 'soft' }, 'Counting keys…'));
  fetchJson('hot-keys', { topic, partition }, signal).then(
    (found) => container.replaceChildren(...hotKeys(topic, partition, found)),
    (error) => container.replaceChildren(notice('warn', `Cannot count the keys: ${error.message}`)),
  );
  const text = `Partition ${partition} holds ${Math.round((max / all) * 100)}% of the records, and a single consumer in each group must read all of them.`;
  return [notice('info', text), element('h2', {}, 'Hottest keys'), container];
}

function hotKeys(topic, partition, { sampled, keys }) {
  const keyCell = ({ key }) => {
    if (!key?.text || key.cut) return shortCell(key);
    const query = new URLSearchParams({ partition, key: key.text });
    return element('a', { href: `#/messages/${encodeURIComponent(topic)}?${query}` }, key.text);
  };
  const columns = [
    ['Key', keyCell, 'data'],
    ['Records', ({ records }) => count(records), 'number'],
    ['Share', ({ records }) => `${((records / sampled) * 100).toFixed(1)} %`, 'number'],
  ];
  return [
    element(
      'p',
      { class: 'soft' },
      `Based on a sample of ${pluralize(sampled, 'recent record')} from partition ${partition}.`,
    ),
    table(columns, keys, 'The partition is empty.'),
  ];
}

function partitionColumns(topic, mayRead) {
  return [
    ['Partition', ({ partition }) => String(partition), 'number', ({ partition }) => partition],
    [
      'Leader',
      ({ leader, isOffline }) =>
        isOffline ? badge('bad', leader < 0 ? 'offline' : `${leader}, offline`) : String(leader),
      'number',
      ({ leader }) => leader,
    ],
    ['Replicas', ({ replicas }) => replicas.join(', '), 'wide'],
    [
      'In-sync replicas',
      ({ isr, isUnderReplicated }) => (isUnderReplicated ? badge('warn', isr.join(', ') || 'none') : isr.join(', ')),
    ],
    ['Start offset', ({ logStartOffset }) => count(logStartOffset), 'number wide'],
    ['End offset', ({ highWatermark }) => count(highWatermark), 'number', ({ highWatermark }) => highWatermark],
    ['Size', ({ sizeBytes }) => bytes(sizeBytes), 'number', ({ sizeBytes }) => sizeBytes],
    ['Replica lag', ({ lags, error }) => error ?? formatLags(lags), 'wide'],
    [
      '',
      ({ partition }) =>
        mayRead && element('a', { href: `#/messages/${encodeURIComponent(topic)}?partition=${partition}` }, 'Messages'),
      'wide',
    ],
  ];
}

const formatLags = (lags) =>
  lags
    .filter(({ lag }) => lag !== 0)
    .map(({ brokerId, lag }) => `${brokerId}: ${count(lag)}`)
    .join(', ');

async function fillConsumers(container, { name }, signal) {
  try {
    const { groups, isComplete } = await fetchJson('consumers', { topic: name }, signal);
    const columns = [
      ['Group', ({ groupId }) => link(groupId, 'group', groupId), undefined, ({ groupId }) => groupId],
      ['State', ({ state }) => state],
      ['Members', ({ members }) => count(members), 'number'],
      ['Lag (records)', ({ lag }) => count(lag), 'number', ({ lag }) => lag],
    ];
    container.replaceChildren(
      table(columns, groups, 'No group has committed offsets for this topic.'),
      isComplete ? '' : notice('warn', 'The list may be incomplete: there are too many groups to check them all.'),
    );
  } catch (error) {
    if (!signal.aborted) container.replaceChildren(notice('warn', error.message));
  }
}

function topicActions(topic, reload) {
  const { name, partitions } = topic;
  const addPartitions = async () => {
    const changed = await dialog({
      title: 'Add partitions',
      text: 'New records with a key may be assigned to a different partition than before. Existing records are not moved.',
      fields: [
        field('Total partitions', 'total', {
          ...{ type: 'number', required: true, min: partitions.length + 1, value: partitions.length + 1 },
        }),
      ],
      action: 'Add',
      send: ({ total }) => change('add-partitions', { name, totalCount: Number(total) }),
    });
    if (changed !== undefined) void reload();
  };
  const deleteRecords = async () => {
    const partitionChoices = partitions.map(({ partition }) => [String(partition), String(partition)]);
    const changed = await dialog({
      title: 'Delete records',
      text: 'Permanently deletes the oldest records. The topic and newer records remain.',
      fields: [
        choice('Partition', 'partition', [['', 'all'], ...partitionChoices]),
        field('Before offset', 'beforeOffset', { type: 'number', min: 0, placeholder: 'all records' }),
        field(`Type ${name} to confirm`, 'typed', { required: true, autocomplete: 'off' }),
      ],
      action: 'Delete records',
      isDangerous: true,
      send: ({ partition, beforeOffset, typed }) => {
        if (typed !== name) throw new Error('The name does not match.');
        const scope = { partition: optionalNumber(partition), beforeOffset: optionalNumber(beforeOffset) };
        return change('delete-records', { topic: name, ...scope });
      },
    });
    if (changed !== undefined) void reload();
  };
  const deleteTopic = async () => {
    const changed = await confirmByName({
      ...{ title: 'Delete topic', name, action: 'Delete topic' },
      text: 'Permanently deletes the topic and all of its records.',
      send: () => change('delete-topic', { name }),
    });
    if (changed !== undefined) location.hash = '#/topics';
  };
  return [
    may(topic, 'read') &&
      element('a', { class: 'button main', href: `#/messages/${encodeURIComponent(name)}` }, 'Messages'),
    may(topic, 'produce') && button('Produce', () => void produceDialog(name, partitions.length)),
    may(topic, 'add-partitions') && button('Add partitions', addPartitions),
    may(topic, 'delete') && button('Delete records', deleteRecords),
    may(topic, 'delete') && button('Delete topic', deleteTopic),
  ];
}
