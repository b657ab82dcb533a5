/**
 * Collects the directory ids of a new cluster's initial voters from their announcements. The configuration names only
 * their node ids and addresses. The core holds the founding election once all ids are known.
 * Protocol: docs/protocols/raft.md, section 4.
 */
import { isPlainText } from '../core/index.js';
import type { Member, NodeId, RaftCore, ReplicaId } from '../core/index.js';
import type { Voter } from '../types.js';

export class Founding {
  readonly #directoryIds = new Map<NodeId, string>();

  /** `founders` is empty if this node may only join a quorum. */
  constructor(
    private readonly core: RaftCore,
    private readonly founders: readonly Voter[],
    self: ReplicaId,
  ) {
    this.onContact(self);
  }

  onContact({ id, directoryId }: ReplicaId): void {
    if (this.#directoryIds.get(id) === directoryId || !this.founders.some((founder) => founder.id === id)) return;
    if (!isPlainText(directoryId)) return;
    this.#directoryIds.set(id, directoryId);
    const known = this.founders.flatMap((founder): Member[] => {
      const disk = this.#directoryIds.get(founder.id);
      return disk === undefined ? [] : [{ ...founder, directoryId: disk }];
    });
    if (known.length === this.founders.length) this.core.setFounders(known);
  }
}
