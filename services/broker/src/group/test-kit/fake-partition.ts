/**
 * An in-memory replicated partition of __consumer_offsets. The test controls its leader, its log and its high
 * watermark. A new leader starts with all committed records, and with as many uncommitted ones as the test leaves.
 */
import type { ReadRequest, ReadResult } from '@barnabas/log';
import { BarnabasError, forEachBatch, patchBatch, readBatchHeader } from '@barnabas/protocol';
import type { CoordinatorLog, CoordinatorLogListener } from '../../coordinator/coordinator-log.js';

export class FakePartition {
  readonly #batches: Buffer[] = [];
  #leader: FakeGroupLog | undefined;
  highWatermark = 0;
  /** Appends are committed at once. */
  commits = true;
  /** The error that appends fail with. */
  appendError: BarnabasError | undefined;
  /** Number of appends that succeed before `appendError` applies. */
  appendsLeft = 0;
  /** Errors for the next reads, in order. */
  readonly readErrors: Error[] = [];
  /** Reads wait for this. */
  readGate: Promise<void> | undefined;
  maxBatchBytes = 1024 * 1024;
  appends = 0;

  get logEndOffset(): number {
    const last = this.#batches.at(-1);
    return last === undefined ? 0 : readBatchHeader(last).lastOffset + 1;
  }

  get bytes(): number {
    return this.#batches.reduce((sum, { length }) => sum + length, 0);
  }

  /** Opens the log for a new leader, or for the same one again; an earlier leader must have been deposed. */
  lead(): FakeGroupLog {
    this.#leader = new FakeGroupLog(this);
    return this.#leader;
  }

  /** Leaves the partition without a leader; `lost`: records that are not committed are lost. */
  depose(options: { readonly lost?: boolean; readonly leader?: number; readonly leaderEpoch?: number } = {}): void {
    const { lost = false, leader = -1, leaderEpoch = -1 } = options;
    const before = this.#leader;
    this.#leader = undefined;
    before?.end(new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'another leads', { leader, leaderEpoch }));
    if (!lost) return;
    while (this.logEndOffset > this.highWatermark) this.#batches.pop();
  }

  commit(to = this.logEndOffset): void {
    if (to <= this.highWatermark) return;
    this.highWatermark = to;
    this.#leader?.advanced();
  }

  /** For FakeGroupLog. */
  append(batch: Buffer): BarnabasError | undefined {
    if (this.appendError !== undefined && this.appendsLeft-- <= 0) return this.appendError;
    const copy = Buffer.from(batch);
    if (copy.length > this.maxBatchBytes) throw new Error('a batch is larger than the log allows');
    patchBatch(copy, 0, { baseOffset: this.logEndOffset, partitionLeaderEpoch: 0 });
    this.#batches.push(copy);
    this.appends += 1;
    return undefined;
  }

  /** For FakeGroupLog. */
  async read({ offset, maxOffset, maxBytes }: ReadRequest): Promise<ReadResult> {
    await this.readGate;
    const error = this.readErrors.shift();
    if (error !== undefined) throw error;
    const batches: Buffer[] = [];
    let nextOffset = offset;
    let bytes = 0;
    for (const batch of this.#batches) {
      let end = 0;
      forEachBatch(batch, ({ lastOffset }) => (end = lastOffset + 1));
      if (end <= offset || end > maxOffset) continue;
      if (batches.length > 0 && bytes + batch.length > maxBytes) break;
      batches.push(batch);
      bytes += batch.length;
      nextOffset = end;
    }
    return { batches, nextOffset };
  }
}

class FakeGroupLog implements CoordinatorLog {
  #listener: CoordinatorLogListener | undefined;
  #isStopped = false;

  constructor(private readonly partition: FakePartition) {}

  readonly logStartOffset = 0;

  get logEndOffset(): number {
    return this.partition.logEndOffset;
  }

  get highWatermark(): number {
    return this.partition.highWatermark;
  }

  get maxBatchBytes(): number {
    return this.partition.maxBatchBytes;
  }

  append(batch: Buffer): BarnabasError | undefined {
    if (this.#isStopped) return new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'another leads');
    const rejection = this.partition.append(batch);
    if (rejection === undefined && this.partition.commits) this.partition.commit();
    return rejection;
  }

  /** The fake has no replicas, so the controller decides. */
  confirmWithReplicas(): boolean {
    return false;
  }

  read(request: ReadRequest): Promise<ReadResult> {
    return this.partition.read(request);
  }

  listen(listener: CoordinatorLogListener): () => void {
    this.#listener = listener;
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }

  advanced(): void {
    this.#listener?.onHighWatermark();
  }

  end(error: BarnabasError): void {
    this.#isStopped = true;
    this.#listener?.onUnavailable(error);
  }
}
