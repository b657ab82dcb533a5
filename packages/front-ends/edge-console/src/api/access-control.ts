/** Console API for users (including passwords), their groups, ACLs and quotas. */
import { ruleKey, USER_GROUPS } from '@barnabas/metadata/acls';
import { v1 } from '@barnabas/protocol';
import { formatScramCredential, makeScramCredential, SCRAM_MECHANISMS } from '@barnabas/rpc';
import { typedValues } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';

export const pages: Readonly<Record<string, Page>> = {
  access: async ({ client }) => {
    const [users, rules, quotas] = await Promise.all([
      part(usersOf(client, [])),
      part(
        client.router.callAnyNode(async (node, options) => {
          return (await node.client(v1.AuthorizationServiceDefinition).describeAcls({}, options)).rules;
        }),
      ),
      part(client.admin().describeClientQuotas()),
    ]);
    return { users, rules, quotas };
  },
};

const text = z.string().min(1);
const rule = z.strictObject({
  resourceType: z.enum(['TOPIC', 'GROUP', 'CLUSTER', 'TRANSACTIONAL_ID']),
  patternType: z.enum(['LITERAL', 'PREFIXED']),
  resourceName: text,
  principal: text,
  host: text,
  operation: z.enum([
    ...['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE'],
    ...['CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  ] as const),
});
/** Null selects the default for entities that have no quota of their own. */
const name = text.nullable().optional();
const memberChange = z.strictObject({
  group: z
    .string()
    .trim()
    .min(1)
    .regex(/^[^,]*$/, 'must not contain a comma'),
  add: z.array(text).default([]),
  remove: z.array(text).default([]),
});

export const changes: Readonly<Record<string, Change>> = {
  /** The password is hashed here and is not forwarded. */
  'set-password': change(
    z.strictObject({ name: text, password: text, mechanism: z.enum(SCRAM_MECHANISMS).default('SCRAM-SHA-512') }),
    async ({ client }, { name: user, password, mechanism }) => {
      const value = formatScramCredential(await makeScramCredential(mechanism, password));
      const ops = [{ key: mechanism, value }];
      await client.admin().incrementalAlterConfigs([{ resource: { type: 'user', name: user }, ops }]);
    },
  ),
  'delete-user': change(z.strictObject({ name: text }), async ({ client }, { name: user }) => {
    const [found] = await usersOf(client, [user]);
    const ops = [...(found?.mechanisms ?? []), ...(found?.groups ? ['groups'] : [])].map((key) => ({
      key,
      op: 'delete' as const,
    }));
    await client.admin().incrementalAlterConfigs([{ resource: { type: 'user', name: user }, ops }]);
  }),
  'group-members': change(memberChange, ({ client }, input) => changeMembers(client, input)),
  'add-rule': change(z.strictObject({ rule, allow: z.boolean() }), ({ client }, input) =>
    changeRules(client, [{ key: ruleKey(input.rule), value: input.allow ? 'ALLOW' : 'DENY' }]),
  ),
  'delete-rule': change(z.strictObject({ rule }), ({ client }, input) =>
    changeRules(client, [{ key: ruleKey(input.rule), op: 'delete' }]),
  ),
  /** Null removes a quota. */
  'set-quotas': change(
    z.strictObject({
      entity: z.strictObject({ user: name, clientId: name, ip: name }),
      quotas: z.record(text, z.union([z.number(), z.string()]).nullable()),
    }),
    ({ client }, input) => client.admin().alterClientQuotas([{ ...input, quotas: quotaNumbers(input.quotas) }]),
  ),
};

type Client = CallerView['client'];

function changeRules(
  client: Client,
  ops: readonly { readonly key: string; readonly value?: string; readonly op?: 'delete' }[],
) {
  return client.admin().incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
}

/** Membership is stored with each user. One call changes all of them, so the audit log has one event. */
async function changeMembers(client: Client, { group, add, remove }: z.infer<typeof memberChange>): Promise<void> {
  const current = new Map((await usersOf(client, [])).map((user) => [user.name, user.groups]));
  const added = new Set(add);
  const resources = [...new Set([...add, ...remove])].flatMap((user) => {
    const before = current.get(user) ?? [];
    if (before.includes(group) === added.has(user)) return [];
    const after = added.has(user) ? [...before, group] : before.filter((other) => other !== group);
    const op = after.length === 0 ? { op: 'delete' as const } : { value: after.join(',') };
    return [{ resource: { type: 'user' as const, name: user }, ops: [{ key: USER_GROUPS, ...op }] }];
  });
  if (resources.length > 0) await client.admin().incrementalAlterConfigs(resources);
}

function usersOf(client: Client, names: readonly string[]) {
  return client.router.callAnyNode(async (node, options) => {
    const { users } = await node
      .client(v1.AuthenticationServiceDefinition)
      .describeUsers({ names: [...names] }, options);
    return users.map((user) => ({
      name: user.name,
      groups: user.groups?.names,
      mechanisms: user.credentials.map(({ mechanism }) => mechanism),
    }));
  });
}

/** Byte rates may have units, as on the command line. */
function quotaNumbers(quotas: Readonly<Record<string, number | string | null>>): Record<string, number | null> {
  const numbers = Object.entries(typedValues(quotas)).map(([key, value]) => {
    if (typeof value !== 'string') return [key, value] as const;
    if (value.trim() !== '' && Number.isFinite(Number(value))) return [key, Number(value)] as const;
    throw new BarnabasError(
      'INVALID_REQUEST',
      `${key} must be a number, or a size such as 10MB for a byte rate, not ${JSON.stringify(value)}`,
    );
  });
  return Object.fromEntries(numbers);
}
