/** Reports the moves of a group's coordinator. A busy machine causes them without a planned fault. */
import type { BarnabasClient } from '@barnabas/client';
import { coordinatorPartition } from '@barnabas/protocol';

const METADATA_TIMEOUT_MS = 180_000;

/** Resolves once the watch has begun. `topic` is the internal topic whose leaders are the coordinators. */
export async function onCoordinatorChange(
  { router: { view } }: BarnabasClient,
  topic: string,
  groupId: string,
  listener: () => void,
): Promise<void> {
  const { partitions } = await view.ensureTopic(topic, {
    timeoutMs: METADATA_TIMEOUT_MS,
    allowAutoTopicCreation: false,
  });
  const currentEpoch = () =>
    view.topic(topic)?.partitions[coordinatorPartition(groupId, partitions.length)]?.leaderEpoch;
  let epoch = currentEpoch();
  view.onChange(() => {
    if (currentEpoch() === epoch) return;
    epoch = currentEpoch();
    listener();
  });
}
