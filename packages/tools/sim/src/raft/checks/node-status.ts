/**
 * Checks the state that a node reports during one process lifetime, after every event.
 *
 *   terms     its term never decreases
 *   commits   its commit index never decreases, and its log contains all committed entries; its applied index never
 *             decreases, and all applied entries are committed
 */
import type { RaftStatus } from '@barnabas/raft';
import { Violation } from '../../kernel/violation.js';

type ReportedStatus = Pick<RaftStatus, 'nodeId' | 'term' | 'commitIndex' | 'appliedIndex' | 'lastIndex'>;

export class NodeStatusChecks {
  readonly #before = new WeakMap<object, ReportedStatus>();

  /** `process` is an object that identifies the node's current process. */
  observe(process: object, status: RaftStatus): void {
    const { nodeId, term, commitIndex, appliedIndex, lastIndex } = status;
    const before = this.#before.get(process);
    const displayed = { nodeId, term, commitIndex, appliedIndex, lastIndex };
    if (before !== undefined && term < before.term) {
      throw new Violation('terms', 'a node’s term decreased', { nodeId, term, before: before.term });
    }
    const shrinks = before !== undefined && (commitIndex < before.commitIndex || appliedIndex < before.appliedIndex);
    if (shrinks || commitIndex > lastIndex || appliedIndex > commitIndex) {
      throw new Violation('commits', 'a node’s commit or applied index decreased, or is out of bounds', {
        ...displayed,
        committedBefore: before?.commitIndex,
        appliedBefore: before?.appliedIndex,
      });
    }
    this.#before.set(process, displayed);
  }
}
