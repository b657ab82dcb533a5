/**
 * The broker's write port for the produce handler. It passes entries to the replicas that this broker leads, and builds
 * batches from individual records. The log validates batches (size, magic, CRC, codec, counts, timestamps, sequence)
 * once, while it reads their headers.
 *
 * Errors: INVALID_REQUEST (no partition), UNKNOWN_LEADER_EPOCH (the client knows a later epoch), those of
 * leader-lookup.ts, POLICY_VIOLATION (the tenant is over its storage limit) and INVALID_RECORD (schema-gate.ts). For
 * individual records, MESSAGE_TOO_LARGE and INVALID_TIMESTAMP reject the whole entry.
 */
import { deferred, runToEnd, waitFor } from '@barnabas/common';
import type { Clock, MemoryBudget, Steps } from '@barnabas/common';
import { endOfStep, toBatchRecord } from '@barnabas/api/log';
import type { Receipt, WritePort, Writer, WriteTerms } from '@barnabas/api/log';
import { decompressInWorker } from '@barnabas/protocol/large-batches';
import type { Slicing } from '@barnabas/protocol/large-batches';
import { recompressAhead } from '@barnabas/log';
import type { AppendableLog } from '@barnabas/log';
import { SHARED_TOPICS } from '@barnabas/metadata';
import type { TopicConfig } from '@barnabas/metadata';
import { BarnabasError, BatchBudget, BatchBuilder, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CompressionType } from '@barnabas/protocol';
import { replicaErrors } from '../core/index.js';
import type { Acks, ProduceInput } from '../core/index.js';
import type { RequireCurrentLeader } from '../leadership/current-leader.js';
import type { LeaderLookup } from '../replicas/leader-lookup.js';
import type { BrokerMetrics } from '../metrics/broker-metrics.js';
import type { ProduceToken, ReplicaPartition } from '../core/replica-partition.js';
import type { TenantMeter } from '../tenants/tenant-meter.js';
import type { TopicConfigs } from '../metadata/topic-configs.js';
import { SchemaIds } from './schema-gate.js';
import type { SchemaGate } from './schema-gate.js';
import type { TransactionGate } from '../transaction/transaction-gate.js';
import type { Replicas } from '../replicas/replica-driver.js';

export interface ReplicaWriterParts {
  readonly driver: Pick<Replicas<AppendableLog>, 'produce' | 'openedLog'>;
  readonly lookup: Pick<LeaderLookup, 'partition' | 'checkPartitionCount' | 'checkKeyIndex'>;
  readonly requireCurrentLeader: RequireCurrentLeader;
  readonly configs: Pick<TopicConfigs, 'topicConfig' | 'logConfig'>;
  readonly timers: Slicing;
  readonly memory: MemoryBudget;
  readonly clock: Clock;
  readonly metrics: BrokerMetrics;
  readonly tenants?: Pick<TenantMeter, 'check' | 'hasFull'> | undefined;
  /** Used for topics that require registered schemas. */
  readonly schemas?: Pick<SchemaGate, 'pass'> | undefined;
  /** Handles entries that have a transactional id. */
  readonly transactions: Pick<TransactionGate, 'produce'> | undefined;
}

/** About 4,000 batches of the smallest size. */
const MAX_UNPACED_BYTES = 256 * 1024;

export class ReplicaWriter implements WritePort, Writer {
  constructor(private readonly parts: ReplicaWriterParts) {}

  /** All streams share one writer, since a replica appends entries in the order in which it receives them. */
  writer(): Writer {
    return this;
  }

  appendBatches(entry: v1.ProduceEntry, batches: Buffer, terms: WriteTerms, receipt: Receipt): void {
    this.#append(this.#leader(entry), batches, terms.isHandedOver, terms, receipt);
  }

  appendRecords(entry: v1.ProduceEntry, records: readonly v1.Record[], terms: WriteTerms, receipt: Receipt): void {
    const { configs, clock } = this.parts;
    const leader = this.#leader(entry);
    const batches = runToEnd(batchRecords(records, configs.topicConfig(entry.topic), clock.now()));
    this.#append(leader, batches, true, terms, receipt);
  }

  appendInSteps(
    entry: v1.ProduceEntry,
    data: Buffer | readonly v1.Record[],
    terms: WriteTerms,
    receipt: Receipt,
  ): Steps | undefined {
    const isShort = Buffer.isBuffer(data) ? BatchBudget.isTrivial(data) : endOfStep(data, 0) === data.length;
    return isShort ? undefined : this.#checkAndAppend(entry, data, terms, receipt);
  }

  *#checkAndAppend(
    entry: v1.ProduceEntry,
    data: Buffer | readonly v1.Record[],
    terms: WriteTerms,
    receipt: Receipt,
  ): Steps {
    const { configs, clock, timers, schemas } = this.parts;
    const leader = this.#leader(entry);
    const batches = Buffer.isBuffer(data)
      ? data
      : yield* batchRecords(data, configs.topicConfig(entry.topic), clock.now());
    const ids = schemas !== undefined && wantsSchemas(leader) ? new SchemaIds(leader) : undefined;
    const { budget = new BatchBudget() } = terms;
    const bytesBefore = budget.decompressedBytes;
    const options = { memory: this.parts.memory, beforeStart: terms.checkNotOverdue };
    const decompress = decompressInWorker(timers, options);
    // Without schemas, the log reports an error in the records, after those in the batch's size and CRC.
    const error =
      ids === undefined
        ? yield* budget.checkInSteps(batches, undefined, decompress)
        : void (yield* ids.collect(batches, budget, decompress));
    if (error?.errorName === 'RECORD_LIST_TOO_LARGE') throw error;
    if (error === undefined) {
      const bytes = batches.length + budget.decompressedBytes - bytesBefore;
      const recompression = recompressAhead(timers.workers, batches, bytes, configs.logConfig(entry.topic), options, {
        budget,
        clock,
      });
      if (recompression !== undefined) yield* waitFor(recompression);
      const restarted = (): Promise<void> | undefined => this.parts.driver.openedLog(leader)?.restartedKeyLookups();
      for (let lookups = restarted(); lookups !== undefined; lookups = restarted()) yield lookups;
    }
    terms.checkNotOverdue?.();
    // The leadership may have changed in the meantime.
    const current = this.#leader(entry);
    // The entries that wait for a log to open are all appended in one turn, so the next entry waits for a large one.
    const isPaced = current.log.kind === 'opening' && batches.length > MAX_UNPACED_BYTES;
    const appended = isPaced ? deferred<void>() : undefined;
    const token = appended === undefined ? receipt : notifying(receipt, () => appended.resolve());
    this.#append(current, batches, terms.isHandedOver || batches !== data, terms, token, ids);
    if (appended !== undefined) yield appended.promise;
  }

  #append(
    leader: ReplicaPartition,
    batches: Buffer,
    ownsBuffer: boolean,
    { acks, deadlineMs, transactionalId, registersPartitions, isOldestUnacknowledged, condition, budget }: WriteTerms,
    token: ProduceToken,
    ids?: SchemaIds,
  ): void {
    const { metrics, tenants, schemas } = this.parts;
    metrics.produceEntry(leader.topic);
    if (tenants?.hasFull === true) tenants.check(leader.topic);
    if (condition !== undefined && condition.keys.length > 0) this.parts.lookup.checkKeyIndex(leader);
    const input = {
      batches,
      ownsBuffer,
      acks: acksOf(acks),
      deadline: deadlineMs,
      token: condition === undefined ? token : this.#confirmingConflict(leader, token),
      budget,
      isOldestUnacknowledged,
      condition: condition && { endOffset: condition.expectedEndOffset, keys: condition.keys },
    };
    if (schemas !== undefined && wantsSchemas(leader)) {
      const produce = (): void => this.#produce(leader, input, transactionalId, registersPartitions);
      schemas.pass(leader, batches, produce, (error) => token.answer({ kind: 'refused', error }), budget, ids);
    } else this.#produce(leader, input, transactionalId, registersPartitions);
  }

  /** A deposed leader must not report a conflict: the client may have read the expected offset from its successor. */
  #confirmingConflict(leader: ReplicaPartition, token: ProduceToken): ProduceToken {
    return {
      answer: (outcome) => {
        const isConflict = outcome.kind === 'refused' && outcome.error.errorName === 'APPEND_CONFLICT';
        const confirmation = isConflict ? this.parts.requireCurrentLeader(leader) : undefined;
        if (confirmation === undefined) return token.answer(outcome);
        confirmation.then(
          () => token.answer(outcome),
          (error: unknown) => token.answer({ kind: 'refused', error: toBarnabasError(error) }),
        );
      },
      appended: () => token.appended(),
      written: () => token.written(),
    };
  }

  #produce(
    leader: ReplicaPartition,
    input: ProduceInput<ProduceToken>,
    transactionalId: string,
    registersPartitions: boolean | undefined,
  ): void {
    const { driver, transactions } = this.parts;
    if (transactionalId === '' || transactions === undefined) driver.produce(leader, input);
    else transactions.produce(transactionalId, leader, input, registersPartitions);
  }

  #leader({ topic, partition, currentLeaderEpoch = -1, partitionCount, topicId }: v1.ProduceEntry): ReplicaPartition {
    if (partition === undefined) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        'A produce request to a broker must specify the partition. Specify one, or use a gateway, which chooses it from the key.',
      );
    }
    const replica = this.parts.lookup.partition({ topic, partition, topicId });
    if (partitionCount !== undefined) this.parts.lookup.checkPartitionCount(topic, partitionCount);
    // A client with an older epoch is still served, because this leader is the more recent one.
    if (currentLeaderEpoch <= replica.leaderEpoch) return replica;
    throw replicaErrors.unknownLeaderEpoch(replica, currentLeaderEpoch, replica.leaderEpoch);
  }
}

/** Calls `notify` when the entry has been appended or has a result. */
function notifying(token: ProduceToken, notify: () => void): ProduceToken {
  return {
    answer(outcome) {
      token.answer(outcome);
      notify();
    },
    appended() {
      token.appended();
      notify();
    },
    written: () => token.written(),
  };
}

/** The nodes' own topics are exempt. Otherwise a broker-wide default would prevent registering the first schema. */
function wantsSchemas({ config, topic }: ReplicaPartition): boolean {
  const { 'key.schema.validation': key = 'none', 'value.schema.validation': value = 'none' } = config;
  return (key !== 'none' || value !== 'none') && !SHARED_TOPICS.includes(topic);
}

function acksOf(acks: v1.Acks): Acks {
  switch (acks) {
    case v1.Acks.LEADER:
      return 'leader';
    case v1.Acks.NONE:
      return 'none';
    default:
      return 'all';
  }
}

/** Builds one or more concatenated batches, none larger than max.message.bytes. */
function* batchRecords(records: readonly v1.Record[], config: TopicConfig, now: number): Steps<Buffer> {
  const batches: Buffer[] = [];
  let builder = newBuilder(config);
  for (let index = 0, end = endOfStep(records, 0); index < records.length; index++) {
    if (index === end) {
      yield;
      end = endOfStep(records, index);
    }
    const input = toBatchRecord(records[index] as v1.Record, now);
    if (builder.tryAppend(input)) continue;
    batches.push(builder.build());
    yield;
    builder = newBuilder(config);
    builder.tryAppend(input);
  }
  batches.push(builder.build());
  const [only] = batches;
  return batches.length === 1 && only !== undefined ? only : Buffer.concat(batches);
}

function newBuilder(config: TopicConfig): BatchBuilder {
  const maxBytes = config['max.message.bytes'];
  return new BatchBuilder({ compression: compressionOf(config), maxBytes, maxBatchBytes: maxBytes });
}

function compressionOf(config: TopicConfig): CompressionType {
  const type = config['compression.type'];
  return type === 'producer' || type === 'uncompressed' ? 'none' : type;
}
