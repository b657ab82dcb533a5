/**
 * Appends on a condition, each a batch of its own that waits for no other: a refused one must not hold up those behind
 * it. So each is sent through a session with a producer id and sequences of its own, of which a partition has as many as
 * there are appends on their way at once. A retry is recognised, and a clear refusal leaves the session as it was.
 *
 * Producer ids are drawn at random from those that stand for requests (request-producers.ts of protocol), which
 * partitions forget after REQUEST_MEMORY_MS: sessions are not used again after half of that.
 */
import {
  BarnabasError,
  BatchBuilder,
  FIRST_REQUEST_PRODUCER_ID,
  REQUEST_MEMORY_MS,
  toBarnabasError,
} from '@barnabas/protocol';
import type { CompressionType, ProducerState, Record as BatchRecord } from '@barnabas/protocol';
import type { ClusterRouter } from '../../cluster/cluster-router.js';
import { partitionName } from '../../records.js';
import type { TopicPartition } from '../../records.js';
import { PartitionForwarder } from './batch-forwarder.js';
import type { AppendResult, WireCondition } from './outbound.js';
import type { ProduceDispatcher } from './produce-dispatcher.js';

export interface ConditionalAppend {
  readonly at: TopicPartition;
  /** All of them or none is appended, one after the other. */
  readonly records: readonly BatchRecord[];
  readonly condition: WireCondition;
  readonly timeoutMs: number;
  /** Of the batch: MESSAGE_TOO_LARGE beyond. */
  readonly maxBytes: number;
  readonly compression: CompressionType;
}

interface Session {
  readonly forward: PartitionForwarder;
  state: ProducerState;
  usedAtMs: number;
}

/** Ids below 2^53, which a number holds. */
const IDS = 2 ** 26;

export class ConditionalAppends {
  /** Sessions with nothing on their way, by partition; the one used last is last. */
  readonly #idle = new Map<string, Session[]>();

  /** `dispatcher` asks for acks ALL. */
  constructor(
    private readonly router: ClusterRouter,
    private readonly dispatcher: ProduceDispatcher,
  ) {}

  /** Rejects with APPEND_CONFLICT where the condition does not hold, and as a PartitionForwarder does. */
  async append(append: ConditionalAppend): Promise<AppendResult> {
    const { at, records, condition, timeoutMs, maxBytes, compression } = append;
    const builder = new BatchBuilder({ compression, maxBytes, maxBatchBytes: maxBytes });
    for (const record of records) if (!builder.tryAppend(record)) throw tooLarge(maxBytes);
    const session = this.#take(at);
    try {
      const result = await session.forward.append(builder.build(session.state), timeoutMs, condition);
      session.state = { ...session.state, baseSequence: (session.state.baseSequence + records.length) % 2 ** 31 };
      this.#giveBack(at, session);
      return result;
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      // Otherwise the batch may be in the log, and its numbers with it.
      if (error.errorName === 'APPEND_CONFLICT') this.#giveBack(at, session);
      throw error;
    }
  }

  #take(at: TopicPartition): Session {
    const { clock, random } = this.router.environment;
    const session = this.#idle.get(partitionName(at.topic, at.partition))?.pop();
    if (session !== undefined && clock.monotonic() - session.usedAtMs < REQUEST_MEMORY_MS / 2) return session;
    const producerId = FIRST_REQUEST_PRODUCER_ID + random.below(IDS) * IDS + random.below(IDS);
    return {
      forward: new PartitionForwarder(this.router, this.dispatcher, at.topic, at.partition),
      state: { producerId, producerEpoch: random.below(2 ** 15), baseSequence: 0 },
      usedAtMs: 0,
    };
  }

  #giveBack(at: TopicPartition, session: Session): void {
    const name = partitionName(at.topic, at.partition);
    session.usedAtMs = this.router.environment.clock.monotonic();
    const idle = this.#idle.get(name);
    if (idle === undefined) this.#idle.set(name, [session]);
    else idle.push(session);
  }
}

function tooLarge(maxBytes: number): BarnabasError {
  const why = `records on one condition make one batch, which has at most ${maxBytes} bytes (max.request.size): send fewer`;
  return new BarnabasError('MESSAGE_TOO_LARGE', why, { maxBytes });
}
