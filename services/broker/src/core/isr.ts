/**
 * The leader's view of a partition's ISR: the committed set, and at most one change in flight to the controller. It
 * determines which replicas count toward the high watermark, but does not detect lag.
 *
 * Invariants:
 *   P7  the maximal ISR contains the committed ISR
 *   P9  at most one change is pending, and it is based on the committed partition epoch
 * Protocol: docs/protocols/replication.md, sections 4 and 7 (races 7, 8).
 */
import { assert } from '@barnabas/common';

/** A member is admitted only under this broker epoch (KIP-903). The epoch is -1 for the leader itself. */
export interface ProposedMember {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

/** An ISR change that the leader sends to the controller. */
export interface IsrProposal {
  readonly leaderEpoch: number;
  /** The partition epoch on which the change is based. */
  readonly partitionEpoch: number;
  readonly isr: readonly ProposedMember[];
}

/** The outcome of a proposal, as far as it is known. */
export type IsrResponse =
  | {
      readonly kind: 'committed';
      readonly leader: number;
      readonly leaderEpoch: number;
      readonly isr: readonly number[];
      readonly eligibleLeaderReplicas: readonly number[];
      readonly partitionEpoch: number;
    }
  /** The partition has changed, possibly through an earlier attempt. The metadata log will have the result. */
  | { readonly kind: 'superseded' }
  /** This attempt was not applied and never will be. */
  | { readonly kind: 'refused' }
  /** The change may have been applied, or may still be. */
  | { readonly kind: 'unknown' };

interface PendingChange {
  readonly proposal: IsrProposal;
  /** An earlier attempt may still be in flight. */
  readonly uncertain: boolean;
  /** Brokers that an earlier attempt may yet admit. All of them belong to the maximal ISR. */
  readonly admitted: readonly number[];
}

export class InSyncSet {
  #committed: readonly number[];
  #partitionEpoch: number;
  #pending: PendingChange | undefined;
  #maximal: readonly number[];

  constructor(committed: readonly number[], partitionEpoch: number) {
    this.#committed = committed;
    this.#maximal = committed;
    this.#partitionEpoch = partitionEpoch;
  }

  get committed(): readonly number[] {
    return this.#committed;
  }

  /** The committed members plus those being added: every replica that counts toward the high watermark. */
  get maximal(): readonly number[] {
    return this.#maximal;
  }

  get pending(): IsrProposal | undefined {
    return this.#pending?.proposal;
  }

  propose(proposal: IsrProposal): void {
    assert(this.#pending === undefined, 'P9: one ISR change at a time', { partitionEpoch: this.#partitionEpoch });
    assert(
      proposal.partitionEpoch === this.#partitionEpoch,
      'P9: an ISR change is based on the committed partition epoch',
      {
        base: proposal.partitionEpoch,
        committed: this.#partitionEpoch,
      },
    );
    const admitted = proposal.isr.map(({ brokerId }) => brokerId).filter((id) => !this.#committed.includes(id));
    this.#setPending({ proposal, uncertain: false, admitted });
  }

  /** Applies a committed ISR from the metadata log or the controller. Returns true if it ends the pending change. */
  commit(isr: readonly number[], partitionEpoch: number): boolean {
    this.#committed = isr;
    this.#partitionEpoch = partitionEpoch;
    const ended = this.#pending !== undefined && this.#pending.proposal.partitionEpoch < partitionEpoch;
    this.#setPending(ended ? undefined : this.#pending);
    return ended;
  }

  /**
   * Returns the proposal to send next: either the same one, or one that invalidates it. Returns undefined if the change
   * is dropped or has to wait for the metadata log.
   */
  onResponse(
    response: Exclude<IsrResponse, { kind: 'committed' }>,
    memberOf: (brokerId: number) => ProposedMember,
  ): IsrProposal | undefined {
    const pending = this.#pending;
    if (pending === undefined) return undefined;
    if (response.kind === 'superseded') return undefined;
    if (response.kind === 'unknown') {
      this.#setPending({ ...pending, uncertain: true });
      return pending.proposal;
    }
    if (!pending.uncertain) {
      this.#setPending(undefined);
      return undefined;
    }
    // An earlier attempt may still arrive after this rejection and succeed. Committing any change bumps the partition
    // epoch, which rules that out. Until then, the brokers it would admit stay in the maximal ISR.
    const { leaderEpoch, partitionEpoch } = pending.proposal;
    const proposal = { leaderEpoch, partitionEpoch, isr: this.#committed.map(memberOf) };
    this.#setPending({ ...pending, proposal });
    return proposal;
  }

  #setPending(pending: PendingChange | undefined): void {
    this.#pending = pending;
    const joining = pending?.admitted.filter((id) => !this.#committed.includes(id)) ?? [];
    this.#maximal = joining.length === 0 ? this.#committed : [...this.#committed, ...joining];
  }
}
