/** Injected bugs that make brokers and controllers accept messages from a stale epoch or an earlier incarnation. */
import type { ReplicaPartition } from '@barnabas/broker/parts';
import type { MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { Envelope } from '../network/call.js';
import { eachEpoch } from './per-epoch-injection.js';
import { DATA_LOSS_CHECKS } from './log-bugs.js';
import type { ClusterBug, BugContext } from './injected-bug.js';

/** Alters an arriving ISR change, given the controller's committed metadata. */
function alterPartition(
  change: (entry: internal.AlterPartitionEntry, image: MetadataImage) => internal.AlterPartitionEntry,
): NonNullable<ClusterBug['onReceive']> {
  return ({ method, isRequest, message, to }, context) => {
    const image = context.imageAt(to);
    if (method !== 'AlterPartition' || !isRequest || image === undefined) return message;
    const request = message as internal.AlterPartitionRequest;
    return { ...request, partitions: request.partitions.map((entry) => change(entry, image)) };
  };
}

export const admitByTheWatermarkAlone: ClusterBug = {
  name: 'admit-by-the-watermark-alone',
  description: 'a follower joins the ISR at a new leader’s stale high watermark (KIP-320)',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['unsteadyFollower', 'killOfAll', 'minIsr2'],
  replica: eachEpoch((leading) => {
    const { admission } = leading;
    leading.admission = (at, viewOf) => {
      const { epochStartOffset } = leading;
      if (epochStartOffset === undefined) return undefined;
      leading.epochStartOffset = 0;
      try {
        return admission.call(leading, at, viewOf);
      } finally {
        leading.epochStartOffset = epochStartOffset;
      }
    };
  }),
};

export const countEarlierEpochs: ClusterBug = {
  name: 'count-earlier-epochs',
  description: 'a leader still counts follower acknowledgements from an earlier epoch (KIP-320)',
  caughtBy: [...DATA_LOSS_CHECKS, 'fault'],
  needs: ['burst', 'minIsr1', 'acksOne'],
  replica: highestEverAcknowledged(),
};

function highestEverAcknowledged(): (replica: ReplicaPartition) => void {
  const ends = new WeakMap<ReplicaPartition, Map<number, number>>();
  return (replica) => {
    if (replica.leading === undefined) return;
    const existing = ends.get(replica) ?? new Map<number, number>();
    ends.set(replica, existing);
    for (const follower of replica.leading.followers()) {
      const highest = Math.max(existing.get(follower.brokerId) ?? -1, follower.logEndOffset);
      existing.set(follower.brokerId, highest);
      follower.logEndOffset = highest;
    }
  };
}

export const forgetUnknownOutcomes: ClusterBug = {
  name: 'forget-unknown-outcomes',
  description: 'an ISR change with an unknown outcome is treated as rejected',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['unsteadyFollower', 'minIsr1'],
  replica: eachEpoch(({ isr }) => {
    const { onResponse } = isr;
    isr.onResponse = (response, memberOf) =>
      onResponse.call(isr, response.kind === 'unknown' ? { kind: 'refused' } : response, memberOf);
  }),
};

export const appendOfAnyEpoch: ClusterBug = {
  name: 'append-of-any-epoch',
  description: 'a follower appends batches from the leader of an earlier epoch',
  caughtBy: [...DATA_LOSS_CHECKS, 'replicated'],
  needs: ['burst', 'manyPartitions', 'acksOne'],
  onReceive: (envelope, context) => {
    const { method, isRequest, message } = envelope;
    if (method !== 'Replicate') return message;
    if (isRequest)
      for (const part of (message as internal.ReplicateRequest).parts) recordFollowRequest(envelope, part, context);
    else for (const part of (message as internal.ReplicateResponse).parts) acceptStaleBatches(envelope, part, context);
    return message;
  },
};

type PartitionRef = Pick<internal.Follow, 'topicId' | 'partition'>;

/** For each run, the partition of each follower handle, keyed by `<follower>/<handle>`. */
const followRequests = new WeakMap<BugContext, Map<string, PartitionRef>>();

function recordFollowRequest({ from }: Envelope, { part }: internal.FollowerPart, context: BugContext): void {
  if (part?.$case !== 'follow') return;
  const existing = followRequests.get(context) ?? new Map<string, PartitionRef>();
  followRequests.set(context, existing);
  existing.set(`${from}/${part.follow.handle}`, part.follow);
}

/** Accepts batches for a closed handle, which both the link and the core normally drop. */
function acceptStaleBatches({ to }: Envelope, { part }: internal.LeaderPart, context: BugContext): void {
  if (part?.$case !== 'batches') return;
  const { handle, batches, mark } = part.batches;
  const at = followRequests.get(context)?.get(`${to}/${handle}`);
  const node = context.nodeOf(to);
  const following = at === undefined ? undefined : node?.driver.findById(at.topicId, at.partition)?.following;
  if (at === undefined || node === undefined || mark === undefined || following === undefined) return;
  if (following.handle === handle) return;
  context.counters.count(`late batches while ${following.phase}`);
  if (following.phase !== 'fetching') return;
  const replica = node.driver.findById(at.topicId, at.partition);
  if (replica === undefined) return;
  node.driver.batches(replica, following.handle, { bytes: batches, taken: false, release() {} }, mark);
}

export const ignorePartitionEpochs: ClusterBug = {
  name: 'ignore-partition-epochs',
  description: 'the controller accepts an ISR change with a stale partition epoch',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['unsteadyFollower', 'minIsr1'],
  onReceive: alterPartition((entry, image) => {
    const existing = image.topics.partition(entry.topicId, entry.partition);
    return existing === undefined ? entry : { ...entry, partitionEpoch: existing.partitionEpoch };
  }),
};

export const ignoreLeaderEpochs: ClusterBug = {
  name: 'ignore-leader-epochs',
  description: 'the controller accepts an ISR change with a stale leader epoch',
  caughtBy: [...DATA_LOSS_CHECKS, 'isr', 'fault'],
  needs: ['burst', 'minIsr1'],
  onReceive: alterPartition((entry, image) => {
    const existing = image.topics.partition(entry.topicId, entry.partition);
    if (existing === undefined || existing.leaderEpoch === entry.leaderEpoch) return entry;
    return { ...entry, leaderEpoch: existing.leaderEpoch, partitionEpoch: existing.partitionEpoch };
  }),
};

export const ignoreBrokerEpochs: ClusterBug = {
  name: 'ignore-broker-epochs',
  description: 'a broker joins the ISR based on its progress under a stale broker epoch (KIP-903)',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['burst', 'powerLoss', 'relaxed', 'minIsr1'],
  replica: eachEpoch((leading) => {
    const { admission } = leading;
    leading.admission = (at, viewOf) =>
      admission.call(leading, at, (id) => {
        const view = viewOf(id);
        return view === undefined ? undefined : { ...view, epoch: leading.follower(id)?.brokerEpoch ?? view.epoch };
      });
  }),
  onReceive: alterPartition((entry, image) => ({
    ...entry,
    isr: entry.isr.map(({ brokerId, brokerEpoch }) => ({
      brokerId,
      brokerEpoch: brokerEpoch < 0 ? brokerEpoch : (image.brokers.get(brokerId)?.epoch ?? brokerEpoch),
    })),
  })),
};
