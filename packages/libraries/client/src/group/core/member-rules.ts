/** A member's requests, responses and effects as data, and its stateless rules. */
import type { BarnabasError, ErrorName } from '@barnabas/protocol';
import type { GroupSubscription, GroupTopicPartition } from '../group-types.js';

export interface MemberSettings {
  /** Empty unless the member is static. */
  readonly instanceId: string;
  /** How long the application may take to release partitions. */
  readonly rebalanceTimeoutMs: number;
  readonly subscription: GroupSubscription;
  /**
   * Whether another node may take over the member id while this member is alive. True on a node that acts for a client.
   */
  readonly isResumable: boolean;
  /** The membership to resume, if any. */
  readonly resume: ResumedMember | undefined;
  /** The identity to join with, if the client chose one. Not used with `resume`. */
  readonly joinAs?: Pick<ResumedMember, 'memberId' | 'incarnation'> | undefined;
  readonly newMemberId: () => string;
}

/** An interrupted membership. */
export interface ResumedMember {
  /** The member's id in its group. */
  readonly memberId: string;
  /** The member's last known epoch. */
  readonly memberEpoch: number;
  /** The incarnation to use. It must exceed every incarnation that was used or attempted for this member. */
  readonly incarnation: number;
  /**
   * The partitions that the application is processing. An unknown topic id is empty, and means the topic that the
   * coordinator knows by that name.
   */
  readonly owned: readonly GroupTopicPartition[];
}

/** One call of ConsumerGroupHeartbeat. */
export interface Heartbeat {
  /** `say` and `join` get an immediate response. `wait` is a long poll that is held until something changes. */
  readonly kind: 'join' | 'say' | 'wait' | 'leave';
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly incarnation: number;
  /** Whether the request includes the member's full description. */
  readonly hasFullDescription: boolean;
  /** Undefined if unchanged. */
  readonly subscription: GroupSubscription | undefined;
  readonly owned: { readonly appliedVersion: number; readonly partitions: readonly GroupTopicPartition[] } | undefined;
  readonly enforceRebalance: boolean;
  readonly maxWaitMs: number;
  /** The timeout for the response. */
  readonly timeoutMs: number;
}

/** The coordinator's response to a heartbeat. */
export interface CallResult {
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  readonly sessionTimeoutMs: number;
  readonly assignment: { readonly version: number; readonly partitions: readonly GroupTopicPartition[] } | undefined;
}

export type MemberEffect =
  /** The driver reports the result by calling `answered` or `failed` with the id. */
  | { readonly kind: 'send'; readonly id: number; readonly heartbeat: Heartbeat }
  /** The response is no longer needed. */
  | { readonly kind: 'cancel'; readonly id: number }
  /** Sent once, whatever the result. */
  | { readonly kind: 'farewell'; readonly heartbeat: Heartbeat }
  | { readonly kind: 'joined' }
  /** The member epoch changed. */
  | { readonly kind: 'moved' }
  | { readonly kind: 'assigned'; readonly partitions: readonly GroupTopicPartition[] }
  /** The partitions must be released within the grace period. */
  | { readonly kind: 'revoked'; readonly partitions: readonly GroupTopicPartition[]; readonly graceMs: number }
  | { readonly kind: 'lost'; readonly partitions: readonly GroupTopicPartition[]; readonly error: BarnabasError }
  /** Another member still has the instance id. Joining will be retried. */
  | { readonly kind: 'waiting'; readonly error: BarnabasError }
  /** A new subscription was rejected. The member continues with this one. */
  | { readonly kind: 'refused'; readonly error: BarnabasError; readonly subscription: GroupSubscription }
  /** The membership ended for a reason other than leaving. */
  | { readonly kind: 'fatal'; readonly error: BarnabasError }
  /** `error` is set if the coordinator could not be notified. */
  | { readonly kind: 'left'; readonly error: BarnabasError | undefined };

/** Backoffs before the next attempt. */
export const RECOVERY = { retryMs: 1_000, instanceMs: 1_000 } as const;

const LEAVING_EPOCH = -1;
const STATIC_LEAVING_EPOCH = -2;

/** A static member keeps its place for one session timeout. */
export function leavingEpoch(instanceId: string): number {
  return instanceId === '' ? LEAVING_EPOCH : STATIC_LEAVING_EPOCH;
}

/** Shorter than the rebalance timeout, which the coordinator starts before the member learns of the revocation. */
export function graceOf(rebalanceTimeoutMs: number): number {
  return Math.floor(rebalanceTimeoutMs * 0.9);
}

export type Recovery = 'rejoin' | 'wait-for-instance' | 'retry' | 'end';

const REJOIN: ReadonlySet<ErrorName> = new Set(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'STALE_MEMBER_EPOCH']);

/** Whether the error may be caused by the member's subscription rather than by the member itself. */
export function isSubscriptionError({ action, errorName }: BarnabasError): boolean {
  return action === 'fix-request' || errorName === 'TOPIC_AUTHORIZATION_FAILED';
}

/** Returns how a member recovers from a rejected heartbeat. */
export function recoveryFrom({ errorName, retriable }: BarnabasError): Recovery {
  if (REJOIN.has(errorName)) return 'rejoin';
  if (errorName === 'UNRELEASED_INSTANCE_ID') return 'wait-for-instance';
  return retriable ? 'retry' : 'end';
}
