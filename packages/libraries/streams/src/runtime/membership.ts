/**
 * Tracks this instance's incarnations in its group. When the group evicts it, the consumer rejoins automatically as a
 * new incarnation of the same member, and another member may have owned its partitions in the meantime. As in Kafka
 * Streams, a task belongs to one incarnation. Tasks of the previous one are closed without committing, and their
 * transaction is aborted.
 */
import { setTimeout } from 'node:timers/promises';
import type { Consumer, ConsumerGroupMetadata, OffsetAndMetadata, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

/** Delay before retrying a rejected request, so that the in-flight heartbeat can update the member's state. */
const RETRY_DELAY_MS = 100;

/** Identifies the member's current incarnation. Undefined while the instance is not a member. */
export function membershipOf({ memberId, incarnation = 0 }: ConsumerGroupMetadata): string | undefined {
  return memberId === '' ? undefined : `${memberId} ${incarnation}`;
}

/** Whether the group rejected the member, which then learns either its new epoch or that it was evicted. */
export function isMembershipError(error: unknown): error is BarnabasError {
  return error instanceof BarnabasError && error.action === 'rejoin';
}

/** Fetches the group's committed offsets, retrying if this instance is evicted in the meantime. */
export async function committedOffsets(
  consumer: Pick<Consumer, 'committed' | 'groupMetadata'>,
  partitions: readonly TopicPartition[],
): Promise<readonly (OffsetAndMetadata | undefined)[]> {
  for (;;) {
    const membership = membershipOf(consumer.groupMetadata());
    try {
      const committed = await consumer.committed(partitions);
      // Discard a response to the previous incarnation, because another instance may have committed since.
      if (membershipOf(consumer.groupMetadata()) === membership) return committed;
    } catch (error) {
      // A transaction that is completing holds offsets for these partitions.
      const isUnstable = error instanceof BarnabasError && error.errorName === 'UNSTABLE_OFFSET_COMMIT';
      if (!isMembershipError(error) && !isUnstable) throw error;
      await setTimeout(RETRY_DELAY_MS);
    }
  }
}
