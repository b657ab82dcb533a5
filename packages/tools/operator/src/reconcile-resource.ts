/**
 * Reconciles the cluster with one resource, and records the result in the resource's status. A resource has a finalizer
 * only while deleting it must also delete something in the cluster, because a finalizer blocks deletion when the
 * operator is not running.
 */
import { messageOf } from '@barnabas/common';
import { decodeText } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';
import { executeSteps, planFor, planRemoval, fetchHealth, resolveSources } from '@barnabas/state';
import type { Target, Sources } from '@barnabas/state';
import { API_GROUP, commonNameOf, declare, isCertified } from '@barnabas/state/core';
import type { Declaration, DeletionPolicy, Kind } from '@barnabas/state/core';
import { nextStatus, oldestOf } from './core/index.js';
import type { Resource, Readiness } from './core/index.js';
import { isStatus } from './kubernetes-api.js';
import { ensureCertificate } from './user-certificate.js';
import type { CertificateOptions } from './user-certificate.js';
import { generatedPassword, secretNameOf } from './user-secret.js';
import type { SecretResource } from './user-secret.js';

export interface ReconcileOptions extends CertificateOptions {
  readonly target: Target;
  /** Aborted when this operator has lost the lease: it must not change the cluster any more. */
  readonly signal: AbortSignal;
  /** Returns the other resources that declare the same cluster object and are not being deleted. */
  readonly duplicatesOf: (kind: Kind, resource: Resource) => readonly Resource[];
  /** Whether a resource that declares one of the object's topics, subjects or groups has not been reconciled yet. */
  readonly awaitsOthers: (declaration: Declaration) => boolean;
  /** The passwords that this process has set, by user. Detects changes when the listener cannot verify a password. */
  readonly passwords: Map<string, string>;
}

export interface Reconciled {
  readonly readiness: Readiness | undefined;
  readonly changes: readonly string[];
  /** The resource must be reconciled again soon, because it has changed or waits for another one. */
  readonly isStale?: true;
}

const FINALIZER = `${API_GROUP}/delete`;
const UNCHANGED: Reconciled = { readiness: undefined, changes: [] };

/** Rejects if Kubernetes does not respond. Errors from the cluster are reported in the verdict. */
export async function reconcileResource(
  kind: Kind,
  resource: Resource,
  options: ReconcileOptions,
): Promise<Reconciled> {
  const { api, namespace, now } = options;
  const path = `/apis/${API_GROUP}/v1/namespaces/${namespace}/${kind.plural}/${resource.metadata.name}`;
  const { declaration, problems } = declare(kind, resource.metadata.name, resource.spec);
  const policy = (declaration.spec['deletionPolicy'] ?? kind.deletionPolicy) as DeletionPolicy;
  const { finalizers = [], deletionTimestamp } = resource.metadata;
  const others = finalizers.filter((item) => item !== FINALIZER);
  const isHeld = others.length < finalizers.length;
  const made = resource.status?.name;
  const hold = (all: readonly string[]) =>
    api.send('PATCH', path, {
      body: { metadata: { finalizers: all, resourceVersion: resource.metadata.resourceVersion } },
    });
  const writeStatus = async (reconciled: Reconciled): Promise<Reconciled> => {
    const { readiness } = reconciled;
    const status = readiness && nextStatus(resource, readiness, new Date(now()).toISOString());
    if (status !== undefined) await api.send('PATCH', `${path}/status`, { body: { status } });
    return reconciled;
  };
  const duplicates = options.duplicatesOf(kind, resource);
  const owner = oldestOf([resource, ...duplicates]);
  try {
    if (deletionTimestamp !== undefined) {
      if (!isHeld) return UNCHANGED;
      // An unknown field may be a misspelled `deletionPolicy: Retain`.
      const unknown = problems.find(({ path: at, text }) => at.length === 2 && text.startsWith('unknown field'));
      if (
        unknown !== undefined &&
        policy === 'Delete' &&
        declaration.spec['deletionPolicy'] === undefined &&
        made !== undefined
      )
        return await writeStatus(
          notReady('Invalid', `set deletionPolicy to complete the deletion, or correct the spec: ${unknown.text}`),
        );
      // Delete the object that was created, regardless of later changes to the spec.
      const isKnown = made !== undefined || problems.length === 0;
      const shouldDelete = policy === 'Delete' && duplicates.length === 0 && isKnown;
      const removed = shouldDelete
        ? await remove({ ...declaration, name: made ?? declaration.name }, options)
        : UNCHANGED;
      if (removed.readiness !== undefined) return await writeStatus(removed);
      await hold(others);
      return removed;
    }
    if (isHeld !== (policy === 'Delete')) await hold(isHeld ? others : [...others, FINALIZER]);
    if (problems.length > 0) return await writeStatus(notReady('Invalid', problems.map(({ text }) => text).join('; ')));
    if (owner !== resource) {
      return await writeStatus(
        notReady('Conflict', `${kind.name} ${owner.metadata.name} already declares ${declaration.name}`),
      );
    }
    const isOther = made !== undefined && made !== declaration.name;
    if (isOther) {
      const isSameUser = kind.name === 'User' && commonNameOf(made) === commonNameOf(declaration.name);
      if (!isSameUser) return await writeStatus(renamed(kind, made, declaration.name));
      // The user switched between a certificate and a password: revoke the old credentials first.
      const removed = await remove({ ...declaration, name: made }, options);
      if (removed.readiness !== undefined) return await writeStatus(removed);
    }
    // A service or subscription would create its topics with default settings.
    if (made === undefined && options.awaitsOthers(declaration)) return { ...UNCHANGED, isStale: true };
    // Record the name before creating anything, so that it is known what to delete.
    if (made === undefined || isOther)
      await api.send('PATCH', `${path}/status`, { body: { status: { name: declaration.name } } });
    return await writeStatus(await applyDeclaration(declaration, resource, options));
  } catch (error) {
    if (isStatus(error, 404)) return UNCHANGED;
    if (isStatus(error, 409)) return { ...UNCHANGED, isStale: true };
    throw error;
  }
}

async function applyDeclaration(
  declaration: Declaration,
  resource: Resource,
  options: ReconcileOptions,
): Promise<Reconciled> {
  const { target, passwords } = options;
  const { authentication, password } = declaration.spec as Readonly<Record<string, { readonly type?: string }>>;
  const isExternal = authentication?.type === 'tls-external';
  const ownsPassword = declaration.kind === 'User' && password === undefined && !isExternal;
  const secret = ownsPassword ? { secret: secretNameOf(resource) } : {};
  try {
    if (ownsPassword && isCertified(declaration.spec)) await ensureCertificate(declaration.name, resource, options);
    const resolved = await resolveSources(declaration, sourcesOf(resource, options));
    const { value } = (resolved.spec['password'] ?? {}) as { readonly value?: string };
    const resetPasswords = value !== undefined && passwords.get(declaration.name) !== value;
    const { steps, blockers } = await planFor(target, resolved, { resetPasswords });
    if (blockers.length > 0) return notReady('Refused', blockers.join('; '));
    await executeWhileLeading(steps, options);
    if (value !== undefined) passwords.set(declaration.name, value);
    const { problem, note, statusFields } = await fetchHealth(target, declaration);
    const message = `the cluster matches the spec${note === undefined ? '' : `; ${note}`}`;
    const ready = { isReady: true, reason: 'AsDeclared', message };
    const readiness = { ...(problem === undefined ? ready : { isReady: false, ...problem }), statusFields, ...secret };
    return { readiness, changes: steps.map(({ change }) => change) };
  } catch (error) {
    return failedResult(error);
  }
}

async function remove(declaration: Declaration, options: ReconcileOptions): Promise<Reconciled> {
  const { target, passwords } = options;
  try {
    // The Delete policy is the consent to delete the records.
    const { steps, blockers } = await planRemoval(target, declaration, { mayDeleteRecords: true });
    if (blockers.length > 0) return notReady('Refused', blockers.join('; '));
    await executeWhileLeading(steps, options);
    if (declaration.kind === 'User') passwords.delete(declaration.name);
    return { readiness: undefined, changes: steps.map(({ change }) => change) };
  } catch (error) {
    return failedResult(error);
  }
}

async function executeWhileLeading(
  steps: Parameters<typeof executeSteps>[1],
  { target, signal }: ReconcileOptions,
): Promise<void> {
  for (const step of steps) {
    signal.throwIfAborted();
    await executeSteps(target, [step]);
  }
}

function sourcesOf(resource: Resource, options: ReconcileOptions): Sources {
  const { api, namespace } = options;
  const unseen = () =>
    Promise.reject(new Error('the operator cannot read files or environment variables; use a Secret'));
  return {
    file: unseen,
    protoFiles: unseen,
    variable: unseen,
    async secret(name, key) {
      const path = `/api/v1/namespaces/${namespace}/secrets/${name}`;
      const { data } = await api.send<SecretResource>('GET', path).catch((error: unknown) => {
        throw isStatus(error, 404) ? new Error(`Secret ${name} does not exist`) : error;
      });
      const value = data?.[key];
      if (value === undefined) throw new Error(`Secret ${name} has no key ${key}`);
      return decodeText(Buffer.from(value, 'base64'));
    },
    generatedPassword: (user) => generatedPassword(user, resource, options),
  };
}

function renamed(kind: Kind, made: string, declared: string): Reconciled {
  const message = `this resource manages ${made}, which would be orphaned. Declare ${made} again, or delete this resource and declare ${declared} in another ${kind.name}.`;
  return notReady('Renamed', message);
}

function notReady(reason: string, message: string): Reconciled {
  return { readiness: { isReady: false, reason, message }, changes: [] };
}

function failedResult(error: unknown): Reconciled {
  const message = messageOf(error);
  return notReady(error instanceof BarnabasError ? error.errorName : 'Failed', message);
}
