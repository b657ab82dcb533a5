/**
 * Accepts topics, users and connectors with the fields of Strimzi's resources, so that migrating one only requires
 * changing apiVersion and kind. A declaration can use either set of fields; this module converts it to the native ones.
 */
import { OPERATIONS } from '@barnabas/metadata/acls';
import { checkField, isValues } from './check-fields.js';
import type { FieldProblem, Values } from './check-fields.js';
import type { Field, ObjectField } from './fields.js';

interface Words {
  readonly fields: ObjectField['fields'];
  /** Own fields for these, which were checked. Undefined ones were not given. */
  readonly translate: (given: Values) => Values;
}

const text = (doc: string): Field => ({ type: 'text', doc });

const resource: ObjectField = {
  type: 'object',
  doc: 'What the rule is about.',
  fields: {
    type: { type: 'text', choices: ['topic', 'group', 'cluster', 'transactionalId'], doc: 'Its type.' },
    name: text('Its name; the cluster has none.'),
    patternType: { type: 'text', choices: ['literal', 'prefix'], doc: 'Whether the name is whole. Default: literal.' },
  },
  required: ['type'],
};

const authentication: ObjectField = {
  type: 'object',
  doc: 'How the user proves who it is.',
  fields: {
    type: {
      type: 'text',
      choices: ['tls', 'tls-external', 'scram-sha-512'],
      doc: 'tls: by a certificate that the operator issues, in the Secret NAME-barnabas. tls-external: by one that others issue. The principal of both is User:CN=NAME. scram-sha-512: by password.',
    },
  },
  required: ['type'],
};

const password: ObjectField = {
  type: 'object',
  doc: 'Where the password is: as spec.password.',
  fields: {
    valueFrom: {
      type: 'object',
      doc: 'Its place.',
      fields: {
        secretKeyRef: {
          type: 'object',
          doc: 'In a Secret of the same namespace.',
          fields: { name: text('Name of the Secret.'), key: text('Key in it.') },
          required: ['name', 'key'],
        },
      },
      required: ['secretKeyRef'],
    },
  },
  required: ['valueFrom'],
};

const authorization: ObjectField = {
  type: 'object',
  doc: 'What the user may do: as spec.acls.',
  fields: {
    type: { type: 'text', choices: ['simple'], doc: 'By access rules.' },
    acls: {
      type: 'list',
      maxItems: 1_000,
      doc: 'All rules about the user.',
      items: {
        type: 'object',
        doc: 'A rule.',
        fields: {
          type: { type: 'text', choices: ['allow', 'deny'], doc: 'What it does. Default: allow.' },
          resource,
          operations: {
            type: 'list',
            maxItems: 20,
            doc: 'What it is about.',
            items: { type: 'text', words: OPERATIONS, doc: 'Read, Write, Create and so on, or All.' },
          },
          host: text('From which address. Default: any.'),
        },
        required: ['resource', 'operations'],
      },
    },
  },
  required: ['type', 'acls'],
};

interface Rule {
  readonly type?: 'allow' | 'deny';
  readonly resource: {
    readonly type: 'topic' | 'group' | 'cluster' | 'transactionalId';
    readonly name?: string;
    readonly patternType?: 'literal' | 'prefix';
  };
  readonly operations: readonly string[];
  readonly host?: string;
}

function ruleOf({ type, resource: { type: kind, name = '*', patternType }, operations, host }: Rule): Values {
  return {
    [kind]: kind === 'cluster' ? true : name,
    operation: operations.join(','),
    ...(host === undefined ? {} : { host }),
    ...(patternType === 'prefix' ? { prefixed: true } : {}),
    ...(type === 'deny' ? { deny: true } : {}),
  };
}

const WORDS: Readonly<Record<string, Words>> = {
  Topic: {
    fields: {
      topicName: text('The name in the cluster: as spec.name.'),
      replicas: { type: 'whole', min: 1, max: 32_767, doc: 'Replicas of each partition: as spec.replicationFactor.' },
    },
    translate: ({ topicName, replicas }) => ({ name: topicName, replicationFactor: replicas }),
  },
  User: {
    fields: {
      authentication: { ...authentication, fields: { ...authentication.fields, password } },
      authorization,
    },
    translate: ({ authentication: how, authorization: rights }) => {
      const { type, password: where } = (how ?? {}) as { readonly type?: string; readonly password?: Values };
      const { acls } = (rights ?? {}) as { readonly acls?: readonly Rule[] };
      return {
        authentication: type === undefined ? undefined : { type },
        password: where?.['valueFrom'],
        acls: acls?.map(ruleOf),
      };
    },
  },
  Connector: {
    fields: {
      class: text('The connector: as connector.class in spec.config.'),
      tasksMax: { type: 'whole', min: 1, max: 10_000, doc: 'The most tasks: as tasks.max in spec.config.' },
    },
    translate: ({ class: name, tasksMax }) => ({ 'connector.class': name, 'tasks.max': tasksMax }),
  },
};

/** Beside the kind's own fields. */
export const furtherFields = (kind: string): ObjectField['fields'] => WORDS[kind]?.fields ?? {};

export function inOwnFields(
  kind: string,
  spec: Values,
): { readonly spec: Values; readonly problems: readonly FieldProblem[] } {
  const words = WORDS[kind];
  const given = Object.entries(spec).filter(([name]) => Object.hasOwn(words?.fields ?? {}, name));
  if (words === undefined || given.length === 0) return { spec, problems: [] };
  const rest = Object.fromEntries(Object.entries(spec).filter((entry) => !given.some(([name]) => name === entry[0])));
  const problems = given.flatMap(([name, value]) => checkField(words.fields[name] as Field, value, ['spec', name]));
  if (problems.length > 0) return { spec: rest, problems };
  const own = Object.entries(words.translate(Object.fromEntries(given))).filter(([, value]) => value !== undefined);
  // A connector's are in its configuration.
  const isConnector = kind === 'Connector';
  const among = isConnector ? (rest['config'] ?? {}) : rest;
  if (!isValues(among)) return { spec: rest, problems };
  const twice = own.filter(([name]) => among[name] !== undefined).map(([name]) => name);
  const place = isConnector ? 'spec.config' : 'spec';
  const all = { ...among, ...Object.fromEntries(own) };
  return {
    spec: isConnector ? { ...rest, config: all } : all,
    problems: twice.map((name) => ({ path: ['spec'], text: `${place} has ${name} already: say it once` })),
  };
}

export { authentication };
