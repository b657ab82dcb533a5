/**
 * Record tags, which identify a committed record's producer and the guarantees that apply. The format is
 * `<session>/<topic-partition>/<number>`, with an `i` before the session of an idempotent producer.
 *
 *   no-duplicates   an idempotent producer's record appears once
 *   order           a session's records appear in the order produced; those of a non-idempotent producer may repeat
 *   contents        a record is in the partition that it was sent to
 */
import { Violation } from '../../kernel/violation.js';
import type { ShadowBatch } from './replica-log.js';

export function tagOf(session: number, isIdempotent: boolean, topicPartition: string, number: number): string {
  return `${isIdempotent ? 'i' : ''}${session}/${topicPartition}/${number}`;
}

export class RecordTagChecks {
  /** By `<session>/<topic-partition>`: the committed record numbers, in order of first appearance. */
  readonly #topicPartitions = new Map<string, number[]>();

  add(where: { readonly name: string }, batch: ShadowBatch): void {
    batch.values.forEach((tag, index) => {
      if (tag === '') return;
      const offset = batch.baseOffset + index;
      const [session = '', topicPartition = '', text = ''] = tag.split('/');
      const number = Number(text);
      if (topicPartition !== where.name || Number.isNaN(number))
        throw violation('contents', 'a record is in a partition that it was not sent to', tag, where, offset);
      const key = `${session}/${topicPartition}`;
      const numbers = this.#topicPartitions.get(key) ?? [];
      this.#topicPartitions.set(key, numbers);
      if (numbers.includes(number)) {
        if (session.startsWith('i')) throw violation('no-duplicates', 'a record appears twice', tag, where, offset);
        return;
      }
      const last = numbers.at(-1);
      if (last !== undefined && number < last)
        throw violation('order', 'a record appears after one that was produced later', tag, where, offset);
      numbers.push(number);
    });
  }

  /** Removes a batch after a permitted loss. */
  remove(batch: ShadowBatch): void {
    for (const tag of batch.values) {
      const position = tag.lastIndexOf('/');
      const numbers = this.#topicPartitions.get(tag.slice(0, position));
      const index = numbers?.indexOf(Number(tag.slice(position + 1))) ?? -1;
      if (index >= 0) numbers?.splice(index, 1);
    }
  }
}

function violation(
  check: string,
  what: string,
  tag: string,
  where: { readonly name: string },
  offset: number,
): Violation {
  return new Violation(check, what, { tag, partition: where.name, offset });
}
