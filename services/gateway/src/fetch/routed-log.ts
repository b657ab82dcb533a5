/**
 * The gateway's implementation of LogService reads: it serves every partition in the cluster, from its leader or a
 * replica in the gateway's rack.
 *
 * Offset lookups go to all partition leaders in parallel and are retried after transient failures. See
 * handlers/leader-requests.ts for their errors.
 */
import type { Clock, InvariantError, ServerTimers } from '@barnabas/common';
import { SharedMessages } from '@barnabas/api/log';
import type { LogReads, OffsetLookup, PartitionReads, ReadLimits, ReadSink, ReadTopic } from '@barnabas/api/log';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import type { Caller, StreamMemory } from '@barnabas/rpc';
import { outageOf } from '@barnabas/api/routing';
import { checkNotBehind, checkTopicId } from '../cluster/partition-checks.js';
import { callPartitionLeaders } from '../handlers/leader-requests.js';
import { DEFAULT_MAX_BYTES, RoutedReads } from './routed-reads.js';
import type { RoutedReadParts } from './routed-reads.js';

export interface RoutedLogParts extends RoutedReadParts {
  /** barnabas.fetch.stream.buffer.bytes. */
  readonly bufferBytes: number;
  /** barnabas.fetch.max.stream.subscriptions. */
  readonly maxSubscriptions: number;
  readonly onFault: (fault: InvariantError) => void;
}

export class RoutedLog implements LogReads {
  readonly isRouted = true;
  readonly limits: ReadLimits;
  readonly onFault: (fault: InvariantError) => void;
  readonly clock: Clock;
  readonly timers: ServerTimers;
  readonly sharedMessages: SharedMessages;
  readonly #parts: RoutedLogParts;
  readonly #open = new Set<RoutedReads>();

  constructor(parts: RoutedLogParts) {
    const { router, maxSubscriptions, bufferBytes, maxMessageBytes, onFault } = parts;
    this.#parts = parts;
    this.onFault = onFault;
    this.clock = router.environment.clock;
    this.timers = router.environment.timers;
    this.sharedMessages = new SharedMessages(this.timers);
    const consumeMessageBytes = Math.min(DEFAULT_MAX_BYTES, maxMessageBytes);
    this.limits = { maxSubscriptions, consumeBytes: bufferBytes, consumeMessageBytes };
  }

  /** Bytes buffered for clients. */
  get heldBytes(): number {
    let bytes = 0;
    for (const reads of this.#open) bytes += reads.heldBytes;
    return bytes;
  }

  open(sink: ReadSink, caller: Caller | undefined, memory: StreamMemory): PartitionReads {
    const reads: RoutedReads = new RoutedReads(this.#parts, sink, caller, () => this.#open.delete(reads), memory);
    this.#open.add(reads);
    return reads;
  }

  async findOffsets(
    { entries, isolationLevel, timeoutMs }: OffsetLookup,
    onResult: (index: number, result: v1.ListOffsetsResult) => void,
  ): Promise<void> {
    const places = new Map(entries.map((entry, index) => [entry, index]));
    const notify = (entry: v1.ListOffsetsEntry, result: v1.ListOffsetsResult): void => {
      const index = places.get(entry);
      if (index !== undefined && places.delete(entry)) onResult(index, result);
    };
    const outcomes = await callPartitionLeaders<v1.ListOffsetsEntry, v1.ListOffsetsResult>(
      this.#parts,
      entries,
      timeoutMs,
      {
        check: ({ topicId, partition, currentLeaderEpoch }, known) => {
          checkTopicId(known, topicId);
          checkNotBehind(known, partition, currentLeaderEpoch);
        },
        send: async (channel, part, options, leaderEpochs) => {
          const requested = part.map((entry, index) => ({ ...entry, currentLeaderEpoch: leaderEpochs[index] }));
          const leader = channel.client(v1.LogServiceDefinition);
          const { results } = await leader.listOffsets({ entries: requested, isolationLevel }, options);
          // Report results immediately, so that an unavailable leader delays only its own partitions.
          part.forEach((entry, index) => {
            const result = results[index];
            if (result !== undefined && result.error === undefined) notify(entry, result);
          });
          return results;
        },
      },
    );
    entries.forEach((entry, index) => {
      const outcome = outcomes[index];
      if (outcome instanceof BarnabasError) notify(entry, failed(entry, outcome));
    });
  }

  topic(name: string): ReadTopic {
    const { topicId, partitions } = this.#parts.view.knownTopic(name);
    return { topicId, partitionCount: partitions.length, lineageOf: (number) => partitions[number]?.lineage };
  }

  outage(topic: string, partition: number): BarnabasError | undefined {
    return outageOf(this.#parts.view, topic, partition);
  }

  onChange(listener: () => void): () => void {
    return this.#parts.view.onChange(listener);
  }

  failed(_topic: string, error: BarnabasError): void {
    this.#parts.metrics.fetchFailed(error.errorName);
  }

  consumed(topic: string, records: number): void {
    this.#parts.metrics.consumed(topic, records);
  }
}

function failed({ topic, partition }: v1.ListOffsetsEntry, error: BarnabasError): v1.ListOffsetsResult {
  return { topic, partition, offset: -1, timestampMs: -1, leaderEpoch: -1, error: errorToProto(error) };
}
