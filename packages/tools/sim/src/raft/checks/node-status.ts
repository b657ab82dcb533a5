/**
 * Checks the state that a node reports during one process lifetime, after every event.
 *
 *   terms     its term never decreases
 *   commits   its commit index never decreases, and its log contains all committed entries; its applied index never
 *             decreases, and all applied entries are committed
 */
import type { RaftStatus } from '@barnabas/raft';
import { Violation } from '../../kernel/violation.js';

type Shown = Pick<RaftStatus, 'nodeId' | 'term' | 'commitIndex' | 'appliedIndex' | 'lastIndex'>;

export class NodeStatusChecks {
  readonly #before = new WeakMap<object, Shown>();

  /** `process` is an object that identifies the node's current process. */
  observe(process: object, status: RaftStatus): void {
    const { nodeId, term, commitIndex, appliedIndex, lastIndex } = status;
    const before = this.#before.get(process);
    const shown = { nodeId, term, commitIndex, appliedIndex, lastIndex };
    if (before !== undefined && term < before.term) {
      throw new Violation('terms', 'the term of a node has fallen', { nodeId, term, before: before.term });
    }
    const shrinks = before !== undefined && (commitIndex < before.commitIndex || appliedIndex < before.appliedIndex);
    if (shrinks || commitIndex > lastIndex || appliedIndex > commitIndex) {
      throw new Violation('commits', 'what was committed is so no more', {
        ...shown,
        committedBefore: before?.commitIndex,
        appliedBefore: before?.appliedIndex,
      });
    }
    this.#before.set(process, shown);
  }
}
