/**
 * Buffers a transaction's rows until it is known which of them were committed. Pure.
 *
 * The log can contain rolled-back rows that the server could no longer discard, followed by ROLLBACK or ROLLBACK TO a
 * savepoint. The rows of a prepared XA transaction take effect when it commits, and are reread at that point.
 */
import type { BinlogEvent } from './events.js';
import { boundaryOf } from './transactions.js';
import type { Transaction } from './transactions.js';

export interface BufferedEvent {
  readonly event: Extract<BinlogEvent, { readonly kind: 'table' | 'rows' }>;
  readonly transaction: Transaction;
  /** This event's number among the transaction's row events. */
  readonly number: number;
}

/** Rows of a larger transaction are emitted before it ends. */
const MAX_BYTES = 64_000_000;

export class BufferedRows {
  #heldEvents: BufferedEvent[] = [];
  #bytes = 0;
  #isOverflowed = false;
  #savepoints: { readonly name: string; readonly length: number }[] = [];

  constructor(
    private readonly warn: (text: string) => void,
    private readonly maxBytes = MAX_BYTES,
  ) {}

  /** Returns the events that are ready to be emitted. `transaction` is the one that the event belongs to. */
  next(event: BinlogEvent, transaction: Transaction | undefined): readonly BufferedEvent[] {
    switch (event.kind) {
      case 'table':
      case 'rows':
        return transaction === undefined ? [] : this.#hold({ event, transaction, number: transaction.events });
      case 'gtid':
        this.#end();
        return [];
      case 'statement':
        return this.#statement(event.text);
      case 'commit':
        return this.#end();
      case 'prepare':
        this.#undo(0);
        this.#end();
        return [];
      default:
        return [];
    }
  }

  #hold(event: BufferedEvent): readonly BufferedEvent[] {
    this.#heldEvents.push(event);
    this.#bytes += event.event.body.length;
    if (this.#bytes <= this.maxBytes) return [];
    this.#isOverflowed = true;
    this.#savepoints = [];
    return this.#take();
  }

  #statement(text: string): readonly BufferedEvent[] {
    const [, isBack, name = ''] = /^(ROLLBACK TO )?(?:SAVEPOINT )?(`.*`)\s*$/is.exec(text) ?? [];
    if (isBack !== undefined) {
      const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
      this.#undo(this.#savepoints[index]?.length ?? 0);
      this.#savepoints.length = index + 1;
      return [];
    }
    if (/^SAVEPOINT /i.test(text)) this.#savepoints.push({ name, length: this.#heldEvents.length });
    const boundary = boundaryOf(text);
    if (boundary === 'rollback') this.#undo(0);
    return boundary === 'commit' || boundary === 'rollback' ? this.#end() : [];
  }

  #undo(length: number): void {
    if (this.#isOverflowed) {
      this.warn(
        'A transaction larger than 64 MB rolled back changes, some of which were already written to the topics. The affected rows may differ from the table until they change again.',
      );
    }
    this.#heldEvents.length = Math.min(length, this.#heldEvents.length);
  }

  #take(): readonly BufferedEvent[] {
    const held = this.#heldEvents;
    this.#heldEvents = [];
    this.#bytes = 0;
    return held;
  }

  #end(): readonly BufferedEvent[] {
    this.#isOverflowed = false;
    this.#savepoints = [];
    return this.#take();
  }
}
