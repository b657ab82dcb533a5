/**
 * Settings of the Confluent, Debezium, Iceberg and Redis connectors that the bundled connectors do not implement.
 *
 * A key is listed if ignoring it would change security, or which data is written, in what form, or where. Keys that only
 * tune performance are left out: like any unknown key, they cause a warning. A `harmless` value is the original
 * connector's default, or one that asks for what the bundled connector does anyway.
 */
import type { UnsupportedKeys } from '@barnabas/connect';
import { ASSUME_ROLE_HINT } from './objects/s3-keys.js';

type Table = readonly UnsupportedKeys[];

/** `names` is a space-separated list. */
const reject = (names: string, remedy: string, harmless?: RegExp): UnsupportedKeys => ({
  names: names.split(' '),
  remedy,
  ...(harmless === undefined ? {} : { harmless }),
});

const FALSE = /^false$/i;
const TRUE = /^true$/i;
const NONE = /^none$/i;
const USE_PEM = 'Use PEM files with an unencrypted key';
const USE_REPLACE_FIELD = 'Select fields with the ReplaceField transformation';
const USE_TIMESTAMP_CONVERTER = 'Convert times with the TimestampConverter transformation';

const keyStores = (prefix = ''): Table => [
  reject(`${prefix}ssl.keystore.type ${prefix}ssl.truststore.type`, USE_PEM, /^PEM$/i),
  reject(
    `${prefix}ssl.key* ${prefix}ssl.truststore.*`,
    `${USE_PEM}, in ${prefix}ssl.keystore.location and ${prefix}ssl.truststore.location`,
  ),
  reject(
    `${prefix}ssl.cipher.suites ${prefix}ssl.enabled.protocols`,
    "Set the worker's TLS options in NODE_OPTIONS, such as --tls-min-v1.3",
  ),
];

const storage: Table = [
  reject('partition.field.name', 'Files can be partitioned only by time, with path.format'),
  reject('timestamp.extractor', 'The record timestamp is used, unless timestamp.field is set', /^Record(Field)?$/),
  reject('schema.compatibility', 'Records are not projected to another schema version', NONE),
  reject('behavior.on.null.values', 'Null values are skipped. Use content=record to write them', /^ignore$/i),
  reject('directory.delim', 'Directories are separated by "/"', /^\/$/),
  reject('file.delim', 'File names have a fixed format', /^\+$/),
  reject('avro.codec', 'Set format to json or parquet', /^null$/),
  reject('parquet.codec', 'The Parquet compression codec cannot be changed', /^snappy$/i),
];

export const FILE_SINK: Table = [
  ...storage,
  reject('format.class', 'Set format to json or parquet'),
  reject('partitioner.class', 'Use path.format to partition by time', /\.(Default|TimeBased)Partitioner$/),
];

export const S3_SINK: Table = [
  ...storage,
  reject('s3.credentials.provider.*', ASSUME_ROLE_HINT),
  reject('aws.session.token', "Put temporary credentials in the worker's environment, or use an IAM role"),
];

export const ICEBERG_SINK: Table = [
  reject('iceberg.tables.upsert-mode-enabled', 'The connector only appends rows', FALSE),
  reject(
    'iceberg.tables.cdc-field iceberg.tables.default-id-columns iceberg.table.*.id-columns',
    'The connector only appends rows',
  ),
  reject(
    'iceberg.tables.default-commit-branch iceberg.table.*.commit-branch',
    'The connector commits to the main branch',
    /^main$/,
  ),
  reject('iceberg.table.*.partition-by', 'Use iceberg.tables.default-partition-by, or create the table beforehand'),
  reject('iceberg.tables.auto-create-props.*', 'Create the table with these properties beforehand'),
  reject('iceberg.tables.write-props.write.format.default', 'Data files are written as Parquet', /^parquet$/i),
  reject('iceberg.tables.write-props.*', 'Only write.target-file-size-bytes can be set'),
  reject(
    'iceberg.tables.schema-force-optional iceberg.tables.schema-case-insensitive',
    'Create the table beforehand, with column names that match the fields',
    FALSE,
  ),
  reject('iceberg.catalog.catalog-impl', 'Use a REST catalog', /\.RESTCatalog$/),
  reject('iceberg.catalog.io-impl', 'Store the table in S3 or a directory', /\.(S3|Resolving|Hadoop)FileIO$/),
  reject(
    'iceberg.hadoop* iceberg.catalog.gcs.* iceberg.catalog.adls.*',
    'Configure storage with the iceberg.catalog.s3.* keys',
  ),
  reject(
    'iceberg.catalog.rest.auth.type',
    'Use iceberg.catalog.credential or iceberg.catalog.token',
    /^(oauth2|none)$/i,
  ),
];

const jdbc: Table = [
  reject('connection.ssl* ssl.*', 'Configure TLS with parameters in connection.url'),
  reject('jdbc.credentials.provider.*', 'Use connection.user and connection.password'),
];

export const TABLE_SINK: Table = [
  ...jdbc,
  reject('connection.username', 'Use connection.user'),
  reject('primary.key.mode primary.key.fields', 'Use pk.mode and pk.fields'),
  reject('schema.evolution', 'Use auto.create and auto.evolve', NONE),
  reject('field.include.list field.exclude.list', 'Use fields.whitelist'),
  reject('db.timezone', USE_TIMESTAMP_CONVERTER, /^UTC$/i),
  reject('quote.sql.identifiers', 'Identifiers are always quoted', /^always$/i),
];

export const POLLING_SOURCE: Table = [
  ...jdbc,
  reject(
    'table.blacklist table.include.list table.exclude.list schema.pattern catalog.pattern',
    'List the tables in table.whitelist, as NAME or SCHEMA.NAME',
  ),
  reject('table.types', 'To read a view, set query', /^TABLE$/i),
  reject('query.suffix', 'Put the whole statement in query'),
  reject('timestamp.initial', 'Filter old rows with query, or set the offsets with "barnabas connect offsets"'),
  reject('numeric.mapping', 'Convert numbers with the Cast transformation', NONE),
  reject('timestamp.granularity', USE_TIMESTAMP_CONVERTER, /^connect_logical$/i),
];

export const CDC_SOURCE: Table = [
  ...jdbc,
  reject('database.ssl*', 'Configure TLS with parameters in connection.url'),
  reject('database.user database.password', 'Use connection.user and connection.password'),
  reject('database.hostname database.port database.dbname', 'Put the host, port and database in connection.url'),
  reject('database.server.id', 'Use server.id'),
  reject(
    'table.exclude.list schema.include.list schema.exclude.list database.include.list database.exclude.list',
    'List the tables in table.include.list, as NAME or SCHEMA.NAME',
  ),
  reject('column.include.list column.exclude.list', USE_REPLACE_FIELD),
  reject('column.mask.* column.truncate.*', 'Hide values with the MaskField transformation'),
  reject('message.key.columns', 'Set the key with the ValueToKey transformation'),
  reject('skipped.operations', 'Drop records with the Filter transformation', /^(t|none)$/i),
  reject('tombstones.on.delete', 'Drop tombstones with the Filter transformation and RecordIsTombstone', TRUE),
  reject(
    'snapshot.select.statement.overrides* snapshot.include.collection.list',
    'A snapshot contains all rows of all captured tables. To skip it, set snapshot.mode=never',
  ),
  reject('signal.data.collection', 'Signals and incremental snapshots are not available'),
  reject('decimal.handling.mode', 'Convert numbers with the Cast transformation', /^precise$/i),
  reject('binary.handling.mode', 'Binary columns are written as bytes', /^bytes$/i),
  reject('time.precision.mode', USE_TIMESTAMP_CONVERTER, /^(connect|adaptive(_time_microseconds)?)$/i),
  reject('plugin.name', 'The connector always uses pgoutput', /^pgoutput$/),
];

export const ELASTICSEARCH_SINK: Table = [
  ...keyStores('elastic.https.'),
  reject('kerberos.*', 'Use connection.username and connection.password, or connection.api.key'),
  reject('proxy.*', 'Connect to the cluster directly'),
  reject(
    'topic.index.map topic.to.external.resource.mapping',
    'Choose the index by renaming the topic with the RegexRouter transformation',
  ),
  reject('drop.invalid.message', 'Set errors.tolerance=all', FALSE),
  reject('compact.map.entries', 'The format of maps cannot be changed', TRUE),
];

const http: Table = [
  reject('auth.type', 'Set the Authorization header with http.authorization', NONE),
  reject(
    'connection.user connection.password bearer.token oauth2.*',
    'Set the Authorization header with http.authorization',
  ),
  reject(
    'https.ssl.* ssl.*',
    'To trust a private CA, set NODE_EXTRA_CA_CERTS on the worker. Client certificates cannot be used',
  ),
  reject('http.proxy.*', 'Connect to the server directly'),
  reject('headers http.request.headers', 'Use http.headers.additional'),
];

export const HTTP_SINK: Table = [
  ...http,
  reject('request.method', 'Use http.method', /^post$/i),
  reject('request.body.format', 'Use body.format. Bodies are always JSON', /^json$/i),
  reject('batch.prefix batch.suffix batch.separator batch.json.as.array', 'Use body.format'),
  reject('regex.patterns regex.replacements', 'Modify records with transformations'),
  reject('behavior.on.error', 'Use errors.tolerance', /^fail$/i),
  reject('reporter.*.topic.name', 'Responses are not recorded. For failures, use errors.deadletterqueue.topic.name'),
];

export const HTTP_SOURCE: Table = [
  ...http,
  reject('http.request.method', 'The connector sends only GET requests', /^get$/i),
  reject('http.request.body http.request.parameters', 'Put parameters in http.url'),
  reject('http.offset.* http.initial.offset', 'Use offset.field and offset.initial'),
  reject('http.response.data.json.pointer http.next.page.json.pointer', 'Use records.path and next.path'),
];

export const MQTT: Table = [
  ...keyStores(),
  reject('mqtt.ssl.*', 'Use an mqtts:// URL, with PEM files in ssl.truststore.location and ssl.keystore.location'),
  reject('mqtt.username', 'Use mqtt.user'),
  reject('mqtt.retained.enabled', 'Use mqtt.retain in the sink', FALSE),
  reject('mqtt.qos', 'The source always subscribes with QoS 1', /^1$/),
];

export const AMQP: Table = [
  ...keyStores(),
  reject('rabbitmq.*', 'Use amqp.url, amqp.user, amqp.password and the other amqp.* keys. An amqps:// URL enables TLS'),
];

export const REDIS: Table = [
  ...keyStores(),
  reject('redis.tls redis.ssl.enabled', 'Use a rediss:// URL in redis.uri', FALSE),
  reject(
    'redis.cacert redis.key.file redis.key.cert redis.key.password redis.ssl.*',
    `${USE_PEM}, in ssl.keystore.location and ssl.truststore.location`,
  ),
  reject('redis.host redis.hosts redis.port redis.database', 'Put the host, port and database in redis.uri'),
  reject('redis.cluster', 'Use a standalone server', FALSE),
  reject('redis.command', 'Use redis.type'),
  reject('redis.wait.replicas', 'Writes do not wait for replicas', /^0$/),
  reject('redis.charset', 'Text is always UTF-8', /^utf-?8$/i),
];

export const SYSLOG_SOURCE: Table = [
  reject('syslog.ssl.* ssl.*', 'Terminate TLS in a proxy in front of the connector'),
  reject('syslog.listener', 'Use syslog.protocols'),
  reject('syslog.listen.address', 'Use syslog.host'),
];

export const FILE_SOURCE: Table = [
  reject('cleanup.policy finished.path error.path', 'The connector never moves or deletes files', NONE),
  reject('input.file.pattern', 'Select files with a pattern in the files key of FileSourceConnector'),
  reject('csv.separator.char', 'Use csv.delimiter'),
  reject('csv.file.charset', 'Use encoding'),
];
