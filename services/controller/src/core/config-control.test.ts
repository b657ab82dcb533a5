import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { alterConfigs } from './config-control.js';

const { AlterConfigOpType, ConfigResourceType, ErrorCode } = v1;
const { SET, DELETE, APPEND, SUBTRACT } = AlterConfigOpType;

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  core.join(1);
  core.createTopic('clicks');
});

type Op = readonly [key: string, type: v1.AlterConfigOpType, value?: string];

const topic = { type: ConfigResourceType.TOPIC, name: 'clicks' };
const everyBroker = { type: ConfigResourceType.BROKER, name: '' };

function change(resource: v1.ConfigResource | undefined, ...ops: readonly Op[]): v1.AlterConfigsResource {
  return { resource, ops: ops.map(([key, type, value = '']) => ({ key, type, value })) };
}

function alter(...resources: v1.AlterConfigsResource[]): (v1.Error | undefined)[] {
  const results = core.run(alterConfigs(core.image, { resources, validateOnly: false }, core.settings));
  return results.map(({ error }) => error);
}

const configsOf = (type: 'topic' | 'broker', name: string) => Object.fromEntries(core.image.configs.of({ type, name }));

test('sets, changes and deletes configuration keys', () => {
  expect(alter(change(topic, ['retention.ms', SET, '1'], ['flush.messages', SET, '5']))).toEqual([undefined]);
  expect(configsOf('topic', 'clicks')).toEqual({ 'retention.ms': '1', 'flush.messages': '5' });
  alter(change(topic, ['retention.ms', AlterConfigOpType.UNSPECIFIED, '2'], ['flush.messages', DELETE]));
  expect(configsOf('topic', 'clicks')).toEqual({ 'retention.ms': '2' });
});

test('a configuration change that has no effect writes no records', () => {
  alter(change(topic, ['retention.ms', SET, '1']));
  const { image } = core;
  alter(change(topic, ['retention.ms', SET, '01'], ['segment.ms', DELETE]));
  expect(core.image).toBe(image);
});

test('APPEND and SUBTRACT modify a list, starting from its default', () => {
  expect(alter(change(topic, ['cleanup.policy', APPEND, 'delete']))).toEqual([undefined]);
  expect(configsOf('topic', 'clicks')).toEqual({ 'cleanup.policy': 'delete' });
  expect(alter(change(topic, ['cleanup.policy', APPEND, 'shred']))[0]?.code).toBe(ErrorCode.INVALID_CONFIG);
  expect(alter(change(topic, ['cleanup.policy', SUBTRACT, 'other']))).toEqual([undefined]);
  expect(alter(change(topic, ['cleanup.policy', SUBTRACT, 'delete']))).toEqual([undefined]);
  expect(configsOf('topic', 'clicks')).toEqual({ 'cleanup.policy': '' });
  expect(alter(change(topic, ['retention.ms', APPEND, '1']))[0]).toMatchObject({
    code: ErrorCode.INVALID_CONFIG,
    message: expect.stringMatching(/is not a list\. Use SET/),
  });
});

test('a client metrics subscription exists as long as it has a key', () => {
  const all = { type: ConfigResourceType.CLIENT_METRICS, name: 'all' };
  expect(alter(change(all, ['metrics', SET, 'producer., *'], ['match', SET, 'client_id=shop.*']))).toEqual([undefined]);
  expect([...core.image.configs.clientMetrics.keys()]).toEqual(['all']);
  expect(Object.fromEntries(core.image.configs.of({ type: 'client-metrics', name: 'all' }))).toEqual({
    metrics: 'producer.,*',
    match: 'client_id=shop.*',
  });
  const invalid = [change(all, ['match', SET, 'client_id=(']), change({ ...all, name: 'a/b' }, ['metrics', SET, '*'])];
  expect(alter(...invalid).map((error) => error?.code)).toEqual([ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST]);
  alter(change(all, ['metrics', DELETE], ['match', DELETE]));
  expect(core.image.configs.clientMetrics.size).toBe(0);
});

test('rejects a group configuration outside the group limits', () => {
  const groupLimits = { ...core.settings.groupLimits, 'group.consumer.min.session.timeout.ms': 45_000 };
  const set = (value: string) => {
    const resources = [
      change({ type: ConfigResourceType.GROUP, name: 'g' }, ['consumer.session.timeout.ms', SET, value]),
    ];
    return core.run(alterConfigs(core.image, { resources, validateOnly: false }, { ...core.settings, groupLimits }))[0];
  };
  expect(set('44999')?.error).toMatchObject({
    code: ErrorCode.INVALID_CONFIG,
    message: expect.stringContaining('at least 45000 (group.consumer.min.session.timeout.ms)') as string,
  });
  expect(set('45000')?.error).toBeUndefined();
});

test('a group’s session timeout must be at least twice its heartbeat interval', () => {
  const group = { type: ConfigResourceType.GROUP, name: 'slow readers' };
  const [session, interval] = ['consumer.session.timeout.ms', 'consumer.heartbeat.interval.ms'];
  expect(alter(change(group, [session, SET, '60000'], [interval, SET, '30000']))).toEqual([undefined]);
  expect(alter(change(group, [session, SET, '59999']))[0]).toMatchObject({ code: ErrorCode.INVALID_CONFIG });
  expect(alter(change({ ...group, name: '' }, [session, SET, '60000']))[0]?.code).toBe(ErrorCode.INVALID_REQUEST);
  expect(core.image.configs.groups.get('slow readers')?.get(session)).toBe('60000');
});

test('accepts only the quota keys that apply to the entity type', () => {
  const quota = (name: string) => ({ type: ConfigResourceType.CLIENT_QUOTA, name });
  const path = 'users/olga/clients/<default>';
  expect(alter(change(quota(path), ['producer_byte_rate', SET, '1024'], ['request_percentage', SET, '12.5']))).toEqual([
    undefined,
  ]);
  expect(Object.fromEntries(core.image.configs.of({ type: 'quota', name: path }))).toEqual({
    producer_byte_rate: '1024',
    request_percentage: '12.5',
  });
  expect(alter(change(quota('ips/10.0.0.1'), ['connection_creation_rate', SET, '5']))).toEqual([undefined]);
  const rejections: readonly (readonly [string, Op])[] = [
    ['users/olga', ['producer_byte_rate', SET, '0']],
    ['users/olga', ['connection_creation_rate', SET, '5']],
    ['ips/10.0.0.1', ['producer_byte_rate', SET, '5']],
    ['users/olga', ['byte_rate', DELETE]],
  ];
  for (const [name, op] of rejections) expect(alter(change(quota(name), op))[0]?.code).toBe(ErrorCode.INVALID_CONFIG);
  expect(alter(change(quota('olga')))[0]?.code).toBe(ErrorCode.INVALID_REQUEST);
});

test('accepts only valid SCRAM credentials and user names', () => {
  const user = { type: ConfigResourceType.USER, name: 'olga' };
  const credential = 'salt=AAAA,stored_key=AAAA,server_key=AAAA,iterations=4096';
  expect(alter(change(user, ['SCRAM-SHA-256', SET, credential]))).toEqual([undefined]);
  expect(core.image.configs.of({ type: 'user', name: 'olga' }).get('SCRAM-SHA-256')).toBe(credential);
  for (const value of ['pickle', credential.replace('4096', '1'), credential.replace('4096', '16385')]) {
    expect(alter(change(user, ['SCRAM-SHA-256', SET, value]))[0]).toMatchObject({ code: ErrorCode.INVALID_CONFIG });
  }
  const nameless = { type: ConfigResourceType.USER, name: 'a:b' };
  expect(alter(change(nameless, ['SCRAM-SHA-256', SET, credential]))[0]?.code).toBe(ErrorCode.INVALID_REQUEST);
  alter(change(user, ['SCRAM-SHA-256', DELETE]));
  expect(core.image.configs.users.size).toBe(0);
});

test('sets broker keys for one broker or as the cluster default', () => {
  const brokerResource = { type: ConfigResourceType.BROKER, name: '1' };
  expect(
    alter(change(brokerResource, ['log.retention.ms', SET, '7']), change(everyBroker, ['log.retention.ms', SET, '8'])),
  ).toEqual([undefined, undefined]);
  expect([configsOf('broker', '1'), configsOf('broker', '')]).toEqual([
    { 'log.retention.ms': '7' },
    { 'log.retention.ms': '8' },
  ]);
});

test('configuration changes are atomic per resource, and independent across resources', () => {
  const errors = alter(
    change(topic, ['retention.ms', SET, '1'], ['segment.bytes', SET, '1']),
    change(everyBroker, ['log.retention.ms', SET, '8']),
  );
  expect(errors.map((error) => error?.code)).toEqual([ErrorCode.INVALID_CONFIG, undefined]);
  expect(configsOf('topic', 'clicks')).toEqual({});
  expect(configsOf('broker', '')).toEqual({ 'log.retention.ms': '8' });
});

test.each([
  [
    'an unknown key',
    change(topic, ['retention.s', SET, '1']),
    ErrorCode.INVALID_CONFIG,
    /nearest known key is retention.ms/,
  ],
  ['an unknown key to delete', change(topic, ['retention.s', DELETE]), ErrorCode.INVALID_CONFIG, /nearest known key/],
  [
    "a broker's key on a topic",
    change(topic, ['log.retention.ms', SET, '1']),
    ErrorCode.INVALID_CONFIG,
    /nearest known key is retention.ms/,
  ],
  [
    'a static broker key',
    change(everyBroker, ['log.dir', SET, '/x']),
    ErrorCode.INVALID_CONFIG,
    /Unknown configuration key/,
  ],
  [
    'an invalid value',
    change(topic, ['retention.ms', SET, 'x']),
    ErrorCode.INVALID_CONFIG,
    /must be a whole number, at least -1, not "x"/,
  ],
  [
    'a value that is too long',
    change(topic, ['retention.ms', SET, '1'.repeat(40_000)]),
    ErrorCode.INVALID_CONFIG,
    /at most 32767/,
  ],
  [
    'a duplicate key',
    change(topic, ['retention.ms', SET, '1'], ['retention.ms', DELETE]),
    ErrorCode.INVALID_REQUEST,
    /more than once/,
  ],
  ['an unknown topic', change({ ...topic, name: 'x' }), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, /"x" does not exist/],
  [
    'an unknown broker',
    change({ ...everyBroker, name: '9' }),
    ErrorCode.BROKER_ID_NOT_REGISTERED,
    /Broker "9" is not registered/,
  ],
  [
    'a non-canonical broker id',
    change({ ...everyBroker, name: '01' }),
    ErrorCode.BROKER_ID_NOT_REGISTERED,
    /Broker "01" is not registered/,
  ],
  [
    'no resource',
    change(undefined),
    ErrorCode.INVALID_REQUEST,
    /must be TOPIC, BROKER, USER, ACL, MIRROR, CLIENT_QUOTA, CLIENT_METRICS, GROUP or TENANT/,
  ],
  [
    'an unknown resource type',
    change({ type: 99 as v1.ConfigResourceType, name: 'x' }),
    ErrorCode.INVALID_REQUEST,
    /must be TOPIC, BROKER, USER, ACL, MIRROR, CLIENT_QUOTA, CLIENT_METRICS, GROUP or TENANT/,
  ],
  [
    'an unknown operation type',
    change(topic, ['retention.ms', 9 as v1.AlterConfigOpType, '1']),
    ErrorCode.INVALID_REQUEST,
    /Unknown operation type/,
  ],
])('rejects a configuration change with %s', (_name, resource, code, message) => {
  const { image } = core;
  expect(alter(resource)[0]).toMatchObject({ code, message: expect.stringMatching(message) });
  expect(core.image).toBe(image);
});

test('a configuration change rejects duplicate or too many resources, and writes nothing with validate_only', () => {
  const twice = alter(change(topic, ['retention.ms', SET, '1']), change(topic, ['segment.ms', SET, '1']));
  expect(twice.map((error) => error?.code)).toEqual([ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST]);
  const resources = [change(topic, ['retention.ms', SET, '1'])];
  expect(alterConfigs(core.image, { resources, validateOnly: true }, core.settings).units).toEqual([]);
  const tooManyChanges = Array.from({ length: 10_001 }, () => change(topic));
  expect(() => alterConfigs(core.image, { resources: tooManyChanges, validateOnly: false }, core.settings)).toThrow(
    /at most 10000/,
  );
});
