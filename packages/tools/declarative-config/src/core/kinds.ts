/** The kinds of objects that can be declared, in creation order. They are deleted in reverse order. */
import { isObject } from '@barnabas/common';
import { groupConfig, mirrorConfig, quotaConfig, topicConfig } from '@barnabas/metadata';
import { OPERATIONS } from '@barnabas/metadata/acls';
import { certifiedName, checkCertified, isCertified } from './certificate-user.js';
import { checkField } from './check-fields.js';
import type { FieldProblem } from './check-fields.js';
import { serviceFields, subscriptionFields } from './durable-calls.js';
import { settings } from './fields.js';
import { shareGroupConfig } from './group.js';
import { quotaNameOf } from './client-quota.js';
import type { Field, ObjectField } from './fields.js';
import { authentication, toNativeFields } from './strimzi.js';
import { tenantFields } from './tenant.js';

export const API_GROUP = 'barnabas.internal';
export const API_VERSION = `${API_GROUP}/v1`;

export type DeletionPolicy = 'Retain' | 'Delete';

export interface Kind {
  readonly name: KindName;
  /** The plural name, as used in Kubernetes API paths. */
  readonly plural: string;
  readonly doc: string;
  readonly spec: ObjectField;
  /** What the operator does with the cluster object when its resource is deleted, unless the resource overrides it. */
  readonly deletionPolicy: DeletionPolicy;
  /** Fields of `spec` that `kubectl get` shows. */
  readonly columns: readonly string[];
}

const textField = (doc: string): Field => ({ type: 'text', doc });
const MAX_REPLICAS = 32_767;

const topic: ObjectField = {
  type: 'object',
  doc: 'Desired state of the topic. Omitted fields are left unchanged.',
  fields: {
    partitions: {
      type: 'whole',
      min: 1,
      max: 1_000_000,
      doc: 'Number of partitions. It can only be increased. Default: num.partitions.',
    },
    replicationFactor: {
      type: 'whole',
      min: 1,
      max: MAX_REPLICAS,
      doc: 'Number of replicas of each partition. Default: default.replication.factor.',
    },
    config: settings('Topic configuration. Keys that are not listed are reset to their defaults.', topicConfig),
  },
};

const rule: ObjectField = {
  type: 'object',
  doc: 'An ACL. The fields match the options of "barnabas acls add".',
  fields: {
    topic: textField('Topic name, or * for all topics.'),
    group: textField('Group id, or * for all groups.'),
    transactionalId: textField('Transactional id, or * for all ids.'),
    cluster: { type: 'boolean', doc: 'Whether the ACL applies to the cluster resource.' },
    operation: { type: 'text', words: OPERATIONS, doc: 'Comma-separated operations: read, write, create, …, or all.' },
    host: textField('Client address that the ACL applies to. Default: any.'),
    prefixed: { type: 'boolean', doc: 'Whether the resource name is a prefix.' },
    deny: { type: 'boolean', doc: 'Whether the ACL denies access. Deny takes precedence over allow.' },
  },
  required: ['operation'],
  fieldCount: { names: ['topic', 'group', 'transactionalId', 'cluster'], min: 1 },
};

const user: ObjectField = {
  type: 'object',
  doc: 'Desired state of the user. Omitted fields are left unchanged.',
  fields: {
    authentication,
    password: {
      type: 'object',
      doc: 'Source of the password. If omitted, the operator generates one and stores it in a Secret.',
      fields: {
        mechanism: {
          type: 'text',
          choices: ['SCRAM-SHA-512', 'SCRAM-SHA-256'],
          doc: 'SCRAM mechanism used to store the password. The password also works with PLAIN. Default: SCRAM-SHA-512.',
        },
        secretKeyRef: {
          type: 'object',
          doc: 'Reads the password from a Secret in the same namespace.',
          fields: { name: textField('Name of the Secret.'), key: textField('Key in the Secret. Default: password.') },
          required: ['name'],
        },
        file: {
          ...textField('Reads the password from the first line of this file, relative to the document.'),
          inFilesOnly: true,
        },
        env: { ...textField('Reads the password from this environment variable.'), inFilesOnly: true },
        none: {
          type: 'boolean',
          doc: 'Whether the user has no password and authenticates with a certificate or token.',
        },
      },
      fieldCount: { names: ['secretKeyRef', 'file', 'env', 'none'], min: 1, max: 1 },
    },
    groups: {
      type: 'list',
      maxItems: 1_000,
      doc: 'Groups of the user, to which ACLs for Group:NAME apply. The user leaves groups that are not listed.',
      items: textField('Name of a group.'),
    },
    quotas: settings('Per-node quotas of the user. Quotas that are not listed are removed.', quotaConfig),
    acls: {
      type: 'list',
      items: rule,
      maxItems: 1_000,
      doc: 'ACLs of the user. ACLs that are not listed are removed.',
    },
  },
};

const COMPATIBILITIES = ['BACKWARD', 'FORWARD', 'FULL'].flatMap((level) => [level, `${level}_TRANSITIVE`]);

const schema: ObjectField = {
  type: 'object',
  doc: 'Desired latest version of the subject. The resource name is the subject: TOPIC-value or TOPIC-key.',
  fields: {
    type: { type: 'text', choices: ['AVRO', 'JSON', 'PROTOBUF'], doc: 'Schema type. Default: AVRO.' },
    schema: { type: 'text', maxLength: 1_000_000, doc: 'Text of the schema.' },
    file: { ...textField('Path of the schema file, relative to the document.'), inFilesOnly: true },
    references: {
      type: 'list',
      maxItems: 100,
      doc: 'Schemas that this schema references.',
      items: {
        type: 'object',
        doc: 'A schema reference.',
        fields: {
          name: textField(
            'Name used for the reference in the schema: a fully qualified type name, a URI or an import path.',
          ),
          subject: textField('Subject of the referenced schema.'),
          version: {
            type: 'whole',
            min: 1,
            max: 2 ** 31 - 1,
            doc: 'Version of the referenced schema. Default: the latest.',
          },
        },
        required: ['name', 'subject'],
      },
    },
    compatibility: {
      type: 'text',
      choices: [...COMPATIBILITIES, 'NONE'],
      doc: 'Compatibility level for new versions. If omitted, it is left unchanged.',
    },
  },
  fieldCount: { names: ['schema', 'file'], min: 1, max: 1 },
};

const clientQuota: ObjectField = {
  type: 'object',
  doc: 'Per-node quotas for a user, a client id, a combination of both, or an IP address.',
  fields: {
    user: textField('User name, or <default> for all users without their own quota.'),
    clientId: textField('Client id, or <default>.'),
    ip: textField('IP address, or <default>. It cannot be combined with user or clientId.'),
    quotas: settings('Quotas of this entity. Quotas that are not listed are removed.', quotaConfig),
  },
  required: ['quotas'],
  fieldCount: { names: ['user', 'clientId', 'ip'], min: 1 },
};

const group: ObjectField = {
  type: 'object',
  doc: 'Group configuration, which overrides the values that members request.',
  fields: {
    config: settings(
      'Consumer group or share group configuration. Keys that are not listed are reset to their defaults, except `barnabas.share.paused`.',
      ...[groupConfig, shareGroupConfig],
    ),
  },
  required: ['config'],
};

const mirror: ObjectField = {
  type: 'object',
  doc: 'A link that mirrors topics from another cluster.',
  fields: {
    config: settings('Link configuration. Keys that are not listed are reset to their defaults.', mirrorConfig),
  },
  required: ['config'],
};

const connector: ObjectField = {
  type: 'object',
  doc: 'A connector that runs on the Connect workers.',
  fields: {
    config: {
      type: 'texts',
      required: ['connector.class'],
      doc: 'Complete connector configuration. The workers resolve secret references such as ${file:/secrets/db.properties:password}.',
    },
    initialState: {
      type: 'text',
      choices: ['RUNNING', 'PAUSED', 'STOPPED'],
      doc: 'State in which the connector is created. Default: RUNNING.',
    },
    state: {
      type: 'text',
      choices: ['running', 'paused', 'stopped'],
      doc: 'State in which the connector is kept. If omitted, state changes made elsewhere are preserved.',
    },
  },
  required: ['config'],
};

const sqlStatement: ObjectField = {
  type: 'object',
  doc: 'The defining statement: CREATE STREAM, CREATE TABLE, or INSERT INTO … SELECT for a query with this name.',
  fields: {
    statement: { type: 'text', maxLength: 1_000_000, doc: 'Text of the statement.' },
    file: { ...textField('Path of the statement file, relative to the document.'), inFilesOnly: true },
  },
  fieldCount: { names: ['statement', 'file'], min: 1, max: 1 },
};

const TABLE = {
  Topic: {
    plural: 'topics',
    spec: topic,
    deletionPolicy: 'Retain',
    columns: ['partitions', 'replicationFactor'],
    doc: 'A topic in a Barnabas cluster.',
  },
  Schema: {
    plural: 'schemas',
    spec: schema,
    deletionPolicy: 'Retain',
    columns: ['type'],
    doc: 'A record schema, registered under a subject in the schema registry.',
  },
  User: {
    plural: 'users',
    spec: user,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'A user of a Barnabas cluster, with its groups, quotas and ACLs.',
  },
  ClientQuota: {
    plural: 'clientquotas',
    spec: clientQuota,
    deletionPolicy: 'Delete',
    columns: ['user', 'clientId', 'ip'],
    doc: 'Client quotas, including default quotas and quotas for a user and client id pair.',
  },
  Tenant: {
    plural: 'tenants',
    spec: tenantFields,
    deletionPolicy: 'Delete',
    columns: ['prefix'],
    doc: 'A tenant of a Barnabas cluster, with its users, limits and quotas. Deleting it keeps its topics.',
  },
  Group: {
    plural: 'groups',
    spec: group,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'The configuration of a consumer group or share group. Deleting it keeps the group and its offsets.',
  },
  Mirror: {
    plural: 'mirrors',
    spec: mirror,
    deletionPolicy: 'Retain',
    columns: [],
    doc: 'A mirror link to another cluster. It can be deleted once its topics are promoted or deleted.',
  },
  RegisteredService: {
    plural: 'registeredservices',
    spec: serviceFields,
    deletionPolicy: 'Delete',
    columns: ['topic'],
    doc: 'A gRPC service whose calls gateways store and deliver. Deleting it keeps its topics and subjects.',
  },
  Connector: {
    plural: 'connectors',
    spec: connector,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'A connector, which moves records between topics and another system.',
  },
  SqlStatement: {
    plural: 'sqlstatements',
    spec: sqlStatement,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'A SQL stream or table, or a query that inserts into a stream. Deleting it keeps the topic.',
  },
  PushSubscription: {
    plural: 'pushsubscriptions',
    spec: subscriptionFields,
    deletionPolicy: 'Delete',
    columns: ['topic'],
    doc: "Delivers a queue's records to an HTTP URL or a gRPC method. Deleting it keeps the topic and the share group.",
  },
} as const satisfies Readonly<Record<string, Omit<Kind, 'name'>>>;

export type KindName = keyof typeof TABLE;

const NAME: ObjectField['fields'] = {
  name: textField('Name in the cluster, for names that are not valid in Kubernetes. Default: metadata.name.'),
};
const DELETION: ObjectField['fields'] = {
  deletionPolicy: {
    type: 'text',
    choices: ['Retain', 'Delete'],
    doc: 'Whether the object in the cluster is retained or deleted when this resource is deleted.',
  },
};

export const KINDS: readonly Kind[] = Object.entries(TABLE).map(([name, kind]) => ({
  ...kind,
  name: name as KindName,
  // A quota has no name of its own: its entity identifies it.
  spec: { ...kind.spec, fields: { ...kind.spec.fields, ...(name === 'ClientQuota' ? {} : NAME), ...DELETION } },
}));

export function kindOf(name: string): Kind | undefined {
  return KINDS.find((kind) => kind.name === name);
}

/** An object declared by a document or resource, with a validated `spec`. */
export interface Declaration {
  readonly kind: KindName;
  /** The name in the cluster. */
  readonly name: string;
  readonly spec: Readonly<Record<string, unknown>>;
}

/** Builds a declaration from a document's `spec`, which may be absent. */
export function declare(
  kind: Kind,
  metadataName: string,
  spec: unknown = {},
): { readonly declaration: Declaration; readonly problems: readonly FieldProblem[] } {
  const own = isObject(spec) ? toNativeFields(kind.name, spec) : { spec, problems: [] };
  const values = isObject(own.spec) ? own.spec : {};
  const problems = [...own.problems, ...checkField(kind.spec, own.spec, ['spec'])];
  const { name: _, ...rest } = values;
  const name = clusterNameOf(kind.name, metadataName, spec);
  if (kind.name === 'User' && isCertified(values)) problems.push(...checkCertified(name ?? '', values));
  if (name !== undefined) return { declaration: { kind: kind.name, name, spec: rest }, problems };
  const ipConflict = {
    path: ['spec', 'ip'],
    text: 'spec.ip cannot be combined with a user or client id; declare their quotas separately',
  };
  return { declaration: { kind: kind.name, name: metadataName, spec: rest }, problems: [...problems, ipConflict] };
}

/**
 * Returns the object's name in the cluster even if the rest of the spec is invalid, or undefined if it has no valid
 * name.
 */
export function clusterNameOf(kind: KindName, metadataName: string, spec: unknown): string | undefined {
  const values = isObject(spec) ? toNativeFields(kind, spec).spec : {};
  const name = typeof values['name'] === 'string' ? values['name'] : metadataName;
  if (kind === 'ClientQuota') return quotaNameOf(values, metadataName);
  return kind === 'User' && isCertified(values) ? certifiedName(name) : name;
}
