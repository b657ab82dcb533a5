/**
 * Sends the leader's snapshot to followers that need it, with a window of chunks in flight, while appends and
 * compaction continue. Lost chunks are resent. A transfer is abandoned if the follower is silent for an election
 * timeout. The core then probes the follower's log with an append, and starts another transfer if a snapshot is still
 * needed.
 *
 * Invariant: for each follower, memory holds at most one window of chunks plus one chunk of read-ahead.
 */
import type { Timer, Timers } from '@barnabas/common';
import type { InstallSnapshot, NodeId } from '../core/index.js';
import type { SnapshotChunk, SnapshotChunkResponse } from '../peer-message.js';
import type { RaftStorage } from '../storage/raft-storage.js';

interface OutgoingTransfer {
  readonly install: InstallSnapshot;
  readonly pieces: AsyncIterator<readonly Buffer[]>;
  /** Unacknowledged chunks, in order. */
  unacknowledged: SnapshotChunk[];
  /** The sequence number of the next chunk to read. */
  next: number;
  /** The follower has all chunks before this one, possibly from an abandoned transfer. */
  acknowledged: number;
  /** One chunk of read-ahead, to detect the last chunk. */
  readAhead: readonly Buffer[] | undefined;
  /** Whether the last chunk has been sent. */
  isLastSent: boolean;
  isReading: boolean;
  /** The last chunk that was resent because of a gap in the acknowledgements. */
  repeated: number;
  silence: Timer | undefined;
  repeat: Timer | undefined;
}

export interface SnapshotSenderPorts {
  readonly storage: RaftStorage;
  readonly timers: Timers;
  readonly silenceMs: number;
  readonly windowChunks: number;
  readonly send: (chunk: SnapshotChunk) => void;
  /** The index of the snapshot that the core waits for a follower to install. */
  readonly awaitedBy: (follower: NodeId) => number | undefined;
  readonly onEnd: (follower: NodeId) => void;
  readonly onFault: (error: unknown) => void;
}

/** The number of times that the oldest chunk is resent within the silence timeout. */
const MAX_RESENDS = 4;

export class SnapshotSender {
  readonly #sending = new Map<NodeId, OutgoingTransfer>();

  constructor(readonly ports: SnapshotSenderPorts) {}

  begin(install: InstallSnapshot): void {
    this.#end(install.to);
    const stored = this.ports.storage.readSnapshot();
    if (stored.index !== install.snapshot.index) {
      // A newer snapshot has taken effect since the core's decision. The core will retry.
      this.ports.onEnd(install.to);
      return;
    }
    const sending: OutgoingTransfer = {
      install,
      pieces: stored.records[Symbol.asyncIterator](),
      unacknowledged: [],
      next: 0,
      acknowledged: 0,
      readAhead: undefined,
      isLastSent: false,
      isReading: false,
      repeated: -1,
      silence: undefined,
      repeat: undefined,
    };
    this.#sending.set(install.to, sending);
    this.#onProgress(sending);
    this.#fill(sending).catch(this.ports.onFault);
  }

  onResponse(response: SnapshotChunkResponse): void {
    const sending = this.#sending.get(response.from);
    if (sending === undefined || !isResponseTo(response, sending.install)) return;
    const { nextSequence } = response;
    const first = sending.acknowledged;
    if (this.ports.awaitedBy(response.from) !== response.snapshot.index) {
      this.#end(response.from);
    } else if (nextSequence > first) {
      sending.acknowledged = nextSequence;
      sending.unacknowledged = sending.unacknowledged.filter(({ sequence }) => sequence >= nextSequence);
      this.#onProgress(sending);
      this.#fill(sending).catch(this.ports.onFault);
    } else if (nextSequence === 0 && first > 0) {
      // The follower lost chunks that it had acknowledged: it restarted, or is receiving another snapshot.
      this.#abort(response.from);
    } else if (nextSequence === first && sending.repeated < first) {
      // The follower received a later chunk but not this one.
      sending.repeated = first;
      this.#resend(sending);
    }
  }

  stop(): void {
    for (const follower of [...this.#sending.keys()]) this.#end(follower);
  }

  /** Reads and sends until the window is full. One at a time for each follower. */
  async #fill(sending: OutgoingTransfer): Promise<void> {
    if (sending.isReading) return;
    sending.isReading = true;
    while (!sending.isLastSent && sending.unacknowledged.length < this.ports.windowChunks) {
      const records = sending.readAhead ?? (await this.#read(sending)) ?? [];
      sending.readAhead = await this.#read(sending);
      if (this.#sending.get(sending.install.to) !== sending) return;
      sending.isLastSent = sending.readAhead === undefined;
      const { from, fromDirectory, to, toDirectory, term, snapshot, configuration } = sending.install;
      const envelope = { from, fromDirectory, to, toDirectory, term };
      const nextChunk = { snapshot, configuration, sequence: sending.next++, last: sending.isLastSent, records };
      const chunk: SnapshotChunk = { type: 'snapshotChunk', ...envelope, ...nextChunk };
      if (chunk.sequence < sending.acknowledged) continue;
      sending.unacknowledged.push(chunk);
      this.ports.send(chunk);
    }
    sending.isReading = false;
    if (sending.isLastSent && sending.unacknowledged.length === 0) this.#abort(sending.install.to);
  }

  async #read(sending: OutgoingTransfer): Promise<readonly Buffer[] | undefined> {
    const result = await sending.pieces.next();
    return result.done === true ? undefined : result.value;
  }

  /** Resets the silence timer after the follower has made progress. */
  #onProgress(sending: OutgoingTransfer): void {
    const { timers, silenceMs } = this.ports;
    sending.silence?.cancel();
    sending.silence = timers.after(silenceMs, () => this.#abort(sending.install.to));
    this.#scheduleResend(sending);
  }

  #scheduleResend(sending: OutgoingTransfer): void {
    const { timers, silenceMs } = this.ports;
    sending.repeat?.cancel();
    sending.repeat = timers.after(Math.ceil(silenceMs / MAX_RESENDS), () => this.#resend(sending));
  }

  #resend(sending: OutgoingTransfer): void {
    const first = sending.unacknowledged[0];
    if (first !== undefined) this.ports.send(first);
    this.#scheduleResend(sending);
  }

  #abort(follower: NodeId): void {
    this.#end(follower);
    this.ports.onEnd(follower);
  }

  #end(follower: NodeId): void {
    const sending = this.#sending.get(follower);
    if (sending === undefined) return;
    this.#sending.delete(follower);
    sending.silence?.cancel();
    sending.repeat?.cancel();
    sending.pieces.return?.(undefined).catch(this.ports.onFault);
  }
}

function isResponseTo(response: SnapshotChunkResponse, install: InstallSnapshot): boolean {
  return (
    response.fromDirectory === install.toDirectory &&
    response.term === install.term &&
    response.snapshot.index === install.snapshot.index
  );
}
