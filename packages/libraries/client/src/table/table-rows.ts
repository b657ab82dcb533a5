/**
 * The rows of a table. After partitions were added, a key can have a last record in several partitions. The one with
 * the highest timestamp determines its row, and on a tie the one in the key's current partition.
 */

/** The latest value of a key, and the position of its record. */
export interface TableRow {
  /** The row's key. */
  readonly key: Buffer;
  /** The row's current value. */
  readonly value: Buffer;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The offset of the record that wrote the row. Use it as the expected offset of a conditional write. */
  readonly offset: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
}

/** A row that was written or deleted. `value` is null for a deletion. */
export interface TableChange extends Omit<TableRow, 'value'> {
  /** The new value, or null if the row was deleted. */
  readonly value: Buffer | null;
}

export class TableRows {
  /** By `rowName`. */
  readonly #rows = new Map<string, TableRow>();
  /** The last record in each partition, for keys that are in several. Also for some deleted keys. */
  readonly #copies = new Map<string, readonly TableChange[]>();
  /** A tombstone may be read before the older record in another partition that it deletes. */
  #isLoading = true;

  constructor(private readonly partitionOf: (key: Buffer) => number) {}

  get size(): number {
    return this.#rows.size;
  }

  get(key: Buffer): TableRow | undefined {
    return this.#rows.get(rowName(key));
  }

  values(): Iterable<TableRow> {
    return this.#rows.values();
  }

  /** The key's last record in each partition, as far as it is remembered. */
  copiesOf(key: Buffer): readonly TableChange[] {
    return this.#copiesNamed(rowName(key));
  }

  /** Returns the change of the key's row, or undefined if a later record in another partition still determines it. */
  apply(record: TableChange): TableChange | undefined {
    const name = rowName(record.key);
    const others = this.#copiesNamed(name).filter(({ partition }) => partition !== record.partition);
    const before = this.#rows.get(name);
    const latest = this.#store(name, [...others, record]);
    return latest === record || this.#rows.get(name) !== before ? latest : undefined;
  }

  /** Forgets the records of a partition, and returns the resulting changes. */
  clear(partition: number): TableChange[] {
    const changes: TableChange[] = [];
    for (const name of new Set([...this.#rows.keys(), ...this.#copies.keys()])) {
      const before = this.#rows.get(name);
      const latest = this.#store(
        name,
        this.#copiesNamed(name).filter((copy) => copy.partition !== partition),
      );
      if (this.#rows.get(name) === before) continue;
      if (latest !== undefined) changes.push(latest);
      else if (before !== undefined) changes.push({ ...before, value: null });
    }
    return changes;
  }

  /** Call it when every partition has been read to its end. */
  loaded(): void {
    this.#isLoading = false;
    for (const [name, copies] of this.#copies) this.#store(name, copies);
  }

  #copiesNamed(name: string): readonly TableChange[] {
    const row = this.#rows.get(name);
    return this.#copies.get(name) ?? (row === undefined ? [] : [row]);
  }

  /** Returns the latest of the copies. */
  #store(name: string, copies: readonly TableChange[]): TableChange | undefined {
    const latest = copies.length === 0 ? undefined : copies.reduce((one, other) => this.#later(one, other));
    if (latest !== undefined && isRow(latest)) this.#rows.set(name, latest);
    else this.#rows.delete(name);
    if (copies.length > 1 || (latest?.value === null && this.#needsTombstone(latest))) this.#copies.set(name, copies);
    else this.#copies.delete(name);
    return latest;
  }

  /** One in an earlier partition is kept, so that the key's next write can supersede it. */
  #needsTombstone({ key, partition }: TableChange): boolean {
    return this.#isLoading || partition !== this.partitionOf(key);
  }

  #later(one: TableChange, other: TableChange): TableChange {
    if (one.timestamp !== other.timestamp) return one.timestamp > other.timestamp ? one : other;
    const current = this.partitionOf(one.key);
    const rank = ({ partition }: TableChange): number => (partition === current ? Infinity : partition);
    return rank(one) > rank(other) ? one : other;
  }
}

const isRow = (record: TableChange): record is TableRow => record.value !== null;

/** Converts a key to a string for use in a Map. */
const rowName = (key: Buffer): string => key.toString('latin1');
