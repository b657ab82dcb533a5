/**
 * Checks the logs, using the entries that leaders send and state machines apply, and the responses to clients.
 *
 *   log-matching          an entry, identified by index and term, always has the same content and predecessor
 *   state-machine         all state machines see the same entries in the same order, even across crashes
 *   leader-completeness   a leader has all entries committed in earlier terms
 *   acknowledged          an acknowledged entry is at the index returned to the client
 *   read-barrier          a read sees everything that was acknowledged or read before it was issued
 */
import type { Committed, PeerMessage } from '@barnabas/raft';
import { Violation } from '../../kernel/violation.js';

type Append = Extract<PeerMessage, { type: 'append' }>;

export class LogChecks {
  /** By index, from 1: `<term> <command>`. */
  readonly #entries: string[] = [''];
  readonly #positions = new Map<string, number>();
  readonly #sentEntries = new Map<string, string>();
  /** Highest index that a node of the term knew to be committed. */
  readonly #committed = new Map<number, number>();
  /** The terms whose leaders were checked on election. */
  readonly #seenTerms = new Set<number>();
  /** The highest index reported to a client. */
  #highestReported = 0;

  /** The number of entries that any state machine has applied. */
  get length(): number {
    return this.#entries.length - 1;
  }

  /** The minimum index that a read issued now must see. */
  get highestReported(): number {
    return this.#highestReported;
  }

  applied(nodeId: number, index: number, line: string): void {
    const known = this.#entries[index];
    if (known !== undefined) {
      if (known !== line)
        throw new Violation('state-machine', 'two nodes applied different entries at one index', {
          nodeId,
          index,
          line,
          known,
        });
      return;
    }
    if (index !== this.#entries.length)
      throw new Violation('state-machine', 'an entry was applied after a gap', { nodeId, index });
    this.#entries.push(line);
    const command = line.slice(line.indexOf(' ') + 1);
    if (command === '') return;
    const before = this.#positions.get(command);
    if (before !== undefined)
      throw new Violation('state-machine', 'a command was applied twice', { command, before, index });
    this.#positions.set(command, index);
  }

  /** Checks a node that has replaced its state with a snapshot. */
  restored(nodeId: number, index: number, before: number): void {
    if (index >= before) return;
    throw new Violation('state-machine', 'a snapshot moved a state machine backward', { nodeId, index, before });
  }

  /** A node of this term knows that everything up to the index is committed. */
  committed(term: number, index: number): void {
    if (index > (this.#committed.get(term) ?? 0)) this.#committed.set(term, index);
  }

  /**
   * Called after each event. On the first call for a term, the leader's log holds only its initial entries and the
   * entry that starts the term.
   */
  leads(nodeId: number, term: number, lastIndex: number): void {
    if (this.#seenTerms.has(term)) return;
    this.#seenTerms.add(term);
    this.#isComplete(nodeId, term, lastIndex - 1);
  }

  /** Checks a node whose state machine has been notified of its leadership. */
  announced(nodeId: number, term: number, applied: number): void {
    this.#isComplete(nodeId, term, applied);
  }

  acknowledged(commands: readonly string[], { firstIndex, lastIndex, term }: Committed): void {
    commands.forEach((command, i) => {
      const index = firstIndex + i;
      const line = this.#entries[index];
      if (line !== `${term} ${command}` || lastIndex !== firstIndex + commands.length - 1) {
        throw new Violation('acknowledged', 'a command is not at the acknowledged index', { command, index, line });
      }
    });
    this.committed(term, lastIndex);
    this.#highestReported = Math.max(this.#highestReported, lastIndex);
  }

  /** Checks a read that returned a prefix of this length. `minIndex` is `highestReported` when the read was issued. */
  read(nodeId: number, index: number, minIndex: number, applied: number): void {
    if (index < minIndex || applied < index) {
      throw new Violation('read-barrier', 'a read missed an earlier write', {
        nodeId,
        index,
        minIndex,
        applied,
      });
    }
    this.#highestReported = Math.max(this.#highestReported, index);
  }

  sent({ prevTerm, entries }: Append): void {
    let before = prevTerm;
    for (const { index, term, kind, command } of entries) {
      const content = `${kind} ${Buffer.from(command).toString('latin1')} after ${before}`;
      const known = this.#sentEntries.get(`${index}/${term}`) ?? content;
      this.#sentEntries.set(`${index}/${term}`, known);
      if (known !== content)
        throw new Violation('log-matching', 'two entries with the same index and term differ', {
          index,
          term,
          known,
          content,
        });
      before = term;
    }
  }

  #isComplete(nodeId: number, term: number, upTo: number): void {
    for (const [earlier, index] of this.#committed) {
      if (earlier < term && index > upTo) {
        throw new Violation('leader-completeness', 'a leader is missing entries committed in earlier terms', {
          nodeId,
          term,
          upTo,
          earlier,
          index,
        });
      }
    }
  }
}
