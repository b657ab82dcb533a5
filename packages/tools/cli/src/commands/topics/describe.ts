/**
 * `barnabas topics describe`: combines partition metadata with the replica state that the leaders report. If a leader
 * does not respond, its partitions are shown without offsets and lag.
 */
import { isUnderReplicated, requiredIsrOf } from '@barnabas/common';
import type { Admin, PartitionDescription, PartitionReplicas, TopicDescription } from '@barnabas/client';
import { minIsrOf, underMinIsrOf } from '@barnabas/client/health';
import { listTopicSummaries, listUnwritablePartitions } from '@barnabas/client/internals';
import type { TopicSummary } from '@barnabas/client/internals';
import { count } from '@barnabas/common/quantities';
import type { Action, CommandContext } from '../../context/command-context.js';
import { CliError, UsageError, hasCode } from '../../terminal/errors.js';
import { chosenSummaries, describeInBatches } from '../../connection/resolve-topics.js';

interface DescribeFlags {
  readonly topicId?: string;
  readonly withOverrides?: boolean;
  readonly underReplicated?: boolean;
  readonly unavailable?: boolean;
  readonly underMinIsr?: boolean;
  readonly atMinIsr?: boolean;
}

type TopicView = Awaited<ReturnType<typeof withReplicas>> & { readonly configs?: Readonly<Record<string, string>> };

export const describeTopics: Action<DescribeFlags> = async (context, names, flags) => {
  const collected: TopicView[] = [];
  let printed = 0;
  await context.withClient(async (client) => {
    const admin = client.admin();
    // Health filters include internal topics, because groups stall without theirs.
    const listed = await namedTopics(admin, names, flags);
    const offline = flags.unavailable === true ? await offlineNames(admin) : new Set<string>();
    const needsHint = flags.unavailable === true && flags.underMinIsr !== true && !context.json;
    const belowMinIsr = needsHint ? await countUnderMinIsr(admin, listed) : 0;
    if (belowMinIsr > 0) {
      const which = `${count(belowMinIsr, 'partition')} with fewer in-sync replicas than min.insync.replicas`;
      context.note(`${which}: writes with acks=all are rejected; see "barnabas topics describe --under-min-isr"`);
    }
    const candidates = listed.filter((topic) => mayMatch(topic, flags));
    for await (const batch of describeInBatches(admin, candidates)) {
      for (const topic of await viewsOf(admin, await selectTopics(admin, batch, flags, offline), flags)) {
        if (context.json) collected.push(topic);
        else printTopic(context, topic, printed++ === 0);
      }
    }
  });
  if (context.json) context.output.json(collected);
  else if (printed === 0)
    context.note(
      hasFilter(flags)
        ? `no partition is ${filterText(flags)}`
        : flags.withOverrides === true
          ? 'no topic has configuration overrides'
          : 'no topics found',
    );
  return undefined;
};

async function viewsOf(
  admin: Admin,
  topics: readonly TopicDescription[],
  flags: DescribeFlags,
): Promise<readonly TopicView[]> {
  if (flags.withOverrides !== true) return Promise.all(topics.map((topic) => withReplicas(admin, topic)));
  const configs = await configOverrides(admin, topics);
  const displayed = topics.filter(({ name }) => configs.has(name));
  return Promise.all(
    displayed.map(async (topic) => ({
      ...(await withReplicas(admin, topic)),
      configs: configs.get(topic.name) ?? {},
    })),
  );
}

function printTopic(context: CommandContext, topic: TopicView, isFirst: boolean): void {
  if (!isFirst) context.output.line('');
  const configs = Object.entries(topic.configs ?? {}).map(([key, value]) => `, ${key}=${value}`);
  const partitions = count(topic.partitions.length, 'partition');
  context.output.line(`${topic.name}: ${partitions}, topic id ${topic.topicId}${configs.join('')}`);
  const head = ['partition', 'leader', 'epoch', 'replicas', 'isr', 'elr', 'lag', 'begin', 'end'];
  context.output.table(head, topic.partitions.map(rowOf));
  for (const partition of topic.partitions) {
    const losses = lossesOf(topic.name, partition);
    for (const line of losses) context.note(line);
    if (losses.length === 0 && partition.offline !== undefined)
      context.note(`partition ${partition.partition} is offline: ${partition.offline}`);
  }
}

// ---- selecting partitions

async function namedTopics(
  admin: Admin,
  names: readonly string[],
  flags: DescribeFlags,
): Promise<readonly TopicSummary[]> {
  const { topicId } = flags;
  if (topicId === undefined) return chosenSummaries(admin, names, hasFilter(flags));
  if (names.length > 0) throw new UsageError('Specify either a topic name or --topic-id, not both');
  const matches = (await listTopicSummaries(admin, { internal: true })).filter((topic) => topic.topicId === topicId);
  if (matches.length > 0) return matches;
  throw new CliError(`No topic has the id ${topicId}. It may have been deleted.`, undefined, 'UNKNOWN_TOPIC_ID');
}

function hasFilter({ underReplicated, unavailable, underMinIsr, atMinIsr }: DescribeFlags): boolean {
  return [underReplicated, unavailable, underMinIsr, atMinIsr].includes(true);
}

/** False if the topic's summary shows that no partition matches the filters. */
function mayMatch({ leaderless, underReplicated }: TopicSummary, flags: DescribeFlags): boolean {
  const needsPartitions = !hasFilter(flags) || flags.unavailable === true || flags.atMinIsr === true;
  return needsPartitions || leaderless.length + underReplicated.length > 0;
}

async function countUnderMinIsr(admin: Admin, topics: readonly TopicSummary[]): Promise<number> {
  const affected = topics.filter(({ underReplicated }) => underReplicated.length > 0);
  const minIsr = await minIsrOf(admin, affected);
  return affected.reduce((sum, topic) => sum + underMinIsrOf(topic, minIsr).length, 0);
}

function filterText({ underReplicated, unavailable, underMinIsr, atMinIsr }: DescribeFlags): string {
  const texts = [
    underReplicated === true && 'under-replicated',
    unavailable === true && 'offline',
    underMinIsr === true && 'below min.insync.replicas',
    atMinIsr === true && 'at min.insync.replicas',
  ];
  return texts.filter((text) => text !== false).join(' or ');
}

/** The partitions that match a filter flag, with their topics. Without filters, returns everything. */
async function selectTopics(
  admin: Admin,
  topics: readonly TopicDescription[],
  flags: DescribeFlags,
  offline: ReadonlySet<string>,
): Promise<readonly TopicDescription[]> {
  if (!hasFilter(flags) || topics.length === 0) return topics;
  const minimum = flags.underMinIsr === true || flags.atMinIsr === true ? await minIsrOf(admin, topics) : undefined;
  const isChosen = (topic: TopicDescription, partition: PartitionDescription) => {
    const minIsr = requiredIsrOf(minimum?.get(topic.name) ?? Number.NaN, partition);
    return (
      (flags.underReplicated === true && isUnderReplicated(partition)) ||
      (flags.unavailable === true && (partition.leader < 0 || (partition.lostReplicas ?? []).length > 0)) ||
      offline.has(`${topic.name}-${partition.partition}`) ||
      (flags.underMinIsr === true && partition.isr.length < minIsr) ||
      (flags.atMinIsr === true && partition.isr.length === minIsr)
    );
  };
  return topics
    .map((topic) => ({ ...topic, partitions: topic.partitions.filter((partition) => isChosen(topic, partition)) }))
    .filter(({ partitions }) => partitions.length > 0);
}

/** Partitions that their leaders report as offline. */
async function offlineNames(admin: Admin): Promise<ReadonlySet<string>> {
  const offline = await listUnwritablePartitions(admin, { timeoutMs: LEADERS_TIMEOUT_MS }).catch(() => []);
  return new Set(offline.map(({ topic, partition }) => `${topic}-${partition}`));
}

/** Each topic's overrides. Topics whose configuration the caller may not read have none. */
async function configOverrides(
  admin: Admin,
  topics: readonly TopicDescription[],
): Promise<ReadonlyMap<string, Readonly<Record<string, string>>>> {
  if (topics.length === 0) return new Map();
  const resources = topics.map(({ name }) => ({ type: 'topic' as const, name }));
  const described = await admin.describeConfigs(resources).catch((error: unknown) => {
    if (hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) return [];
    throw error;
  });
  const own = described.map(({ resource, entries }) => {
    const set = entries.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG');
    return [resource.name, Object.fromEntries(set.map(({ key, value }) => [key, value]))] as const;
  });
  return new Map(own.filter(([, configs]) => Object.keys(configs).length > 0));
}

// ---- offsets and lag

/** A partition whose leader does not respond within this time is shown without offsets. */
const LEADERS_TIMEOUT_MS = 5_000;

type Described = PartitionDescription & {
  readonly beginningOffset: number | null;
  readonly endOffset: number | null;
  /** The lag of the replica that is furthest behind, or null if unknown. */
  readonly lag: number | null;
  readonly replicaStates: PartitionReplicas['replicas'];
  /** Why the partition is offline, as reported by its leader. */
  readonly offline?: string;
};

function offlineFact({ error, writeError }: Partial<PartitionReplicas> = {}): Pick<Described, 'offline'> {
  const reason = error?.errorName === 'KAFKA_STORAGE_ERROR' ? error : writeError;
  return reason === undefined ? {} : { offline: reason.message };
}

async function withReplicas(admin: Admin, topic: TopicDescription) {
  const ledPartitions = topic.partitions.filter(({ leader }) => leader >= 0).map(({ partition }) => partition);
  const find = async (spec: 'earliest' | 'latest') => {
    const questions = ledPartitions.map((partition) => ({ topic: topic.name, partition, spec }));
    const offsets = await admin.listOffsets(questions, { timeoutMs: LEADERS_TIMEOUT_MS }).catch(() => []);
    return new Map(offsets.map(({ partition, offset }) => [partition, offset]));
  };
  const [startOffsets, ends, replicas] = await Promise.all([
    find('earliest'),
    find('latest'),
    replicasOf(admin, topic),
  ]);
  const partitions = topic.partitions.map((partition): Described => {
    const replicaStates = replicas.get(partition.partition);
    return {
      ...partition,
      beginningOffset: startOffsets.get(partition.partition) ?? null,
      endOffset: ends.get(partition.partition) ?? null,
      lag: lagOf(replicaStates),
      replicaStates: replicaStates?.replicas ?? [],
      ...offlineFact(replicaStates),
    };
  });
  return { ...topic, partitions };
}

async function replicasOf(admin: Admin, topic: TopicDescription): Promise<ReadonlyMap<number, PartitionReplicas>> {
  if (topic.partitions.length === 0) return new Map();
  const topics = [{ topic: topic.name, partitions: topic.partitions.map(({ partition }) => partition) }];
  const replicaStates = await admin.describeReplicas({ topics, timeoutMs: LEADERS_TIMEOUT_MS }).catch(() => []);
  return new Map(replicaStates.map((replicaState) => [replicaState.partition, replicaState]));
}

/** Ignores the leader, which has no lag even if it has not opened its log since it started. */
function lagOf(replicaStates: PartitionReplicas | undefined): number | null {
  if (replicaStates === undefined || replicaStates.error !== undefined) return null;
  const lags = replicaStates.replicas.filter(({ brokerId }) => brokerId !== replicaStates.leader).map(({ lag }) => lag);
  return lags.some((lag) => lag < 0) ? null : Math.max(0, ...lags);
}

function rowOf(partition: Described): readonly string[] {
  const { addingReplicas, removingReplicas } = partition;
  const moves = [...addingReplicas.map((id) => `+${id}`), ...removingReplicas.map((id) => `-${id}`)].join(',');
  return [
    String(partition.partition),
    partition.leader < 0 ? 'none' : String(partition.leader),
    String(partition.leaderEpoch),
    partition.replicas.join(',') + (moves === '' ? '' : ` (${moves})`),
    partition.isr.join(','),
    partition.eligibleLeaderReplicas.join(','),
    formatOffset(partition.lag),
    formatOffset(partition.beginningOffset),
    formatOffset(partition.endOffset),
  ];
}

/** Explains why a partition is unavailable after its last in-sync replica lost records. */
function lossesOf(topic: string, { partition, lostReplicas = [] }: Described): readonly string[] {
  return lostReplicas.map(({ brokerId, fromOffset, toOffset }) => {
    const from =
      fromOffset < 0 ? 'records' : `records from offset ${fromOffset} ${toOffset < 0 ? 'on' : `to ${toOffset}`}`;
    const accept = `barnabas leader-election --type unclean --topic ${topic} --partition ${partition}`;
    return `partition ${partition}: broker ${brokerId} has lost ${from}, and no in-sync replica has them. To accept the loss, run: ${accept}`;
  });
}

const formatOffset = (offset: number | null): string => (offset === null ? '?' : String(offset));
