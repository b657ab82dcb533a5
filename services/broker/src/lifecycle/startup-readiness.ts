/**
 * Startup readiness: a broker is ready once its follower replicas have joined the ISR. A rolling restart that waits for
 * readiness never takes a partition below min.insync.replicas.
 *
 * To keep brokers from waiting for each other, leaderless partitions are ignored (the whole cluster may be starting),
 * as are replicas being added by a reassignment. A replica that cannot catch up, because of a throttle or a failed
 * disk, delays readiness until the timeout.
 */
import type { Logger } from '@barnabas/common';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';

export interface InSyncOptions {
  readonly nodeId: number;
  readonly source: Pick<MetadataSource, 'image' | 'waitFor'>;
  readonly timeoutMs: number;
  readonly logger: Logger;
}

export async function whenInSync({ nodeId, source, timeoutMs, logger }: InSyncOptions): Promise<void> {
  if (await source.waitFor((image) => replicasBehind(image, nodeId).next().done === true, timeoutMs)) return;
  const behind = [...replicasBehind(source.image, nodeId)];
  if (behind.length === 0) return;
  logger.warn('Reporting the broker as ready although some of its replicas are not in sync', {
    action: 'postpone restarts of other brokers; check the disk and the replication throttles',
    waitedMs: timeoutMs,
    replicas: behind.length,
    first: behind[0],
  });
}

/** Partitions led by another broker whose ISR does not include this broker. */
function* replicasBehind({ topics }: MetadataImage, nodeId: number): Generator<string, void, undefined> {
  for (const { name, partitions } of topics.index.topicsWith('underReplicated')) {
    for (const [number, { leader, replicas, isr, addingReplicas }] of partitions.entries()) {
      const isFollower = leader !== -1 && replicas.includes(nodeId) && !addingReplicas.includes(nodeId);
      if (isFollower && !isr.includes(nodeId)) yield `${name}-${number}`;
    }
  }
}
