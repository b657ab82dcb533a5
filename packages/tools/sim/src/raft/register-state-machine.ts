/**
 * The state machine of a simulated node: all applied entries in order, and the resulting values of a few registers. The
 * command `<value> <register>` writes a unique value to a register.
 */
import { assert } from '@barnabas/common';
import type { AppliedEntry, StateMachine, StoredSnapshot } from '@barnabas/raft';

/** The events of a ledger, for the checks of the run. */
export interface StateMachineListener {
  /** Reports the entry at the one-based `index`, as `<term> <command>`. */
  onEntry(index: number, line: string): void;
  onLeadership(term: number | undefined, appliedIndex: number): void;
  onRestored(appliedIndex: number, before: number): void;
}

export class RegisterStateMachine implements StateMachine {
  #lines: string[] = [];
  #registers = new Map<string, string>();

  constructor(private readonly listener: StateMachineListener) {}

  get length(): number {
    return this.#lines.length;
  }

  /** Returns undefined if nothing has been written. */
  valueOf(register: string): string | undefined {
    return this.#registers.get(register);
  }

  apply(entries: readonly AppliedEntry[]): void {
    for (const { index, term, command } of entries) {
      assert(index === this.#lines.length + 1, 'entries are applied in order, without gaps', { index });
      this.#take(`${term} ${command === null ? '' : command.toString('latin1')}`);
    }
  }

  snapshot(): Iterable<Uint8Array> {
    const image = [...this.#lines];
    return image.map((line) => Buffer.from(line, 'latin1'));
  }

  async restore(snapshot: StoredSnapshot): Promise<void> {
    const lines: string[] = [];
    for await (const piece of snapshot.records) {
      for (const record of piece) lines.push(record.toString('latin1'));
    }
    assert(lines.length === snapshot.index, 'a snapshot holds every entry up to its index', {
      records: lines.length,
      index: snapshot.index,
    });
    const before = this.#lines.length;
    this.#lines = [];
    this.#registers = new Map();
    for (const line of lines) this.#take(line);
    this.listener.onRestored(this.#lines.length, before);
  }

  onLeadership(term: number | undefined): void {
    this.listener.onLeadership(term, this.#lines.length);
  }

  #take(line: string): void {
    this.#lines.push(line);
    const [, value, register] = line.split(' ');
    if (value !== undefined && register !== undefined) this.#registers.set(register, value);
    this.listener.onEntry(this.#lines.length, line);
  }
}
