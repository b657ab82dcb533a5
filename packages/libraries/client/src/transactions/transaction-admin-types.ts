/** Result types for administering transactions. */
import type { TopicPartition } from '../records.js';

/** Kafka's transaction states. */
export type TransactionState =
  | 'Empty'
  | 'Ongoing'
  | 'PrepareCommit'
  | 'PrepareAbort'
  | 'CompleteCommit'
  | 'CompleteAbort';

export interface TransactionListing {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly state: TransactionState;
  /** Broker id of the coordinator. */
  readonly coordinatorId: number;
}

export interface TransactionDescription extends TransactionListing {
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  /** When the open transaction began, in milliseconds since the Unix epoch; undefined if none is open. */
  readonly startedMs: number | undefined;
  /** Whether the open transaction is prepared, and waits for a commit or abort without timing out. */
  readonly isPrepared: boolean;
  readonly partitions: readonly TopicPartition[];
  /** The groups for which the transaction commits offsets. */
  readonly groups: readonly string[];
}

/** A producer's state in a partition. */
export interface ProducerDescription extends TopicPartition {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** -1 if unknown. */
  readonly lastSequence: number;
  readonly lastTimestampMs: number;
  /** The first offset of the producer's open transaction in this partition; undefined if there is none. */
  readonly transactionStartOffset: number | undefined;
}

/** A transaction that is open in a partition and that no coordinator will ever complete. */
export interface HangingTransaction extends ProducerDescription {
  readonly transactionStartOffset: number;
}
