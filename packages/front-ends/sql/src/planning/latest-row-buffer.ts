/**
 * Buffers a table's changes before they are written to its topic, and forwards only the latest change to each row at
 * the next commit. Consumers of the topic see only committed rows, so they miss only states that were already
 * superseded.
 */
import type { Processor, ProcessorContext, StreamRecord } from '@barnabas/streams';
import type { Row } from '../expressions/scope.js';
import type { KeyValues } from './formats.js';
import { nameOf } from './memory-groups.js';

/** Maximum buffered rows. Beyond this, rows are forwarded early. */
const MAX_ROWS = 10_000;

type Change = StreamRecord<KeyValues, Row | null>;

export class LatestRowBuffer implements Processor<KeyValues, Row | null, KeyValues, Row | null> {
  #context: ProcessorContext<KeyValues, Row | null> | undefined;
  #waiting = new Map<string, Change>();

  init(context: ProcessorContext<KeyValues, Row | null>): void {
    this.#context = context;
  }

  process(change: Change): void {
    const { key } = change;
    this.#waiting.set(nameOf(key, key.length), change);
    if (this.#waiting.size >= MAX_ROWS) this.flush();
  }

  flush(): boolean {
    const changes = this.#waiting;
    if (changes.size === 0) return false;
    this.#waiting = new Map();
    for (const change of changes.values()) this.#context?.forward(change);
    return true;
  }
}
