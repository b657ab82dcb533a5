import { readDocuments } from './read-documents.js';

const read = (...lines: readonly string[]) => readDocuments([{ file: 'f', text: lines.join('\n') }]);
const HEAD = 'apiVersion: barnabas.internal/v1';

test('reads declarations from YAML documents, lists, JSON and kubectl output', () => {
  const { declared, problems, others } = read(
    ...[HEAD, 'kind: Topic', 'metadata: { name: a, uid: x }', 'status: { conditions: [] }', '---', ''],
    ...['---', '{"apiVersion":"v1","kind":"List","items":[', `{"apiVersion":"barnabas.internal/v1",`],
    ...['"kind":"Topic","metadata":{"name":"b"},"spec":{"name":"B_1"}}]}', '---'],
    ...['apiVersion: v1', 'kind: ConfigMap', 'metadata: { name: c }'],
  );
  expect(problems).toEqual([]);
  expect(others).toEqual(['ConfigMap c']);
  expect(declared).toMatchObject([
    { kind: 'Topic', name: 'a', where: 'f:1' },
    { kind: 'Topic', name: 'B_1', where: 'f:9', spec: {} },
  ]);
});

test.each([
  [['kind: Topic'], 'f:1', 'apiVersion and kind are missing'],
  [['- a'], 'f:1', 'a document must have apiVersion, kind, metadata and spec'],
  [
    ['apiVersion: barnabas.internal/v2', 'kind: Topic'],
    'f:1',
    'unsupported apiVersion barnabas.internal/v2; use barnabas.internal/v1',
  ],
  [[HEAD, 'kind: topic'], 'f:2', 'unknown kind topic; valid kinds are Topic, '],
  [[HEAD, 'kind: Topic', 'metadata: {}'], 'f:3', 'metadata.name is missing'],
  [[HEAD, 'kind: Topic', 'metadata: { name: t }', 'partitions: 3'], 'f:4', 'unknown field partitions'],
  [[HEAD, 'kind: Topic', 'metadata: { name: t }', 'spec:', '  partitions: "3"'], 'f:5', 'a whole number from 1 to'],
  [[HEAD, 'kind: Topic', 'metadata: { name: t }', 'spec:', '  config: { flush.ms: }'], 'f:5', 'flush.ms has no value'],
  [
    [HEAD, 'kind: User', 'metadata: { name: t }', 'spec:', '  acls:', '    - { operation: read }'],
    'f:6',
    'at least one of topic',
  ],
  [[HEAD, 'kind: Topic', 'metadata:', '  name: t', '  spec: { partitions: 3 }'], 'f:5', 'unknown field metadata.spec'],
  [['apiVersion: v1', 'kind: List', 'items: { kind: Topic }'], 'f:1', 'items must be a list'],
  [[HEAD, 'kind: [', ''], 'f:3', 'invalid YAML'],
])('rejects the invalid document %j, and reports the line number', (lines, where, text) => {
  const { declared, problems } = read(...lines);
  expect(declared).toEqual([]);
  expect(problems).toMatchObject([{ where, text: expect.stringContaining(text) as string }]);
});

test('accepts remarks in metadata, but no field of the spec', () => {
  const topicWith = (field: string) => read(`{${HEAD}, kind: Topic, metadata: {name: t, ${field}}}`);
  expect(topicWith('owner: billing').problems).toEqual([]);
  expect(topicWith('deletionPolicy: Retain').problems).toHaveLength(1);
});

test('does not overlook a declaration in a misspelled list, or one with a derived name in another API group', () => {
  const topic = `{${HEAD}, kind: Topic, metadata: {name: t}}`;
  expect(read(`{apiVersion: v1, kind: list, items: [${topic}]}`).declared).toMatchObject([{ name: 't' }]);
  const quota = 'kind: ClientQuota, metadata: {name: q}, spec: {user: ann, quotas: {producer_byte_rate: 1}}';
  const { declared, lookalikes } = read(`{${HEAD}, ${quota}}`, '---', `{apiVersion: other.example/v1, ${quota}}`);
  expect(lookalikes[0]?.names).toEqual(['q', declared[0]?.name]);
});

test('rejects an object that is declared twice', () => {
  const topic = [HEAD, 'kind: Topic', 'metadata: { name: t }'];
  expect(read(...topic, '---', ...topic).problems).toEqual([
    { where: 'f:5', object: 'Topic t', text: 'it is also declared in f:1' },
  ]);
});

test('reads a Kafka Connect connector file as a declaration, with its values unchanged', () => {
  const config = { 'connector.class': 'FileSource', topic: 'a' };
  const request =
    '{"name":"a","initial_state":"stopped","config":{"connector.class":"FileSource","topic":"a","big":1.10}}';
  expect(read(request)).toMatchObject({
    declared: [{ kind: 'Connector', name: 'a', spec: { initialState: 'STOPPED', config: { ...config, big: '1.10' } } }],
    problems: [],
  });
  const alone = ['{"name":"a","connector.class":"FileSource","topic":"a","none":null}'];
  for (const lines of [alone, ['name=a', 'connector.class=FileSource', 'topic=a']]) {
    expect(read(...lines)).toMatchObject({ declared: [{ name: 'a', spec: { config } }], problems: [] });
  }
  const wrong = '{"name":"a",\n"config":{"connector.class":"FileSource"},\n"initial_stat":"STOPPED"}';
  expect(read(wrong)).toMatchObject({
    declared: [],
    problems: [{ where: 'f:3', text: expect.stringContaining('initial_stat') as string }],
  });
  expect(read('{"name":"a","config":{"name":"b","connector.class":"FileSource"}}').problems).toHaveLength(1);
});

test('durations and sizes in a declaration may have units, as on the command line', () => {
  const document = (kind: string, spec: string) =>
    `{apiVersion: barnabas.internal/v1, kind: ${kind}, metadata: {name: a}, spec: ${spec}}`;
  const text = [
    document('Topic', '{config: {retention.ms: 7d, max.message.bytes: 2MB}}'),
    document('Tenant', '{limits: {storedBytes: 10GB}, quotas: {producer_byte_rate: 1MiB}}'),
  ].join('\n---\n');
  expect(readDocuments([{ file: 'a.yaml', text }]).problems).toEqual([]);
});
