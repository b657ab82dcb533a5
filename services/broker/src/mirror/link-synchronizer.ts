/**
 * The coordinator of one link. It periodically polls the source cluster and synchronizes topics, partition counts,
 * topic configuration, ACLs, committed offsets and share group state. Every step is idempotent, so it is harmless if
 * two brokers briefly both act as the coordinator.
 *
 * An existing local topic that is not a mirror is skipped, and reported in the link's problems. Mirrors of this
 * cluster's own topics are not mirrored back. Protocol: docs/protocols/mirroring.md, section 5.
 */
import { InvariantError } from '@barnabas/common';
import type { Clock, Logger, ServerTimers, Timer } from '@barnabas/common';
import type { Admin, DescribedConfig, MirrorTopicDescription } from '@barnabas/client';
import type { TopicSummary } from '@barnabas/client/internals';
import { isMirror } from '@barnabas/metadata';
import type { MetadataImage, TopicConfig, TopicImage } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import type { LinkStatus } from '@barnabas/api';
import { BarnabasError, errorFromProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { ruleChanges } from './acl-sync.js';
import { CommitFreshness } from './commit-freshness.js';
import { GroupOffsetSync } from './group-offset-sync.js';
import type { CapListener } from './group-sync.js';
import { idleConnectTopics } from './idle-connect-topics.js';
import { copiedSettings, initialSettings, isEssential, settingChanges } from './mirror-settings.js';
import type { SettingRules } from './mirror-settings.js';
import { NameFilters } from './name-filters.js';
import { ShareStateSync } from './share-state-sync.js';
import type { MirroredTopic, SourceCluster } from './source-cluster.js';
import { TruncatedPositions } from './truncated-positions.js';

export type MirrorController = Pick<
  ControllerClient,
  'createTopics' | 'createPartitions' | 'incrementalAlterConfigs' | 'alterMirrors' | 'alterMirrorPartition'
>;

export interface LinkSynchronizerParts {
  readonly source: SourceCluster;
  readonly clusterId: string;
  readonly image: () => MetadataImage;
  readonly controller: MirrorController;
  /** The admin client for the local cluster. */
  readonly admin: Admin;
  /** The configuration of a local topic that sets no key. */
  readonly topicDefaults: () => TopicConfig;
  readonly clock: Clock;
  readonly timers: ServerTimers;
  readonly logger: Logger;
  readonly onFault: (fault: Error) => void;
}

type Changes = v1.IncrementalAlterConfigsRequest['resources'];

const MAX_PROBLEMS = 20;
/** Errors that concern one topic of a request. */
const TOPIC_ERRORS = new Set(['TOPIC_AUTHORIZATION_FAILED', 'UNKNOWN_TOPIC_OR_PARTITION']);

export class LinkSynchronizer {
  readonly source: SourceCluster;
  readonly #parts: LinkSynchronizerParts;
  readonly #positions: GroupOffsetSync;
  readonly #shares: ShareStateSync;
  readonly #truncated: TruncatedPositions;
  readonly #filters: NameFilters;
  #timer: Timer | undefined;
  #isStopped = false;
  #problems: readonly string[] = ['The source cluster has not responded yet'];
  readonly #freshness = new CommitFreshness();
  /** The ids of the mirrors whose groups the last complete poll has copied. */
  #covered: ReadonlySet<string> = new Set();

  constructor(parts: LinkSynchronizerParts) {
    this.#parts = parts;
    this.source = parts.source;
    this.#filters = new NameFilters(parts.timers);
    this.#positions = new GroupOffsetSync(parts.source, parts.admin, parts.image, parts.logger);
    this.#shares = new ShareStateSync(parts.source, parts.admin, parts.logger);
    this.#truncated = new TruncatedPositions(parts.admin);
    this.#refresh();
  }

  get status(): LinkStatus {
    const { asOf } = this.#freshness;
    // A topic that has just been reversed still has the commits from before the failover.
    const isUnknown = asOf === undefined || this.#mirrors().some(({ id }) => !this.#covered.has(id));
    const commitsAgeMs = isUnknown ? -1 : Math.round(this.#parts.clock.monotonic() - asOf);
    return { sourceClusterId: this.source.knownClusterId, problems: [...this.#problems], commitsAgeMs };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #refresh(): void {
    const { timers, onFault, logger } = this.#parts;
    const problems: string[] = [];
    this.#synchronize(problems)
      .catch((thrown: unknown) => {
        if (thrown instanceof InvariantError) throw thrown;
        problems.push(toBarnabasError(thrown).message);
      })
      .then(() => {
        if (this.#isStopped) return;
        const newProblems = problems.filter((problem) => !this.#problems.includes(problem));
        if (newProblems.length > 0) {
          const action = 'see "barnabas mirrors describe"; unaffected topics and groups are still mirrored';
          logger.warn('Cluster link has problems', { action, link: this.source.link, problems: newProblems });
        }
        this.#problems = problems.slice(0, MAX_PROBLEMS);
        this.#timer = timers.after(this.source.config['refresh.interval.ms'], () => this.#refresh());
      })
      .catch((fault: unknown) => onFault(fault as Error));
  }

  async #synchronize(problems: string[]): Promise<void> {
    const { source } = this;
    const { clusterId, clock } = this.#parts;
    const { config } = source;
    if ((await source.clusterId()) === clusterId)
      throw new BarnabasError('INVALID_REQUEST', 'The link points to this cluster itself');
    const startedAt = clock.monotonic();
    const isIncluded = await this.#filters.get(config.topics, config['topics.exclude']);
    const [topics, mirrors] = await Promise.all([source.topics(), source.mirrors()]);
    const selectedTopics = topics.filter(({ name }) => isIncluded(name));
    const remote = new Map(mirrors.topics.map((topic) => [topic.topicId, topic]));
    // A failure in one step, such as a missing permission, does not block the others.
    await this.#attempt(problems, () => this.#adoptConnectTopics(selectedTopics, remote));
    await this.#attempt(problems, () => this.#createMissing(selectedTopics, remote, problems));
    this.#recordDeleted(topics, problems);
    await this.#attempt(problems, () => this.#addPartitions(topics, problems));
    if (config['sync.topic.configs.enabled']) {
      await this.#attempt(problems, () => this.#syncSettings(topics, problems));
    }
    if (config['sync.topic.acls.enabled']) await this.#attempt(problems, () => this.#syncAcls(topics));
    if (config.groups === '') await this.#rewindTruncated(problems);
    else await this.#syncGroups(topics, startedAt, problems);
  }

  #rewindTruncated(problems: string[]): Promise<void> {
    return this.#attempt(problems, async () => void problems.push(...(await this.#truncated.rewind(this.#mirrors()))));
  }

  async #syncGroups(topics: readonly TopicSummary[], startedAt: number, problems: string[]): Promise<void> {
    const { config, admin } = this.source;
    const before = problems.length;
    const counts = new Map(topics.map(({ topicId, partitionCount }) => [topicId, partitionCount]));
    const covered = this.#mirrors().filter(
      ({ mirror, partitions }) =>
        mirror?.topicId !== '' && partitions.length >= (counts.get(mirror?.topicId ?? '') ?? 0),
    );
    /** By the source's topic and partition. */
    const capped = new Map<string, { topic: string; partition: number; mirrorEnd: number }>();
    for (const positions of [this.#positions, this.#shares]) {
      await this.#attempt(problems, async () => {
        const isFollowed = await this.#filters.get(config.groups, config['groups.exclude']);
        const pairs = this.#pairs(topics);
        const sourceNames = new Map(pairs.map(({ source, mirror }) => [mirror.name, source.name]));
        const onCapped: CapListener = (mirror, partition, endOffset) => {
          const topic = sourceNames.get(mirror) ?? mirror;
          const key = `${partition}/${topic}`;
          capped.set(key, {
            topic,
            partition,
            mirrorEnd: Math.min(endOffset, capped.get(key)?.mirrorEnd ?? endOffset),
          });
        };
        problems.push(...(await positions.follow(pairs, isFollowed, onCapped)));
      });
    }
    await this.#rewindTruncated(problems);
    if (problems.length > before || this.#isStopped) return;
    const queries = [...capped.values()].map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }));
    const ends = queries.length === 0 ? [] : await admin.listOffsets(queries);
    this.#covered = new Set(covered.map(({ id }) => id));
    this.#freshness.record(
      startedAt,
      [...capped].map(([key, { mirrorEnd }], index) => ({
        key,
        mirrorEnd,
        sourceEnd: ends[index]?.offset ?? Infinity,
      })),
    );
  }

  async #attempt(problems: string[], work: () => Promise<void>): Promise<void> {
    if (this.#isStopped) return;
    try {
      await work();
    } catch (thrown) {
      if (thrown instanceof InvariantError) throw thrown;
      problems.push(toBarnabasError(thrown).message);
    }
  }

  /** Pairs source topics with the current mirrors. A topic may have been promoted while the source was queried. */
  #pairs(topics: readonly TopicSummary[]): readonly (MirroredTopic & { readonly source: TopicSummary })[] {
    const byId = new Map(topics.map((topic) => [topic.topicId, topic]));
    return this.#mirrors().flatMap((mirror) => {
      const source = byId.get(mirror.mirror?.topicId ?? '');
      return source === undefined ? [] : [{ source, mirror }];
    });
  }

  #mirrors(): readonly TopicImage[] {
    const { link } = this.source;
    return [...this.#parts.image().topics.values()].filter((topic) => isMirror(topic) && topic.mirror?.link === link);
  }

  #recordDeleted(topics: readonly TopicSummary[], problems: string[]): void {
    const ids = new Set(topics.map(({ topicId }) => topicId));
    for (const { name, mirror } of this.#mirrors()) {
      if (mirror === undefined || mirror.topicId === '' || ids.has(mirror.topicId)) continue;
      problems.push(
        `Topic ${mirror.topic} was deleted in the source cluster, or is not visible to this link. Its mirror ${name} is no longer updated. Promote or delete it.`,
      );
    }
  }

  /** Kafka Connect's records have another format. A topic that is rejected is then reported as a conflict. */
  async #adoptConnectTopics(
    wanted: readonly TopicSummary[],
    remote: ReadonlyMap<string, MirrorTopicDescription>,
  ): Promise<void> {
    const { link, config, admin: source } = this.source;
    const { image, admin: local, controller, clusterId } = this.#parts;
    if (config['source.type'] === 'kafka' || config['topic.prefix'] !== '') return;
    const foreign = wanted.filter(({ topicId }) => !pathOf(remote.get(topicId)).includes(clusterId));
    const topics = await idleConnectTopics(image(), foreign, { local, source });
    if (topics.length > 0)
      await controller.alterMirrors({ link, topics, action: v1.MirrorAction.FOLLOW, timeoutMs: 0 });
  }

  async #createMissing(
    wanted: readonly TopicSummary[],
    source: ReadonlyMap<string, MirrorTopicDescription>,
    problems: string[],
  ): Promise<void> {
    const { link, config } = this.source;
    const image = this.#parts.image();
    const topics: v1.NewTopic[] = [];
    for (const { name, topicId, partitionCount, lastGrowth: sourceGrowth } of wanted) {
      const localName = `${config['topic.prefix']}${name}`;
      const clusters = [...pathOf(source.get(topicId)), this.source.knownClusterId];
      // The topic's records originate in this cluster, so mirroring it would create a cycle.
      if (clusters.includes(this.#parts.clusterId)) continue;
      const existing = image.topics.named(localName);
      if (existing !== undefined) {
        problems.push(...this.#conflictsOf(existing, source.get(topicId)));
        continue;
      }
      const mirror = { link, topic: name, topicId, clusters };
      topics.push({
        name: localName,
        partitions: partitionCount,
        assignments: [],
        configs: {},
        mirror,
        sourceGrowth,
      });
    }
    if (topics.length === 0) return;
    const rules = await this.#settingRules();
    const settings = await this.#describeSettings(
      topics.map(({ mirror }) => mirror?.topic ?? ''),
      problems,
    );
    const configured = topics.flatMap((topic) => {
      const entries = settings.get(topic.mirror?.topic ?? '');
      return entries === undefined ? [] : [{ ...topic, configs: Object.fromEntries(initialSettings(entries, rules)) }];
    });
    // The rejection of any other key is reported when the settings are synchronized.
    const rejected = await this.#create(configured, []);
    const essential = rejected.map((topic) => ({
      ...topic,
      configs: Object.fromEntries(Object.entries(topic.configs).filter(([key]) => isEssential(key))),
    }));
    await this.#create(essential, problems);
  }

  /** `remote` describes the source topic, if it is or was a mirror itself. */
  #conflictsOf(local: TopicImage, remote: MirrorTopicDescription | undefined): string[] {
    const { link } = this.source;
    const canReverse = !isMirror(local) && remote?.state === 'promoted' && remote.sourceTopicId === local.id;
    // A topic that was promoted from this link is as intended, unless a failback has reversed only the others.
    if (local.mirror?.link === link && !(canReverse && this.#mirrors().length > 0)) return [];
    const remedy = `. Both clusters accept writes to it. If the source cluster is the primary, run "barnabas mirrors reverse ${link} ${local.name}".`;
    return [
      `Topic ${local.name} already exists in this cluster and is not a mirror of this link${canReverse ? remedy : ''}`,
    ];
  }

  /** Returns the topics that were rejected. */
  async #create(topics: v1.NewTopic[], problems: string[]): Promise<v1.NewTopic[]> {
    if (topics.length === 0) return [];
    const { results } = await this.#parts.controller.createTopics({ topics, validateOnly: false, timeoutMs: 0 });
    recordProblem(results, problems);
    return topics.filter((_, index) => results[index]?.error !== undefined);
  }

  async #addPartitions(found: readonly TopicSummary[], problems: string[]): Promise<void> {
    const pairs = this.#pairs(found);
    for (const { source, mirror } of pairs) {
      if (mirror.partitions.length <= source.partitionCount) continue;
      problems.push(
        `Mirror ${mirror.name} has ${mirror.partitions.length} partitions, but its source has only ${source.partitionCount}. The others stay empty, and keys map to other partitions after a promotion. Add the partitions in the source cluster.`,
      );
    }
    const topics = pairs
      .filter(({ source, mirror }) => source.partitionCount > mirror.partitions.length)
      .map(({ source, mirror }) => ({ name: mirror.name, totalCount: source.partitionCount, assignments: [] }));
    if (topics.length === 0) return;
    const { results } = await this.#parts.controller.createPartitions({ topics, validateOnly: false, timeoutMs: 0 });
    recordProblem(results, problems);
  }

  async #settingRules(): Promise<SettingRules> {
    const { config } = this.source;
    const isIncluded = await this.#filters.get('.*', config['config.properties.exclude']);
    const isCopied = (key: string): boolean => config['sync.topic.configs.enabled'] && isIncluded(key);
    return { isCopied, defaults: this.#parts.topicDefaults() };
  }

  /** The effective settings of source topics, by name. A topic that cannot be described holds up no other. */
  async #describeSettings(
    names: readonly string[],
    problems: string[],
  ): Promise<ReadonlyMap<string, DescribedConfig['entries']>> {
    if (names.length === 0) return new Map();
    const { admin, config } = this.source;
    try {
      const described = await admin.describeConfigs(names.map((name) => ({ type: 'topic' as const, name })));
      return new Map(names.map((name, index) => [name, described[index]?.entries ?? []]));
    } catch (thrown) {
      if (!(thrown instanceof BarnabasError) || !TOPIC_ERRORS.has(thrown.errorName)) throw thrown;
      if (names.length > 1) {
        const first = await this.#describeSettings(names.slice(0, names.length >> 1), problems);
        return new Map([...first, ...(await this.#describeSettings(names.slice(names.length >> 1), problems))]);
      }
      // Such a link does not need the permission.
      if (!config['sync.topic.configs.enabled']) return new Map(names.map((name) => [name, []]));
      problems.push(`Cannot read the configuration of source topic ${names.join()}: ${thrown.message}`);
      return new Map();
    }
  }

  async #syncSettings(topics: readonly TopicSummary[], problems: string[]): Promise<void> {
    const settings = await this.#describeSettings(
      this.#pairs(topics).map(({ source }) => source.name),
      problems,
    );
    const rules = await this.#settingRules();
    const { configs } = this.#parts.image();
    const resources = this.#pairs(topics).flatMap(({ source, mirror: { name } }) => {
      const entries = settings.get(source.name);
      if (entries === undefined) return [];
      const ops = settingChanges(copiedSettings(entries, rules), configs.of({ type: 'topic', name }), rules);
      return ops.length === 0 ? [] : [{ resource: { type: v1.ConfigResourceType.TOPIC, name }, ops }];
    });
    // A topic's changes are rejected together, so find the ones that are accepted.
    for (const { resource, ops } of await this.#alter(resources, [])) {
      const others = ops.filter(({ key }) => !isEssential(key)).map((op) => [op]);
      for (const some of [ops.filter(({ key }) => isEssential(key)), ...others])
        if (some.length > 0) await this.#alter([{ resource, ops: some }], problems);
    }
  }

  /** Returns the changes that were rejected. */
  async #alter(resources: Changes, problems: string[]): Promise<Changes> {
    if (resources.length === 0) return [];
    const { results } = await this.#parts.controller.incrementalAlterConfigs({ resources, validateOnly: false });
    recordProblem(
      results.map(({ resource, error }) => ({ name: resource?.name ?? '', error })),
      problems,
    );
    return resources.filter((_, index) => results[index]?.error !== undefined);
  }

  async #syncAcls(topics: readonly TopicSummary[]): Promise<void> {
    const { rules } = await this.source.router.callAnyNode((channel, options) =>
      channel.client(v1.AuthorizationServiceDefinition).describeAcls({}, options),
    );
    const ops = ruleChanges(rules, this.#parts.image().configs.of({ type: 'acl', name: '' }), this.#pairs(topics));
    if (ops.length === 0) return;
    const resources = [{ resource: { type: v1.ConfigResourceType.ACL, name: '' }, ops }];
    const { results } = await this.#parts.controller.incrementalAlterConfigs({ resources, validateOnly: false });
    const error = results[0]?.error;
    if (error !== undefined) throw errorFromProto(error);
  }
}

/** The clusters through which a topic's records have been mirrored. Empty for a promoted mirror, which has its own. */
function pathOf(mirror: MirrorTopicDescription | undefined): readonly string[] {
  return mirror === undefined || mirror.state === 'promoted' ? [] : mirror.clusters;
}

function recordProblem(
  results: readonly { readonly name: string; readonly error?: v1.Error | undefined }[],
  problems: string[],
): void {
  for (const { name, error } of results) {
    if (error === undefined) continue;
    const rejection = errorFromProto(error);
    // Another broker has created the topic in the meantime.
    if (rejection.errorName !== 'TOPIC_ALREADY_EXISTS') problems.push(`${name}: ${rejection.message}`);
  }
}
