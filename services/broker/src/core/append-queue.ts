/**
 * A leader's uncommitted appends in offset order. Tracks two positions: stable (on the leader's disk) and committed (on
 * every in-sync replica).
 *
 * Advancing either position returns the entries whose acks are now satisfied. An entry that has timed out stays in the
 * queue, because its bytes still count when they are committed.
 */
import { assert } from '@barnabas/common';
import { Fifo } from './fifo.js';
import type { PendingProduce } from './pending-produce.js';

export class AppendQueue<Token> {
  readonly #appends = new Fifo<PendingProduce<Token>>();
  /** Entries before this sequence number are stable. */
  #stableSequence = 0;
  /** Retries of batches already in the log. They wait for an offset but add no bytes. Rare. */
  #duplicates: PendingProduce<Token>[] = [];
  #committedBytes = 0;

  /** Bytes committed since the log was opened. Only the difference between two readings is meaningful. */
  get committedBytes(): number {
    return this.#committedBytes;
  }

  /** Number of uncommitted appends. */
  get length(): number {
    return this.#appends.length + this.#duplicates.length;
  }

  /** End offset of the first uncommitted append. */
  get firstEndOffset(): number | undefined {
    return this.#appends.peek()?.endOffset;
  }

  push(produce: PendingProduce<Token>): void {
    const last = this.#appends.last();
    assert(last === undefined || last.endOffset < produce.endOffset, 'P4: appends are queued in offset order', {
      last: last?.endOffset,
      next: produce.endOffset,
    });
    this.#appends.push(produce);
  }

  pushDuplicate(produce: PendingProduce<Token>): void {
    this.#duplicates.push(produce);
  }

  /** Everything below `endOffset` is on the leader's disk. */
  stable(endOffset: number): readonly PendingProduce<Token>[] {
    const satisfied: PendingProduce<Token>[] = this.#takeDuplicates('leader', endOffset);
    for (;;) {
      const produce = this.#appends.at(this.#stableSequence);
      if (produce === undefined || produce.endOffset > endOffset) break;
      this.#stableSequence += 1;
      if (produce.acks === 'leader' && !produce.hasResponded) satisfied.push(produce);
    }
    return satisfied;
  }

  /** Everything below `highWatermark` is on the disks of all in-sync replicas. */
  commit(highWatermark: number): readonly PendingProduce<Token>[] {
    const satisfied: PendingProduce<Token>[] = this.#takeDuplicates('all', highWatermark);
    for (;;) {
      const produce = this.#appends.peek();
      if (produce === undefined || produce.endOffset > highWatermark) break;
      assert(this.#appends.headSequence < this.#stableSequence, 'P1: committed records are stable on the leader', {
        endOffset: produce.endOffset,
        highWatermark,
      });
      this.#appends.shift();
      this.#committedBytes += produce.sizeInBytes;
      if (produce.acks === 'all' && !produce.hasResponded) satisfied.push(produce);
    }
    return satisfied;
  }

  /** Empties the queue and returns the entries that have had no response. */
  abandon(): PendingProduce<Token>[] {
    const all = [...this.#appends.drain(), ...this.#duplicates.splice(0)];
    this.#stableSequence = this.#appends.tailSequence;
    return all.filter((produce) => !produce.hasResponded);
  }

  /** Entries still waiting for a response. Used by checks. */
  *awaitingResponse(): Generator<PendingProduce<Token>> {
    for (let at = this.#appends.headSequence; at < this.#appends.tailSequence; at++) {
      const produce = this.#appends.at(at);
      if (produce !== undefined && !produce.hasResponded) yield produce;
    }
    for (const produce of this.#duplicates) if (!produce.hasResponded) yield produce;
  }

  #takeDuplicates(acks: 'leader' | 'all', endOffset: number): PendingProduce<Token>[] {
    if (this.#duplicates.length === 0) return [];
    const isSatisfied = (produce: PendingProduce<Token>) => produce.acks === acks && produce.endOffset <= endOffset;
    const satisfied = this.#duplicates.filter((produce) => isSatisfied(produce) && !produce.hasResponded);
    this.#duplicates = this.#duplicates.filter((produce) => !isSatisfied(produce) && !produce.hasResponded);
    return satisfied;
  }
}
