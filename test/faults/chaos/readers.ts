/**
 * The readers of a chaos run: several that run concurrently with the writers, and one that reads everything at the end.
 * A draining reader finishes once it reaches the end offsets that it is given.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Consumer, ConsumerBatch } from '@barnabas/client';
import type { Random } from '@barnabas/common';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { FINAL } from './history.js';
import type { Recorder } from './recorder.js';
import { decodeValue } from './values.js';

export interface ReaderOptions {
  readonly name: string;
  readonly recorder: Recorder;
  readonly bootstrap: readonly string[];
  readonly topic: string;
  /** Reads with read_committed isolation. */
  readonly isCommittedOnly?: boolean;
}

export interface Reader {
  run(): Promise<void>;
  /** `run` resolves when the reader reaches these end offsets, indexed by partition. */
  drain(ends: readonly number[]): void;
  /** Stops the reader immediately. */
  stop(): void;
}

const MOVE_AFTER_MS = { min: 4_000, max: 20_000 };
const MOVE_BACK_RECORDS = 2_000;
const PAUSE_AFTER_ERROR_MS = 200;

const isolationOf = ({ isCommittedOnly }: Pick<ReaderOptions, 'isCommittedOnly'>) =>
  isCommittedOnly === true ? 'read_committed' : 'read_uncommitted';
const allPartitions = (topic: string, partitions: number) =>
  Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));

/** The TypeScript client, connected directly to the leaders. Occasionally seeks to an earlier offset. */
export class DirectReader implements Reader {
  readonly #client: BarnabasClient;
  readonly #consumer: Consumer;
  readonly #next: number[];
  #ends: readonly number[] | undefined;
  #isStopped = false;
  #moveAtMs = 0;

  constructor(
    private readonly options: ReaderOptions,
    private readonly random: Random,
  ) {
    const { bootstrap, name } = options;
    this.#client = new BarnabasClient({ bootstrap, clientId: name, requestTimeoutMs: 10_000 });
    this.#consumer = this.#client.consumer({
      autoOffsetReset: 'none',
      fetchMaxWaitMs: 50,
      isolationLevel: isolationOf(options),
    });
    this.#next = new Array<number>(options.recorder.partitions).fill(0);
  }

  drain(ends: readonly number[]): void {
    this.#ends = ends;
    // No further record may arrive to trigger this check.
    if (this.#exists) this.stop();
  }

  stop(): void {
    this.#isStopped = true;
    void this.#consumer.close();
  }

  async run(): Promise<void> {
    await this.#move(() => 0);
    while (!this.#isStopped && !this.#exists) {
      try {
        if (await this.#readUntilMove()) await this.#move((partition) => this.#earlier(partition));
      } catch (thrown) {
        if (this.#isStopped) break;
        this.#onError(thrown);
        await sleep(PAUSE_AFTER_ERROR_MS);
      }
    }
    await this.#client.close();
  }

  get #exists(): boolean {
    return this.#ends?.every((end, partition) => (this.#next[partition] ?? 0) >= end) ?? false;
  }

  /** Limits the rewind, or readers in a long run would mostly reread old records. */
  #earlier(partition: number): number {
    const next = this.#next[partition] ?? 0;
    return next - this.random.below(Math.min(next, MOVE_BACK_RECORDS) + 1);
  }

  async #move(offset: (partition: number) => number): Promise<void> {
    const { topic, recorder, name } = this.options;
    const assignment = allPartitions(topic, recorder.partitions).map((item) => ({
      ...item,
      position: { offset: offset(item.partition) },
    }));
    await this.#consumer.assign(assignment);
    recorder.assign(name);
    for (const { partition, position } of assignment) this.#next[partition] = position.offset;
    const { min, max } = MOVE_AFTER_MS;
    this.#moveAtMs = performance.now() + min + this.random.below(max - min);
  }

  /** Returns true when it is time to seek. */
  async #readUntilMove(): Promise<boolean> {
    for await (const batch of this.#consumer.batches()) {
      this.#take(batch);
      if (this.#isStopped || this.#exists) return false;
      if (this.#ends === undefined && performance.now() > this.#moveAtMs) return true;
    }
    return false;
  }

  #take({ partition, records, nextOffset }: ConsumerBatch): void {
    const { recorder, name } = this.options;
    const values = records.map(({ value }) => decodeValue(value));
    recorder.poll({ process: name, partition, offsets: records.map(({ offset }) => offset), values });
    this.#next[partition] = nextOffset;
  }

  #onError(thrown: unknown): void {
    const { recorder, name } = this.options;
    const error = toBarnabasError(thrown);
    recorder.error(name, error);
    // A delivered record is committed, so every leader must have it.
    if (!error.retriable || error.action === 'retry-briefly')
      recorder.problem(`${name} was refused: ${error.errorName}: ${error.message}`);
  }
}

/** Any language with gRPC: one Consume stream per partition through a gateway, resumed when it breaks. */
export class ThinReader implements Reader {
  readonly #connector = createConnector();
  readonly #next: number[];
  #ends: readonly number[] | undefined;
  #isStopped = false;
  readonly #cancels = new Set<() => void>();

  constructor(private readonly options: ReaderOptions) {
    this.#next = new Array<number>(options.recorder.partitions).fill(0);
  }

  drain(ends: readonly number[]): void {
    this.#ends = ends;
    this.#next.forEach((_, partition) => this.#exists(partition) && this.#cancelAll());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelAll();
  }

  async run(): Promise<void> {
    await Promise.all(this.#next.map((_, partition) => this.#readPartition(partition)));
    this.#connector.close();
  }

  #cancelAll(): void {
    for (const cancel of [...this.#cancels]) cancel();
  }

  #exists(partition: number): boolean {
    const end = this.#ends?.[partition];
    return end !== undefined && (this.#next[partition] ?? 0) >= end;
  }

  async #readPartition(partition: number): Promise<void> {
    const { bootstrap, recorder, name } = this.options;
    for (let round = partition; !this.#isStopped && !this.#exists(partition); round++) {
      const error = await this.#consume(bootstrap[round % bootstrap.length] ?? '', partition);
      if (error === undefined || this.#isStopped) continue;
      recorder.error(name, error);
      if (!error.retriable || error.action === 'retry-briefly')
        recorder.problem(`${name} was refused: ${error.errorName}: ${error.message}`);
      await sleep(PAUSE_AFTER_ERROR_MS);
    }
  }

  #consume(address: string, partition: number): Promise<ReturnType<typeof toBarnabasError> | undefined> {
    const { topic, recorder, name, isCommittedOnly } = this.options;
    const offset = this.#next[partition] ?? 0;
    const request = v1.ConsumeRequest.create({
      topic,
      partitions: [partition],
      start: { position: { $case: 'offset', offset } },
      isolationLevel: v1.IsolationLevel[isCommittedOnly === true ? 'READ_COMMITTED' : 'READ_UNCOMMITTED'],
    });
    const stream = this.#connector.channel(address).client(v1.LogServiceDefinition).consume(request);
    return new Promise((resolve) => {
      const end = (error?: ReturnType<typeof toBarnabasError>) => {
        this.#cancels.delete(cancel);
        resolve(error);
      };
      const cancel = () => {
        stream.cancel();
        end();
      };
      this.#cancels.add(cancel);
      stream.handle({
        onMessage: ({ records }) => {
          const offsets = records.map((record) => record.offset);
          recorder.poll({ process: name, partition, offsets, values: records.map(({ value }) => decodeValue(value)) });
          // An empty response still shows that the partition is readable.
          this.#next[partition] = (offsets.at(-1) ?? (this.#next[partition] ?? 0) - 1) + 1;
          if (this.#exists(partition)) cancel();
        },
        onClose: (error) => end(error),
      });
    });
  }
}

/** The current end offsets of all partitions. */
export async function endOffsets(
  bootstrap: readonly string[],
  topic: string,
  partitions: number,
): Promise<readonly number[]> {
  const client = new BarnabasClient({ bootstrap, clientId: 'ends', requestTimeoutMs: 10_000 });
  try {
    const offsets = await client.consumer().endOffsets(allPartitions(topic, partitions));
    return offsets.map(({ offset }) => offset);
  } finally {
    await client.close();
  }
}

/** Reads every partition from its beginning up to these end offsets. */
export async function readEverything(options: Omit<ReaderOptions, 'name'>, ends: readonly number[]): Promise<void> {
  const { bootstrap, recorder, topic } = options;
  const client = new BarnabasClient({ bootstrap, clientId: FINAL, requestTimeoutMs: 10_000 });
  const isolationLevel = isolationOf(options);
  const consumer = client.consumer({ autoOffsetReset: 'none', fetchMaxWaitMs: 50, isolationLevel });
  try {
    const remainingPartitions = new Set(ends.flatMap((end, partition) => (end > 0 ? [partition] : [])));
    if (remainingPartitions.size === 0) return;
    await consumer.assign(
      allPartitions(topic, recorder.partitions).map((item) => ({ ...item, position: 'earliest' as const })),
    );
    for await (const { partition, records, nextOffset } of consumer.batches()) {
      const values = records.map(({ value }) => decodeValue(value));
      recorder.poll({ process: FINAL, partition, offsets: records.map(({ offset }) => offset), values });
      if (nextOffset >= (ends[partition] ?? 0)) remainingPartitions.delete(partition);
      if (remainingPartitions.size === 0) return;
    }
  } finally {
    await client.close();
  }
}
