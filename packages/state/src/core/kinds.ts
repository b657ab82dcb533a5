/** The kinds of objects that can be declared, in creation order. They are deleted in reverse order. */
import { groupConfig, mirrorConfig, quotaConfig, topicConfig } from '@barnabas/metadata';
import { OPERATIONS } from '@barnabas/metadata/acls';
import { certifiedName, checkCertified, isCertified } from './certified-user.js';
import { checkField, isValues } from './check-fields.js';
import type { FieldProblem } from './check-fields.js';
import { settings } from './fields.js';
import { shareGroupConfig } from './group.js';
import { quotaNameOf } from './client-quota.js';
import type { Field, ObjectField } from './fields.js';
import { authentication, inOwnFields } from './strimzi.js';
import { tenantFields } from './tenant.js';

export const API_GROUP = 'barnabas.internal';
export const API_VERSION = `${API_GROUP}/v1`;

export type DeletionPolicy = 'Retain' | 'Delete';

export interface Kind {
  readonly name: KindName;
  /** In Kubernetes' paths. */
  readonly plural: string;
  readonly doc: string;
  readonly spec: ObjectField;
  /** What the operator does with the object in the cluster when its resource is deleted, unless it says so itself. */
  readonly deletionPolicy: DeletionPolicy;
  /** Fields of `spec` that `kubectl get` shows. */
  readonly columns: readonly string[];
}

const text = (doc: string): Field => ({ type: 'text', doc });
const MAX_REPLICAS = 32_767;

const topic: ObjectField = {
  type: 'object',
  doc: 'What the topic is to be. What is left out stays as it is.',
  fields: {
    partitions: {
      type: 'whole',
      min: 1,
      max: 1_000_000,
      doc: 'Partitions, which can only grow. Default: num.partitions.',
    },
    replicationFactor: {
      type: 'whole',
      min: 1,
      max: MAX_REPLICAS,
      doc: 'Replicas of each partition. Default: default.replication.factor.',
    },
    config: settings('Settings of the topic. Those that are not in it go back to the defaults.', topicConfig),
  },
};

const rule: ObjectField = {
  type: 'object',
  doc: 'A rule, in the words of "barnabas acls add".',
  fields: {
    topic: text('A topic, or * for all.'),
    group: text('A group, or * for all.'),
    transactionalId: text('A transactional id, or * for all.'),
    cluster: { type: 'boolean', doc: 'The cluster itself.' },
    operation: { type: 'text', words: OPERATIONS, doc: 'What, with commas between: read, write, create, …, or all.' },
    host: text('From which address. Default: any.'),
    prefixed: { type: 'boolean', doc: 'The name is the beginning of names.' },
    deny: { type: 'boolean', doc: 'The rule denies, which wins over what others allow.' },
  },
  required: ['operation'],
  among: { names: ['topic', 'group', 'transactionalId', 'cluster'], min: 1 },
};

const user: ObjectField = {
  type: 'object',
  doc: 'What the user is to have. What is left out stays as it is.',
  fields: {
    authentication,
    password: {
      type: 'object',
      doc: 'Where the password is. Left out, the operator makes one, and puts it into a Secret.',
      fields: {
        mechanism: {
          type: 'text',
          choices: ['SCRAM-SHA-512', 'SCRAM-SHA-256'],
          doc: 'How it is kept. It logs in by PLAIN as well. Default: SCRAM-SHA-512.',
        },
        secretKeyRef: {
          type: 'object',
          doc: 'In a Secret of the same namespace.',
          fields: { name: text('Name of the Secret.'), key: text('Key in it. Default: password.') },
          required: ['name'],
        },
        file: { ...text('In a file, whose first line it is. Beside the document.'), inFilesOnly: true },
        env: { ...text('In a variable of the environment.'), inFilesOnly: true },
        none: { type: 'boolean', doc: 'The user has no password: it is known by its certificate or token.' },
      },
      among: { names: ['secretKeyRef', 'file', 'env', 'none'], min: 1, max: 1 },
    },
    quotas: settings('What the user may take of each node. All others of the user are taken away.', quotaConfig),
    acls: {
      type: 'list',
      items: rule,
      maxItems: 1_000,
      doc: 'What the user may do. All other rules about the user are taken away.',
    },
  },
};

const COMPATIBILITIES = ['BACKWARD', 'FORWARD', 'FULL'].flatMap((level) => [level, `${level}_TRANSITIVE`]);

const schema: ObjectField = {
  type: 'object',
  doc: 'What the newest version of the subject is to be. The subject is the name: TOPIC-value or TOPIC-key.',
  fields: {
    type: { type: 'text', choices: ['AVRO', 'JSON', 'PROTOBUF'], doc: 'The language of the schema. Default: AVRO.' },
    schema: { type: 'text', maxLength: 1_000_000, doc: 'The schema itself.' },
    file: { ...text('The file with the schema, beside the document.'), inFilesOnly: true },
    references: {
      type: 'list',
      maxItems: 100,
      doc: 'Other schemas that it uses.',
      items: {
        type: 'object',
        doc: 'Another schema.',
        fields: {
          name: text('How the schema calls it: a type’s full name, a URI, the path of an import.'),
          subject: text('Its subject.'),
          version: { type: 'whole', min: 1, max: 2 ** 31 - 1, doc: 'Its version. Default: the latest.' },
        },
        required: ['name', 'subject'],
      },
    },
    compatibility: {
      type: 'text',
      choices: [...COMPATIBILITIES, 'NONE'],
      doc: 'What new versions must fit. Left out, it stays as it is.',
    },
  },
  among: { names: ['schema', 'file'], min: 1, max: 1 },
};

const clientQuota: ObjectField = {
  type: 'object',
  doc: 'What callers may take of each node: a user, a client id, both together, or an address.',
  fields: {
    user: text('A user, or <default> for all that have none of their own.'),
    clientId: text('A client id, or <default>.'),
    ip: text('An address, or <default>. It stands alone.'),
    quotas: settings('The quotas. All others of these callers are taken away.', quotaConfig),
  },
  required: ['quotas'],
  among: { names: ['user', 'clientId', 'ip'], min: 1 },
};

const group: ObjectField = {
  type: 'object',
  doc: 'What is set for a group before what its members ask for.',
  fields: {
    config: settings(
      'Settings of a consumer group, or of a share group. Those that are not in it go back to the defaults.',
      ...[groupConfig, shareGroupConfig],
    ),
  },
  required: ['config'],
};

const mirror: ObjectField = {
  type: 'object',
  doc: 'A link over which topics follow those of another cluster.',
  fields: { config: settings('Settings of the link. Those that are not in it go back to the defaults.', mirrorConfig) },
  required: ['config'],
};

const connector: ObjectField = {
  type: 'object',
  doc: 'A connector of the Connect workers.',
  fields: {
    config: {
      type: 'texts',
      required: ['connector.class'],
      doc: 'Its whole configuration. Secrets are read by the workers, as in ${file:/secrets/db.properties:password}.',
    },
    initialState: {
      type: 'text',
      choices: ['RUNNING', 'PAUSED', 'STOPPED'],
      doc: 'The state that it is made in. Default: RUNNING.',
    },
    state: {
      type: 'text',
      choices: ['running', 'paused', 'stopped'],
      doc: 'The state that it is kept in. Left out, it stays as it is told to be elsewhere.',
    },
  },
  required: ['config'],
};

const sqlStatement: ObjectField = {
  type: 'object',
  doc: 'The statement that makes it: CREATE STREAM, CREATE TABLE, or INSERT INTO … SELECT for a query of this name.',
  fields: {
    statement: { type: 'text', maxLength: 1_000_000, doc: 'The statement itself.' },
    file: { ...text('The file with the statement, beside the document.'), inFilesOnly: true },
  },
  among: { names: ['statement', 'file'], min: 1, max: 1 },
};

const TABLE = {
  Topic: {
    plural: 'topics',
    spec: topic,
    deletionPolicy: 'Retain',
    columns: ['partitions', 'replicationFactor'],
    doc: 'A topic of a Barnabas cluster.',
  },
  Schema: {
    plural: 'schemas',
    spec: schema,
    deletionPolicy: 'Retain',
    columns: ['type'],
    doc: 'A schema of records, under a subject of the registry.',
  },
  User: {
    plural: 'users',
    spec: user,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'A user of a Barnabas cluster, with its quotas and access rules.',
  },
  ClientQuota: {
    plural: 'clientquotas',
    spec: clientQuota,
    deletionPolicy: 'Delete',
    columns: ['user', 'clientId', 'ip'],
    doc: 'Quotas of callers, by default or together.',
  },
  Tenant: {
    plural: 'tenants',
    spec: tenantFields,
    deletionPolicy: 'Delete',
    columns: ['prefix'],
    doc: 'A team with a part of a Barnabas cluster: its users, limits and quotas. Its deletion leaves its topics.',
  },
  Group: {
    plural: 'groups',
    spec: group,
    deletionPolicy: 'Delete',
    columns: [],
    doc: 'The settings of a consumer group or share group. Its deletion leaves the group and what it has read.',
  },
  Mirror: {
    plural: 'mirrors',
    spec: mirror,
    deletionPolicy: 'Retain',
    columns: [],
    doc: 'A link to another cluster. It can be deleted once its topics are promoted or deleted.',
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
    doc: 'A stream or table of SQL, or a query that adds to a stream. Its deletion leaves the topic.',
  },
} as const satisfies Readonly<Record<string, Omit<Kind, 'name'>>>;

export type KindName = keyof typeof TABLE;

const NAME: ObjectField['fields'] = {
  name: text('The name in the cluster, where Kubernetes does not take it. Default: metadata.name.'),
};
const DELETION: ObjectField['fields'] = {
  deletionPolicy: {
    type: 'text',
    choices: ['Retain', 'Delete'],
    doc: 'What becomes of it in the cluster when this is deleted.',
  },
};

export const KINDS: readonly Kind[] = Object.entries(TABLE).map(([name, kind]) => ({
  ...kind,
  name: name as KindName,
  // Quotas have no name but whose they are.
  spec: { ...kind.spec, fields: { ...kind.spec.fields, ...(name === 'ClientQuota' ? {} : NAME), ...DELETION } },
}));

export function kindOf(name: string): Kind | undefined {
  return KINDS.find((kind) => kind.name === name);
}

/** Something that a document or a resource declares. Its `spec` is checked. */
export interface Declaration {
  readonly kind: KindName;
  /** In the cluster. */
  readonly name: string;
  readonly spec: Readonly<Record<string, unknown>>;
}

/** From the `spec` of a document, which may be absent. */
export function declare(
  kind: Kind,
  metadataName: string,
  spec: unknown = {},
): { readonly declaration: Declaration; readonly problems: readonly FieldProblem[] } {
  const own = isValues(spec) ? inOwnFields(kind.name, spec) : { spec, problems: [] };
  const values = isValues(own.spec) ? own.spec : {};
  const problems = [...own.problems, ...checkField(kind.spec, own.spec, ['spec'])];
  const { name: _, ...rest } = values;
  const name = clusterNameOf(kind.name, metadataName, spec);
  if (kind.name === 'User' && isCertified(values)) problems.push(...checkCertified(name ?? '', values));
  if (name !== undefined) return { declaration: { kind: kind.name, name, spec: rest }, problems };
  const alone = { path: ['spec', 'ip'], text: 'spec.ip stands alone: users and client ids have quotas of their own' };
  return { declaration: { kind: kind.name, name: metadataName, spec: rest }, problems: [...problems, alone] };
}

/** The name of what is declared, whether or not the rest is right; undefined where there can be no such thing. */
export function clusterNameOf(kind: KindName, metadataName: string, spec: unknown): string | undefined {
  const values = isValues(spec) ? inOwnFields(kind, spec).spec : {};
  const name = typeof values['name'] === 'string' ? values['name'] : metadataName;
  if (kind === 'ClientQuota') return quotaNameOf(values, metadataName);
  return kind === 'User' && isCertified(values) ? certifiedName(name) : name;
}
