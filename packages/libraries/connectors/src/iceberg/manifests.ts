/**
 * Manifests, which list data files, and the manifest lists of snapshots, in format version 2. Field ids follow the
 * Iceberg specification. Performs no I/O.
 */
import { readAvro, writeAvro } from './avro.js';
import type { AvroField, AvroType } from './avro.js';
import { bigEndian } from './bounds.js';
import type { Metrics } from './data-file.js';
import type { Long, PartitionSpec, TableSchema } from './metadata.js';
import { decimalBytes, decimalOf } from './schema.js';

export interface DataFile {
  readonly path: string;
  readonly records: number;
  readonly bytes: number;
  readonly metrics: Metrics;
  /** A value for each field of the partition spec, in its order. */
  readonly partition: readonly PartitionValue[];
}

export interface PartitionValue {
  /** The transform's result type. */
  readonly type: string;
  readonly value: unknown;
}

const [EXISTING, ADDED, DELETED] = [0, 1, 2];

/** An entry in a manifest list, with the field names defined below. */
export type ManifestEntry = Readonly<Record<string, unknown>>;

const field = (id: number, name: string, type: AvroType): AvroField => ({ name, type, 'field-id': id });
const optional = (id: number, name: string, type: AvroType): AvroField => ({
  ...field(id, name, ['null', type]),
  default: null,
});
const record = (name: string, fields: readonly AvroField[]): AvroType => ({ type: 'record', name, fields });

/** Avro's native maps allow only string keys. */
const mapOf = (id: number, name: string, key: number, value: number, type: AvroType): AvroField =>
  optional(id, name, {
    type: 'array',
    logicalType: 'map',
    items: record(`k${key}_v${value}`, [field(key, 'key', 'int'), field(value, 'value', type)]),
  });

const MANIFEST_LIST = record('manifest_file', [
  field(500, 'manifest_path', 'string'),
  field(501, 'manifest_length', 'long'),
  field(502, 'partition_spec_id', 'int'),
  field(517, 'content', 'int'),
  field(515, 'sequence_number', 'long'),
  field(516, 'min_sequence_number', 'long'),
  field(503, 'added_snapshot_id', 'long'),
  field(504, 'added_files_count', 'int'),
  field(505, 'existing_files_count', 'int'),
  field(506, 'deleted_files_count', 'int'),
  field(512, 'added_rows_count', 'long'),
  field(513, 'existing_rows_count', 'long'),
  field(514, 'deleted_rows_count', 'long'),
  optional(507, 'partitions', {
    type: 'array',
    'element-id': 508,
    items: record('r508', [
      field(509, 'contains_null', 'boolean'),
      optional(518, 'contains_nan', 'boolean'),
      optional(510, 'lower_bound', 'bytes'),
      optional(511, 'upper_bound', 'bytes'),
    ]),
  }),
  optional(519, 'key_metadata', 'bytes'),
]);

function manifestSchema(partition: readonly AvroField[]): AvroType {
  return record('manifest_entry', [
    field(0, 'status', 'int'),
    optional(1, 'snapshot_id', 'long'),
    optional(3, 'sequence_number', 'long'),
    optional(4, 'file_sequence_number', 'long'),
    field(
      2,
      'data_file',
      record('r2', [
        field(134, 'content', 'int'),
        field(100, 'file_path', 'string'),
        field(101, 'file_format', 'string'),
        field(102, 'partition', record('r102', partition)),
        field(103, 'record_count', 'long'),
        field(104, 'file_size_in_bytes', 'long'),
        mapOf(109, 'value_counts', 119, 120, 'long'),
        mapOf(110, 'null_value_counts', 121, 122, 'long'),
        mapOf(137, 'nan_value_counts', 138, 139, 'long'),
        mapOf(125, 'lower_bounds', 126, 127, 'bytes'),
        mapOf(128, 'upper_bounds', 129, 130, 'bytes'),
        optional(140, 'sort_order_id', 'int'),
      ]),
    ),
  ]);
}

/**
 * Omits snapshot ids and sequence numbers. They are inherited from the manifest list of whichever commit adds the
 * manifest.
 */
export function writeManifest(schema: TableSchema, spec: PartitionSpec, files: readonly DataFile[]): Buffer {
  const typeOf = (index: number): string => files[0]?.partition[index]?.type ?? 'string';
  const partition = spec.fields.map((field, index) =>
    optional(field['field-id'], avroName(field.name), avroType(typeOf(index), field['field-id'])),
  );
  const rows = files.map((file) => ({
    status: ADDED,
    data_file: {
      content: 0,
      file_path: file.path,
      file_format: 'PARQUET',
      partition: Object.fromEntries(partition.map(({ name }, index) => [name, avroValue(file.partition[index])])),
      record_count: file.records,
      file_size_in_bytes: file.bytes,
      value_counts: entries(file.metrics.values),
      null_value_counts: entries(file.metrics.nulls),
      nan_value_counts: entries(file.metrics.nans),
      lower_bounds: entries(file.metrics.lower),
      upper_bounds: entries(file.metrics.upper),
      sort_order_id: 0,
    },
  }));
  return writeAvro(manifestSchema(partition), rows, {
    schema: JSON.stringify(schema),
    'schema-id': String(schema['schema-id'] ?? 0),
    'partition-spec': JSON.stringify(spec.fields),
    'partition-spec-id': String(spec['spec-id']),
    'format-version': '2',
    content: 'data',
  });
}

const entries = (map: ReadonlyMap<number, unknown>): unknown[] => [...map].map(([key, value]) => ({ key, value }));

/** Avro names allow only letters, digits and underscores. Readers match fields by id. */
function avroName(name: string): string {
  const escapedName = name.replace(
    /\W/g,
    (character) => `_x${(character.codePointAt(0) ?? 0).toString(16).toUpperCase()}`,
  );
  return /^\d/.test(escapedName) ? `_${escapedName}` : escapedName;
}

/** `id` makes type names unique. */
function avroType(type: string, id: number): AvroType {
  switch (type) {
    case 'date':
      return { type: 'int', logicalType: 'date' };
    case 'time':
      return { type: 'long', logicalType: 'time-micros' };
    case 'timestamp':
    case 'timestamptz':
      return { type: 'long', logicalType: 'timestamp-micros', 'adjust-to-utc': type === 'timestamptz' };
    case 'binary':
      return 'bytes';
    case 'uuid':
      return { type: 'fixed', name: `uuid_${id}`, size: 16, logicalType: 'uuid' };
    default:
  }
  const decimal = decimalOf(type);
  if (decimal !== undefined) {
    return {
      type: 'fixed',
      name: `decimal_${id}`,
      size: decimalBytes(decimal.precision),
      logicalType: 'decimal',
      ...decimal,
    };
  }
  const [, size] = /^fixed\[(\d+)\]$/.exec(type) ?? [];
  return size === undefined ? type : { type: 'fixed', name: `fixed_${id}`, size: Number(size) };
}

function avroValue({ type, value }: PartitionValue = { type: '', value: null }): unknown {
  if (value === null) return null;
  if (value instanceof Uint8Array) return Buffer.from(value);
  if (type === 'uuid') return Buffer.from(String(value).replaceAll('-', ''), 'hex');
  const decimal = decimalOf(type);
  return decimal === undefined ? value : bigEndian(value as bigint, decimalBytes(decimal.precision));
}

export interface SnapshotInfo {
  readonly id: bigint;
  readonly parent: Long | undefined;
  readonly sequenceNumber: bigint;
}

export function writeManifestList(manifests: readonly ManifestEntry[], place: SnapshotInfo): Buffer {
  return writeAvro(MANIFEST_LIST, manifests, {
    'snapshot-id': String(place.id),
    'parent-snapshot-id': String(place.parent ?? 'null'),
    'sequence-number': String(place.sequenceNumber),
    'format-version': '2',
  });
}

/** Defaults for fields that are missing in format version 1. */
const DEFAULTS = { content: 0, sequence_number: 0n, min_sequence_number: 0n };

/** Writers use different names for some fields, but the same ids. */
export function readManifestList(file: Buffer): ManifestEntry[] {
  const { schema, rows } = readAvro(file);
  const names = namesById(MANIFEST_LIST);
  const given = [...namesById(schema)].flatMap(([id, name]): [string, string][] => {
    const ownName = names.get(id);
    return ownName === undefined ? [] : [[name, ownName]];
  });
  return rows.map((row) => ({
    ...DEFAULTS,
    ...Object.fromEntries(given.map(([fileName, ownName]) => [ownName, row[fileName]])),
  }));
}

function namesById(schema: AvroType): ReadonlyMap<number | undefined, string> {
  const fields = typeof schema === 'object' && 'fields' in schema ? schema.fields : [];
  return new Map(fields.map((field) => [field['field-id'], field.name]));
}

export interface Manifest {
  readonly entry: ManifestEntry;
  readonly body: Buffer;
}

interface FileRow {
  readonly sequence_number: bigint;
  readonly data_file: { readonly record_count: bigint };
}

/**
 * Merges all manifests that have the same schema as the first. Files keep their original snapshot ids and sequence
 * numbers, which a new manifest inherits from its list.
 */
export function joinManifests(manifests: readonly Manifest[]): {
  /** Its entry lacks the fields that the snapshot's manifest list supplies. */
  readonly joined: Manifest;
  /** The entries that it replaces. */
  readonly of: ReadonlySet<ManifestEntry>;
} {
  const files = manifests.map((manifest) => ({ ...manifest, file: readAvro(manifest.body) }));
  const [first] = files;
  if (first === undefined) throw new Error('Cannot merge an empty list of manifests');
  const schema = JSON.stringify(first.file.schema);
  const sameSchema = files.filter(({ file }) => JSON.stringify(file.schema) === schema);
  const rows = sameSchema.flatMap(({ entry, file }) =>
    file.rows
      .filter(({ status }) => status !== DELETED)
      .map((row) => ({
        ...row,
        status: EXISTING,
        snapshot_id: row.snapshot_id ?? entry.added_snapshot_id,
        sequence_number: row.sequence_number ?? entry.sequence_number,
        file_sequence_number: row.file_sequence_number ?? entry.sequence_number,
      })),
  );
  const typed = rows as unknown as readonly FileRow[];
  const entry = {
    partition_spec_id: first.entry.partition_spec_id,
    content: 0,
    min_sequence_number: typed.map((row) => row.sequence_number).reduce((min, one) => (one < min ? one : min)),
    added_files_count: 0,
    existing_files_count: rows.length,
    deleted_files_count: 0,
    added_rows_count: 0,
    existing_rows_count: typed.reduce((sum, row) => sum + row.data_file.record_count, 0n),
    deleted_rows_count: 0,
  };
  const body = writeAvro(first.file.schema, rows, sameSchema.at(-1)?.file.metadata ?? {});
  return { joined: { entry, body }, of: new Set(sameSchema.map((item) => item.entry)) };
}
