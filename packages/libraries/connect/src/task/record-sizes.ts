/**
 * Detects records that exceed their topic's size limit. Such a record would abort its entire transaction on every
 * retry.
 */
import type { BarnabasClient, ProducerRecord } from '@barnabas/client';
import { compress } from '@barnabas/protocol';
import type { CompressionType } from '@barnabas/protocol';

const KEY = 'max.message.bytes';
/**
 * Overhead of a single-record batch: its header and the record's length fields. Source record headers are assumed to be
 * short.
 */
const BATCH_BYTES = 100;

const lengthOf = (part: ProducerRecord['value']): number =>
  typeof part === 'string' ? Buffer.byteLength(part) : (part?.length ?? 0);

export class RecordSizes {
  readonly #limits = new Map<string, number>();

  constructor(
    private readonly client: BarnabasClient,
    private readonly compression: CompressionType,
  ) {}

  /** Describes the problem and the remedy if the record is too large. */
  async fault({ topic, key, value }: ProducerRecord): Promise<string | undefined> {
    const parts = [key ?? null, value];
    const bytes = BATCH_BYTES + parts.reduce((sum, part) => sum + lengthOf(part), 0);
    // Most records are far below any topic's limit.
    if (bytes < 10_000) return undefined;
    const max = await this.#limitOf(topic);
    if (bytes <= max || this.#compressedSize(parts) <= max) return undefined;
    return `The record has ${bytes} bytes, but topic ${topic} accepts at most ${max}. Increase the topic’s ${KEY}, or remove a field.`;
  }

  #compressedSize(parts: readonly ProducerRecord['value'][]): number {
    const bytes = parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : Buffer.from(part ?? [])));
    return BATCH_BYTES + compress(this.compression, Buffer.concat(bytes)).length;
  }

  /** Without permission to describe the topic, the partition leader is left to reject oversized records. */
  async #limitOf(topic: string): Promise<number> {
    const existing = this.#limits.get(topic);
    if (existing !== undefined) return existing;
    const [config] = await this.client
      .admin()
      .describeConfigs([{ type: 'topic', name: topic }], { keys: [KEY] })
      .catch(() => []);
    const limit = Number(config?.entries.find((entry) => entry.key === KEY)?.value ?? Number.POSITIVE_INFINITY);
    this.#limits.set(topic, limit);
    return limit;
  }
}
