/**
 * Drives one Subscribe stream: connects a client, a group membership and a fetch session, and executes the effects of
 * the subscription's state machine.
 *
 * Owns the lifetime of the stream, the membership and the fetches. Does not own the decisions to push, commit and
 * release (core/), heartbeats (Membership), or leader tracking (FetchSession).
 *
 * Backpressure: nothing is pushed while the transport is full. The client's requests are still read, because it may
 * process what it has for a long time and acknowledge meanwhile. Reading pauses only for a client that keeps requesting
 * responses without reading them. Data fetched but not pushed is bounded by the session's window regardless of the
 * credit, and credit is returned to the leaders only for pushed data.
 *
 * Invariants:
 *   SSE1  a broken stream or a node shutdown is not reported to the coordinator: the member's session continues
 *   SSE2  no activity of a stream continues after it has ended
 *   SSE3  only the client keeps its member alive: a heartbeat is sent only right after the client's host has been heard
 *         from. If the network silently drops all packets, the session timeout therefore runs from the last contact,
 *         not from when the connection is declared dead, which may be half a minute later
 */
import { Membership } from '@barnabas/client/internals';
import type { FetchedOffset } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { InvariantError, TurnBuffer } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import { LOCAL_PEER, peerHost } from '@barnabas/rpc';
import type { CallContext, FaultListener, MessageStream, ServerEnvironment } from '@barnabas/rpc';
import type { FanOut } from '../fan-out/fan-out.js';
import { StreamFetches } from '../fan-out/stream-fetches.js';
import type { StreamFetch } from '../fan-out/stream-fetches.js';
import { partitionMessage } from './core/messages.js';
import { outageOf } from './routing/outage.js';
import type { ReadBuffers } from './routing/read-buffers.js';
import { Subscription } from './core/index.js';
import type { Assigned, Effect, Located, Push } from './core/index.js';
import { FetchedBatches, encodeHeader } from './fetched-batches.js';
import type { SubscribeMetrics } from './metrics.js';
import { lookUp } from './offset-lookup.js';
import type { OffsetLookupEntry } from './offset-lookup.js';
import { checkStart, checkSubscription } from './start-validation.js';
import type { CheckedStart } from './start-validation.js';
import { bundled } from './wire.js';
import type { EncodedResponse, SubscribeOutput } from './wire.js';
import { decompressUnlessClosed } from '@barnabas/protocol/large-batches';

export interface SubscribeParts {
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly metrics: SubscribeMetrics;
  /** The limit on bytes fetched but not pushed, per stream. */
  readonly bufferBytes: number;
  /** Divides that memory among the streams. If absent, each stream gets `bufferBytes`. */
  readonly buffers?: ReadBuffers;
  /** This node's rack. Records pass through the node, so it takes precedence over the client's. */
  readonly rack?: string | undefined;
  /** If absent, streams share no fetches. */
  readonly fanOut?: FanOut;
  /** The maximum size of a message from a leader. A message always holds at least one batch. */
  readonly maxMessageBytes: number;
  readonly onFault: FaultListener;
}

/** Kafka's default of max.partition.fetch.bytes. */
const PARTITION_BYTES = 1024 * 1024;
/** The timeout for notifying the coordinator that a member is leaving. */
const LEAVE_MS = 5_000;
/**
 * Node's HTTP/2 half-closes a stream before it resets it. The transport uses a ping to distinguish that from a clean
 * close, but a proxy responds to pings itself. Two timers are used, so that a stalled process reads its pending input
 * between them.
 */
const RESET_MAY_FOLLOW_MS = 50;
const TICKS_UNTIL_LEAVING = 2;
/** How many messages other than records may queue on a full transport before reading from the client pauses. */
const MAX_UNREAD = 1_000;
/** A client that was heard from within this time is considered alive. */
const FRESH_MS = 1_000;
/** A commit without a response after this long is retried, or reported to the client as failed. */
const COMMIT_MS = 30_000;
const TOPIC_LOOKUP_MS = 1_000;

type Stream = MessageStream<v1.SubscribeRequest, SubscribeOutput>;

/** The state that exists once the client has sent its start message. */
interface Running {
  readonly start: CheckedStart;
  readonly subscription: Subscription;
  readonly membership: Membership;
  readonly fetches: StreamFetches;
}

export class SubscribeSession {
  readonly #stream: Stream;
  readonly #context: Pick<CallContext, 'peer' | 'method' | 'memory'> & Partial<Pick<CallContext, 'caller'>>;
  readonly #parts: SubscribeParts;
  readonly #onOver: () => void;
  readonly #fetching = new Map<number, StreamFetch>();
  /** Subscribed topics that were unknown at the last check: each is reported once. */
  #missing: ReadonlySet<string> = new Set();
  #running: Running | undefined;
  /** Records for the next message, if the client accepts several partitions in one. */
  #outgoing: TurnBuffer<EncodedResponse> | undefined;
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #isBlocked = false;
  /** The number of messages written since the transport became full. */
  #unread = 0;
  #isPaused = false;
  #isPumping = false;
  #isEnded = false;
  #lastMessageMs: number;
  /** The buffer size for this stream's fetches. */
  #bufferBytes = 0;
  #stopWatching: () => void = () => {};

  constructor(
    stream: Stream,
    context: Pick<CallContext, 'peer' | 'method' | 'memory'> & Partial<Pick<CallContext, 'caller'>>,
    parts: SubscribeParts,
    onOver: () => void,
  ) {
    this.#stream = stream;
    this.#context = context;
    this.#parts = parts;
    this.#onOver = onOver;
    this.#lastMessageMs = this.#now();
    stream.handle({
      onMessage: (message) => {
        this.#lastMessageMs = this.#now();
        this.#input(() => this.#receive(message));
      },
      onEnd: () => this.#input(() => this.#clientClosed()),
      onDrain: () =>
        this.#input(() => {
          this.#isBlocked = false;
          this.#unread = 0;
        }),
      onClose: () => this.#close(),
    });
  }

  get unacknowledgedRecords(): number {
    return this.#running?.subscription.unacknowledgedRecords ?? 0;
  }

  /** Called on node shutdown. The client resumes on another node. */
  stop(error: BarnabasError): void {
    this.#fail(error);
  }

  #receive(message: v1.SubscribeRequest): void {
    const { request } = message;
    if (this.#running === undefined) {
      if (request?.$case !== 'start') {
        throw new BarnabasError('INVALID_REQUEST', 'The first message of a Subscribe stream must be start');
      }
      const { view, environment } = this.#parts.router;
      if (request.start.acceptsMore === true) {
        this.#outgoing = new TurnBuffer(environment.timers, (responses) => this.#writeEncoded(bundled(responses)));
      }
      this.#begin(checkStart(request.start, (topic) => view.topic(topic)?.topicId ?? ''));
      return;
    }
    if (request?.$case === 'change') checkSubscription(request.change.topics, request.change.pattern);
    this.#running.subscription.request(message, this.#now());
  }

  #begin(start: CheckedStart): void {
    const { router, buffers, maxMessageBytes } = this.#parts;
    this.#bufferBytes = buffers?.take() ?? this.#parts.bufferBytes;
    const { isolationLevel, rackId } = start;
    const subscription = new Subscription(start.settings, this.#now());
    const fetches = new StreamFetches(router, this.#parts.fanOut, {
      windowBytes: this.#bufferBytes,
      maxBytes: Math.min(PARTITION_BYTES, maxMessageBytes),
      minBytes: 0,
      maxWaitMs: 0,
      isolationLevel,
      rack: this.#parts.rack ?? rackId,
      filter: start.filter,
      onBehalfOf: this.#context.caller,
      memory: this.#context.memory,
    });
    const clientHost = peerHost(this.#context.peer);
    const canPing = this.#stream.ping !== undefined;
    const options = { ...start.membership, clientHost, ...(canPing && { isThere: () => this.#waitUntilResponsive() }) };
    const membership = new Membership(router, options, {
      onJoined: (identity) => this.#input(() => subscription.joined(identity, start.filter !== undefined)),
      onHeard: () => this.#input(() => this.#reportMissingTopics(subscription, membership)),
      onEpoch: ({ memberEpoch }) => this.#input(() => subscription.epochMoved(memberEpoch)),
      onAssigned: (_partitions, committed) =>
        this.#input(() => {
          subscription.assigned(committed.map(toAssigned), membership.identity.memberEpoch);
          this.#reportOutages(subscription);
        }),
      onRevoked: (partitions, graceMs) => this.#input(() => subscription.revoked(partitions, graceMs, this.#now())),
      onLost: (_partitions, error) => this.#input(() => subscription.lost(error, this.#now())),
      onWaiting: (error) => this.#input(() => subscription.waiting(error)),
      onRefused: (error) => this.#input(() => subscription.changeRejected(error)),
      onFatal: (error) => this.#fail(error),
    });
    this.#running = { start, subscription, membership, fetches };
    this.#stopWatching = router.view.onChange(() => this.#input(() => this.#reportOutages(subscription)));
    membership.start();
  }

  #reportOutages(subscription: Subscription): void {
    const { view } = this.#parts.router;
    subscription.reportOutages(({ topic, partition }) => outageOf(view, topic, partition));
  }

  /** Only topics that the coordinator has accepted, so that the client is known to be authorized for them. */
  #reportMissingTopics(subscription: Subscription, membership: Membership): void {
    const { view } = this.#parts.router;
    const unknown = membership.acceptedTopics.filter((topic) => view.topic(topic) === undefined);
    for (const topic of unknown) {
      if (this.#missing.has(topic)) continue;
      view.ensureTopic(topic, { timeoutMs: TOPIC_LOOKUP_MS, allowAutoTopicCreation: false }).catch((error: unknown) => {
        if (toBarnabasError(error).errorName !== 'UNKNOWN_TOPIC_OR_PARTITION') return;
        this.#input(() => subscription.topicMissing(topic));
      });
    }
    this.#missing = new Set(unknown);
  }

  /** Resolves immediately if the client was just heard from. */
  async #waitUntilResponsive(): Promise<void> {
    if (this.#now() - this.#lastMessageMs < FRESH_MS) return;
    await this.#stream.ping?.();
    this.#lastMessageMs = this.#now();
  }

  #clientClosed(): void {
    if (this.#running === undefined) this.#end(undefined);
    else this.#running.subscription.clientClosed(this.#now());
  }

  /** Applies an input, then executes the resulting effects. */
  #input(action: () => void): void {
    if (this.#isEnded) return;
    try {
      action();
      this.#pump();
    } catch (error) {
      this.#onError(error);
    }
  }

  #pump(): void {
    const running = this.#running;
    if (running === undefined || this.#isPumping || this.#isEnded) return;
    // Executing an effect can cause further inputs in the same turn.
    this.#isPumping = true;
    try {
      this.#flow(running);
    } finally {
      this.#isPumping = false;
    }
    if (this.#isEnded) return;
    this.#pauseOrResume(running);
    this.#arm(running);
  }

  #flow(running: Running): void {
    const { subscription } = running;
    while (!this.#isEnded) {
      const effects = subscription.takeEffects();
      const lookups: OffsetLookupEntry[] = [];
      for (const effect of effects) this.#perform(running, effect, lookups);
      if (lookups.length > 0) this.#lookUp(running, lookups);
      const push = this.#isBlocked ? undefined : subscription.nextPush(this.#now());
      if (push !== undefined) this.#push(push);
      else if (!subscription.hasEffects) return;
    }
  }

  #perform(running: Running, effect: Effect, lookups: OffsetLookupEntry[]): void {
    const { subscription, membership } = running;
    switch (effect.kind) {
      case 'send':
        this.#outgoing?.flush();
        this.#write({ response: effect.message });
        return;
      case 'fetch':
        this.#fetch(running, effect);
        return;
      case 'stop-fetch':
        this.#fetching.get(effect.generation)?.close();
        this.#fetching.delete(effect.generation);
        return;
      case 'drop':
        (effect.records as FetchedBatches).release();
        return;
      case 'locate':
        lookups.push({ ...partitionMessage(effect.partition), generation: effect.generation, end: effect.end });
        return;
      case 'commit':
        this.#commit(subscription, membership, effect);
        return;
      case 'release':
        membership.released(effect.partitions);
        return;
      case 'change':
        membership.subscribe(effect.topics, effect.pattern);
        return;
      case 'rebalance':
        membership.enforceRebalance();
        return;
      case 'leave':
        if (effect.error === undefined) this.#leaveSoon(membership);
        else this.#leave(membership, effect.error);
    }
  }

  #fetch({ subscription, start, fetches }: Running, effect: Effect & { readonly kind: 'fetch' }): void {
    const { partition, generation, offset, leaderEpoch } = effect;
    const encodedHeader = encodeHeader(partition);
    const decompression = {
      decompress: decompressUnlessClosed(this.#parts.router.environment.timers, () => this.#isEnded),
      onReady: () => this.#input(() => subscription.decompressed()),
    };
    let from = offset;
    const isCommitted = start.isolationLevel === v1.IsolationLevel.READ_COMMITTED;
    const fetch = fetches.subscribe(
      { ...named(partition), topicId: partition.topicId || undefined },
      { offset, lastEpoch: leaderEpoch },
      {
        onData: (data, work) => {
          if (data.batches.length === 0) {
            data.release();
            return;
          }
          const endOffset = isCommitted ? data.lastStableOffset : data.highWatermark;
          const records = new FetchedBatches(
            encodedHeader,
            data,
            from,
            endOffset,
            start.maxRecordBytes,
            this.#context.memory,
            work,
            decompression,
          );
          from = data.nextOffset;
          this.#input(() => subscription.fetched(generation, records));
        },
        onError: (error) => {
          this.#fetching.delete(generation);
          this.#input(() => subscription.fetchEnded(generation, error, this.#now()));
        },
      },
    );
    this.#fetching.set(generation, fetch);
  }

  #lookUp({ subscription, start }: Running, entries: readonly OffsetLookupEntry[]): void {
    const ports = {
      isWanted: (generation: number) => !this.#isEnded && subscription.isCurrent(generation),
      onFound: (found: readonly Located[]) => this.#input(() => subscription.located(found, this.#now())),
    };
    lookUp(this.#parts.router, entries, start.isolationLevel, ports).catch((error: unknown) => this.#onError(error));
  }

  #commit(subscription: Subscription, membership: Membership, effect: Effect & { readonly kind: 'commit' }): void {
    const { commitId, offsets } = effect;
    membership.commit(offsets, { timeoutMs: COMMIT_MS }).then(
      (outcomes) => {
        const errors = outcomes.map(({ error }) => error);
        this.#input(() => subscription.committed(commitId, errors, this.#now()));
      },
      (error: unknown) =>
        this.#input(() => {
          if (error instanceof InvariantError) throw error;
          subscription.committed(commitId, toBarnabasError(error), this.#now());
        }),
    );
  }

  #push({ partition, chunk }: Push): void {
    const { records, bytes, payload } = chunk;
    this.#parts.metrics.pushed(partition.topic, records, bytes);
    const encoded = payload as EncodedResponse;
    if (this.#outgoing === undefined) this.#writeEncoded(encoded);
    else this.#outgoing.add(encoded, encoded.bytes.length);
  }

  #writeEncoded(encoded: EncodedResponse): void {
    this.#write(this.#context.peer === LOCAL_PEER ? encoded.decode() : encoded);
  }

  #write(message: SubscribeOutput): void {
    if (this.#isBlocked) this.#unread += 1;
    if (!this.#stream.write(message)) this.#isBlocked = true;
  }

  #pauseOrResume({ subscription }: Running): void {
    const isPaused = this.#unread >= MAX_UNREAD || subscription.isBusy;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#stream.pause();
    else this.#stream.resume();
  }

  #arm({ subscription }: Running): void {
    const { deadlineMs } = subscription;
    // A timer that fires early is cheaper than resetting the timer for every message.
    if (this.#timer !== undefined && this.#timerAtMs <= deadlineMs) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerAtMs = deadlineMs;
    if (deadlineMs === Infinity) return;
    this.#timer = this.#parts.router.environment.timers.after(Math.max(0, deadlineMs - this.#now()), () => {
      this.#timer = undefined;
      this.#input(() => subscription.tick(this.#now()));
    });
  }

  /** The client has closed the stream. Its member leaves, unless the close turns out to be a broken stream. */
  #leaveSoon(membership: Membership, ticks = TICKS_UNTIL_LEAVING): void {
    this.#stopFetching();
    this.#parts.router.environment.timers.after(RESET_MAY_FOLLOW_MS, () => {
      if (this.#isEnded) return;
      if (ticks > 1) this.#leaveSoon(membership, ticks - 1);
      else this.#leave(membership, undefined);
    });
  }

  /** Sends the member's final request to the coordinator, then ends the client's stream. */
  #leave(membership: Membership, error: BarnabasError | undefined): void {
    this.#stopFetching();
    membership.leave(LEAVE_MS).then(
      () => this.#end(error),
      (thrown: unknown) => this.#onError(thrown),
    );
  }

  #onError(error: unknown): void {
    if (error instanceof InvariantError) {
      this.#parts.onFault(error, this.#context.method);
      this.#fail(new BarnabasError('UNKNOWN_SERVER_ERROR', 'The node is shutting down because of an internal error'));
      return;
    }
    this.#fail(toBarnabasError(error));
  }

  /**
   * Ends the stream but not the member's session: the client or this node is gone, or the client broke the protocol.
   */
  #fail(error: BarnabasError): void {
    this.#end(error);
  }

  #end(error: BarnabasError | undefined): void {
    if (this.#isEnded) return;
    if (error !== undefined) this.#parts.metrics.failed(error.errorName);
    this.#outgoing?.flush();
    this.#close();
    this.#stream.end(error);
  }

  #close(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#outgoing?.clear();
    this.#parts.buffers?.release(this.#bufferBytes);
    this.#stopWatching();
    this.#timer?.cancel();
    this.#stopFetching();
    // Has no effect if the member has already left.
    this.#running?.membership.abandon();
    this.#onOver();
  }

  #stopFetching(): void {
    this.#fetching.clear();
    this.#running?.fetches.close();
  }

  #now(): number {
    return this.#parts.router.environment.clock.monotonic();
  }
}

function named({ topic, partition }: { readonly topic: string; readonly partition: number }) {
  return { topic, partition };
}

function toAssigned(fetched: FetchedOffset): Assigned {
  const { topic, topicId, partition, offset, leaderEpoch, metadata, rewinds, recreated = false, error } = fetched;
  const committed = error ?? (offset < 0 ? undefined : { offset, leaderEpoch, metadata });
  const isRecreated = recreated;
  return { topic, topicId, partition, committed, rewinds: error === undefined ? rewinds : undefined, isRecreated };
}
