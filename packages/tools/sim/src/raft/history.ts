/** The clients' requests and responses, in the order in which they occurred. */
import type { RegisterAction, RegisterOperation } from '../linearizability/registers.js';

/** A started operation. Its outcome is unknown until its result is recorded. */
export interface PendingOperation {
  action: RegisterAction;
  readonly invokedAt: number;
  endedAt: number | undefined;
}

export class History {
  readonly #operations = new Set<PendingOperation>();
  #moment = 0;

  invoke(action: RegisterAction): PendingOperation {
    const started = { action, invokedAt: this.#moment++, endedAt: undefined };
    this.#operations.add(started);
    return started;
  }

  written(write: PendingOperation): void {
    write.endedAt = this.#moment++;
  }

  read(read: PendingOperation, value: string | undefined): void {
    read.action = { type: 'read', register: read.action.register, value };
    read.endedAt = this.#moment++;
  }

  /** Removes an operation that definitely had no effect. */
  failed(operation: PendingOperation): void {
    this.#operations.delete(operation);
  }

  /** Omits reads without a response, which constrain nothing. */
  get operations(): readonly RegisterOperation[] {
    return [...this.#operations].filter(({ action, endedAt }) => action.type === 'write' || endedAt !== undefined);
  }
}
