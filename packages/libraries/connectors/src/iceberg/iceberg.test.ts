import type { Schema, SinkRecord } from '@barnabas/connect';
import { parseJson, stringifyJson } from '@barnabas/protocol';
import fc from 'fast-check';
import { readAvro, writeAvro } from './avro';
import { RestCatalog } from './catalog';
import type { TableChange } from './catalog';
import type { Files } from './files';
import { currentSnapshot } from './metadata';
import type { Column, Snapshot, TableMetadata, TableSchema } from './metadata';
import { murmur3, parsePartitionBy } from './partitions';
import { routesOf } from './routes';
import type { RouteOptions } from './routes';
import { IcebergSinkTask } from './sink';
import type { IcebergOptions } from './sink';
import { rowFor } from './values';

const PROPERTY = 'kafka.connect.offsets.connect-test';

const record = (offset: number, value: unknown, more: Partial<SinkRecord> = {}): SinkRecord => ({
  topic: 't',
  partition: 0,
  original: { topic: 't', partition: more.partition ?? 0 },
  offset: BigInt(offset),
  timestampMs: 0,
  value,
  headers: [],
  ...more,
});

interface MutableTable {
  metadata: TableMetadata;
}

/** An in-memory REST catalog that checks commit requirements, and an object store. Both can stop responding. */
class FakeLakehouse implements Files {
  readonly objects = new Map<string, Buffer>();
  readonly tables = new Map<string, MutableTable>();
  readonly #spaces = new Set<string>();
  /** The number of requests and writes that remain until the task is disconnected. */
  stepsLeft = Infinity;
  /** Whether the last of them takes effect, without a response. */
  isLastDone = false;
  /** Table commits that take effect without a response. */
  responsesToLose = 0;

  write(location: string, body: Buffer): Promise<void> {
    return this.#step(() => void this.objects.set(location, body));
  }

  read(location: string): Promise<Buffer> {
    const body = this.objects.get(location);
    return body === undefined ? Promise.reject(new Error(`no ${location}`)) : Promise.resolve(body);
  }

  readonly fetch: typeof fetch = (input, init) =>
    this.#step(() => {
      const path = decodeURIComponent(new URL(input as string).pathname)
        .split('/')
        .slice(2);
      const body = typeof init?.body === 'string' ? parseJson(init.body) : undefined;
      const [status, response] = this.#respond(path, body);
      if (path.length > 3 && body !== undefined && this.responsesToLose-- > 0) throw new Error('no answer');
      return new Response(stringifyJson(response), { status });
    });

  async #step<Result>(work: () => Result): Promise<Result> {
    await Promise.resolve();
    this.stepsLeft -= 1;
    if (this.stepsLeft < 0) throw new Error('cut off');
    if (this.stepsLeft > 0) return work();
    if (this.isLastDone) work();
    throw new Error('cut off');
  }

  #respond([kind, space = '', , name]: readonly string[], body: unknown): [number, unknown] {
    if (kind === 'config') return [200, { defaults: {}, overrides: {} }];
    if (space === '') {
      this.#spaces.add((body as { readonly namespace: readonly string[] }).namespace.join('\x1f'));
      return [200, {}];
    }
    if (!this.#spaces.has(space)) return [404, { error: { message: 'no such namespace' } }];
    if (name === undefined && body === undefined) return [200, {}];
    if (name === undefined) return this.#create(space, body as { readonly name: string; readonly schema: TableSchema });
    const table = this.tables.get(`${space}.${name}`);
    if (table === undefined) return [404, { error: { message: 'no such table' } }];
    return body === undefined ? [200, table] : this.#commit(table, body as TableChange);
  }

  #create(space: string, body: { readonly name: string; readonly schema: TableSchema }): [number, unknown] {
    const key = `${space}.${body.name}`;
    if (this.tables.has(key)) return [409, { error: { message: 'the table exists' } }];
    const spec = (body as unknown as Readonly<Record<string, TableMetadata['partition-specs'][0]>>)['partition-spec'];
    const metadata: TableMetadata = {
      'format-version': 2,
      'table-uuid': key,
      location: `s3://lake/${key}`,
      'last-updated-ms': 0,
      'last-sequence-number': 0,
      'last-column-id': Math.max(...body.schema.fields.map(lastId)),
      'current-schema-id': 0,
      schemas: [{ ...body.schema, 'schema-id': 0 }],
      'default-spec-id': 0,
      'partition-specs': spec === undefined ? [] : [spec],
      'current-snapshot-id': -1,
      snapshots: [],
      properties: {},
    };
    this.tables.set(key, { metadata });
    return [200, { metadata }];
  }

  #commit(table: MutableTable, { requirements, updates }: TableChange): [number, unknown] {
    const before = table.metadata;
    const held: Readonly<Record<string, unknown>> = {
      'assert-table-uuid': before['table-uuid'],
      'assert-ref-snapshot-id': currentSnapshot(before)?.['snapshot-id'] ?? null,
      'assert-current-schema-id': before['current-schema-id'],
      'assert-last-assigned-field-id': before['last-column-id'],
    };
    for (const { type, ref, ...wanted } of requirements) {
      const [value] = Object.values(wanted);
      if (held[String(type)] !== value) return [409, { error: { message: `${String(type)} of ${String(ref)}` } }];
    }
    let after = before;
    for (const update of updates) after = { ...after, ...applyUpdate(after, update) };
    table.metadata = after;
    return [200, { metadata: after }];
  }

  /** All rows of a table, as a reader sees them. */
  async rows(name: string): Promise<Readonly<Record<string, unknown>>[]> {
    const { parquetReadObjects } = await import('hyparquet');
    const { metadata } = this.tables.get(name) ?? {};
    const list = metadata && currentSnapshot(metadata)?.['manifest-list'];
    if (list === undefined) return [];
    const rows: Readonly<Record<string, unknown>>[] = [];
    for (const manifest of readAvro(await this.read(list)).rows) {
      for (const entry of readAvro(await this.read(String(manifest.manifest_path))).rows) {
        const { file_path: file } = entry.data_file as { readonly file_path: string };
        rows.push(...(await parquetReadObjects({ file: new Uint8Array(await this.read(file)).buffer })));
      }
    }
    return rows;
  }
}

const lastId = (column: Column): number =>
  typeof column.type === 'object' && column.type.type === 'struct'
    ? Math.max(column.id, ...column.type.fields.map(lastId))
    : column.id;

function applyUpdate(metadata: TableMetadata, update: Readonly<Record<string, unknown>>): Partial<TableMetadata> {
  switch (update.action) {
    case 'add-schema':
      return {
        schemas: [...metadata.schemas, update.schema as TableSchema],
        'last-column-id': update['last-column-id'] as number,
      };
    case 'set-current-schema':
      return { 'current-schema-id': metadata.schemas.at(-1)?.['schema-id'] ?? 0 };
    case 'add-snapshot': {
      const snapshot = update.snapshot as Snapshot;
      return {
        snapshots: [...(metadata.snapshots ?? []), snapshot],
        'last-sequence-number': snapshot['sequence-number'] ?? 0,
      };
    }
    case 'set-snapshot-ref':
      return { 'current-snapshot-id': update['snapshot-id'] as bigint };
    case 'set-properties':
      return { properties: { ...metadata.properties, ...(update.updates as Readonly<Record<string, string>>) } };
    default:
      throw new Error(`an unknown update: ${String(update.action)}`);
  }
}

interface Started {
  readonly task: IcebergSinkTask;
  readonly rejected: string[];
}

let ids = 0;

async function start(
  lake: FakeLakehouse,
  more: Partial<IcebergOptions> = {},
  routes: Partial<RouteOptions> = {},
): Promise<Started> {
  const { signal } = new AbortController();
  const retry = { retries: 2, backoffMs: 0, signal };
  const rejected: string[] = [];
  const task = new IcebergSinkTask(async () => ({
    ...routesOf({ tables: ['lake.t'], field: undefined, isDynamic: false, ...routes }, {}),
    catalog: await RestCatalog.connect({
      ...retry,
      uri: 'http://catalog',
      properties: {},
      timeoutMs: 60_000,
      fetch: lake.fetch,
    }),
    files: () => lake,
    offsetsProperty: PROPERTY,
    createsTables: true,
    evolvesSchemas: true,
    partitionBy: '',
    maxBytes: 1e9,
    maxManifests: 3,
    commitIntervalMs: 0,
    retry,
    newId: () => (++ids).toString(16).padStart(16, '0'),
    nowMs: () => 0,
    ...more,
  }));
  const report = (record: SinkRecord, error: Error): Promise<void> => {
    rejected.push(`${record.offset}: ${error.message}`);
    return Promise.resolve();
  };
  await task.start({}, { signal, report, seek: () => {}, log: () => {} });
  return { task, rejected };
}

const PARTITIONS = [0, 1].map((partition) => ({ topic: 't', partition }));

test('round-trips the Avro files that Iceberg metadata uses', () => {
  const schema = {
    type: 'record',
    name: 'r',
    fields: [
      { name: 'id', type: 'long' },
      { name: 'text', type: ['null', 'string'] },
      { name: 'list', type: { type: 'array', items: 'double' } },
      { name: 'map', type: { type: 'map', values: 'boolean' } },
      { name: 'bytes', type: { type: 'fixed', name: 'f', size: 2 } },
    ],
  } as const;
  const rows = [
    { id: 2n ** 63n - 1n, text: 'é', list: [0.5, -1], map: { a: true }, bytes: Buffer.from([1, 2]) },
    { id: -(2n ** 63n), text: null, list: [], map: {}, bytes: Buffer.from([3, 4]) },
  ];
  const file = writeAvro(schema, rows, { a: 'b' });
  expect(readAvro(file)).toEqual({ schema, rows, metadata: { a: 'b' } });
  expect(() => readAvro(file.subarray(0, -1))).toThrow('is a corrupt Avro file');
});

test('the Iceberg sink creates a column for each record field, and adds columns for new fields', async () => {
  const lake = new FakeLakehouse();
  const { task, rejected } = await start(lake);
  await task.open(PARTITIONS);
  const schema: Schema = {
    type: 'struct',
    fields: [
      { name: 'id', schema: { type: 'int32' } },
      { name: 'at', schema: { type: 'int64', name: 'org.apache.kafka.connect.data.Timestamp' } },
    ],
  };
  await task.put([record(0, { id: 1, at: new Date(5) }, { valueSchema: schema })]);
  await task.put([record(1, { id: 2, at: '2026-01-02T03:04:05.678901+01:00', tags: ['a'], place: { lat: 0.5 } })]);
  await task.put([record(2, 'text'), record(3, { id: 'x' }), record(4, null)]);
  expect(await task.flush()).toEqual([{ topic: 't', partition: 0, offset: 5n }]);
  expect(rejected).toEqual([
    '2: The record value has no fields to map to table columns',
    '3: id has type int, which cannot hold "x"',
  ]);
  expect((await lake.rows('lake.t')).sort((a, b) => Number(a.id) - Number(b.id))).toEqual([
    { id: 1, at: new Date(5) },
    { id: 2, at: new Date('2026-01-02T02:04:05.678Z'), tags: ['a'], place: { lat: 0.5 } },
  ]);
  const columns = lake.tables.get('lake.t')?.metadata.schemas.at(-1)?.fields;
  expect(columns?.map(({ id, name }) => [id, name])).toEqual([
    [1, 'id'],
    [2, 'at'],
    [3, 'tags'],
    [4, 'place'],
  ]);
});

test('the Iceberg sink fails on a missing table unless auto-creation is enabled', async () => {
  await expect(start(new FakeLakehouse(), { createsTables: false })).rejects.toThrow(
    'Table lake.t does not exist. Create it, or set iceberg.tables.auto-create-enabled=true',
  );
});

test('only one of two tasks with the same partition can commit to an Iceberg table', async () => {
  const lake = new FakeLakehouse();
  const { task: suspended } = await start(lake, { commitIntervalMs: 1 });
  await suspended.open(PARTITIONS);
  await suspended.put([record(0, { id: 0 })]);
  const { task: next } = await start(lake);
  await next.open(PARTITIONS);
  await next.put([record(0, { id: 0 }), record(1, { id: 1 })]);
  await expect(suspended.close(PARTITIONS)).rejects.toThrow(
    'Another task has written records from t-0 to table lake.t',
  );
  expect(await lake.rows('lake.t')).toEqual([{ id: 0 }, { id: 1 }]);
});

test('the Iceberg sink does not apply the offsets of a deleted topic to a recreated topic', async () => {
  const lake = new FakeLakehouse();
  const begin = async (topicId?: string) => {
    const { task } = await start(lake);
    await task.open(PARTITIONS.map((item) => ({ ...item, ...(topicId && { topicId }) })));
    return task;
  };
  const ids = async () => (await lake.rows('lake.t')).map(({ id }) => id).sort();
  await (await begin()).put([record(0, { id: 0 }), record(1, { id: 1 })]);
  await (await begin('one')).put([record(1, { id: 1 }), record(2, { id: 2 })]);
  expect(await ids()).toEqual([0, 1, 2]);
  await (await begin('two')).put([record(0, { id: 3 })]);
  await (await begin('two')).put([record(0, { id: 3 }), record(1, { id: 4 })]);
  expect(await ids()).toEqual([0, 1, 2, 3, 4]);
});

test('after a failover, the Iceberg sink skips the records that it has, but not those that reuse lost offsets', async () => {
  const lake = new FakeLakehouse();
  const write = async (topicId: string, ...ids: number[]) => {
    const { task } = await start(lake);
    const lineage = { topicId, version: 0, ancestors: [{ topicId: 'west', version: 0, endOffset: 2 }] };
    await task.open(PARTITIONS.map((item) => ({ ...item, topicId, lineage })));
    await task.put(ids.map((id, offset) => record(offset, { id })));
  };
  await write('west', 0, 1, 2);
  await write('east', 0, 1, 3);
  await write('east', 0, 1, 3, 4);
  expect((await lake.rows('lake.t')).map(({ id }) => id).sort()).toEqual([0, 1, 2, 3, 4]);
});

test('the Iceberg sink does not repeat a table commit whose response was lost', async () => {
  const lake = new FakeLakehouse();
  const { task } = await start(lake);
  await task.open(PARTITIONS);
  await task.put([record(0, { id: 0 })]);
  lake.responsesToLose = 1;
  await task.put([record(1, { id: 1 })]);
  await task.put([record(2, { id: 2 })]);
  expect((await lake.rows('lake.t')).map(({ id }) => id).sort()).toEqual([0, 1, 2]);
  expect(lake.tables.get('lake.t')?.metadata.snapshots).toHaveLength(3);
});

test('merges small Iceberg manifests and preserves the sequence numbers of their files', async () => {
  const lake = new FakeLakehouse();
  const { task } = await start(lake, { maxManifests: 3 });
  await task.open(PARTITIONS);
  for (let id = 0; id < 6; id++) await task.put([record(id, { id })]);
  expect((await lake.rows('lake.t')).map(({ id }) => id).sort()).toEqual([0, 1, 2, 3, 4, 5]);
  const metadata = lake.tables.get('lake.t')?.metadata;
  const list = readAvro(await lake.read(String(metadata && currentSnapshot(metadata)?.['manifest-list']))).rows;
  const files = list.map((item) => [item.added_files_count, item.existing_files_count, item.min_sequence_number]);
  expect(files).toEqual([
    [1, 0, 6n],
    [0, 5, 1n],
  ]);
  const joined = readAvro(await lake.read(String(list[1]?.manifest_path))).rows;
  expect(joined.map((item) => Number(item.sequence_number)).sort()).toEqual([1, 2, 3, 4, 5]);
});

test('the Iceberg sink writes each record to the table exactly once, wherever a task is interrupted', async () => {
  const tables = ['lake.a', 'lake.b'];
  const run = async (interruptions: readonly (readonly [number, boolean])[], size: number, maxBytes: number) => {
    const lake = new FakeLakehouse();
    const committed = [0, 0];
    for (const [steps, isDone] of [...interruptions, [Infinity, false] as const]) {
      lake.stepsLeft = steps;
      lake.isLastDone = isDone;
      try {
        const { task } = await start(lake, { maxBytes }, { tables });
        await task.open(PARTITIONS);
        const positions = [...committed];
        while (positions.some((position) => position < 8)) {
          const batch = positions.flatMap((from, partition) =>
            Array.from({ length: Math.min(size, 8 - from) }, (_, index) =>
              record(from + index, { id: partition * 100 + from + index }, { partition }),
            ),
          );
          await task.put(batch);
          for (const { partition } of batch) positions[partition] = (positions[partition] ?? 0) + 1;
          for (const { partition, offset } of await task.flush()) committed[partition] = Number(offset);
        }
      } catch (error) {
        if (!(error as Error).message.includes('cut off')) throw error;
      }
    }
    for (const table of tables) {
      const rows = (await lake.rows(table)).map(({ id }) => Number(id)).sort((a, b) => a - b);
      expect(rows).toEqual([0, 100].flatMap((from) => Array.from({ length: 8 }, (_, index) => from + index)));
    }
  };
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(fc.integer({ min: 1, max: 40 }), fc.boolean()), { maxLength: 5 }),
      fc.integer({ min: 1, max: 5 }),
      fc.constantFrom(1, 200, 1e9),
      run,
    ),
    { seed: 7, numRuns: 12 },
  );
});

test('parses partition fields, and hashes buckets as the Iceberg specification requires', () => {
  expect(parsePartitionBy('region, days(at), bucket(id, 16)')).toEqual([
    { column: 'region', transform: 'identity' },
    { column: 'at', transform: 'day' },
    { column: 'id', transform: 'bucket[16]' },
  ]);
  expect(() => parsePartitionBy('week(at)')).toThrow('Invalid partition field week(at)');
  expect(murmur3(Buffer.from('iceberg'))).toBe(1210000089);
  expect(murmur3(Buffer.from([0, 1, 2, 3]))).toBe(-188683207);
  expect(murmur3(Buffer.from('2200000000000000', 'hex'))).toBe(2017239379);
});

test('the Iceberg sink routes records to tables by topic, by field value, and by a table name in a field', () => {
  const to = (options: Partial<RouteOptions>, config = {}) =>
    routesOf({ tables: [], field: undefined, isDynamic: false, ...options }, config).route(
      record(0, { kind: { of: 'Lake.Clicks' } }, { topic: 'shop.orders' }),
    );
  expect(to({ tables: ['lake.${topic}', 'lake.all'] })).toEqual(['lake.shop_orders', 'lake.all']);
  expect(to({ field: 'kind.of', isDynamic: true })).toEqual(['lake.clicks']);
  const patterns = { 'iceberg.table.a.b.route-regex': 'Lake.*', 'iceberg.table.a.c.route-regex': 'Lake' };
  expect(to({ tables: ['a.b', 'a.c'], field: 'kind.of' }, patterns)).toEqual(['a.b']);
  expect(to({ tables: ['a.b'], field: 'other' }, patterns)).toEqual([]);
});

test('the Iceberg sink reports a record that names no target table, and writes the other records', async () => {
  const lake = new FakeLakehouse();
  const { task, rejected } = await start(lake, { createsTables: false }, { tables: [], field: 'to', isDynamic: true });
  await task.open(PARTITIONS);
  const topicPartition = { topic: 't', partition: 0 };
  const records = ['t', 'lake.none'].map((to, offset) => ({
    ...topicPartition,
    original: topicPartition,
    offset: BigInt(offset),
    timestampMs: 0,
    headers: [],
    value: { to },
  }));
  await task.put(records);
  expect(rejected).toEqual([
    expect.stringMatching(/^0: Invalid table name t:/),
    expect.stringMatching(/^1: Table lake.none does not exist/),
  ]);
  expect((await task.flush())[0]?.offset).toBe(2n);
});

test('the Iceberg sink accepts timestamps in both epoch seconds and epoch milliseconds', () => {
  const fields = (['timestamptz', 'date'] as const).map((type, id) => ({ id, name: type, type, required: false }));
  const rowAt = (at: number) => rowFor({ type: 'struct', fields }, { timestamptz: at, date: at });
  const micros = 1_767_225_600_000_000n;
  for (const timestamp of [1_767_225_600, 1_767_225_600_000])
    expect(rowAt(timestamp)).toEqual({ timestamptz: micros, date: 20_454 });
  expect(rowFor({ type: 'struct', fields }, { timestamptz: 1_767_225_600_000.5, date: 20_454 })).toEqual({
    timestamptz: micros + 500n,
    date: 20_454,
  });
});
