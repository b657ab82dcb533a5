/** Builds a message of FollowMetadata around a part that is already encoded. */
import { internal } from '@barnabas/protocol';
import { encodeOnce } from '@barnabas/rpc';

type Response = internal.FollowMetadataResponse;

const FIELD_NUMBERS = { snapshot: 3, records: 4 };
const LENGTH_DELIMITED = 2;

/** `pieces` together are the encoded part. Only a follower in the same process makes the controller decode it. */
export function feedMessage(
  { clusterId, leaderId }: Pick<Response, 'clusterId' | 'leaderId'>,
  kind: keyof typeof FIELD_NUMBERS,
  pieces: readonly Uint8Array[],
): Response {
  const head = internal.FollowMetadataResponse.encode({ clusterId, leaderId, voters: [], part: undefined })
    .uint32((FIELD_NUMBERS[kind] << 3) | LENGTH_DELIMITED)
    .uint32(pieces.reduce((sum, { length }) => sum + length, 0));
  const bytes = Buffer.concat([head.finish(), ...pieces]);
  let part: Response['part'];
  const message = {
    clusterId,
    leaderId,
    voters: [],
    get part() {
      return (part ??= internal.FollowMetadataResponse.decode(bytes).part);
    },
  };
  return encodeOnce(message, bytes);
}
