/**
 * Broker-side schema validation, enabled per topic by key.schema.validation and value.schema.validation. It checks the
 * schema id that serializers prefix to a key or value. The payload after the id is not validated.
 *
 * Invariant: entries for one partition are appended in arrival order.
 */
import { InvariantError } from '@barnabas/common';
import { BarnabasError, BatchBudget, readBatchHeader, toBarnabasError } from '@barnabas/protocol';
import { headerOf } from '@barnabas/schemas/registry';
import type { SchemaRegistry } from '@barnabas/schemas/registry';
import type { ReplicaPartition } from '../runtime/replica-partition.js';

/** Where the schemas of a topic must be registered. */
type Validation = 'none' | 'subject' | 'registered';

export interface SchemaGateParts {
  readonly registry: Pick<SchemaRegistry, 'read'>;
  readonly onFault: (error: InvariantError) => void;
}

export class SchemaGate {
  /** The last entry being validated for each partition. */
  readonly #turns = new Map<ReplicaPartition, Promise<void>>();

  constructor(private readonly parts: SchemaGateParts) {}

  /** Calls `append` if all schema ids are valid, and `reject` otherwise. */
  pass(
    partition: ReplicaPartition,
    batches: Buffer,
    append: () => void,
    reject: (error: BarnabasError) => void,
    budget: BatchBudget = new BatchBudget(),
  ): void {
    const checked = this.#check(partition, batches, budget);
    const turn: Promise<void> = Promise.allSettled([checked, this.#turns.get(partition)])
      .then(() => checked)
      .then(append)
      .catch((thrown: unknown) => {
        if (thrown instanceof InvariantError) this.parts.onFault(thrown);
        reject(toBarnabasError(thrown));
      })
      .finally(() => {
        if (this.#turns.get(partition) === turn) this.#turns.delete(partition);
      });
    this.#turns.set(partition, turn);
  }

  async #check({ topic, config }: ReplicaPartition, batches: Buffer, budget: BatchBudget): Promise<void> {
    const [keys, values] = [new Set<number>(), new Set<number>()];
    const rules = [
      { part: 'key', validation: config['key.schema.validation'] ?? 'none', ids: keys },
      { part: 'value', validation: config['value.schema.validation'] ?? 'none', ids: values },
    ] as const;
    for (let at = 0; at < batches.length; ) {
      const header = readBatchHeader(batches, at);
      const reader = budget.open(batches, at, header);
      while (reader.remaining > 0) {
        const record = reader.read();
        if (!header.isControl) {
          for (const { part, validation, ids } of rules) {
            const bytes = record[part];
            if (validation !== 'none' && bytes !== null) ids.add(idOf(bytes, part, topic));
          }
        }
      }
      at += header.sizeInBytes;
    }
    for (const { part, validation, ids } of rules) {
      for (const id of ids) await this.#requireKnownSchema(id, validation, part, topic);
    }
  }

  async #requireKnownSchema(id: number, validation: Validation, part: 'key' | 'value', topic: string): Promise<void> {
    const subject = `${topic}-${part}`;
    await this.parts.registry.read((state) => {
      const versions = state.withId(id).filter(({ deleted }) => !deleted);
      if (versions.some((version) => validation === 'registered' || version.subject === subject)) return;
      throw rejection(
        topic,
        versions.length === 0
          ? `the ${part} of a record has schema id ${id}, which is not registered`
          : `the ${part} of a record has schema id ${id}, which is not registered under ${subject}`,
      );
    });
  }
}

function idOf(bytes: Uint8Array, part: string, topic: string): number {
  const header = headerOf(bytes);
  if (header !== undefined) return header.id;
  throw rejection(topic, `the ${part} of a record does not start with a schema id. Use a serializer that writes one.`);
}

function rejection(topic: string, reason: string): BarnabasError {
  return new BarnabasError('INVALID_RECORD', `Topic ${topic} accepts only records with registered schemas: ${reason}`, {
    topic,
  });
}
