/** Converts mirror state between records or messages and images. See docs/protocols/mirroring.md for its meaning. */
import type { AncestorLog, internal } from '@barnabas/protocol';
import { v1 } from '@barnabas/protocol';
import type { MirrorCutImage, MirrorPartitionImage, MirrorTopicImage, PartitionImage } from './image.js';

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
  const { sourceEpochs, promotedLeaderEpoch, ancestors = [] } = mirror;
  return {
    sourceEpochs: sourceEpochs.map((epoch) => ({ ...epoch })),
    promotedLeaderEpoch,
    ancestors: ancestors.map(copyOfAncestor),
    ...optionalFields(mirror),
  };
}

/** The `mirror` field of a partition image, or no field if the partition is not a mirror. */
export function mirrorPartitionOf(message: internal.MirrorPartitionState | undefined): Pick<PartitionImage, 'mirror'> {
  if (message === undefined) return {};
  const { sourceEpochs, promotedLeaderEpoch, ancestors } = message;
  return {
    mirror: {
      sourceEpochs: sourceEpochs.map(({ leaderEpoch, startOffset }) => ({ leaderEpoch, startOffset })),
      promotedLeaderEpoch,
      ...(ancestors.length > 0 && { ancestors: ancestors.map(copyOfAncestor) }),
      ...optionalFields(message),
    },
  };
}

type OptionalFields = Pick<MirrorPartitionImage, 'cut' | 'promotion' | 'sourceCompactedTo' | 'divergence'>;

function optionalFields({ cut, promotion, sourceCompactedTo, divergence }: OptionalFields): OptionalFields {
  return {
    ...(cut && { cut: copyOfCut(cut) }),
    ...(promotion && { promotion: { offset: promotion.offset, stableOffset: promotion.stableOffset } }),
    ...(sourceCompactedTo !== undefined && { sourceCompactedTo }),
    ...(divergence && { divergence: copyOfCut(divergence) }),
  };
}

function copyOfCut({ offset, endOffset, leaderEpoch, matchesTo }: MirrorCutImage): MirrorCutImage {
  return { offset, endOffset, leaderEpoch, ...(matchesTo !== undefined && { matchesTo }) };
}

function copyOfAncestor({ topicId, version, endOffset, stableOffset }: AncestorLog): AncestorLog {
  return {
    topicId,
    version,
    ...(endOffset !== undefined && { endOffset }),
    ...(stableOffset !== undefined && { stableOffset }),
  };
}
