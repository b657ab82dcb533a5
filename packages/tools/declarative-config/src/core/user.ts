/**
 * Users: a password, groups, quotas and ACLs. An undeclared part is left unchanged, and a declared part is replaced in full.
 */
import type { AccessRule } from '@barnabas/metadata/acls';
import { quotaConfig } from '@barnabas/metadata';
import { quotaPath } from '@barnabas/protocol';
import { byKey, ruleText, rulesOf } from './access-rules.js';
import type { AclSpec } from './access-rules.js';
import { settingsAsTexts } from './check-fields.js';
import type { Values } from './check-fields.js';
import { plan, settingsStep } from './plan.js';
import type { Mechanism, Plan, Step, Texts } from './plan.js';

/** A user spec whose password reference has been resolved. */
export interface UserSpec {
  readonly password?: { readonly mechanism: Mechanism; readonly value: string };
  readonly groups?: readonly string[];
  readonly quotas?: Values;
  readonly acls?: readonly AclSpec[];
}

export interface UserState {
  /** The mechanisms for which the user has credentials. */
  readonly mechanisms: readonly Mechanism[];
  /** Whether the declared password is the current one, or undefined if the listener cannot verify it. */
  readonly passwordMatches: boolean | undefined;
  /** Absent if the user has none. */
  readonly groups?: readonly string[] | undefined;
  readonly quotas: Texts;
  readonly rules: readonly AccessRule[];
}

export const principalOf = (user: string): string => `User:${user}`;

export function planUser(name: string, spec: UserSpec, state: UserState): Plan {
  const groups = state.groups ?? [];
  const exists = state.mechanisms.length + groups.length + state.rules.length + Object.keys(state.quotas).length > 0;
  const { password } = spec;
  const hasCredential = password !== undefined && state.mechanisms.includes(password.mechanism);
  const isUnknown = hasCredential && state.passwordMatches === undefined;
  const quotas = spec.quotas === undefined ? undefined : settingsAsTexts(quotaConfig, spec.quotas);
  const steps: readonly Step[] = [
    ...(password === undefined || (hasCredential && state.passwordMatches !== false)
      ? []
      : [
          {
            do: 'setPassword' as const,
            user: name,
            mechanism: password.mechanism,
            password: password.value,
            change: `${hasCredential ? 'new' : 'initial'} password for ${password.mechanism}`,
          },
        ]),
    ...(spec.groups === undefined ? [] : groupsStep(name, spec.groups, groups)),
    ...(quotas === undefined
      ? []
      : settingsStep(
          { type: 'quota', name: quotaPath({ user: name }) ?? '' },
          { wanted: quotas, actual: state.quotas },
        )),
    ...(spec.acls === undefined ? [] : rulesStep(name, spec.acls, state.rules)),
  ];
  return plan(exists, { steps, notes: isUnknown ? [PASSWORD_NOT_COMPARED] : [] });
}

const PASSWORD_NOT_COMPARED =
  'the password was not compared, because this listener does not support SCRAM; use --reset-passwords to set it again';

function groupsStep(name: string, declared: readonly string[], actual: readonly string[]): readonly Step[] {
  const wanted = [...new Set(declared.flatMap((text) => text.split(',').flatMap((item) => item.trim() || [])))].sort();
  if (wanted.join() === actual.join()) return [];
  const op = wanted.length === 0 ? { key: 'groups', op: 'delete' as const } : { key: 'groups', value: wanted.join() };
  const change = `groups ${actual.join(', ') || '(none)'} -> ${wanted.join(', ') || '(none)'}`;
  return [{ do: 'alterConfigs', resource: { type: 'user', name }, ops: [op], change }];
}

function rulesStep(name: string, words: readonly AclSpec[], actual: readonly AccessRule[]): readonly Step[] {
  const wanted = byKey(words.flatMap((item) => rulesOf(principalOf(name), item, (problem) => new Error(problem))));
  const present = byKey(actual);
  const added = [...wanted].filter(([key, { allow }]) => present.get(key)?.allow !== allow);
  const removedEntries = [...present].filter(([key]) => !wanted.has(key));
  if (added.length + removedEntries.length === 0) return [];
  const ops = [
    ...added.map(([key, { allow }]) => ({ key, value: allow ? 'ALLOW' : 'DENY' })),
    ...removedEntries.map(([key]) => ({ key, op: 'delete' as const })),
  ];
  const change = [
    ...added.map(([, rule]) => `may ${ruleText(rule)}`),
    ...removedEntries.map(([, rule]) => `revoked: may ${ruleText(rule)}`),
  ].join(', ');
  return [{ do: 'alterConfigs', resource: { type: 'acl', name: '' }, ops, change }];
}

/** Removes the user's credentials, groups, quotas and ACLs. */
export function planUserRemoval(name: string, state: UserState): Plan {
  const empty = planUser(name, { groups: [], quotas: {}, acls: [] }, state);
  const ops = state.mechanisms.map((key) => ({ key, op: 'delete' as const }));
  const resource = { type: 'user' as const, name };
  const credentials: readonly Step[] =
    ops.length === 0 ? [] : [{ do: 'alterConfigs', resource, ops, change: 'password removed' }];
  // Remove the credentials first, so that the user cannot authenticate once its deny ACLs are gone.
  return plan(empty.exists, { steps: [...credentials, ...empty.steps] });
}
