/** Removes from responses what the caller may not see: whole list entries, and topic names within entries. */
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { topicOfSubject } from '@barnabas/metadata';
import type { ResourceType } from '@barnabas/metadata/acls';

/** Whether the caller may DESCRIBE the resource. */
export type CanDescribe = (type: ResourceType, name: string) => boolean;

/**
 * `canList` is like `canDescribe`, but also true if the caller may describe the cluster. `method` is the key in the
 * service definition.
 */
export function filterResponse(
  method: string,
  response: unknown,
  canDescribe: CanDescribe,
  canList: CanDescribe,
): unknown {
  /** A deleted topic has an empty name. */
  const isSeen = (one: { readonly topic: string } | undefined) =>
    one === undefined || one.topic === '' || canDescribe('TOPIC', one.topic);
  const visibleVersions = (versions: readonly v1.SchemaVersion[]) =>
    versions.filter(({ subject }) => canDescribe('TOPIC', topicOfSubject(subject)));
  switch (method) {
    case 'listSubjects': {
      const { versions } = response as v1.ListSubjectsResponse;
      return { versions: visibleVersions(versions) };
    }
    case 'getSchemaVersion': {
      const { referencedBy, ...rest } = response as v1.GetSchemaVersionResponse;
      return { ...rest, referencedBy: visibleVersions(referencedBy) };
    }
    case 'getSchema': {
      const { versions, ...rest } = response as v1.GetSchemaResponse;
      const seen = visibleVersions(versions);
      if (seen.length > 0) return { ...rest, versions: seen };
      throw new BarnabasError(
        'TOPIC_AUTHORIZATION_FAILED',
        'The caller is not authorized to DESCRIBE any topic that uses this schema. An administrator can grant access with "barnabas acls add".',
      );
    }
    case 'describeTenants': {
      const { tenants } = response as v1.DescribeTenantsResponse;
      // A caller that may see a topic named like the prefix may see all topics with that prefix.
      return { tenants: tenants.filter(({ prefix }) => canList('TOPIC', prefix)) };
    }
    case 'listGroups': {
      const { groups, ...rest } = response as v1.ListGroupsResponse;
      return { ...rest, groups: groups.filter(({ groupId }) => canList('GROUP', groupId)) };
    }
    case 'listShareGroups': {
      const { groups, ...rest } = response as v1.ListShareGroupsResponse;
      return { ...rest, groups: groups.filter(({ groupId }) => canList('GROUP', groupId)) };
    }
    case 'listTransactions': {
      const { transactions, ...rest } = response as v1.ListTransactionsResponse;
      const listed = transactions.filter(({ transactionalId }) => canList('TRANSACTIONAL_ID', transactionalId));
      return { ...rest, transactions: listed };
    }
    case 'fetchOffsets': {
      const { offsets, ...rest } = response as v1.FetchOffsetsResponse;
      return { ...rest, offsets: offsets.filter(({ partition }) => isSeen(partition)) };
    }
    case 'describeGroups': {
      const { groups } = response as v1.DescribeGroupsResponse;
      const visible = (member: v1.DescribedMember): v1.DescribedMember => ({
        ...member,
        subscription: member.subscription && {
          ...member.subscription,
          topics: member.subscription.topics.filter((topic) => canDescribe('TOPIC', topic)),
        },
        assignment: member.assignment.filter(isSeen),
        target: member.target.filter(isSeen),
      });
      return { groups: groups.map((group) => ({ ...group, members: group.members.map(visible) })) };
    }
    case 'describeStreamsGroups': {
      const { groups } = response as v1.DescribeStreamsGroupsResponse;
      const visibleTopics = (names: readonly string[]) => names.filter((name) => canDescribe('TOPIC', name));
      const visibleVersions = <T extends { readonly name: string }>(all: readonly T[]) =>
        all.filter(({ name }) => canDescribe('TOPIC', name));
      const visible = (subtopology: v1.Subtopology): v1.Subtopology => ({
        ...subtopology,
        sourceTopics: visibleTopics(subtopology.sourceTopics),
        repartitionSinkTopics: visibleTopics(subtopology.repartitionSinkTopics),
        repartitionSourceTopics: visibleVersions(subtopology.repartitionSourceTopics),
        stateChangelogTopics: visibleVersions(subtopology.stateChangelogTopics),
        copartitionGroups: subtopology.copartitionGroups.map(({ topics }) => ({ topics: visibleTopics(topics) })),
      });
      return {
        groups: groups.map(({ topology, ...group }) => ({
          ...group,
          topology: topology && { ...topology, subtopologies: topology.subtopologies.map(visible) },
        })),
      };
    }
    case 'describeShareGroups': {
      const { groups } = response as v1.DescribeShareGroupsResponse;
      const visible = (member: v1.ShareGroupMember): v1.ShareGroupMember => ({
        ...member,
        topics: member.topics.filter((topic) => canDescribe('TOPIC', topic)),
      });
      return {
        groups: groups.map((group) => ({
          ...group,
          settings: group.settings && withoutHidden(group.settings, canDescribe),
          members: group.members.map(visible),
          partitions: group.partitions.filter(isSeen),
        })),
      };
    }
    case 'readShareGroupState': {
      const { state, error } = response as v1.ReadShareGroupStateResponse;
      return {
        error,
        state: state && {
          ...state,
          settings: state.settings && withoutHidden(state.settings, canDescribe),
          config: state.config && withoutHidden(state.config, canDescribe),
          partitions: state.partitions.filter(isSeen).map((partition) => {
            const records = partition.redriven?.records.filter((one) => canDescribe('TOPIC', one.deadLetterTopic));
            return { ...partition, redriven: records && { records } };
          }),
        },
      };
    }
    case 'describeTransactions': {
      const { transactions } = response as v1.DescribeTransactionsResponse;
      return {
        transactions: transactions.map((transaction) => ({
          ...transaction,
          partitions: transaction.partitions.filter(isSeen),
          groups: transaction.groups.filter((group) => canDescribe('GROUP', group)),
        })),
      };
    }
    default:
      return response;
  }
}

function withoutHidden(settings: v1.ShareGroupSettings, canDescribe: CanDescribe): v1.ShareGroupSettings {
  const { deadLetterTopic } = settings;
  return deadLetterTopic === '' || canDescribe('TOPIC', deadLetterTopic)
    ? settings
    : { ...settings, deadLetterTopic: '' };
}
