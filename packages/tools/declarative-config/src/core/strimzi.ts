/**
 * Accepts topics, users and connectors with the fields of Strimzi's resources, so that migrating one only requires
 * changing apiVersion and kind. A declaration can use either set of fields; this module converts it to the native ones.
 */
import { isObject } from '@barnabas/common';
import { OPERATIONS } from '@barnabas/metadata/acls';
import { checkField } from './check-fields.js';
import type { FieldProblem, Values } from './check-fields.js';
import type { Field, ObjectField } from './fields.js';

interface StrimziMapping {
  readonly fields: ObjectField['fields'];
  /** Converts validated Strimzi fields to native fields. Fields that were not given are undefined. */
  readonly translate: (given: Values) => Values;
}

const textField = (doc: string): Field => ({ type: 'text', doc });

const resource: ObjectField = {
  type: 'object',
  doc: 'The resource that the ACL applies to.',
  fields: {
    type: { type: 'text', choices: ['topic', 'group', 'cluster', 'transactionalId'], doc: 'Resource type.' },
    name: textField('Resource name. Omit it for the cluster.'),
    patternType: {
      type: 'text',
      choices: ['literal', 'prefix'],
      doc: 'Whether the name is a literal or a prefix. Default: literal.',
    },
  },
  required: ['type'],
};

const authentication: ObjectField = {
  type: 'object',
  doc: 'How the user authenticates.',
  fields: {
    type: {
      type: 'text',
      choices: ['tls', 'tls-external', 'scram-sha-512'],
      doc: 'tls: a certificate that the operator issues and stores in the Secret NAME-barnabas. tls-external: a certificate issued elsewhere. In both cases the principal is User:CN=NAME. scram-sha-512: a password.',
    },
  },
  required: ['type'],
};

const password: ObjectField = {
  type: 'object',
  doc: 'Source of the password. Equivalent to spec.password.',
  fields: {
    valueFrom: {
      type: 'object',
      doc: 'Location of the password.',
      fields: {
        secretKeyRef: {
          type: 'object',
          doc: 'Reads the password from a Secret in the same namespace.',
          fields: { name: textField('Name of the Secret.'), key: textField('Key in the Secret.') },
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
  doc: 'Permissions of the user. Equivalent to spec.acls.',
  fields: {
    type: { type: 'text', choices: ['simple'], doc: 'Authorization type. "simple" uses ACLs.' },
    acls: {
      type: 'list',
      maxItems: 1_000,
      doc: 'All ACLs of the user.',
      items: {
        type: 'object',
        doc: 'An ACL.',
        fields: {
          type: {
            type: 'text',
            choices: ['allow', 'deny'],
            doc: 'Whether the ACL allows or denies access. Default: allow.',
          },
          resource,
          operations: {
            type: 'list',
            maxItems: 20,
            doc: 'Operations that the ACL applies to.',
            items: { type: 'text', words: OPERATIONS, doc: 'Read, Write, Create and so on, or All.' },
          },
          host: textField('Client address that the ACL applies to. Default: any.'),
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

const STRIMZI_MAPPINGS: Readonly<Record<string, StrimziMapping>> = {
  Topic: {
    fields: {
      topicName: textField('Topic name in the cluster. Equivalent to spec.name.'),
      replicas: {
        type: 'whole',
        min: 1,
        max: 32_767,
        doc: 'Number of replicas of each partition. Equivalent to spec.replicationFactor.',
      },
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
      class: textField('Connector class. Equivalent to connector.class in spec.config.'),
      tasksMax: {
        type: 'whole',
        min: 1,
        max: 10_000,
        doc: 'Maximum number of tasks. Equivalent to tasks.max in spec.config.',
      },
    },
    translate: ({ class: name, tasksMax }) => ({ 'connector.class': name, 'tasks.max': tasksMax }),
  },
};

/** Returns the Strimzi fields that a kind accepts in addition to its own. */
export const strimziFields = (kind: string): ObjectField['fields'] => STRIMZI_MAPPINGS[kind]?.fields ?? {};

export function toNativeFields(
  kind: string,
  spec: Values,
): { readonly spec: Values; readonly problems: readonly FieldProblem[] } {
  const words = STRIMZI_MAPPINGS[kind];
  const specifiedFields = Object.entries(spec).filter(([name]) => Object.hasOwn(words?.fields ?? {}, name));
  if (words === undefined || specifiedFields.length === 0) return { spec, problems: [] };
  const rest = Object.fromEntries(
    Object.entries(spec).filter((entry) => !specifiedFields.some(([name]) => name === entry[0])),
  );
  const problems = specifiedFields.flatMap(([name, value]) =>
    checkField(words.fields[name] as Field, value, ['spec', name]),
  );
  if (problems.length > 0) return { spec: rest, problems };
  const own = Object.entries(words.translate(Object.fromEntries(specifiedFields))).filter(
    ([, value]) => value !== undefined,
  );
  // A connector's fields translate into keys of its configuration.
  const isConnector = kind === 'Connector';
  const config = isConnector ? (rest['config'] ?? {}) : rest;
  if (!isObject(config)) return { spec: rest, problems };
  const duplicateKeys = own.filter(([name]) => config[name] !== undefined).map(([name]) => name);
  const fieldPath = isConnector ? 'spec.config' : 'spec';
  const all = { ...config, ...Object.fromEntries(own) };
  return {
    spec: isConnector ? { ...rest, config: all } : all,
    problems: duplicateKeys.map((name) => ({
      path: ['spec'],
      text: `${fieldPath} already sets ${name}; specify it only once`,
    })),
  };
}

export { authentication };
