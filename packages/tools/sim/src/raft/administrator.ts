/**
 * A simulated administrator that changes the voters and the leader, one call at a time. It promotes observers, demotes
 * voters (including the leader), transfers leadership, and discards disks.
 *
 * It is as careful as an operator should be. A disk is discarded only while all nodes are up and agree on the voters,
 * so that a majority of the disks remains. While a voter's disk is lost, no other voter is removed. It sometimes removes
 * that voter itself, in a race with the automatic replacement.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { RaftNode, RaftStatus, ReplicaStatus } from '@barnabas/raft';
import type { Quorum } from './quorum.js';

const MAX_VOTERS = 5;
const CALL_TIMEOUT_MS = 2500;

export class Administrator {
  /** The ids of lost directories. */
  readonly #lost = new Set<string>();
  /** Whether the outcome of the last change is known. */
  #isSettled = true;

  constructor(private readonly quorum: Quorum) {
    if (quorum.plan.changeEveryMs !== undefined) this.#pause(quorum.plan.changeEveryMs);
  }

  #pause(everyMs: number): void {
    const { scheduler, rng } = this.quorum;
    scheduler.after(rng.between(1, 2 * everyMs), 'administrator', () => {
      let isFinished = false;
      const next = (): void => {
        if (!isFinished) this.#pause(everyMs);
        isFinished = true;
      };
      // The node may die while handling the call.
      const timeout = scheduler.after(CALL_TIMEOUT_MS, 'administrator times out', next);
      this.#scheduleNextAction()
        .catch((error: unknown) => this.#onRejected(error))
        .finally(() => {
          timeout.cancel();
          next();
        })
        .catch((error: unknown) => this.quorum.fail(error));
    });
  }

  async #scheduleNextAction(): Promise<void> {
    const { nodes, rng } = this.quorum;
    const leaders = nodes.flatMap(({ process }) => (process?.raft?.status.role === 'leader' ? [process.raft] : []));
    if (leaders.length === 0) return;
    const raft = rng.pick(leaders);
    const { status } = raft;
    const lostVoter = [...status.voters, ...status.observers].find(({ directoryId }) => this.#lost.has(directoryId));
    if (this.quorum.isWindingDown) return;
    if (lostVoter !== undefined && rng.chance(0.1)) return this.#remove(raft, status, lostVoter);
    switch (rng.below(5)) {
      case 0:
        return this.#transfer(raft);
      case 1:
        return lostVoter === undefined && status.voters.length > 1
          ? this.#remove(raft, status, rng.pick(status.voters))
          : undefined;
      case 2:
        return this.#discardRandomDisk(status);
      default:
        return this.#add(raft, status);
    }
  }

  async #add(raft: RaftNode, { voters, observers }: RaftStatus): Promise<void> {
    if (observers.length === 0 || voters.length >= MAX_VOTERS) return;
    const { id, directoryId } = this.quorum.rng.pick(observers);
    this.#addTrace(`node ${id} (${directoryId}) is added as a voter`);
    await this.#change(raft.addVoter({ id, directoryId }, this.#callOptions()));
    this.quorum.counters.count('voters added');
  }

  async #remove(raft: RaftNode, { nodeId }: RaftStatus, { id, directoryId }: ReplicaStatus): Promise<void> {
    this.#addTrace(`node ${id} (${directoryId}) is removed as a voter`);
    await this.#change(raft.removeVoter({ id, directoryId }, this.#callOptions()));
    const { counters } = this.quorum;
    counters.count(id === nodeId ? 'leaders removed' : 'voters removed');
    if (this.#lost.has(directoryId)) counters.count('lost voters removed');
  }

  async #transfer(raft: RaftNode): Promise<void> {
    const { rng, nodes, counters } = this.quorum;
    const to = rng.chance(0.5) ? undefined : rng.pick(nodes).id;
    this.#addTrace(`leadership is transferred to ${to ?? 'the voter with the longest log'}`);
    await raft.transferLeadership(to, this.#callOptions());
    counters.count('leadership transfers');
  }

  #discardRandomDisk({ voters }: RaftStatus): void {
    const { nodes, rng, counters } = this.quorum;
    const key = (all: readonly ReplicaStatus[]): string => all.map(({ directoryId }) => directoryId).join();
    const agree = nodes.every(
      ({ process }) => process?.raft !== undefined && key(process.raft.status.voters) === key(voters),
    );
    const isWhole = voters.every(({ directoryId }) => !this.#lost.has(directoryId));
    if (!this.#isSettled || !agree || !isWhole || voters.length < 3) return;
    const { id, directoryId } = rng.pick(voters);
    this.#addTrace(`node ${id} loses its disk (${directoryId})`);
    this.#lost.add(directoryId);
    nodes.find((node) => node.id === id)?.loseDisk();
    counters.count('disks lost');
  }

  async #change(change: Promise<void>): Promise<void> {
    this.#isSettled = false;
    await change;
    this.#isSettled = true;
  }

  #callOptions(): { readonly timeoutMs: number } {
    return { timeoutMs: this.quorum.rng.between(100, 2000) };
  }

  #addTrace(what: string): void {
    this.quorum.trace.note(`  administrator: ${what}`);
  }

  #onRejected(error: unknown): void {
    if (error instanceof BarnabasError)
      this.quorum.counters.count(`administrator requests rejected with ${error.errorName}`);
    else this.quorum.fail(error);
  }
}
