/** Applies one record to a streams group, which is the only way its members change. Called from apply-record.ts. */
import { unreachable } from '@barnabas/common';
import { memberStateFrom } from './reconciliation.js';
import type { GroupRecord } from './record.js';
import { NO_STREAMS, withMember } from './streams-image.js';
import type { StreamsImage, StreamsMember } from './streams-image.js';
import { fromTasks } from './tasks.js';

export type StreamsRecord = Extract<
  GroupRecord,
  { type: 'streamsTopology' | 'streamsMember' | 'streamsTarget' | 'streamsAssignment' }
>;

/** Returns undefined if no streams state remains. */
export function applyStreamsRecord(before: StreamsImage | undefined, record: StreamsRecord): StreamsImage | undefined {
  const after = applyRecord(before ?? NO_STREAMS, record);
  return after.topology === undefined && after.members.size === 0 ? undefined : after;
}

function applyRecord(image: StreamsImage, record: StreamsRecord): StreamsImage {
  if (record.type === 'streamsTopology') {
    const { topology, shutdownBy = '' } = record.value ?? {};
    return { ...image, topology, shutdownBy };
  }
  const { memberId } = record.key;
  const existingMember = image.members.get(memberId);
  const put = (change: Partial<StreamsMember>): StreamsImage =>
    withMember(image, memberId, { ...(existingMember ?? unassignedMember(memberId)), ...change });
  switch (record.type) {
    case 'streamsMember':
      if (record.value === undefined) return withMember(image, memberId, undefined);
      return put(record.value);
    case 'streamsTarget':
      if (record.value === undefined && existingMember === undefined) return image;
      return put({ target: new Set(fromTasks(record.value?.tasks).keys()) });
    case 'streamsAssignment': {
      const { value } = record;
      if (value === undefined) return existingMember === undefined ? image : put(NOTHING_ASSIGNED);
      return put({
        epoch: value.memberEpoch,
        previousEpoch: value.previousMemberEpoch,
        state: memberStateFrom(value.state),
        assigned: fromTasks(value.assigned),
        pendingRevocation: fromTasks(value.pendingRevocation),
        assignmentVersion: value.assignmentVersion,
      });
    }
    default:
      return unreachable(record);
  }
}

const NOTHING_ASSIGNED = {
  epoch: 0,
  previousEpoch: 0,
  state: 'stable',
  assigned: new Map<string, number>(),
  pendingRevocation: new Map<string, number>(),
  assignmentVersion: 0,
} as const;

/** The initial state of a member before any of its records are applied. */
function unassignedMember(id: string): StreamsMember {
  const identity = { instanceId: '', rackId: '', clientId: '', clientHost: '', processId: '' };
  const defaults = { rebalanceTimeoutMs: 0, topologyEpoch: 0, userEndpoint: undefined, clientTags: {} };
  return { id, ...identity, ...defaults, target: new Set(), ...NOTHING_ASSIGNED };
}
