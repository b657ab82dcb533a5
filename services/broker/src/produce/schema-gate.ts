/**
 * Broker-side schema validation, enabled per topic by key.schema.validation and value.schema.validation. It checks the
 * schema id that serializers prefix to a key or value. The payload after the id is not validated. A call of a
 * registered service has its id in a header instead, and its key is one of its fields.
 *
 * Invariant: entries for one partition are appended in arrival order.
 */
import { InvariantError, runToEnd } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { BarnabasError, BatchBudget, toBarnabasError } from '@barnabas/protocol';
import type { Decompress } from '@barnabas/protocol';
import { callSchemaOf, headerOf } from '@barnabas/schemas/registry';
import type { SchemaRegistry } from '@barnabas/schemas/registry';
import type { ReplicaPartition } from '../core/replica-partition.js';

/** Where the schemas of a topic must be registered. */
type Validation = 'none' | 'subject' | 'registered';

export interface SchemaGateParts {
  readonly registry: Pick<SchemaRegistry, 'read'>;
  readonly onFault: (error: InvariantError) => void;
}

/** The schema ids in the keys and values of one entry. */
export class SchemaIds {
  readonly rules: readonly { part: 'key' | 'value'; validation: Validation; ids: Set<number> }[];
  readonly #topic: string;

  constructor({ topic, config }: ReplicaPartition) {
    this.#topic = topic;
    this.rules = (['key', 'value'] as const)
      .map((part) => ({ part, validation: config[`${part}.schema.validation`] ?? 'none', ids: new Set<number>() }))
      .filter(({ validation }) => validation !== 'none');
  }

  /** Throws if a record is not valid or has no id. The budget keeps the result of the check for the log. */
  *collect(batches: Buffer, budget = new BatchBudget(), decompress?: Decompress): Steps<this> {
    const error = yield* budget.checkInSteps(
      batches,
      (span, { header, content }) => {
        if (header.isControl) return;
        const call =
          span.headers.length > 0 &&
          callSchemaOf(content.subarray(span.valueAt, span.valueAt + span.valueLength), span.headers);
        for (const { part, ids } of this.rules) {
          if (call) {
            if (part === 'value') ids.add(call.id);
            continue;
          }
          const at = part === 'key' ? span.keyAt : span.valueAt;
          const length = part === 'key' ? span.keyLength : span.valueLength;
          if (length !== -1) ids.add(idOf(content.subarray(at, at + length), part, this.#topic));
        }
      },
      decompress,
    );
    if (error !== undefined) throw error;
    return this;
  }
}

export class SchemaGate {
  /** The last entry being validated for each partition. */
  readonly #turns = new Map<ReplicaPartition, Promise<void>>();

  constructor(private readonly parts: SchemaGateParts) {}

  /** Calls `append` if all schema ids are valid, and `reject` otherwise. Collects the ids unless they are given. */
  pass(
    partition: ReplicaPartition,
    batches: Buffer,
    append: () => void,
    reject: (error: BarnabasError) => void,
    budget?: BatchBudget,
    collected?: SchemaIds,
  ): void {
    const checked = this.#check(partition, batches, budget, collected);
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

  async #check(
    partition: ReplicaPartition,
    batches: Buffer,
    budget?: BatchBudget,
    collected?: SchemaIds,
  ): Promise<void> {
    const { topic } = partition;
    const { rules } = collected ?? runToEnd(new SchemaIds(partition).collect(batches, budget));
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
