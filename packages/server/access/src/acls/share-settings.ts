/**
 * Authorizes the share group requests whose effect depends on the group's state. The coordinator later copies records
 * to the dead letter topic with its own rights, and a group's settings apply to all its topics. Therefore:
 *
 *   DLT1  a caller that changes the settings must be allowed to READ every topic of the group. An operator who changes
 *        the configuration needs this only to change the dead letter topic.
 *   DLT2  a caller that adds a topic to the group must be allowed to WRITE to the dead letter topic that consumers have
 *        set. Otherwise a user could set one on an empty group, and wait for another user's consumers.
 *
 * Together: whoever connects a topic to a dead letter topic could have copied the records directly.
 */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { CallContext, Handlers } from '@barnabas/rpc';

export type ShareHandlers = Pick<
  Handlers<typeof v1.ShareServiceDefinition>,
  'describeShareGroups' | 'readShareGroupState'
>;

/** The parts of a share group that a request changes. */
export interface ShareChange {
  readonly groupId: string;
  readonly topics: readonly string[];
  /** Replaces the consumers' settings. */
  readonly settings?: v1.ShareGroupSettings | undefined;
  /** Replaces the operator's configuration. */
  readonly config?: v1.ShareGroupSettings | undefined;
}

/** Whether the caller has the permission on the topic. */
export type TopicPermissionCheck = (operation: 'READ' | 'WRITE', topic: string) => boolean;

const NO_SETTINGS = v1.ShareGroupSettings.create();

/** `method` is the key in the definition of ShareService. Undefined if the message changes no group. */
export function shareChangeOf(method: string, message: unknown): ShareChange | undefined {
  switch (method) {
    case 'shareConsume': {
      const { request } = message as v1.ShareConsumeRequest;
      return request?.$case === 'start' ? request.start : undefined;
    }
    case 'alterShareGroupConfig': {
      const { groupId, config = NO_SETTINGS } = message as v1.AlterShareGroupConfigRequest;
      return { groupId, topics: [], config };
    }
    case 'alterShareGroupOffsets': {
      const { groupId, offsets } = message as v1.AlterShareGroupOffsetsRequest;
      return { groupId, topics: offsets.map(({ topic }) => topic) };
    }
    case 'writeShareGroupState': {
      const { state } = message as v1.WriteShareGroupStateRequest;
      if (state === undefined) return undefined;
      const { groupId, partitions, settings = NO_SETTINGS, config = NO_SETTINGS } = state;
      return { groupId, topics: partitions.map(({ topic }) => topic), settings, config };
    }
    default:
      return undefined;
  }
}

/** Returns the permission that DLT1 or DLT2 requires and the caller lacks, if any. */
export async function missingForShareChange(
  { groupId, topics, settings, config }: ShareChange,
  isAllowed: TopicPermissionCheck,
  shares: ShareHandlers,
  context: CallContext,
): Promise<{ readonly operation: 'READ' | 'WRITE'; readonly topic: string } | undefined> {
  const [group] = (await shares.describeShareGroups({ groupIds: [groupId] }, context)).groups;
  if (group === undefined || isMissing(group.error)) return undefined;
  const consumed = new Set([
    ...group.partitions.map(({ topic }) => topic),
    ...group.members.flatMap((member) => member.topics),
  ]);
  const forbidden = [...consumed].find((topic) => !isAllowed('READ', topic));
  const configured = group.config?.deadLetterTopic ?? '';
  if (forbidden !== undefined) {
    const redirects = config !== undefined && config.deadLetterTopic !== configured;
    if (redirects || (settings !== undefined && !(await isStored(settings, groupId, shares, context)))) {
      return { operation: 'READ', topic: forbidden };
    }
  }
  const inherited = settings === undefined && configured === '' ? (group.settings?.deadLetterTopic ?? '') : '';
  const addsTopic = topics.some((topic) => !consumed.has(topic));
  return inherited !== '' && addsTopic && !isAllowed('WRITE', inherited)
    ? { operation: 'WRITE', topic: inherited }
    : undefined;
}

/** The error does not name the topic, which the caller may not be allowed to see. */
export function shareChangeRejected(principal: string, groupId: string, operation: 'READ' | 'WRITE'): BarnabasError {
  return new BarnabasError(
    'TOPIC_AUTHORIZATION_FAILED',
    operation === 'READ'
      ? `${principal} cannot change the settings of share group ${groupId}, which consumes a topic that it is not authorized to READ. Omit the settings, or use another group.`
      : `${principal} cannot add a topic to share group ${groupId}, because it is not authorized to WRITE to the group's dead letter topic. Pass your own settings, or use another group.`,
  );
}

async function isStored(
  settings: v1.ShareGroupSettings,
  groupId: string,
  shares: ShareHandlers,
  context: CallContext,
): Promise<boolean> {
  const { state, error } = await shares.readShareGroupState({ groupId }, context);
  const bytesOf = (one: v1.ShareGroupSettings): Buffer => Buffer.from(v1.ShareGroupSettings.encode(one).finish());
  return isMissing(error) || bytesOf(settings).equals(bytesOf(state?.settings ?? NO_SETTINGS));
}

/** Throws any error other than a missing group: the request cannot be authorized without the group's state. */
export function isMissing(error: v1.Error | undefined): boolean {
  if (error === undefined) return false;
  if (error.code === v1.ErrorCode.GROUP_ID_NOT_FOUND) return true;
  throw errorFromProto(error);
}
