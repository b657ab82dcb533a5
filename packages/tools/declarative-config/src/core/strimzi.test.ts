/** The resources of Strimzi's quick start, with only apiVersion and kind changed. */
import { readDocuments } from '../documents/read-documents.js';

const read = (kind: string, ...lines: readonly string[]) => {
  const head = ['apiVersion: barnabas.internal/v1', `kind: ${kind}`, 'metadata:', '  name: mine'];
  const labels = ['  labels: { strimzi.io/cluster: my-cluster }', 'spec:'];
  const { declared, problems } = readDocuments([{ file: 'f', text: [...head, ...labels, ...lines].join('\n') }]);
  return problems.length > 0 ? problems.map(({ text }) => text) : declared.map(({ name, spec }) => ({ name, spec }));
};

test('converts a Strimzi KafkaTopic to a topic declaration', () => {
  const lines = ['  partitions: 1', '  replicas: 1', '  config: { retention.ms: 7200000, segment.bytes: 1073741824 }'];
  const config = { 'retention.ms': 7_200_000, 'segment.bytes': 1_073_741_824 };
  expect(read('Topic', ...lines)).toEqual([{ name: 'mine', spec: { partitions: 1, replicationFactor: 1, config } }]);
  expect(read('Topic', '  topicName: My_Topic')).toEqual([{ name: 'My_Topic', spec: {} }]);
});

const USER = [
  '  authentication: { type: tls }',
  '  authorization:',
  '    type: simple',
  '    acls:',
  '      - resource: { type: topic, name: my-topic, patternType: literal }',
  '        operations: [Describe, Read]',
  '        host: "*"',
  '      - resource: { type: group, name: my-, patternType: prefix }',
  '        operations:',
  '          - Read',
  '      - { type: deny, resource: { type: cluster }, operations: [AlterConfigs] }',
];

test('converts a Strimzi KafkaUser with a certificate or a password to a user declaration', () => {
  const acls = [
    { topic: 'my-topic', operation: 'Describe,Read', host: '*' },
    { group: 'my-', operation: 'Read', prefixed: true },
    { cluster: true, operation: 'AlterConfigs', deny: true },
  ];
  expect(read('User', ...USER)).toEqual([{ name: 'CN=mine', spec: { authentication: { type: 'tls' }, acls } }]);
  const secretKeyRef = { name: 'own', key: 'password' };
  const login = `{ type: scram-sha-512, password: { valueFrom: { secretKeyRef: ${JSON.stringify(secretKeyRef)} } } }`;
  expect(read('User', `  authentication: ${login}`)).toEqual([
    { name: 'mine', spec: { authentication: { type: 'scram-sha-512' }, password: { secretKeyRef } } },
  ]);
});

test('converts a Strimzi KafkaConnector to a connector declaration', () => {
  const name = 'org.apache.kafka.connect.file.FileStreamSourceConnector';
  const lines = [`  class: ${name}`, '  tasksMax: 2', '  config: { file: /opt/LICENSE, topic: my-topic }'];
  const config = { file: '/opt/LICENSE', topic: 'my-topic', 'connector.class': name, 'tasks.max': 2 };
  expect(read('Connector', ...lines)).toEqual([{ name: 'mine', spec: { config } }]);
});

test.each([
  ['Topic', ['  replicas: 1', '  replicationFactor: 2'], 'spec already sets replicationFactor'],
  ['Topic', ['  replicas: none'], 'spec.replicas must be a whole number'],
  [
    'User',
    ['  authentication: { type: tls }', '  password: { none: true }'],
    'cannot be set for a user with a certificate',
  ],
  ['User', ['  authentication: { type: tls }', '  name: "a,b"'], 'a,b is not a valid certificate name'],
  ['User', ['  authorization: { type: opa }'], 'spec.authorization.type must be simple'],
  ['Connector', ['  tasksMax: 2', '  config: {}'], 'spec.config.connector.class is missing'],
  ['Connector', ['  class: a', '  config: { connector.class: b }'], 'spec.config already sets connector.class'],
])('rejects a Strimzi %s with the spec %j', (kind, lines, problem) => {
  expect(read(kind, ...lines)[0]).toContain(problem);
});
