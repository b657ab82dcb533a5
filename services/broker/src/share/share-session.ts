/**
 * One consumer's stream at the coordinator of its share group.
 *
 *   start --> joining --started--> consuming --client closed, stream broken, coordinator gone--> over
 * However the stream ends, the consumer leaves the group and its unacknowledged records go to other consumers.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Random } from '@barnabas/common';
import { InvariantError, TurnBuffer } from '@barnabas/common';
import { BarnabasError, errorToProto, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { CallContext, MessageStream } from '@barnabas/rpc';
import { MAX_MS, topicIdOf } from './core/index.js';
import type { ShareMember } from './core/index.js';
import { sizeOf } from './record-conversion.js';
import { RelayWatch } from './relay-watch.js';
import type { ShareCoordinator } from './share-coordinator.js';
import type { ShareConsumer } from './deliveries.js';
import type { ShareRunner } from './share-runner.js';

type Stream = MessageStream<v1.ShareConsumeRequest, v1.ShareConsumeResponse>;

export interface ShareSessionParts {
  readonly coordinator: ShareCoordinator;
  readonly random: Random;
  readonly router: Pick<ClusterRouter, 'environment'>;
  /** broker.session.timeout.ms. */
  readonly sessionTimeoutMs: () => number;
  readonly onFault: (fault: InvariantError) => void;
}

interface Running {
  readonly groupId: string;
  readonly runner: ShareRunner;
  readonly member: ShareMember;
}

const MAX_OFFSETS = 10_000;
const MAX_ACKNOWLEDGEMENTS = 1_000;

export class ShareSession implements ShareConsumer {
  #isJoining = false;
  #isStarted = false;
  #isStopped = false;
  #running: Running | undefined;
  /** Number of acknowledgements that have had no response yet. */
  #open = 0;
  #hasClientEnded = false;
  #isFull = false;
  readonly #memberId: string;
  /** Absent if the stream comes from this process. */
  readonly #relay: RelayWatch | undefined;
  /** Records buffered for the next message, from any partitions. */
  readonly #outgoing: TurnBuffer<v1.SharedRecord>;

  constructor(
    private readonly stream: Stream,
    private readonly context: CallContext,
    private readonly parts: ShareSessionParts,
  ) {
    const { clientId } = context;
    this.#memberId = `${clientId === '' ? 'consumer' : clientId}-${parts.random.below(2 ** 32).toString(36)}`;
    this.#outgoing = new TurnBuffer(parts.router.environment.timers, (records) => {
      if (!stream.write({ response: { $case: 'records', records: { records: [...records] } } })) this.#isFull = true;
    });
    const ping = stream.ping?.bind(stream);
    this.#relay =
      ping &&
      new RelayWatch({
        ping,
        timers: parts.router.environment.timers,
        sessionTimeoutMs: parts.sessionTimeoutMs,
        onSilent: (silentMs) => this.end(relaySilent(silentMs)),
      });
    stream.handle({
      onMessage: (message) => this.#onReceived(message),
      onEnd: () => {
        this.#hasClientEnded = true;
        this.#endIfDone();
      },
      onDrain: () => {
        this.#isFull = false;
        if (this.#running !== undefined) this.#running.runner.unblocked(this.#running.member);
      },
      onClose: () => this.#leave(!context.memory.isAborted),
    });
  }

  // --- to the client ---

  send(records: readonly v1.SharedRecord[]): boolean {
    if (this.#isStopped) return true;
    this.#onStarted();
    for (const record of records) this.#outgoing.add(record, sizeOf(record.record));
    return !this.#isFull;
  }

  end(error: BarnabasError | undefined): void {
    if (this.#isStopped) return;
    this.#outgoing.flush();
    this.#leave(error !== undefined);
    this.stream.end(error);
  }

  // --- from the client; an exception ends the stream ---

  #onReceived({ request }: v1.ShareConsumeRequest): void {
    if (request?.$case === 'start' && !this.#isJoining) {
      this.#isJoining = true;
      this.#join(request.start).catch((error: unknown) => this.#onFailed(error));
      return;
    }
    if (request?.$case === 'demand' && this.#running !== undefined) {
      const { runner, member } = this.#running;
      const records = checkedDemand(request.demand, member);
      if (request.demand.partitions.length > 0) member.partitions = this.#partitionsOf(request.demand.partitions);
      runner.demand(member, records);
      return;
    }
    if (request?.$case === 'drain' && this.#running !== undefined) {
      this.#running.runner.demand(this.#running.member, 0);
      return;
    }
    if (request?.$case !== 'acknowledge' || this.#running === undefined) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        'A consumer must send `start` exactly once, before any acknowledgement',
      );
    }
    this.#open += 1;
    this.#acknowledge(request.acknowledge, this.#running)
      .catch((error: unknown) => this.#onFailed(error))
      .finally(() => {
        this.#open -= 1;
        this.#endIfDone();
      });
  }

  async #join({ groupId, topics, maxRecords, settings, onDemand, replacesMemberId }: v1.ShareStart): Promise<void> {
    const runner = await this.parts.coordinator.runnerFor(groupId);
    if (replacesMemberId !== undefined) runner.evict(groupId, replacesMemberId);
    const { clientId } = this.context;
    const request = { groupId, topics, maxRecords, settings, onDemand, clientId, memberId: this.#memberId };
    const member = await runner.join(request, this);
    this.#running = { groupId, runner, member };
    if (this.#isStopped) {
      runner.leave(groupId, member, false);
      return;
    }
    this.#onStarted();
    this.#endIfDone();
  }

  /** Resolves partitions by topic id. Unknown topics are ignored. */
  #partitionsOf(all: readonly v1.TopicPartitions[]): ReadonlyMap<string, ReadonlySet<number>> {
    const { topics } = this.parts.coordinator.image;
    return new Map(
      all.flatMap(({ topic, partitions }) => {
        const topicImage = topics.named(topic);
        if (topicImage === undefined) return [];
        return [[topicImage.id, new Set(partitions.length === 0 ? topicImage.partitions.keys() : partitions)]];
      }),
    );
  }

  #onStarted(): void {
    if (this.#isStarted || this.#running === undefined) return;
    this.#isStarted = true;
    const { groupId, runner } = this.#running;
    const recordLockDurationMs = runner.shard.group(groupId)?.settings.recordLockDurationMs ?? 0;
    this.stream.write({
      response: {
        $case: 'started',
        started: { memberId: this.#memberId, recordLockDurationMs, acceptsMore: true, acceptsControls: true },
      },
    });
  }

  async #acknowledge(request: v1.ShareAcknowledge, running: Running): Promise<void> {
    const requests = acknowledgementsIn(request);
    const { image } = this.parts.coordinator;
    const known = requests.filter(({ topic }) => image.topics.named(topic) !== undefined);
    if (known.length > 0) await this.#apply(known, running);
    // A deleted topic ends the stream only now, or the finished jobs of other topics would be delivered again.
    if (known.length < requests.length) for (const { topic } of requests) topicIdOf(topic, image);
  }

  async #apply(requests: readonly v1.ShareAcknowledge[], { groupId, runner, member }: Running): Promise<void> {
    const { image } = this.parts.coordinator;
    const refused = await runner.acknowledge(
      groupId,
      member,
      requests.map(({ topic, partition, offsets, type, reason, retryDelayMs, unattempted, failureCode }) => ({
        topicId: topicIdOf(topic, image),
        partition,
        offsets,
        type,
        reason,
        retryDelayMs,
        unattempted,
        failureCode,
      })),
    );
    const results = requests.map(({ correlationId }, index): v1.ShareAcknowledged => {
      const refusedOffsets = refused[index] ?? [];
      const error = refusedOffsets.length === 0 ? undefined : errorToProto(notHeld());
      return { correlationId, refusedOffsets, error, more: undefined };
    });
    const acknowledged = results.shift() as v1.ShareAcknowledged;
    if (results.length > 0) acknowledged.more = { results };
    this.#outgoing.flush();
    this.stream.write({ response: { $case: 'acknowledged', acknowledged } });
  }

  #onFailed(error: unknown): void {
    if (error instanceof InvariantError) this.parts.onFault(error);
    this.end(toBarnabasError(error));
  }

  /** Ends the stream once the client has closed its side and all of its requests have had a response. */
  #endIfDone(): void {
    const isJoining = this.#isJoining && this.#running === undefined;
    if (this.#hasClientEnded && this.#open === 0 && !isJoining) this.end(undefined);
  }

  #leave(isBroken: boolean): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#relay?.stop();
    this.#outgoing.clear();
    if (this.#running === undefined) return;
    const { groupId, runner, member } = this.#running;
    runner.leave(groupId, member, isBroken);
  }
}

function acknowledgementsIn(request: v1.ShareAcknowledge): v1.ShareAcknowledge[] {
  const others = request.more?.acknowledgements ?? [];
  if (others.length >= MAX_ACKNOWLEDGEMENTS || others.some(({ more }) => more !== undefined)) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A message may have at most ${MAX_ACKNOWLEDGEMENTS} acknowledgements, and only the first may have \`more\``,
    );
  }
  const requests = [request, ...others];
  for (const { retryDelayMs = 0 } of requests) {
    if (retryDelayMs >= 0 && retryDelayMs <= MAX_MS) continue;
    throw new BarnabasError(
      'INVALID_REQUEST',
      `retry_delay_ms must be from 0 to ${MAX_MS} (7 days), not ${retryDelayMs}`,
    );
  }
  if (requests.reduce((sum, { offsets }) => sum + offsets.length, 0) <= MAX_OFFSETS) return requests;
  throw new BarnabasError('INVALID_REQUEST', `A message may acknowledge at most ${MAX_OFFSETS} records`);
}

function checkedDemand({ records }: v1.ShareDemand, { demand }: ShareMember): number {
  if (records >= 0 && demand !== Infinity) return records;
  throw new BarnabasError(
    'INVALID_REQUEST',
    'Only a consumer that started with `on_demand` may request records, and the count must not be negative',
  );
}

function relaySilent(silentMs: number): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `The node that relays this stream did not respond for ${silentMs} ms, so its records were released. Reopen the stream.`,
  );
}

function notHeld(): BarnabasError {
  return new BarnabasError(
    'INVALID_RECORD_STATE',
    'This consumer no longer holds these records. Their locks expired, and they may have been delivered to other consumers.',
  );
}
