/** GlobalKTable: a table that is fully replicated to every instance, so a stream can join it on any key. */
import type { TableView } from '../processors/table-view.js';

/**
 * A table that is fully replicated to every instance, so that streams can join it without repartitioning. Create one
 * with `StreamsBuilder.globalTable`.
 */
export class GlobalKTable<K, V> {
  /** @internal */
  readonly isGlobal = true;
  /** Exists only so that the compiler checks the key and value types. */
  declare protected readonly types: [K, V];

  /** @internal */
  constructor(
    /** @internal */
    readonly view: TableView,
    readonly queryableStoreName: string,
  ) {}
}
