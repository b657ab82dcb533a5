/** Converts between the core's types and replication stream messages. */
import type { Timers } from '@barnabas/common';
import { BarnabasError, errorToProto } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import type { FollowPosition, LeaderMark } from '../core/index.js';
import { CoalescingStream } from './coalescing-stream.js';

/** The follower's end of a stream. */
export type LeaderStream = MessageStream<internal.LeaderPart, internal.FollowerPart>;
/** The leader's end of a stream. */
export type FollowerStream = MessageStream<internal.FollowerPart, internal.LeaderPart>;

type RequestPart = NonNullable<internal.FollowerPart['part']>;
type ResponsePart = NonNullable<internal.LeaderPart['part']>;

export const request = (part: RequestPart): internal.FollowerPart => ({ part });
export const response = (part: ResponsePart): internal.LeaderPart => ({ part });

/** Wraps the follower's end of a gRPC stream, so that parts are coalesced. */
export function coalescingLeaderStream(
  stream: MessageStream<internal.ReplicateResponse, internal.ReplicateRequest>,
  timers: Timers,
): LeaderStream {
  return new CoalescingStream(stream, timers, () => SMALL_PART_BYTES);
}

/** Wraps the leader's end of a gRPC stream, so that parts are coalesced. */
export function coalescingFollowerStream(
  stream: MessageStream<internal.ReplicateRequest, internal.ReplicateResponse>,
  timers: Timers,
): FollowerStream {
  return new CoalescingStream(stream, timers, ({ part }) =>
    part?.$case === 'batches' ? part.batches.batches.length : SMALL_PART_BYTES,
  );
}

/** Approximate size in bytes of a part without batches. */
const SMALL_PART_BYTES = 64;

export function markToProto(handle: number, mark: LeaderMark): internal.LeaderMark {
  const { highWatermark, logStartOffset, logEndOffset } = mark;
  return { handle, highWatermark, logStartOffset, logEndOffset };
}

export function positionToProto(handle: number, position: FollowPosition, mark: LeaderMark): internal.FollowPosition {
  const loss = position.kind === 'agreed' ? undefined : position.loss;
  const lossFields = loss && { losses: { losses: [...loss.losses] }, lossOffset: loss.offset };
  return { handle, answer: responseToProto(position), mark: markToProto(0, mark), ...lossFields };
}

/** Throws INVALID_REQUEST if this version does not recognize the leader's response. */
export function positionFromProto({ answer, losses, lossOffset = 0 }: internal.FollowPosition): FollowPosition {
  const loss = { losses: losses?.losses ?? [], offset: lossOffset };
  const lossField = losses && { loss };
  switch (answer?.$case) {
    case 'agreed':
      return { kind: 'agreed' };
    case 'diverging':
      return { kind: 'diverging', epoch: answer.diverging.epoch, endOffset: answer.diverging.endOffset, ...lossField };
    case 'afterLoss':
      return { kind: 'afterLoss', loss };
    case 'restart': {
      const { offset, compactedTo, remotePart, isDiverging } = answer.restart;
      return {
        kind: 'restart',
        offset,
        ...(compactedTo !== undefined && { source: { compactedTo, remotePart } }),
        ...(isDiverging === true && { isDiverging }),
        ...lossField,
      };
    }
    case undefined:
      throw new BarnabasError('INVALID_REQUEST', 'The leader responded with a position of an unknown type');
  }
}

export function ended(handle: number, error: BarnabasError): internal.LeaderPart {
  return response({ $case: 'ended', ended: { handle, error: errorToProto(error) } });
}

function responseToProto(position: FollowPosition): NonNullable<internal.FollowPosition['answer']> {
  switch (position.kind) {
    case 'agreed':
      return { $case: 'agreed', agreed: {} };
    case 'afterLoss':
      return { $case: 'afterLoss', afterLoss: {} };
    case 'diverging':
      return { $case: 'diverging', diverging: { epoch: position.epoch, endOffset: position.endOffset } };
    case 'restart': {
      const { compactedTo, remotePart: part } = position.source ?? {};
      const remotePart = part && Buffer.from(part.buffer, part.byteOffset, part.byteLength);
      return {
        $case: 'restart',
        restart: { offset: position.offset, compactedTo, remotePart, isDiverging: position.isDiverging },
      };
    }
  }
}
