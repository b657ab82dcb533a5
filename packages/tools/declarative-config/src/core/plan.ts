/** A plan: the steps that take a cluster from its current state to the declared state, or the reason there are none. */
import type {
  AlterConfigOp,
  ConfigResource,
  NewPushSubscription,
  NewSchema,
  NewService,
  NewTopic,
  ShareGroupConfig,
} from '@barnabas/client';
import type { PartitionReplicas } from '@barnabas/metadata/placement';

export type InitialState = 'RUNNING' | 'PAUSED' | 'STOPPED';
export type Mechanism = 'SCRAM-SHA-256' | 'SCRAM-SHA-512';

/** One request to the cluster. `change` is its human-readable description, and never contains secrets. */
export type Step = { readonly change: string } & (
  | { readonly do: 'createTopic'; readonly topic: NewTopic }
  | { readonly do: 'addPartitions'; readonly topic: string; readonly totalCount: number }
  /** Starts reassignments, which continue in the background. */
  | { readonly do: 'moveReplicas'; readonly partitions: readonly PartitionReplicas[] }
  | { readonly do: 'deleteTopic'; readonly topic: string }
  | { readonly do: 'alterConfigs'; readonly resource: ConfigResource; readonly ops: readonly AlterConfigOp[] }
  | {
      readonly do: 'setPassword';
      readonly user: string;
      readonly mechanism: Mechanism;
      readonly password: string;
    }
  | { readonly do: 'alterShareGroup'; readonly group: string; readonly config: ShareGroupConfig }
  | { readonly do: 'registerSchema'; readonly subject: string; readonly schema: NewSchema }
  /** An empty string restores the global compatibility level. */
  | { readonly do: 'alterCompatibility'; readonly subject: string; readonly compatibility: string }
  | { readonly do: 'deleteSubject'; readonly subject: string }
  | {
      readonly do: 'putConnector';
      readonly connector: string;
      readonly config: Texts;
      readonly initialState?: InitialState;
    }
  | { readonly do: 'setConnectorState'; readonly connector: string; readonly state: InitialState }
  | { readonly do: 'deleteConnector'; readonly connector: string }
  | {
      readonly do: 'putSubscription';
      readonly subscription: NewPushSubscription;
      readonly signingSecret: string | undefined;
    }
  | { readonly do: 'registerService'; readonly service: NewService; readonly signingSecret: string | undefined }
  | { readonly do: 'deleteSubscription' | 'unregisterService'; readonly name: string }
  | { readonly do: 'runSql'; readonly sql: string }
);

export interface Plan {
  /** Whether the object already exists in the cluster. */
  readonly exists: boolean;
  readonly steps: readonly Step[];
  /** Reasons why the declared state cannot be reached. If there are any, no step is applied. */
  readonly blockers: readonly string[];
  /** Additional information for the user. */
  readonly notes: readonly string[];
}

export function plan(exists: boolean, parts: Partial<Omit<Plan, 'exists'>> = {}): Plan {
  return { exists, steps: [], blockers: [], notes: [], ...parts };
}

export type Texts = Readonly<Record<string, string>>;

/** Returns the step that makes a resource's overrides match `wanted`. `preserved` keys are kept unless wanted. */
export function settingsStep(
  resource: ConfigResource,
  {
    wanted,
    actual,
    preserved = [],
  }: { readonly wanted: Texts; readonly actual: Texts; readonly preserved?: readonly string[] },
): readonly Step[] {
  const set = Object.entries(wanted).filter(([key, value]) => actual[key] !== value);
  const unset = Object.keys(actual).filter((key) => wanted[key] === undefined && !preserved.includes(key));
  if (set.length + unset.length === 0) return [];
  const ops: readonly AlterConfigOp[] = [
    ...set.map(([key, value]) => ({ key, value })),
    ...unset.map((key) => ({ key, op: 'delete' as const })),
  ];
  const change = [
    ...set.map(([key, value]) => `${key} ${actual[key] ?? 'default'} → ${value}`),
    ...unset.map((key) => `${key} ${actual[key]} → default`),
  ].join(', ');
  return [{ do: 'alterConfigs', resource, ops, change }];
}

/** Plans an object that consists only of settings. It exists as long as it has any. */
export function planSettings(resource: ConfigResource, wanted: Texts, actual: Texts): Plan {
  return plan(Object.keys(actual).length > 0, { steps: settingsStep(resource, { wanted, actual }) });
}
