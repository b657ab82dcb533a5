/** Converts mirror state between records or messages and images. See docs/protocols/mirroring.md for its meaning. */
import type { internal } from '@barnabas/protocol';
import { v1 } from '@barnabas/protocol';
import type { MirrorPartitionImage, MirrorTopicImage, PartitionImage } from './image.js';

const STATES = {
  mirroring: v1.MirrorState.MIRRORING,
  paused: v1.MirrorState.PAUSED,
  promoted: v1.MirrorState.PROMOTED,
} as const;

export function mirrorTopicMessage(topicId: string, mirror: MirrorTopicImage): internal.MirrorTopicRecord {
  return { topicId, source: mirrorSourceMessage(mirror), state: STATES[mirror.state] };
}

export function mirrorSourceMessage({ link, topic, topicId, clusters }: MirrorTopicImage): v1.MirrorSource {
  return { link, topic, topicId, clusters: [...clusters] };
}

export function mirrorTopicOf({ source, state }: internal.MirrorTopicRecord): MirrorTopicImage {
  const { link, topic, topicId, clusters } = source ?? v1.MirrorSource.create();
  return { link, topic, topicId, clusters: [...clusters], state: stateOf(state) };
}

function stateOf(state: v1.MirrorState): MirrorTopicImage['state'] {
  if (state === v1.MirrorState.PROMOTED) return 'promoted';
  return state === v1.MirrorState.PAUSED ? 'paused' : 'mirroring';
}

export function mirrorPartitionMessage(mirror: MirrorPartitionImage): internal.MirrorPartitionState {
  const { sourceEpochs, promotedLeaderEpoch, cut } = mirror;
  return {
    sourceEpochs: sourceEpochs.map((epoch) => ({ ...epoch })),
    promotedLeaderEpoch,
    ...(cut && { cut: { ...cut } }),
  };
}

/** The `mirror` field of a partition image, or no field if the partition is not a mirror. */
export function mirrorPartitionOf(message: internal.MirrorPartitionState | undefined): Pick<PartitionImage, 'mirror'> {
  if (message === undefined) return {};
  const { sourceEpochs, promotedLeaderEpoch, cut } = message;
  return {
    mirror: {
      sourceEpochs: sourceEpochs.map(({ leaderEpoch, startOffset }) => ({ leaderEpoch, startOffset })),
      promotedLeaderEpoch,
      ...(cut && { cut: { offset: cut.offset, endOffset: cut.endOffset, leaderEpoch: cut.leaderEpoch } }),
    },
  };
}
