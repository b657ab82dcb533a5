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
  /** What the resource stands for in the cluster. It never changes: what is renamed would stay behind. */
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

/** Whether the cluster is as the resource declares. */
export interface Verdict {
  readonly isReady: boolean;
  readonly reason: string;
  readonly message: string;
  readonly secret?: string;
  /** Further fields of the status. Undefined: nothing was found out, and they stay. */
  readonly shown?: Readonly<Record<string, unknown>>;
}

/** The change of the status, as a merge patch; undefined: the resource has it already. `now` is RFC 3339. */
export function nextStatus({ metadata, status }: Resource, verdict: Verdict, now: string): ResourceStatus | undefined {
  const { generation = 0 } = metadata;
  const before = status?.conditions?.find(({ type }) => type === 'Ready');
  const value = verdict.isReady ? 'True' : 'False';
  const { reason, message, secret, shown } = verdict;
  const { observedGeneration, conditions: _, name: __, ...shownBefore } = status ?? {};
  const shownNow: Readonly<Record<string, unknown>> = {
    ...(shown ?? shownBefore),
    ...(secret === undefined ? {} : { secret }),
  };
  const isSame =
    before?.status === value &&
    before.reason === reason &&
    before.message === message &&
    observedGeneration === generation &&
    isEqual(shownBefore, shownNow);
  if (isSame) return undefined;
  const ready: Condition = {
    type: 'Ready',
    status: value,
    reason,
    message,
    observedGeneration: generation,
    // When it last became what it is, not when that was last looked at.
    lastTransitionTime: before?.status === value ? before.lastTransitionTime : now,
  };
  const gone = Object.keys(shownBefore).filter((key) => shownNow[key] === undefined);
  return {
    observedGeneration: generation,
    conditions: [ready],
    ...Object.fromEntries(gone.map((key) => [key, null])),
    ...shownNow,
  };
}

/** Of values as JSON has them. The API server gives fields in an order of its own. */
function isEqual(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return one === other;
  const [fields, others] = [one as Readonly<Record<string, unknown>>, other as Readonly<Record<string, unknown>>];
  const keys = Object.keys(fields);
  return keys.length === Object.keys(others).length && keys.every((key) => isEqual(fields[key], others[key]));
}

/** Whether the operator has anything new to do: its own writes of the status are none. */
export function isNews(before: Resource | undefined, { metadata }: Resource): boolean {
  return (
    before === undefined ||
    before.metadata.uid !== metadata.uid ||
    before.metadata.generation !== metadata.generation ||
    before.metadata.deletionTimestamp !== metadata.deletionTimestamp
  );
}

/** Of several resources that declare one thing, the oldest has it. */
export function oldestOf(resources: readonly [Resource, ...Resource[]]): Resource {
  const ageOf = ({ metadata }: Resource) => `${metadata.creationTimestamp ?? ''} ${metadata.name}`;
  return resources.reduce((oldest, one) => (ageOf(one) < ageOf(oldest) ? one : oldest));
}

/** What a resource stands for: as it was when the operator first made it, whatever its spec says by now. */
export function standsFor(kind: KindName, { metadata, spec, status }: Resource): string | undefined {
  return status?.name ?? clusterNameOf(kind, metadata.name, spec);
}
