/**
 * Spreads flushes evenly over the journal's growth. Each database has a fixed slot on a wheel, which turns once while a
 * given number of bytes is appended. A database is due when its slot comes up, so databases that got their first puts
 * together are still flushed at different times. Pure.
 */
const SLOTS = 1024;
/** Odd, so every slot is used, and close to SLOTS divided by the golden ratio, so any number of databases spreads evenly. */
const SLOT_STEP = 633;

export class FlushSchedule<Database> {
  readonly #slots = new Map<number, Set<Database>>();
  #lastAssigned = 0;
  /** The slots passed so far, including a fraction of the next. */
  #position = 0;

  assignSlot(): number {
    this.#lastAssigned = (this.#lastAssigned + SLOT_STEP) % SLOTS;
    return this.#lastAssigned;
  }

  /** The database is due within one turn. */
  add(database: Database, slot: number): void {
    const waiting = this.#slots.get(slot);
    if (waiting === undefined) this.#slots.set(slot, new Set([database]));
    else waiting.add(database);
  }

  /** Advances by a fraction of a turn, and passes on the databases that have become due. */
  advance(turns: number, onDue: (database: Database) => void): void {
    const from = Math.floor(this.#position);
    this.#position += Math.min(1, turns) * SLOTS;
    for (let slot = from; slot < Math.floor(this.#position); slot++) {
      const due = this.#slots.get(slot % SLOTS);
      this.#slots.delete(slot % SLOTS);
      due?.forEach((database) => onDue(database));
    }
    this.#position %= SLOTS;
  }
}
