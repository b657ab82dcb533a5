/**
 * Tracks the pushed but unacknowledged records of one partition, by the message that carried them.
 *
 * Offsets can have gaps. When an acknowledged position falls inside a message, all offsets above it are therefore
 * assumed to hold records. The credit returned never exceeds what was acknowledged, and the remainder is returned when
 * the end of the message is acknowledged.
 */
import type { CreditAmount } from './types.js';

interface PushedMessage {
  readonly nextOffset: number;
  readonly records: number;
  readonly bytes: number;
}

/** Messages beyond this count are merged into one entry, since a client may not acknowledge for a long time. */
const MAX_MESSAGES = 1_024;
const NOTHING: CreditAmount = { records: 0, bytes: 0 };

export class Unacknowledged {
  #messages: PushedMessage[] = [];
  #records = 0;
  #bytes = 0;

  get records(): number {
    return this.#records;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add({ records, bytes }: CreditAmount, nextOffset: number): void {
    this.#records += records;
    this.#bytes += bytes;
    const last = this.#messages.length < MAX_MESSAGES ? undefined : this.#messages.pop();
    this.#messages.push({ nextOffset, records: records + (last?.records ?? 0), bytes: bytes + (last?.bytes ?? 0) });
  }

  /** Acknowledges all records below `offset`. Returns their credit. */
  acknowledge(offset: number): CreditAmount {
    let records = 0;
    let bytes = 0;
    for (let first = this.#messages[0]; first !== undefined; first = this.#messages[0]) {
      if (first.nextOffset > offset) {
        const left = Math.min(first.records, first.nextOffset - offset);
        const leftBytes = first.records === 0 ? 0 : Math.ceil((first.bytes * left) / first.records);
        records += first.records - left;
        bytes += first.bytes - leftBytes;
        this.#messages[0] = { nextOffset: first.nextOffset, records: left, bytes: leftBytes };
        break;
      }
      records += first.records;
      bytes += first.bytes;
      this.#messages.shift();
    }
    this.#records -= records;
    this.#bytes -= bytes;
    return { records, bytes };
  }

  /** Discards all entries. Returns their credit. */
  clear(): CreditAmount {
    if (this.#messages.length === 0) return NOTHING;
    const all = { records: this.#records, bytes: this.#bytes };
    this.#messages = [];
    this.#records = 0;
    this.#bytes = 0;
    return all;
  }
}
