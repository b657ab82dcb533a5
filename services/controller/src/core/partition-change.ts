/**
 * The partition state machine. Every change to the ISR, the eligible leader replicas (ELR, KIP-966), the leader or a
 * reassignment is decided here, as a pure function from a state and an event to the next state.
 * Protocol: docs/protocols/metadata.md, section 7.
 *
 * The rules, in order:
 *   1  A broker that is down leaves the ISR. So does one that is shutting down, if min.insync.replicas others remain.
 *      Only ISR and ELR members are known to hold all committed records, so the last members stay listed in the ISR
 *      when none of them is running. A replica on a hung disk leaves when stalled-disks.ts says so.
 *   2  A reassignment completes when all target replicas are in sync, and none of their brokers is shutting down.
 *   3  A replica that leaves the ISR joins the ELR if the ISR is then smaller than min.insync.replicas, unless the
 *      replica may be missing committed records. Otherwise the ELR is empty.
 *   4  The leader is the first of these that exists:
 *        - the current leader, if it is in the ISR and is serving, or is shutting down while no ISR member is serving
 *        - the first serving replica in the ISR
 *        - the first serving replica in the ELR, which becomes the only ISR member
 *        - in an unclean election, the replica that unclean-choice.ts has chosen, which becomes the only ISR member. It is
 *          listed among the lost replicas until it confirms that its log has recorded the election
 *      Otherwise there is no leader. ISR members with a full disk are skipped if min.insync.replicas others remain.
 *   5  The leader epoch increases on every leader change, and also when a replica is removed or goes offline: a
 *      leader's knowledge of a replica must not outlive that replica's log.
 *
 * Rule 3 is safe because the leader does not advance the high watermark while the ELR is non-empty or the ISR is
 * smaller than min.insync.replicas. Nothing is committed after the replica leaves, and it had all records committed
 * until then.
 *
 * Invariants of every resulting state (cluster-faults.property.test.ts):
 *   PC1  the ISR is a non-empty subset of the replicas, and contains the leader if there is one
 *   PC2  the ELR is a subset of the replicas, disjoint from the ISR, and empty while the ISR has
 *        min.insync.replicas members
 *   PC3  there is a leader whenever an ISR or ELR member is serving and its replica is usable
 *   PC4  adding and removing replicas are among the replicas; when a reassignment ends, the replicas are
 *        exactly its target, or the original replicas if it was cancelled
 *   PC5  if the last replica known to hold some records loses them, it stays offline until an unclean election accepts
 *        the loss. Meanwhile it is the nominal leader, so that clients learn what was lost
 */
import { InvariantError, isSameList } from '@barnabas/common';
import { NO_LEADER, isDamagedReplica, lostReplicaMessages } from '@barnabas/metadata';
import type { LostReplicaImage, PartitionImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { BrokerStates } from './broker-states.js';
import type { PartitionRules } from './topic-rules.js';

/** All replicas, and those that a reassignment is adding and removing, as in PartitionImage. */
export type Assignment = Pick<PartitionImage, 'replicas' | 'addingReplicas' | 'removingReplicas'>;

/** A partition without its epochs. */
export type PartitionState = Omit<PartitionImage, 'leaderEpoch' | 'partitionEpoch'>;

/** An event that affects a partition. An empty event means that only broker states have changed. */
export interface PartitionEvent {
  /** The ISR that the leader proposes. Its members count as usable. */
  readonly isr?: readonly number[];
  /** Starts, changes or cancels a reassignment. */
  readonly assignment?: Assignment;
  /** A broker that is down and whose replica may be missing committed records. */
  readonly mayMissRecords?: number;
  /** This broker cannot use its replica. */
  readonly offline?: number;
  /** This replica's disk is hung. It leaves the ISR, but still has all committed records. */
  readonly hung?: number;
  /** This replica has lost records. */
  readonly lost?: LostReplicaImage;
  /** A broker that has restarted, so its replica may be retried. */
  readonly restarted?: number;
  /** Elects the preferred leader if it is in sync. */
  readonly election?: 'preferred';
  /** Elects this serving replica if no clean election is possible. */
  readonly uncleanLeader?: { readonly brokerId: number; readonly isDamaged: boolean };
}

export interface PartitionContext {
  readonly brokerStates: BrokerStates;
  readonly rules: PartitionRules;
  /** Whether metadata.version supports recording the last known leader. */
  readonly tracksLastLeader: boolean;
  /** Whether the broker's disk is too full for this partition's records. If absent, no disk is full. */
  readonly isFull?: ((brokerId: number) => boolean) | undefined;
}

export interface PartitionChange {
  readonly next: PartitionState;
  /** Whether the change starts a new leader epoch. */
  readonly newLeaderEpoch: boolean;
}

/** Returns the replicas that the partition will have once any ongoing reassignment completes. */
export function targetOf({ replicas, removingReplicas }: Assignment): readonly number[] {
  return removingReplicas.length === 0 ? replicas : replicas.filter((id) => !removingReplicas.includes(id));
}

export function isReassigning({ addingReplicas, removingReplicas }: Assignment): boolean {
  return addingReplicas.length > 0 || removingReplicas.length > 0;
}

export function changePartition(
  partition: PartitionState,
  event: PartitionEvent,
  context: PartitionContext,
): PartitionChange {
  const transition = new Transition(partition, event, context);
  const next = transition.next();
  if (next.isr.length === 0)
    throw new InvariantError('an ISR is never empty', { isr: partition.isr.join(), event: JSON.stringify(event) });
  const newLeaderEpoch =
    next.leader !== partition.leader ||
    // An unclean election has accepted the leader's data loss.
    (partition.offlineReplicas.includes(next.leader) && !next.offlineReplicas.includes(next.leader)) ||
    partition.replicas.some((id) => !next.replicas.includes(id)) ||
    // The leader may have stale state for the offline replica. Without a new epoch, this could happen:
    //   1. B2's replica is complete but not in the ISR. B1 is the leader and knows B2's log end offset.
    //   2. B2 finds its log corrupt, reports it, and deletes it because it is not in the ISR.
    //   3. B1 uses its stale state to add B2 to the ISR, and B2 joins with an empty log.
    (event.offline !== undefined && partition.leader !== NO_LEADER);
  return { next, newLeaderEpoch };
}

interface Elected {
  readonly isr: readonly number[];
  readonly leader: number;
  readonly clean: boolean;
  /** The replica whose data loss was accepted. It now leads without the lost records. */
  readonly accepted?: LostReplicaImage;
}

const isDamagedOn =
  (id: number) =>
  (lost: LostReplicaImage): boolean =>
    lost.brokerId === id && isDamagedReplica(lost);

class Transition {
  /** Replicas whose logs can no longer be trusted for a clean election. */
  readonly #suspect: readonly (number | undefined)[];

  constructor(
    private readonly partition: PartitionState,
    private readonly event: PartitionEvent,
    private readonly context: PartitionContext,
  ) {
    this.#suspect = [event.mayMissRecords, event.offline, event.lost?.brokerId];
  }

  next(): PartitionState {
    const assignment = this.event.assignment ?? this.partition;
    const settled = this.#settle(assignment);
    if (!isReassigning(assignment) || settled.leader === NO_LEADER) return settled;
    const target = targetOf(assignment);
    // A broker that is shutting down is about to leave the ISR, so the old replicas are still needed.
    if (!target.every((id) => this.context.brokerStates.serves(id))) return settled;
    const isComplete = (inSync: readonly number[]) => target.every((id) => inSync.includes(id));
    if (isComplete(this.#inSync(assignment)))
      return this.#settle({ replicas: target, addingReplicas: [], removingReplicas: [] });
    // A replica just elected from outside the ISR may be the entire target. One that leads in name only is not.
    const usable = settled.isr.filter((id) => !settled.offlineReplicas.includes(id));
    return isComplete(usable) ? new Transition(settled, {}, this.context).next() : settled;
  }

  #settle(assignment: Assignment): PartitionState {
    const { replicas, addingReplicas, removingReplicas } = assignment;
    const minIsr = this.context.rules.minIsr(assignment);
    const { isr, leader, clean, accepted } = this.#elect(assignment, minIsr);
    const lostReplicas = accepted ? [accepted] : this.#lostReplicas().filter(({ brokerId }) => isr.includes(brokerId));
    const isUnusable = (id: number) =>
      this.#isOffline(id) &&
      id !== accepted?.brokerId &&
      (this.#isKnownOffline(id) || lostReplicas.some(isDamagedOn(id)));
    return {
      replicas,
      addingReplicas,
      removingReplicas,
      isr,
      leader,
      offlineReplicas: this.#inOrder(replicas).filter(isUnusable),
      eligibleLeaderReplicas: clean ? this.#eligible(replicas, isr, minIsr) : [],
      lastKnownElr: leader === NO_LEADER ? this.#lastLeader().filter((id) => replicas.includes(id)) : [],
      ...(lostReplicas.length === 0 ? {} : { lostReplicas }),
    };
  }

  #elect(assignment: Assignment, minIsr: number): Elected {
    const { replicas } = assignment;
    const { brokerStates } = this.context;
    const running = this.#inSync(assignment);
    const serving = running.filter((id) => brokerStates.serves(id));
    const isr = serving.length >= minIsr ? serving : running;
    const leader = this.#leaderWithin(replicas, isr, this.#withFreeSpace(serving, minIsr));
    if (leader !== undefined) return { isr, leader, clean: true };

    const canLead = (id: number) => brokerStates.serves(id) && !this.#isOffline(id);
    const eligible = this.#eligible(replicas, [], Infinity).filter((id) => !this.#wasInIsr(id));
    const successor = replicas.find((id) => eligible.includes(id) && canLead(id));
    if (successor !== undefined) return { isr: [successor], leader: successor, clean: true };

    if (this.event.uncleanLeader !== undefined) {
      const { brokerId, isDamaged } = this.event.uncleanLeader;
      const offset = isDamaged ? undefined : 0;
      const accepted = this.#lostReplicas().find(isDamagedOn(brokerId)) ?? {
        brokerId,
        fromOffset: offset,
        toOffset: offset,
      };
      return { isr: [brokerId], leader: brokerId, clean: false, accepted };
    }
    const last = this.#lastKnownIsr(assignment, isr, eligible);
    // This leader rejects all clients with a description of its loss, until an unclean election accepts the loss.
    const replicaWithLoss = last.find((id) => brokerStates.serves(id) && this.#lostReplicas().some(isDamagedOn(id)));
    return { isr: last, leader: replicaWithLoss ?? NO_LEADER, clean: true };
  }

  /** Returns the replicas with free space if there are enough of them to commit records, otherwise all replicas. */
  #withFreeSpace(serving: readonly number[], minIsr: number): readonly number[] {
    const { isFull } = this.context;
    const withFreeSpace = isFull === undefined ? serving : serving.filter((id) => !isFull(id));
    return withFreeSpace.length >= minIsr ? withFreeSpace : serving;
  }

  /** Chooses a leader from the ISR. Returns undefined if no member can lead. */
  #leaderWithin(replicas: readonly number[], isr: readonly number[], serving: readonly number[]): number | undefined {
    const { leader } = this.partition;
    const [preferred] = replicas;
    if (this.event.election === 'preferred' && preferred !== undefined && serving.includes(preferred)) return preferred;
    if (isr.includes(leader) && (serving.length === 0 || serving.includes(leader))) return leader;
    return replicas.find((id) => serving.includes(id));
  }

  /** Returns the ISR to keep while no replica can lead: the replicas known to hold all committed records. */
  #lastKnownIsr(assignment: Assignment, running: readonly number[], eligible: readonly number[]): readonly number[] {
    if (running.length > 0) return running;
    const requested = this.#requestedIsr(assignment);
    const trusted = requested.filter((id) => !this.#suspect.includes(id) && !this.#isOffline(id));
    if (trusted.length > 0) return trusted;
    if (eligible.length === 0) return requested;
    const liveBrokers = eligible.filter((id) => this.context.brokerStates.isUp(id));
    return liveBrokers.length > 0 ? liveBrokers : eligible;
  }

  /** Returns the members of the proposed ISR that are running and whose replicas are usable and trusted. */
  #inSync(assignment: Assignment): readonly number[] {
    const { brokerStates } = this.context;
    return this.#requestedIsr(assignment).filter(
      (id) => brokerStates.isUp(id) && id !== this.event.hung && !this.#suspect.includes(id) && !this.#isOffline(id),
    );
  }

  #requestedIsr({ replicas }: Assignment): readonly number[] {
    const isr = this.event.isr ?? this.partition.isr;
    return isr.filter((id) => replicas.includes(id));
  }

  /** Returns the ELR that goes with this ISR. */
  #eligible(replicas: readonly number[], isr: readonly number[], minIsr: number): readonly number[] {
    if (isr.length >= minIsr) return [];
    const { isr: before, eligibleLeaderReplicas } = this.partition;
    // If min.insync.replicas was lowered, the leader may have committed records without the previous ELR.
    const wasBelow = before.length < this.context.rules.minIsr(this.partition);
    const known = wasBelow ? [...eligibleLeaderReplicas, ...before] : before;
    return known.filter(
      (id) => replicas.includes(id) && !isr.includes(id) && !this.#suspect.includes(id) && !this.#isOffline(id),
    );
  }

  #wasInIsr(id: number): boolean {
    return this.partition.isr.includes(id);
  }

  #lastLeader(): readonly number[] {
    const { leader, lastKnownElr } = this.partition;
    if (!this.context.tracksLastLeader) return [];
    return leader === NO_LEADER ? lastKnownElr : [leader];
  }

  /** Orders the replicas so that those already offline come first, in their existing order. */
  #inOrder(replicas: readonly number[]): readonly number[] {
    if (this.partition.offlineReplicas.length === 0) return replicas;
    const known = this.partition.offlineReplicas.filter((id) => replicas.includes(id));
    return [...known, ...replicas.filter((id) => !known.includes(id))];
  }

  #isKnownOffline(id: number): boolean {
    return id === this.event.offline || this.partition.offlineReplicas.includes(id);
  }

  #isOffline(id: number): boolean {
    const { offline, lost, restarted, isr } = this.event;
    if (id === offline || id === lost?.brokerId) return true;
    if (!this.partition.offlineReplicas.includes(id) || isr?.includes(id) === true) return false;
    // A restart does not recover lost records.
    return id !== restarted || this.#lostReplicas().some(isDamagedOn(id));
  }

  /** Returns the replicas that have lost records and have not yet confirmed that they continue without them. */
  #lostReplicas(): readonly LostReplicaImage[] {
    const { lost, isr } = this.event;
    const { lostReplicas = [] } = this.partition;
    if (lost === undefined && lostReplicas.length === 0) return lostReplicas;
    const known = lostReplicas.filter(({ brokerId }) => brokerId !== lost?.brokerId);
    // The broker's own report cannot include this.
    const isOutdated = lostReplicas.some((one) => one.brokerId === lost?.brokerId && one.isOutdated === true);
    const added = lost === undefined ? [] : [{ ...lost, ...(isOutdated && { isOutdated }) }];
    return [...known, ...added].filter(({ brokerId }) => isr?.includes(brokerId) !== true);
  }
}

/** Returns the record that changes the partition to `next`, or undefined if nothing changes. */
export function changeRecord(
  partitionRef: { readonly topicId: string; readonly partition: number },
  before: PartitionState,
  { next, newLeaderEpoch }: PartitionChange,
): internal.MetadataRecord | undefined {
  const change: internal.PartitionChangeRecord = { topicId: partitionRef.topicId, partition: partitionRef.partition };
  let hasChanged = newLeaderEpoch;
  if (newLeaderEpoch) change.leader = next.leader;
  for (const list of LISTS) {
    // Order is significant only for `replicas`.
    if ((list === 'replicas' ? isSameList : sameMembers)(before[list], next[list])) continue;
    change[list] = { ids: next[list].slice() };
    hasChanged = true;
  }
  if (before.lostReplicas !== next.lostReplicas) {
    const replicas = lostReplicaMessages(next.lostReplicas);
    if (JSON.stringify(replicas) !== JSON.stringify(lostReplicaMessages(before.lostReplicas))) {
      change.lostReplicas = { replicas };
      hasChanged = true;
    }
  }
  return hasChanged ? { record: { $case: 'partitionChange', partitionChange: change } } : undefined;
}

const LISTS = [
  'replicas',
  'isr',
  'addingReplicas',
  'removingReplicas',
  'eligibleLeaderReplicas',
  'lastKnownElr',
  'offlineReplicas',
] as const;

export function sameMembers(one: readonly number[], other: readonly number[]): boolean {
  return one === other || (one.length === other.length && one.every((id) => other.includes(id)));
}
