/**
 * Tracks this instance's incarnations in its group. When the group evicts it, the consumer rejoins automatically as a
 * new incarnation of the same member, and another member may have owned its partitions in the meantime. As in Kafka
 * Streams, a task belongs to one incarnation. Tasks of the previous one are closed without committing, and their
 * transaction is aborted.
 */
import { setTimeout } from 'node:timers/promises';
import type { Consumer, ConsumerGroupMetadata, OffsetAndMetadata, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

/** Before the group is asked again: a heartbeat is under way that explains its refusal. */
const ASK_AGAIN_MS = 100;

/** Undefined while the instance is no member. */
export function lifeOf({ memberId, incarnation = 0 }: ConsumerGroupMetadata): string | undefined {
  return memberId === '' ? undefined : `${memberId} ${incarnation}`;
}

/** The group refuses the member as it is now: it hears its new epoch next, or that it was dropped. */
export function isOfMember(error: unknown): error is BarnabasError {
  return error instanceof BarnabasError && error.action === 'rejoin';
}

/** What the group has committed of each partition, also if it drops this instance meanwhile. */
export async function committedOffsets(
  consumer: Pick<Consumer, 'committed' | 'groupMetadata'>,
  partitions: readonly TopicPartition[],
): Promise<readonly (OffsetAndMetadata | undefined)[]> {
  for (;;) {
    const life = lifeOf(consumer.groupMetadata());
    try {
      const committed = await consumer.committed(partitions);
      // An answer to the life before: another instance may have committed since.
      if (lifeOf(consumer.groupMetadata()) === life) return committed;
    } catch (error) {
      // A transaction that is ending has offsets of them.
      const isUnstable = error instanceof BarnabasError && error.errorName === 'UNSTABLE_OFFSET_COMMIT';
      if (!isOfMember(error) && !isUnstable) throw error;
      await setTimeout(ASK_AGAIN_MS);
    }
  }
}
