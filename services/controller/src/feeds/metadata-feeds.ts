/**
 * ControllerService/FollowMetadata. Each follower receives the committed log from its offset, preceded by a snapshot if
 * the tail no longer contains that offset, and then each batch as it is committed.
 * Protocol: docs/protocols/metadata.md, section 3.
 *
 * A slow follower costs no memory beyond its position. Batches come from a shared tail and are sent only while the
 * follower's transport accepts more. A follower that falls behind the tail gets a snapshot of the newest image.
 * Batches and topics are encoded once, however many followers get them. Followers take turns, one message each.
 *
 * Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST (negative offset).
 */
import { toError } from '@barnabas/common';
import type { TimeSlicer } from '@barnabas/common';
import { SnapshotEncoder, lacksPosition } from '@barnabas/metadata';
import type { EncodedChunk, MetadataImage } from '@barnabas/metadata';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import type { ResponseStream } from '@barnabas/rpc';
import type { Batch } from '../core/index.js';
import { feedMessage } from './feed-message.js';
import { MetadataTail } from './metadata-tail.js';

export interface MetadataFeedsOptions {
  /** The committed image. */
  readonly image: () => MetadataImage;
  readonly quorum: () => QuorumView;
  /** Bytes of batches kept for followers. */
  readonly tailBytes?: number;
  readonly snapshotChunkBytes?: number;
  /** Without it, all followers are served in one turn. */
  readonly slicer?: TimeSlicer | undefined;
  /** Receives an error that is thrown in a later turn. */
  readonly onFault?: (fault: Error) => void;
}

/** The quorum as this controller knows it. */
export interface QuorumView {
  /** Node id of the active controller, or -1. */
  readonly leaderId: number;
  /** Computed on access. */
  readonly voters: readonly internal.QuorumVoter[];
}

interface Feed {
  readonly node: v1.NodeVersion;
  readonly stream: ResponseStream<internal.FollowMetadataResponse>;
  /** The next offset that the follower wants. */
  offset: number;
  /** The activation that wrote the follower's last record, until something has been sent to it. */
  activationId: string | undefined;
  /** The rest of the snapshot that is being sent, and the offset it ends at. */
  snapshot: { readonly chunks: Iterator<EncodedChunk, void>; readonly endOffset: number } | undefined;
  blocked: boolean;
  /** The leader and voters last sent to the follower. */
  sentLeader: number;
  sentVoters: string;
}

const TAIL_BYTES = 16 * 1024 * 1024;
const SNAPSHOT_CHUNK_BYTES = 256 * 1024;

/** Less than this is always sent at once. A message counts as at least MESSAGE_BYTES, for the cost of its write. */
const STEP_BYTES = 64 * 1024;
const MESSAGE_BYTES = 1024;

export class MetadataFeeds {
  readonly #feeds = new Set<Feed>();
  #isStopped = false;
  readonly #tail: MetadataTail;
  /** The feeds that may have something to send, in the order of their turns. */
  readonly #due = new Set<Feed>();
  #isSending = false;
  /** Since the last look at the slicer. */
  #sentBytes = 0;
  /** Exists only while snapshots are being sent, because it holds the encoded topics. */
  #encoder: SnapshotEncoder | undefined;
  /** The message of the batch that was sent last, which the next follower probably needs too. */
  #shared: { readonly encoded: Uint8Array; readonly message: internal.FollowMetadataResponse } | undefined;

  constructor(private readonly options: MetadataFeedsOptions) {
    this.#tail = new MetadataTail(options.tailBytes ?? TAIL_BYTES);
  }

  get size(): number {
    return this.#feeds.size;
  }

  get followers(): v1.NodeVersion[] {
    return [...this.#feeds].map(({ node }) => node);
  }

  add(request: internal.FollowMetadataRequest, stream: ResponseStream<internal.FollowMetadataResponse>): void {
    if (this.#isStopped) throw stoppingError();
    this.#check(request);
    const feed: Feed = {
      node: request.node ?? earlierRelease(request.nodeId),
      stream,
      offset: request.fromOffset,
      activationId: request.activationId,
      snapshot: undefined,
      blocked: false,
      sentLeader: -1,
      sentVoters: '',
    };
    stream.handle({
      onMessage() {},
      onDrain: () => {
        feed.blocked = false;
        this.#pump([feed]);
      },
      onClose: () => {
        this.#feeds.delete(feed);
        this.#due.delete(feed);
        this.#endSnapshot(feed);
      },
    });
    this.#feeds.add(feed);
    // A new follower needs only the current state, not its history.
    if (feed.offset === 0 && this.options.image().offset > 0) this.#beginSnapshot(feed);
    this.#sendQuorum(feed);
    this.#pump([feed]);
  }

  /** Publishes a committed batch. `bytes` is its size. */
  append(batch: Batch, bytes: number, encoded: Uint8Array = internal.MetadataRecordBatch.encode(batch).finish()): void {
    const { baseOffset, endOffset } = batch;
    // The argument may be a view that would keep a larger buffer alive.
    this.#tail.append({ baseOffset, endOffset, bytes, encoded: Buffer.from(encoded) });
    this.#pump(this.#feeds);
  }

  /** Called after a snapshot has replaced the image. */
  restart(): void {
    this.#tail.restart(this.options.image().offset);
    this.#pump(this.#feeds);
  }

  /** Sends the current leader and voters to each follower that has not seen them. */
  announceQuorum(): void {
    const { leaderId } = this.options.quorum();
    const names = this.#voterNames();
    for (const feed of this.#feeds) {
      const hasChanged = feed.sentLeader !== leaderId || feed.sentVoters !== names;
      // A blocked follower is updated by the next announcement.
      if (hasChanged && !feed.blocked) this.#sendQuorum(feed);
    }
  }

  /** Ends all streams cleanly and rejects new ones, so that followers move to another controller. */
  stop(): void {
    this.#isStopped = true;
    this.endAll();
  }

  /** Ends the current streams cleanly. Their followers move to the next controller. */
  endAll(): void {
    for (const { stream } of this.#feeds) stream.end();
    this.#feeds.clear();
    this.#due.clear();
    this.#encoder = undefined;
  }

  #check({ clusterId, fromOffset }: internal.FollowMetadataRequest): void {
    const image = this.options.image();
    if (!Number.isSafeInteger(fromOffset) || fromOffset < 0) {
      throw new BarnabasError('INVALID_REQUEST', `from_offset must not be negative: ${fromOffset}`);
    }
    if (clusterId !== '' && image.clusterId !== '' && clusterId !== image.clusterId) {
      throw new BarnabasError(
        'INCONSISTENT_CLUSTER_ID',
        `The follower belongs to cluster ${clusterId}, but this is cluster ${image.clusterId}. Check controller.quorum.voters.`,
      );
    }
  }

  #pump(feeds: Iterable<Feed>): void {
    for (const feed of feeds) if (this.#feeds.has(feed)) this.#due.add(feed);
    if (!this.#isSending) this.#sendDue();
  }

  #sendDue(): void {
    let pause: Promise<void> | undefined;
    this.#isSending = true;
    this.#sentBytes = 0;
    try {
      for (const feed of this.#due) {
        this.#due.delete(feed);
        if (feed.blocked || !this.#advance(feed)) continue;
        if (this.#feeds.has(feed)) this.#due.add(feed);
        if (this.#sentBytes < STEP_BYTES) continue;
        this.#sentBytes = 0;
        pause = this.options.slicer?.pause();
        if (pause !== undefined) break;
      }
    } finally {
      this.#isSending = pause !== undefined;
    }
    pause?.then(() => this.#sendDue()).catch((error: unknown) => this.options.onFault?.(toError(error)));
  }

  /** Takes the feed's next step. Returns false if it has none. */
  #advance(feed: Feed): boolean {
    if (feed.snapshot !== undefined) this.#sendChunk(feed, feed.snapshot);
    else if (feed.offset < this.#tail.startOffset) this.#beginSnapshot(feed);
    // A follower may be ahead of a lagging controller. It waits for the controller to catch up.
    else if (feed.offset >= this.#tail.endOffset) return false;
    // The records of this log do not continue an image from another branch.
    else if (lacksPosition(this.options.image(), feed.activationId, feed.offset)) this.#beginSnapshot(feed);
    else this.#sendBatch(feed);
    return true;
  }

  #beginSnapshot(feed: Feed): void {
    const image = this.options.image();
    this.#encoder ??= new SnapshotEncoder(this.options.snapshotChunkBytes ?? SNAPSHOT_CHUNK_BYTES);
    feed.snapshot = { chunks: this.#encoder.chunksOf(image), endOffset: image.offset };
  }

  #endSnapshot(feed: Feed): void {
    if (feed.snapshot === undefined) return;
    feed.snapshot = undefined;
    if ([...this.#feeds].every(({ snapshot }) => snapshot === undefined)) this.#encoder = undefined;
  }

  #sendChunk(feed: Feed, { chunks, endOffset }: NonNullable<Feed['snapshot']>): void {
    const { value: chunk } = chunks.next();
    if (chunk?.isLast !== false) {
      this.#endSnapshot(feed);
      feed.offset = endOffset;
    }
    if (chunk === undefined) return;
    feed.activationId = undefined;
    for (const { length } of chunk.pieces) this.#sentBytes += length;
    this.#send(feed, feedMessage(this.#header(), 'snapshot', chunk.pieces));
  }

  #sendBatch(feed: Feed): void {
    const { encoded, endOffset } = this.#tail.at(feed.offset);
    const header = this.#header();
    if (this.#shared?.encoded !== encoded || this.#shared.message.leaderId !== header.leaderId)
      this.#shared = { encoded, message: feedMessage(header, 'records', [encoded]) };
    feed.offset = endOffset;
    feed.activationId = undefined;
    this.#sentBytes += encoded.length;
    this.#send(feed, this.#shared.message);
  }

  #sendQuorum(feed: Feed): void {
    feed.sentVoters = this.#voterNames();
    this.#send(feed, { ...this.#header(), voters: [...this.options.quorum().voters], part: undefined });
  }

  #header(): Pick<internal.FollowMetadataResponse, 'clusterId' | 'leaderId'> {
    return { clusterId: this.options.image().clusterId, leaderId: this.options.quorum().leaderId };
  }

  #send(feed: Feed, message: internal.FollowMetadataResponse): void {
    feed.sentLeader = message.leaderId;
    this.#sentBytes += MESSAGE_BYTES;
    feed.blocked = !feed.stream.write(message);
  }

  /** Returns the voters' ids and addresses, the only voter state that followers need. */
  #voterNames(): string {
    const { voters } = this.options.quorum();
    return voters.map(({ id, host, port }) => `${id}@${host}:${port}`).join();
  }
}

/** A follower that does not report its version. */
function earlierRelease(id: number): v1.NodeVersion {
  return { role: id < 0 ? v1.NodeRole.GATEWAY : v1.NodeRole.BROKER, id, address: '', version: '' };
}

function stoppingError(): BarnabasError {
  return new BarnabasError('NOT_CONTROLLER', 'This controller is shutting down. Follow another controller.');
}
