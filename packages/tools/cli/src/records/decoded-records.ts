/** Decodes records with a registered schema, and coordinator records, to JSON. Other records are printed unchanged. */
import { stateRecordDecoder } from '@barnabas/broker';
import type { BarnabasClient } from '@barnabas/client';
import { messageOf } from '@barnabas/common/values';
import { BarnabasError, stringifyJson } from '@barnabas/protocol';
import { framedValue, headerOf, SchemaSerde } from '@barnabas/schemas';
import type { SchemaReader } from '@barnabas/schemas';
import { CliError } from '../terminal/errors.js';
import type { RecordPosition, PrintedRecord, RecordWriter } from './record-format.js';

type Keyed = Pick<PrintedRecord, 'key' | 'value'> & Partial<Pick<PrintedRecord, 'headers'>>;

export class DecodedRecords {
  readonly #serde: SchemaSerde;
  /** Null if the schema does not exist, in which case the record only appears to have a schema id. */
  readonly #readers = new Map<number, SchemaReader | null>();

  constructor(
    client: BarnabasClient,
    private readonly inner: RecordWriter,
    private readonly note: (text: string) => void,
  ) {
    this.#serde = new SchemaSerde(client);
  }

  /** Resolves when the schemas of all these records have been fetched. */
  async prepare(topic: string, records: Iterable<Keyed>): Promise<void> {
    if (stateRecordDecoder(topic) !== undefined) return;
    const ids = new Set<number>();
    for (const { key, value, headers = [] } of records) {
      // The key of a call is one of its fields.
      const framed = value && framedValue(value, headers);
      for (const bytes of framed === value ? [key, value] : [framed]) {
        const id = bytes === null ? undefined : headerOf(bytes)?.id;
        if (id !== undefined && !this.#readers.has(id)) ids.add(id);
      }
    }
    await Promise.all([...ids].map((id) => this.#load(id)));
  }

  async #load(id: number): Promise<void> {
    try {
      this.#readers.set(id, await this.#serde.reader(id));
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'RESOURCE_NOT_FOUND') throw error;
      this.#readers.set(id, null);
      this.note(`schema id ${id} not found; printing its records undecoded`);
    }
  }

  readonly write: RecordWriter = (record, sink, place) => this.inner(this.decode(record, place), sink, place);

  decode(record: PrintedRecord, place: RecordPosition): PrintedRecord {
    const decodeState = stateRecordDecoder(place.topic);
    if (decodeState !== undefined && record.key !== null) {
      const { offset, timestamp, headers } = record;
      const value = Buffer.from(stringifyJson(decodeState({ key: record.key, value: record.value })));
      return { offset, timestamp, headers, key: null, value };
    }
    const read = (bytes: Uint8Array | null, stored = bytes): Uint8Array | null => {
      const reader = bytes === null ? undefined : this.#readers.get(headerOf(bytes)?.id ?? -1);
      if (bytes === null || reader === undefined || reader === null) return stored;
      try {
        return Buffer.from(stringifyJson(reader.decode(bytes)));
      } catch (error) {
        const reason = messageOf(error);
        const { topic, partition } = place;
        throw new CliError(
          `The record at ${topic}-${partition} offset ${record.offset} does not match its schema: ${reason}`,
        );
      }
    };
    // Copy the fields by name, because the records of a batch expose them through getters.
    const { offset, timestamp, headers, deliveryCount } = record;
    const fields = { offset, timestamp, headers, ...(deliveryCount === undefined ? {} : { deliveryCount }) };
    const { key, value } = record;
    const framed = value && framedValue(value, headers);
    return { ...fields, key: framed === value ? read(key) : key, value: read(framed, value) };
  }
}
