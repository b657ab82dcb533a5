/** One incarnation of a member: a process that joins its group and reads its assigned partitions. */
import type { ClientProcess } from '../../cluster/clients/client-process.js';
import type { MemberPlan } from '../plan.js';
import type { GroupsWorld } from '../world.js';

/** A subscription by topic names or by pattern. */
export type TopicSubscription = readonly string[] | { readonly pattern: string };

export interface MemberOptions {
  readonly world: GroupsWorld;
  readonly groupId: string;
  readonly plan: MemberPlan;
  readonly process: ClientProcess;
  readonly topicSubscription: TopicSubscription;
  /** Called when the membership ends for any reason other than leaving. */
  readonly onEnded: (reason: string) => void;
}

export interface GroupMember {
  subscribe(topicSubscription: TopicSubscription): void;
  /** The application does nothing for a while. */
  busy(ms: number): void;
  /** Rereads some of its partitions. */
  rewind(): void;
  enforceRebalance(): void;
  /** Leaves gracefully, and resolves when done. */
  leave(timeoutMs: number): Promise<void>;
  /** The process is dead. */
  died(): void;
}

export function topicsOf(topicSubscription: TopicSubscription): readonly string[] {
  return 'pattern' in topicSubscription ? [] : topicSubscription;
}

export function patternOf(topicSubscription: TopicSubscription): string {
  return 'pattern' in topicSubscription ? topicSubscription.pattern : '';
}
