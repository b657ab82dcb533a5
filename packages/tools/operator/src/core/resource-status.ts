/** The operator's view of Kubernetes resources, and the `status` that it writes to them. */
import { clusterNameOf } from '@barnabas/state/core';
import type { KindName } from '@barnabas/state/core';

export interface Resource {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid?: string;
    readonly generation?: number;
    readonly resourceVersion?: string;
    readonly creationTimestamp?: string;
    readonly deletionTimestamp?: string;
    readonly finalizers?: readonly string[];
    readonly labels?: Readonly<Record<string, string>>;
  };
  readonly spec?: unknown;
  readonly status?: ResourceStatus;
}

export interface ResourceStatus {
  readonly observedGeneration?: number;
  /** The cluster object that the resource manages. It never changes, because a rename would orphan the object. */
  readonly name?: string;
  readonly secret?: string;
  readonly conditions?: readonly Condition[];
}

interface Condition {
  readonly type: string;
  readonly status: 'True' | 'False' | 'Unknown';
  /** One word. */
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration?: number;
  readonly lastTransitionTime: string;
}

/** Whether the cluster matches the resource. */
export interface Readiness {
  readonly isReady: boolean;
  readonly reason: string;
  readonly message: string;
  readonly secret?: string;
  /** Additional status fields. If undefined, the existing ones are kept. */
  readonly statusFields?: Readonly<Record<string, unknown>>;
}

/** Returns the status change as a merge patch, or undefined if the status is current. `now` is RFC 3339. */
export function nextStatus(
  { metadata, status }: Resource,
  readiness: Readiness,
  now: string,
): ResourceStatus | undefined {
  const { generation = 0 } = metadata;
  const before = status?.conditions?.find(({ type }) => type === 'Ready');
  const value = readiness.isReady ? 'True' : 'False';
  const { reason, message, secret, statusFields } = readiness;
  const { observedGeneration, conditions: _, name: __, ...previousFields } = status ?? {};
  const currentFields: Readonly<Record<string, unknown>> = {
    ...(statusFields ?? previousFields),
    ...(secret === undefined ? {} : { secret }),
  };
  const isSame =
    before?.status === value &&
    before.reason === reason &&
    before.message === message &&
    observedGeneration === generation &&
    isEqual(previousFields, currentFields);
  if (isSame) return undefined;
  const ready: Condition = {
    type: 'Ready',
    status: value,
    reason,
    message,
    observedGeneration: generation,
    // The time of the last transition, not of the last check.
    lastTransitionTime: before?.status === value ? before.lastTransitionTime : now,
  };
  const removedKeys = Object.keys(previousFields).filter((key) => currentFields[key] === undefined);
  return {
    observedGeneration: generation,
    conditions: [ready],
    ...Object.fromEntries(removedKeys.map((key) => [key, null])),
    ...currentFields,
  };
}

/** Compares JSON values regardless of key order, which the API server does not preserve. */
function isEqual(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return one === other;
  const [fields, others] = [one as Readonly<Record<string, unknown>>, other as Readonly<Record<string, unknown>>];
  const keys = Object.keys(fields);
  return keys.length === Object.keys(others).length && keys.every((key) => isEqual(fields[key], others[key]));
}

/** Whether a change requires reconciliation. The operator's own status updates do not. */
export function needsReconcile(before: Resource | undefined, { metadata }: Resource): boolean {
  return (
    before === undefined ||
    before.metadata.uid !== metadata.uid ||
    before.metadata.generation !== metadata.generation ||
    before.metadata.deletionTimestamp !== metadata.deletionTimestamp
  );
}

/** If several resources declare the same object, the oldest one owns it. */
export function oldestOf(resources: readonly [Resource, ...Resource[]]): Resource {
  const ageOf = ({ metadata }: Resource) => `${metadata.creationTimestamp ?? ''} ${metadata.name}`;
  return resources.reduce((oldest, one) => (ageOf(one) < ageOf(oldest) ? one : oldest));
}

/**
 * Returns the object that a resource manages: the one first created for it, regardless of later changes to the spec.
 */
export function managedObjectName(kind: KindName, { metadata, spec, status }: Resource): string | undefined {
  return status?.name ?? clusterNameOf(kind, metadata.name, spec);
}
