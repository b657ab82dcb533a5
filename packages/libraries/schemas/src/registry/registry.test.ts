/** The registry: Confluent's topic format, request rules, and concurrent writes from several nodes. */
import type { StateDecision } from '@barnabas/client';
import { Harness } from '@barnabas/client/testing';
import { BarnabasError } from '@barnabas/protocol';
import { remove } from './deletion.js';
import { schemaRecord } from './records.js';
import { check, lookup, register } from './registration.js';
import type { Registration } from './registration.js';
import { SchemaRegistry } from './schema-registry.js';
import { configure } from './settings.js';
import { RegistryState } from './state.js';
import { versionOf } from './subjects.js';

const recordOf = (...names: readonly string[]) =>
  JSON.stringify({ type: 'record', name: 'R', fields: names.map((name) => ({ name, type: 'int' })) });
const schema = (text: string, more: Partial<Registration> = {}): Registration => ({
  subject: 's',
  type: 'AVRO',
  references: [],
  text,
  ...more,
});

/** Immediately applies the records that an operation appends. */
function apply<T>(state: RegistryState, { records, answer }: StateDecision<T>): T {
  for (const { key, value } of records) state.apply(Buffer.from(key), value === null ? null : Buffer.from(value));
  return answer;
}
const applyRegistration = (state: RegistryState, given: Registration) => apply(state, register(state, given));

/** The error code that Confluent's registry uses. */
function codeOf(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    if (error instanceof BarnabasError) return error.facts?.['registryCode'];
    throw error;
  }
  return undefined;
}

describe('a topic written by Confluent Schema Registry', () => {
  const log: readonly (readonly [key: string, value: string | null])[] = [
    ['{"keytype":"NOOP","magic":0}', null],
    ['{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"FULL"}'],
    ['{"keytype":"MODE","subject":"old","magic":0}', '{"subject":"old","mode":"READONLY"}'],
    [
      '{"keytype":"SCHEMA","subject":"a-value","version":1,"magic":1}',
      '{"subject":"a-value","version":1,"id":7,"md5":"x","schema":"\\"string\\"","deleted":false}',
    ],
    [
      '{"keytype":"SCHEMA","subject":"b-value","version":1,"magic":1}',
      '{"subject":"b-value","version":1,"id":100001,"schemaType":"AVRO","references":[],"metadata":{"properties":{"owner":"ann"}},"schema":"\\"int\\"","deleted":false}',
    ],
    [
      '{"keytype":"SCHEMA","subject":"b-value","version":2,"magic":1}',
      '{"subject":"b-value","version":2,"id":8,"schema":"\\"long\\"","deleted":false}',
    ],
    ['{"keytype":"DELETE_SUBJECT","subject":"b-value","magic":0}', '{"subject":"b-value","version":1}'],
    // An id that already refers to another schema.
    [
      '{"keytype":"SCHEMA","subject":"c-value","version":1,"magic":1}',
      '{"subject":"c-value","version":1,"id":7,"schema":"\\"int\\"","deleted":false}',
    ],
    ['{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0}', '{"tenant":"default","context":".x"}'],
    ['no JSON', '{}'],
  ];
  let state: RegistryState;
  beforeEach(() => {
    state = new RegistryState();
    for (const [key, value] of log) state.apply(Buffer.from(key), value === null ? null : Buffer.from(value));
  });

  test('the registry loads schemas, ids and settings from a topic written by Confluent Schema Registry', () => {
    expect(state.subjects).toEqual(['a-value', 'b-value']);
    expect(state.withId(7).map(({ subject }) => subject)).toEqual(['a-value']);
    expect(state.versions('b-value').map(({ version }) => version)).toEqual([2]);
    expect(state.version('b-value', 1)).toMatchObject({ deleted: true, metadata: { properties: { owner: 'ann' } } });
    expect([state.compatibility('a-value'), state.mode('old'), state.mode('a-value')]).toEqual([
      'FULL',
      'READONLY',
      'READWRITE',
    ]);
  });

  test('the registry continues the schema id sequence of a topic written by Confluent Schema Registry', () => {
    expect(applyRegistration(state, schema(' "string" ', { subject: 'new' }))).toMatchObject({ id: 7, version: 1 });
    expect(applyRegistration(state, schema('"double"', { subject: 'new2' }))).toMatchObject({ id: 100_002 });
  });

  test('the registry updates a setting that Confluent Schema Registry wrote under the same record key', () => {
    const { records } = configure(state, undefined, { compatibility: 'NONE' });
    expect(records).toEqual([
      { key: '{"keytype":"CONFIG","subject":null,"magic":0}', value: '{"compatibilityLevel":"NONE"}' },
    ]);
  });
});

test('the registry writes records in the format of Confluent Schema Registry', () => {
  const { records } = register(new RegistryState(), schema('"int"', { subject: 'a-value' }));
  expect(records).toEqual([
    {
      key: '{"keytype":"SCHEMA","subject":"a-value","version":1,"magic":1}',
      value: '{"subject":"a-value","version":1,"id":1,"schema":"\\"int\\"","deleted":false}',
    },
  ]);
});

test('the registry stores a schema once, with the same id under all subjects', () => {
  const state = new RegistryState();
  expect(applyRegistration(state, schema(recordOf()))).toMatchObject({ id: 1, version: 1 });
  expect(register(state, schema(recordOf())).records).toEqual([]);
  expect(applyRegistration(state, schema(recordOf(), { subject: 'other' }))).toMatchObject({ id: 1, version: 1 });
  expect(codeOf(() => register(state, schema(recordOf('a'))))).toBe(409);
  expect(check(state, 's', schema(recordOf('a')), undefined)).toHaveLength(1);
  apply(state, configure(state, 's', { compatibility: 'forward' }));
  expect(applyRegistration(state, schema(recordOf('a')))).toMatchObject({ id: 2, version: 2 });
  expect(lookup(state, 's', schema(recordOf('a')), false)).toMatchObject({ id: 2 });
  expect(codeOf(() => lookup(state, 's', schema(recordOf('b')), false))).toBe(40403);
});

test.each([
  ['BACKWARD', undefined],
  ['BACKWARD_TRANSITIVE', 409],
  ['NONE', undefined],
])('compatibility level %s checks a new schema against the right earlier versions', (level, code) => {
  const state = new RegistryState();
  apply(state, configure(state, undefined, { compatibility: 'NONE' }));
  for (const text of ['"string"', '"int"']) applyRegistration(state, schema(text));
  apply(state, configure(state, undefined, { compatibility: level }));
  expect(codeOf(() => register(state, schema('"long"')))).toBe(code);
});

test('the registry soft-deletes and then permanently deletes a schema, and never reuses its id', () => {
  const state = new RegistryState();
  applyRegistration(state, schema('"int"'));
  applyRegistration(state, schema('"long"'));
  expect(codeOf(() => remove(state, 's', undefined, true))).toBe(40405);
  expect(apply(state, remove(state, 's', 1, false))).toEqual([1]);
  expect(codeOf(() => remove(state, 's', 1, false))).toBe(40406);
  expect(codeOf(() => remove(state, 's', 2, true))).toBe(40407);
  expect(codeOf(() => versionOf(state, 's', 1, false))).toBe(40402);
  // The id can still decode records, and the schema keeps it when it is registered again.
  expect(state.withId(1)).toHaveLength(1);
  expect(apply(state, remove(state, 's', undefined, false))).toEqual([2]);
  expect(codeOf(() => remove(state, 's', undefined, false))).toBe(40404);
  expect(applyRegistration(state, schema('"long"'))).toMatchObject({ id: 2, version: 3 });
  apply(state, remove(state, 's', undefined, false));
  const { records } = remove(state, 's', undefined, true);
  apply(state, { records, answer: undefined });
  expect(codeOf(() => versionOf(state, 's', -1, true))).toBe(40401);
  // Another node, which sees only the compacted log.
  const later = new RegistryState();
  for (const { key, value } of records) if (value !== null) later.apply(Buffer.from(key), Buffer.from(value));
  expect(applyRegistration(later, schema('"double"'))).toMatchObject({ id: 3, version: 1 });
});

test('resolves schema references, and prevents deletion of a referenced schema', () => {
  const state = new RegistryState();
  applyRegistration(state, schema('{"type":"enum","name":"E","symbols":["A"]}', { subject: 'e' }));
  const references = [{ name: 'E', subject: 'e', version: -1 }];
  const user = schema('{"type":"record","name":"R","fields":[{"name":"f","type":"E"}]}', { references });
  expect(applyRegistration(state, user)).toMatchObject({ references: [{ name: 'E', subject: 'e', version: 1 }] });
  expect(codeOf(() => remove(state, 'e', 1, false))).toBe(42206);
  expect(codeOf(() => register(state, { ...user, references: [{ name: 'E', subject: 'x', version: 3 }] }))).toBe(42201);
  expect(applyRegistration(state, { ...user, subject: 'copy' }).id).toBe(2);
});

test('enforces the schema registry’s modes, such as READONLY and IMPORT', () => {
  const state = new RegistryState();
  apply(state, configure(state, undefined, { mode: 'READONLY' }));
  expect(codeOf(() => register(state, schema('"int"')))).toBe(42205);
  apply(state, configure(state, 's', { mode: 'IMPORT' }));
  expect(codeOf(() => register(state, schema('"int"')))).toBe(42205);
  expect(applyRegistration(state, schema('"int"', { id: 17, version: 5 }))).toMatchObject({ id: 17, version: 5 });
  expect(codeOf(() => register(state, schema('"long"', { id: 17 })))).toBe(42205);
  apply(state, configure(state, 's', { mode: '' }));
  expect(state.mode('s')).toBe('READONLY');
  expect(codeOf(() => configure(state, 's', { mode: 'OPEN' }))).toBe(42204);
  expect(codeOf(() => configure(state, 's', { compatibility: 'SOME' }))).toBe(42203);
  expect(codeOf(() => configure(state, ':.x:s', { compatibility: 'NONE' }))).toBe(42208);
});

test('an explicit schema version must be the subject’s next version, except in IMPORT mode', () => {
  const state = new RegistryState();
  applyRegistration(state, schema('"int"'));
  for (const version of [1, 3]) expect(codeOf(() => register(state, schema('"long"', { version })))).toBe(42201);
  const metadata = { properties: { 'confluent:version': '2' } };
  expect(applyRegistration(state, schema('"long"', { version: 2 }))).toMatchObject({ version: 2, metadata });
  for (const variant of [{ version: 2 }, { version: -1 }, {}]) {
    expect(register(state, schema('"long"', variant))).toMatchObject({ records: [], answer: { version: 2 } });
  }
  apply(state, configure(state, 's', { compatibility: 'NONE' }));
  expect(applyRegistration(state, schema('"int"', { version: -1 }))).toMatchObject({ version: 3 });
});

test('the registry returns the id of a known schema in every mode, and freezes settings in read-only modes', () => {
  const state = new RegistryState();
  applyRegistration(state, schema('"int"'));
  for (const mode of ['IMPORT', 'READONLY', 'READONLY_OVERRIDE']) {
    apply(state, configure(state, undefined, { mode, force: true }));
    expect(register(state, schema('"int"'))).toMatchObject({ records: [], answer: { id: 1 } });
  }
  expect(codeOf(() => configure(state, 's', { compatibility: 'NONE' }))).toBe(42205);
});

test('the registry loads a version that an earlier release stored with the same id but differently formatted schema text', () => {
  const state = new RegistryState();
  const first = applyRegistration(state, schema('{"type":"array","items":"int"}'));
  apply(state, {
    records: [schemaRecord({ ...first, subject: 't', text: '{"items":"int","type":"array"}' })],
    answer: 0,
  });
  expect(state.subjects).toEqual(['s', 't']);
});

test('schema ids from a migrated schema context do not replace the ids of the default context', () => {
  const state = new RegistryState();
  const stored = { version: 1, id: 1, type: 'AVRO', references: [], deleted: false } as const;
  const records = [
    schemaRecord({ ...stored, subject: ':.x:s', text: '"long"' }),
    schemaRecord({ ...stored, subject: 's', text: '"int"' }),
  ];
  apply(state, { records, answer: 0 });
  expect(state.withId(1)).toMatchObject([{ subject: 's' }]);
});

describe('data contracts', () => {
  const rule = (name: string, expr = '') => ({ name, type: 'CEL', kind: 'CONDITION', mode: 'WRITE', expr });
  const ruleSet = { domainRules: [rule('a')] };
  const metadata = { properties: { owner: 'ann', major: '1' } };
  let state: RegistryState;
  beforeEach(() => {
    state = new RegistryState();
    applyRegistration(state, schema('"int"', { ruleSet, metadata }));
  });

  test('a new schema version inherits the data contract unless it specifies its own', () => {
    expect(register(state, schema('"int"'))).toMatchObject({ records: [], answer: { id: 1 } });
    expect(lookup(state, 's', schema('"int"'), false)).toMatchObject({ id: 1 });
    expect(applyRegistration(state, schema('"long"'))).toMatchObject({ version: 2, ruleSet, metadata });
    const changed = applyRegistration(state, schema('', { ruleSet: {} }));
    expect([changed.version, changed.text, changed.ruleSet, changed.metadata]).toEqual([3, '"long"', {}, metadata]);
  });

  test('compares data contracts regardless of key order and empty members', () => {
    const spelled = { tags: null, properties: { major: '1', owner: 'ann' }, sensitive: [] };
    expect(register(state, schema('"int"', { ruleSet, metadata: spelled })).records).toEqual([]);
  });

  test('merges a data contract with the defaults and overrides of its subject', () => {
    const options = {
      defaultMetadata: { properties: { owner: 'nobody', tier: 'low' } },
      overrideRuleSet: { domainRules: [rule('a', 'forced'), rule('b')] },
    };
    apply(state, configure(state, 's', { options }));
    expect(applyRegistration(state, schema('"int"'))).toMatchObject({
      version: 2,
      metadata: { properties: { owner: 'ann', tier: 'low' } },
      ruleSet: options.overrideRuleSet,
    });
    expect(register(state, schema('"int"')).records).toEqual([]);
  });

  test('a configured metadata property divides a subject’s versions into compatibility groups', () => {
    apply(state, configure(state, undefined, { options: { compatibilityGroup: 'major' } }));
    expect(codeOf(() => register(state, schema('"string"')))).toBe(409);
    expect(applyRegistration(state, schema('"string"', { metadata: { properties: { major: '2' } } })).version).toBe(2);
  });

  test('validates data contracts and their settings', () => {
    for (const domainRules of [[rule('a'), rule('a')], [rule('1')], [{ ...rule('a'), mode: 'UPGRADE' }]]) {
      expect(codeOf(() => register(state, schema('"long"', { ruleSet: { domainRules } })))).toBe(42210);
    }
    for (const options of [{ alias: 't' }, { validateFields: true }, { normalize: 'yes' }]) {
      expect(codeOf(() => configure(state, 's', { options }))).toBe(42203);
    }
  });
});

test('an Avro schema with inlined references matches the registered schema, and deleted references are rejected', () => {
  const state = new RegistryState();
  const choice = { type: 'enum', name: 'E', namespace: 'n', symbols: ['A'] };
  const using = (...types: unknown[]) =>
    JSON.stringify({ type: 'record', name: 'R', fields: types.map((type, index) => ({ name: `f${index}`, type })) });
  applyRegistration(state, schema(JSON.stringify(choice), { subject: 'e' }));
  const references = [{ name: 'n.E', subject: 'e', version: 1 }];
  applyRegistration(state, schema(using(['null', 'n.E'], 'n.E'), { references }));
  expect(register(state, schema(using(['null', choice], 'n.E')))).toMatchObject({ records: [], answer: { id: 2 } });
  for (const subject of ['s', 'e']) apply(state, remove(state, subject, undefined, false));
  expect(codeOf(() => register(state, schema(using('n.E'), { references })))).toBe(42201);
});

test.each([
  ['enum E { A = 0; }', 'enum E { A = 0 [deprecated = true]; }'],
  ['enum E { A = 0; }', 'enum E { A = 0; reserved 1; }'],
  [
    'string s = 1 [(confluent.field_meta) = { tags: ["B"] }];',
    'string s = 1 [(confluent.field_meta) = { tags: ["A", "B"] }];',
  ],
])('a Protobuf schema that changes from `%s` to `%s` is a new version', (...bodies) => {
  const state = new RegistryState();
  const texts = bodies.map((body) => `syntax = "proto3"; import "confluent/meta.proto"; message M { ${body} }`);
  expect(texts.map((text) => applyRegistration(state, schema(text, { type: 'PROTOBUF' })).version)).toEqual([1, 2]);
});

describe('several registry nodes', () => {
  let harness: Harness;
  let nodes: readonly SchemaRegistry[];
  beforeEach(async () => {
    harness = new Harness({ topics: { _schemas: 1 }, brokers: 3 });
    const { router } = harness.client;
    await harness.run(router.view.ensureTopic('_schemas', { timeoutMs: 1_000, allowAutoTopicCreation: false }));
    nodes = [0, 1].map(() => new SchemaRegistry({ router, makeTopic: async () => undefined }));
  });
  afterEach(async () => {
    await harness.run(Promise.all(nodes.map((node) => node.close())));
    await harness.close();
  });

  test('concurrent schema registrations on several nodes never share an id or break compatibility', async () => {
    const subjects = Array.from({ length: 10 }, (_, index) => `s${index}`);
    // The schemas are all different and mutually incompatible.
    const registering = nodes.flatMap((node, index) =>
      subjects.map((subject) => {
        const given = schema(recordOf(`${subject}from${index}`), { subject });
        return node
          .change((state) => register(state, given))
          .then(
            ({ id }) => id,
            (error: BarnabasError) => error.errorName,
          );
      }),
    );
    const outcomes = await harness.run(Promise.all(registering));
    const ids = outcomes.filter((outcome) => typeof outcome === 'number');
    expect([ids.length, new Set(ids).size]).toEqual([subjects.length, subjects.length]);
    expect(outcomes.filter((outcome) => outcome === 'INCOMPATIBLE_SCHEMA')).toHaveLength(subjects.length);
    for (const node of nodes) {
      const counts = await harness.run(node.read((state) => subjects.map((subject) => state.versions(subject).length)));
      expect(counts).toEqual(subjects.map(() => 1));
    }
  });

  test('a registry node can register a schema that another node has just deleted', async () => {
    const [one, other] = nodes as [SchemaRegistry, SchemaRegistry];
    await harness.run(other.ensure((state) => register(state, schema('"int"'))));
    await harness.run(one.change((state) => remove(state, 's', 1, false)));
    expect(await harness.run(other.ensure((state) => register(state, schema('"int"'))))).toMatchObject({ version: 2 });
  });

  test('a registry node finds a schema that another node has just registered', async () => {
    const [one, other] = nodes as [SchemaRegistry, SchemaRegistry];
    await harness.run(other.read((state) => state.subjects));
    await harness.run(one.change((state) => register(state, schema('"int"'))));
    expect(await harness.run(other.read((state) => versionOf(state, 's', -1, false)))).toMatchObject({ id: 1 });
  });
});
