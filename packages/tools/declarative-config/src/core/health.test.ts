/** The conditions for a resource to be Ready, in addition to matching its declaration. */
import { connectorHealth, mirrorHealth, planConnector, topicHealth } from './index.js';

const runs = (...states: readonly string[]) => states.map((state, id) => ({ id, state, worker_id: 'w:1' }));

test('a connector is ready while all of its tasks are running', () => {
  const connector = { state: 'RUNNING', worker_id: 'w:1' };
  expect(connectorHealth({ connector, tasks: runs('RUNNING', 'RUNNING') }, 7)).toEqual({
    statusFields: { connectorStatus: { connector, tasks: runs('RUNNING', 'RUNNING') }, lag: 7 },
  });
  const failed = { id: 1, state: 'FAILED', trace: 'no JSON\n  at x', restart_at: 'soon' };
  const { problem } = connectorHealth({ connector, tasks: [...runs('RUNNING'), failed] }, undefined);
  expect(problem).toEqual({ reason: 'TaskFailed', message: 'task 1 of 2 failed: no JSON; it restarts at soon' });
  expect(connectorHealth({ connector, tasks: runs('RESTARTING') }, undefined).problem?.reason).toBe('Starting');
  expect(connectorHealth({ connector: { state: 'UNASSIGNED' }, tasks: [] }, undefined).problem?.reason).toBe(
    'Starting',
  );
  const broken = { state: 'FAILED', trace: 'no such folder' };
  expect(connectorHealth({ connector: broken, tasks: [] }, undefined).problem?.message).toContain('no such folder');
  const paused = connectorHealth({ connector: { state: 'PAUSED' }, tasks: runs('PAUSED') }, undefined);
  expect([paused.problem, paused.note]).toEqual([undefined, 'the connector is paused']);
});

test('a mirror is ready once its source cluster responds, and a topic is ready while its partitions have leaders', () => {
  const link = { coordinatorId: 1, sourceClusterId: 'west', problems: [] };
  expect(mirrorHealth(link, 3)).toEqual({ statusFields: { sourceClusterId: 'west', lag: 3 } });
  expect(mirrorHealth({ ...link, problems: ['it refuses the login'] }, 0).problem?.message).toBe(
    'it refuses the login',
  );
  expect(mirrorHealth({ ...link, sourceClusterId: '' }, 0).problem?.reason).toBe('Starting');
  const partitions = [1, -1].map((leader, partition) => ({ partition, leader }));
  expect(topicHealth({ topicId: 'id', partitions }).problem?.message).toBe('1 of 2 partitions have no leader: 1');
});

test('a connector is kept in its declared state, or otherwise in its last requested state', () => {
  const config = { 'connector.class': 'C' };
  const actual = { config: { ...config, name: 'c' }, state: 'RUNNING' as const };
  expect(planConnector('c', { config }, { ...actual, state: 'PAUSED' }).steps).toEqual([]);
  expect(planConnector('c', { config, state: 'paused' }, actual).steps).toMatchObject([
    { do: 'setConnectorState', state: 'PAUSED', change: 'RUNNING → PAUSED' },
  ]);
  expect(planConnector('c', { config, state: 'stopped' }, undefined).steps).toMatchObject([
    { initialState: 'STOPPED' },
  ]);
});
