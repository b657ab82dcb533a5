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
import type { Admin, MirrorTopicDescription, TopicDescription } from '@barnabas/client';
import { isMirror } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import type { LinkStatus } from '@barnabas/api';
import { BarnabasError, errorFromProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { ruleChanges } from './acl-sync.js';
import { CommitFreshness } from './commit-freshness.js';
import { GroupOffsetSync } from './group-offset-sync.js';
import type { CapListener } from './group-sync-helpers.js';
import { NameFilters } from './name-filters.js';
import { ShareStateSync } from './share-state-sync.js';
import type { MirroredTopic, SourceCluster } from './source-cluster.js';

export type MirrorController = Pick<
  ControllerClient,
  'createTopics' | 'createPartitions' | 'incrementalAlterConfigs' | 'alterMirrorPartition'
>;

export interface LinkSynchronizerParts {
  readonly source: SourceCluster;
  readonly clusterId: string;
  readonly image: () => MetadataImage;
  readonly controller: MirrorController;
  /** The admin client for the local cluster. */
  readonly admin: Admin;
  readonly clock: Clock;
  readonly timers: ServerTimers;
  readonly logger: Logger;
  readonly onFault: (fault: Error) => void;
}

/** Settings that refer to one cluster's brokers, and are therefore not copied. */
const CLUSTER_SPECIFIC_SETTINGS = new Set([
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
]);
const MAX_PROBLEMS = 20;

export class LinkSynchronizer {
  readonly source: SourceCluster;
  readonly #parts: LinkSynchronizerParts;
  readonly #positions: GroupOffsetSync;
  readonly #shares: ShareStateSync;
  readonly #filters: NameFilters;
  #timer: Timer | undefined;
  #isStopped = false;
  #problems: readonly string[] = ['The source cluster has not responded yet'];
  readonly #freshness = new CommitFreshness();

  constructor(parts: LinkSynchronizerParts) {
    this.#parts = parts;
    this.source = parts.source;
    this.#filters = new NameFilters(parts.timers);
    this.#positions = new GroupOffsetSync(parts.source, parts.admin, parts.image, parts.logger);
    this.#shares = new ShareStateSync(parts.source, parts.admin, parts.logger);
    this.#refresh();
  }

  get status(): LinkStatus {
    const { asOf } = this.#freshness;
    const commitsAgeMs = asOf === undefined ? -1 : Math.round(this.#parts.clock.monotonic() - asOf);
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
    const [topics, mirrors] = await Promise.all([source.admin.listTopics(), source.mirrors()]);
    const selectedTopics = topics.filter(({ name }) => isIncluded(name));
    const remote = new Map(mirrors.topics.map((topic) => [topic.topicId, topic]));
    // A failure in one step, such as a missing permission, does not block the others.
    await this.#attempt(problems, () => this.#createMissing(selectedTopics, remote, problems));
    this.#recordDeleted(topics, problems);
    await this.#attempt(problems, () => this.#addPartitions(topics, problems));
    if (config['sync.topic.configs.enabled']) {
      await this.#attempt(problems, () => this.#syncSettings(topics, problems));
    }
    if (config['sync.topic.acls.enabled']) await this.#attempt(problems, () => this.#syncAcls(topics));
    if (config.groups === '') return;
    await this.#syncGroups(topics, startedAt, problems);
  }

  async #syncGroups(topics: readonly TopicDescription[], startedAt: number, problems: string[]): Promise<void> {
    const { config, admin } = this.source;
    const before = problems.length;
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
    if (problems.length > before || this.#isStopped) return;
    const queries = [...capped.values()].map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }));
    const ends = queries.length === 0 ? [] : await admin.listOffsets(queries);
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
  #pairs(topics: readonly TopicDescription[]): readonly MirroredTopic[] {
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

  #recordDeleted(topics: readonly TopicDescription[], problems: string[]): void {
    const ids = new Set(topics.map(({ topicId }) => topicId));
    for (const { name, mirror } of this.#mirrors()) {
      if (mirror === undefined || mirror.topicId === '' || ids.has(mirror.topicId)) continue;
      problems.push(
        `Topic ${mirror.topic} was deleted in the source cluster, or is not visible to this link. Its mirror ${name} is no longer updated. Promote or delete it.`,
      );
    }
  }

  async #createMissing(
    wanted: readonly TopicDescription[],
    source: ReadonlyMap<string, MirrorTopicDescription>,
    problems: string[],
  ): Promise<void> {
    const { link, config } = this.source;
    const image = this.#parts.image();
    const topics: v1.NewTopic[] = [];
    for (const { name, topicId, partitions } of wanted) {
      const localName = `${config['topic.prefix']}${name}`;
      const clusters = [...pathOf(source.get(topicId)), this.source.knownClusterId];
      // The topic's records originate in this cluster, so mirroring it would create a cycle.
      if (clusters.includes(this.#parts.clusterId)) continue;
      const existing = image.topics.named(localName);
      if (existing !== undefined) {
        if (existing.mirror?.link !== link)
          problems.push(`Topic ${localName} already exists in this cluster and is not a mirror of this link`);
        continue;
      }
      const mirror = { link, topic: name, topicId, clusters };
      topics.push({ name: localName, partitions: partitions.length, assignments: [], configs: {}, mirror });
    }
    if (topics.length === 0) return;
    const { results } = await this.#parts.controller.createTopics({ topics, validateOnly: false, timeoutMs: 0 });
    recordProblem(results, problems);
  }

  async #addPartitions(found: readonly TopicDescription[], problems: string[]): Promise<void> {
    const topics = this.#pairs(found)
      .filter(({ source, mirror }) => source.partitions.length > mirror.partitions.length)
      .map(({ source, mirror }) => ({ name: mirror.name, totalCount: source.partitions.length, assignments: [] }));
    if (topics.length === 0) return;
    const { results } = await this.#parts.controller.createPartitions({ topics, validateOnly: false, timeoutMs: 0 });
    recordProblem(results, problems);
  }

  async #syncSettings(topics: readonly TopicDescription[], problems: string[]): Promise<void> {
    const requested = this.#pairs(topics).map(({ source: { name } }) => name);
    if (requested.length === 0) return;
    const described = await this.source.admin.describeConfigs(
      requested.map((name) => ({ type: 'topic' as const, name })),
    );
    const isCopied = await this.#filters.get('.*', this.source.config['config.properties.exclude']);
    const image = this.#parts.image();
    const resources = this.#pairs(topics).flatMap(({ source, mirror: { name } }) => {
      const settings = described[requested.indexOf(source.name)];
      if (settings === undefined) return [];
      const entries = settings.entries.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG');
      const wanted = new Map(entries.map(({ key, value }) => [key, value]));
      const ops = settingChanges(wanted, image.configs.of({ type: 'topic', name })).filter(({ key }) => isCopied(key));
      return ops.length === 0 ? [] : [{ resource: { type: v1.ConfigResourceType.TOPIC, name }, ops }];
    });
    if (resources.length === 0) return;
    const { results } = await this.#parts.controller.incrementalAlterConfigs({ resources, validateOnly: false });
    recordProblem(
      results.map(({ resource, error }) => ({ name: resource?.name ?? '', error })),
      problems,
    );
  }

  async #syncAcls(topics: readonly TopicDescription[]): Promise<void> {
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

function settingChanges(wanted: ReadonlyMap<string, string>, set: ReadonlyMap<string, string>): v1.AlterConfigOp[] {
  const keys = [...new Set([...wanted.keys(), ...set.keys()])].filter((key) => !CLUSTER_SPECIFIC_SETTINGS.has(key));
  return keys.flatMap((key) => {
    const value = wanted.get(key);
    if (value === set.get(key)) return [];
    return [
      { key, value: value ?? '', type: value === undefined ? v1.AlterConfigOpType.DELETE : v1.AlterConfigOpType.SET },
    ];
  });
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
