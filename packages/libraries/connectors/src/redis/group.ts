/**
 * Reads from a Redis consumer group so that each entry reaches the topic exactly once. The server delivers an entry to
 * one consumer and keeps it in that consumer's pending list until it is acknowledged, which happens after its record is
 * committed.
 *
 * Each run of a task is a separate consumer and claims the pending lists of earlier runs. The source offset holds the
 * consumer's name and the last id that it wrote. Ids increase within a run, so for the run named in the stored offset,
 * entries up to that id are already in the topic and are only acknowledged. No entry pending for another run is in the
 * topic: the run that stored the offset emptied those lists at startup, and anything that a fenced run read afterwards
 * was never committed.
 */
import type { SourcePosition } from '@barnabas/connect';
import type { RedisConnection } from './connection.js';
import { entriesOf, isAfter } from './entries.js';
import type { Entry } from './entries.js';
import { RedisError } from './resp.js';
import type { Command, Reply } from './resp.js';

const PAGE = '1000';
/** A run with no pending entries is considered dead after being idle for this long. */
const FORGOTTEN_MS = 3_600_000;

interface Consumer {
  readonly name: string;
  readonly pending: number;
  readonly idle: number;
}

export interface GroupOptions {
  readonly group: string;
  /** The same for all runs. */
  readonly connector: string;
  /** Unique to this run. */
  readonly run: string;
}

export class GroupReader {
  readonly consumer: string;
  readonly #group: string;
  readonly #prefix: string;
  /** Streams with entries claimed from earlier runs, and the last such entry read. */
  readonly #taken = new Map<string, string>();
  /** Entries to acknowledge, by stream. */
  readonly #done = new Map<string, string[]>();

  constructor(
    private readonly connection: RedisConnection,
    { group, connector, run }: GroupOptions,
  ) {
    this.#group = group;
    this.#prefix = `${connector}.`;
    this.consumer = `${this.#prefix}${run}`;
  }

  /** Creates the group if it is missing, and claims the pending entries of earlier runs. */
  async join(stream: string, first: string, stored: SourcePosition | undefined): Promise<void> {
    // A deleted group is recreated at the stored offset, so that nothing is written twice.
    const start = stored === undefined ? first : String(stored.offset);
    const [created] = await this.connection.send([['XGROUP', 'CREATE', stream, this.#group, start, 'MKSTREAM']]);
    if (created instanceof RedisError && !created.message.startsWith('BUSYGROUP')) throw created;
    const consumers = consumersOf(await this.connection.one('XINFO', 'CONSUMERS', stream, this.#group));
    for (const { name, pending, idle } of consumers) {
      if (!name.startsWith(this.#prefix) || name === this.consumer) continue;
      if (pending > 0)
        await this.#takeOver(stream, name, name === stored?.consumer ? String(stored.offset) : undefined);
      else if (idle > FORGOTTEN_MS) await this.connection.one('XGROUP', 'DELCONSUMER', stream, this.#group, name);
    }
    this.#taken.set(stream, '0-0');
  }

  /** Returns the next entries by stream, or none if `blockMs` elapses. */
  async read(streams: readonly string[], count: string, blockMs: number): Promise<Map<string, Entry[]>> {
    const group = ['XREADGROUP', 'GROUP', this.#group, this.consumer, 'COUNT', count];
    for (const [stream, last] of this.#taken) {
      const entries = entriesOf(await this.connection.one(...group, 'STREAMS', stream, last));
      const next = entries.get(stream)?.at(-1)?.id;
      if (next === undefined) this.#taken.delete(stream);
      else {
        this.#taken.set(stream, next);
        return entries;
      }
    }
    const newEntries = streams.map(() => '>');
    return entriesOf(
      await this.connection.one(...group, 'BLOCK', String(blockMs), 'STREAMS', ...streams, ...newEntries),
    );
  }

  done(stream: string, id: string): void {
    const ids = this.#done.get(stream);
    if (ids === undefined) this.#done.set(stream, [id]);
    else ids.push(id);
  }

  async acknowledge(): Promise<void> {
    const commands = [...this.#done].map(([stream, ids]): Command => ['XACK', stream, this.#group, ...ids]);
    this.#done.clear();
    await this.connection.all(commands);
  }

  /** Both commands remove entries from the pending list, so each page is read from the start. */
  async #takeOver(stream: string, from: string, written: string | undefined): Promise<void> {
    for (;;) {
      const reply = await this.connection.one('XPENDING', stream, this.#group, '-', '+', PAGE, from);
      const ids = (reply as readonly (readonly [Buffer])[]).map(([id]) => id.toString());
      if (ids.length === 0) return;
      const old = ids.filter((id) => written !== undefined && !isAfter(id, written));
      const open = ids.slice(old.length);
      await this.connection.all([
        ...(old.length > 0 ? [['XACK', stream, this.#group, ...old]] : []),
        ...(open.length > 0 ? [['XCLAIM', stream, this.#group, this.consumer, '0', ...open, 'JUSTID']] : []),
      ]);
    }
  }
}

/** Each consumer is a flat list of alternating names and values. */
function consumersOf(reply: Reply): Consumer[] {
  return (reply as readonly (readonly Reply[])[]).map((fields) => {
    const fieldValue = (name: string): Reply => fields[fields.findIndex((field) => String(field) === name) + 1] ?? null;
    return {
      name: String(fieldValue('name')),
      pending: Number(fieldValue('pending')),
      idle: Number(fieldValue('idle')),
    };
  });
}
