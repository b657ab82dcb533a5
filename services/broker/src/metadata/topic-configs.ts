/** Caches the effective configuration of topics on this broker until the metadata changes. */
import {
  ALL_LOG_DIRS,
  clockTrustDelayMs,
  cordonedLogDirs,
  effectiveBrokerRate,
  effectiveTopicConfig,
  emptyImage,
  healingMovesOf,
} from '@barnabas/metadata';
import type { ConfiguredBroker, ImageChanges, MetadataImage, TopicConfig } from '@barnabas/metadata';
import type { LogConfig } from '@barnabas/log';
import { withHold } from './disputes.js';
import type { Disputes } from './disputes.js';
import { logConfigOf } from './log-config.js';

interface CachedConfig {
  readonly topic: TopicConfig;
  readonly log: LogConfig;
  /** `partition:broker` of replicas whose replication may be throttled, or `*`. */
  readonly throttled: Readonly<Record<ReplicationSide, ReadonlySet<string>>>;
}

/** Kafka has a throttle rate and a list of throttled replicas for each side of replication. */
export type ReplicationSide = 'leader' | 'follower';

export class TopicConfigs {
  #image: MetadataImage = emptyImage;
  #holds: Disputes['cleanup'] = {};
  readonly #known = new Map<string, CachedConfig>();
  readonly #rates = new Map<ReplicationSide, number>();
  #clockTrustDelayMs: number | undefined;

  /** `topic/partition` of the moves of self-healing, and their rate. */
  #healing: { readonly moves: ReadonlySet<string>; readonly rate: number } | undefined;

  constructor(private readonly broker: ConfiguredBroker) {}

  /** Invalidates the entries that the changes may affect. */
  update(changes: ImageChanges, image: MetadataImage): void {
    if (image.controllerState !== this.#image.controllerState) this.#healing = healingOf(image);
    this.#image = image;
    if (changes.changedBrokerConfigs.size > 0) {
      this.#known.clear();
      this.#rates.clear();
      this.#clockTrustDelayMs = undefined;
    }
    for (const name of changes.changedTopicConfigs) this.#known.delete(name);
    for (const topic of changes.removedTopics.values()) this.#known.delete(topic.name);
  }

  get clockTrustDelayMs(): number {
    this.#clockTrustDelayMs ??= clockTrustDelayMs(this.#image, this.broker);
    return this.#clockTrustDelayMs;
  }

  topicConfig(topic: string): TopicConfig {
    return this.#configOf(topic).topic;
  }

  /** In bytes per second, or Infinity if unlimited. A configured rate takes precedence over that of self-healing. */
  throttledRate(side: ReplicationSide): number {
    const configured = this.#configuredRate(side);
    return configured === Infinity ? (this.#healing?.rate ?? Infinity) : configured;
  }

  #configuredRate(side: ReplicationSide): number {
    const known = this.#rates.get(side);
    if (known !== undefined) return known;
    const rate = effectiveBrokerRate(this.#image, `${side}.replication.throttled.rate`, this.broker);
    const value = rate === Number.MAX_SAFE_INTEGER ? Infinity : rate;
    this.#rates.set(side, value);
    return value;
  }

  /** Whether the topic's throttled replicas include this partition's replica on the given broker. */
  isThrottled(side: ReplicationSide, topic: string, partition: number, brokerId: number): boolean {
    if (this.#healing?.moves.has(`${topic}/${partition}`) === true) return true;
    if (this.#healing !== undefined && this.#configuredRate(side) === Infinity) return false;
    const replicas = this.#configOf(topic).throttled[side];
    return replicas.size > 0 && (replicas.has('*') || replicas.has(`${partition}:${brokerId}`));
  }

  /** Whether a log directory is cordoned, that is, excluded from receiving new logs. */
  isCordoned(directory: string): boolean {
    const cordoned = cordonedLogDirs(this.#image, this.broker);
    return cordoned.includes(directory) || cordoned.includes(ALL_LOG_DIRS);
  }

  logConfig(topic: string): LogConfig {
    return this.#configOf(topic).log;
  }

  logConfigIn(image: MetadataImage, topic: string): LogConfig {
    return logConfigOf(topic, effectiveTopicConfig(image, topic, this.broker));
  }

  /** Makes logs retain what a forgotten configuration retained. */
  hold(holds: Disputes['cleanup']): void {
    this.#holds = holds;
    this.#known.clear();
  }

  #configOf(topic: string): CachedConfig {
    const known = this.#known.get(topic);
    if (known !== undefined) return known;
    const config = effectiveTopicConfig(this.#image, topic, this.broker);
    const throttled = {
      leader: new Set(config['leader.replication.throttled.replicas']),
      follower: new Set(config['follower.replication.throttled.replicas']),
    };
    const hold = this.#holds[this.#image.topics.named(topic)?.id ?? ''];
    const fresh = { topic: config, log: withHold(logConfigOf(topic, config), hold), throttled };
    this.#known.set(topic, fresh);
    return fresh;
  }
}

function healingOf(image: MetadataImage): { readonly moves: ReadonlySet<string>; readonly rate: number } | undefined {
  const { moves, bytesPerSecond: rate } = healingMovesOf(image);
  const names = moves.map(({ topicId, partition }) => `${image.topics.withId(topicId)?.name}/${partition}`);
  return names.length === 0 ? undefined : { moves: new Set(names), rate };
}
